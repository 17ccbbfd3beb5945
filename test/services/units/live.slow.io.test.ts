/** Units on real nodes. */
import { describe, expect, test } from 'vitest'
import { type Cluster, keepMajority } from '../../../src/node/index.js'
import type { HostOptions } from '../../../src/services/units/host.js'
import { waitFor } from '../../support/wait.js'
import { realNodes } from './real-nodes.js'

// Of two nodes, one may be the tie-breaker. Its restart counts only within a quarter of `stableAfterMs`.
const start = realNodes('work', () => keepMajority({ stableAfterMs: 20_000 }))

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

/** Counts what it is sent. */
const counter: HostOptions<{ count: number }> = {
  create: () => ({ count: 0 }),
  snapshot: ({ count }) => Buffer.from(`${count}`),
  restore: (bytes) => ({ count: Number(text(bytes)) }),
  handle: (state, bytes) => {
    state.count += Number(text(bytes))
    return Buffer.from(`${state.count}`)
  },
  intervalMs: 50,
}

describe('a hosted unit', () => {
  test('is reachable from all nodes, and resumes from its state when its node restarts', async () => {
    const a = await start('a')
    const b = await start('b', a)
    const first = b.host('counter', counter)
    expect(text(await a.unit('counter').request(Buffer.from('2')))).toBe('2')
    expect(text(await b.unit('counter').request(Buffer.from('3')))).toBe('5')
    await waitFor(() => first.isRunning)
    await first.save()
    await b.close()
    const again = await start('b', a)
    again.host('counter', counter)
    expect(text(await a.unit('counter').request(Buffer.from('1')))).toBe('6')
  })

  test('moves to another node with its state when it is closed', async () => {
    const a = await start('a')
    const b = await start('b', a)
    const here = a.host('moving', counter)
    expect(text(await b.unit('moving').request(Buffer.from('1')))).toBe('1')
    const there = b.host('moving', { ...counter, standBy: { afterMs: 0 } })
    await here.close()
    expect(here.isRunning).toBe(false)
    expect(text(await a.unit('moving').request(Buffer.from('1')))).toBe('2')
    expect(there.isRunning).toBe(true)
  })
})

test('the save receipt of a unit or entity lists its copies', async () => {
  const a = await start('a')
  const unit = a.host('counter', { ...counter, autoSave: false, intervalMs: 86_400_000 })
  const carts = a.sharded('carts', {
    shards: 1,
    remember: true,
    factory: (_id, context) => {
      let count = 0
      const handle = async () => {
        count += 1
        return Buffer.from(`${(await context.save({ receipt: true })).copies}`)
      }
      return { handle, snapshot: () => Uint8Array.of(count) }
    },
  })
  const change = async () => {
    await a.unit('counter').request(Buffer.from('1'))
    return text(await carts.entity('anna').request(Uint8Array.of()))
  }
  expect(await change()).toBe('')
  expect(await unit.save({ receipt: true })).toEqual({ version: 1, copies: [] })
  const b = await start('b', a)
  expect(await change()).toBe('b')
  expect(await unit.save()).toBe(2)
  expect(await unit.save({ receipt: true })).toEqual({ version: undefined, copies: ['b'] })
  await b.leave()
  await waitFor(() => a.state.members.length === 1)
  expect((await unit.save({ receipt: true })).copies).toEqual([])
})

test('a singleton runs only on the oldest member, and moves when that member leaves', async () => {
  const a = await start('a')
  const b = await start('b', a)
  const running = new Set<string>()
  const offer = (node: Cluster) =>
    node.singleton('one', () => {
      running.add(node.self.nodeId)
      return { stop: () => void running.delete(node.self.nodeId) }
    })
  offer(b)
  offer(a)
  await waitFor(() => running.has('a') && running.size === 1)
  await a.leave()
  await waitFor(() => running.has('b'))
  expect([...running]).toEqual(['b'])
})

test('entities spread over all nodes, run once, and move with their state', async () => {
  const a = await start('a')
  const b = await start('b', a)
  const running = new Set<string>()
  const offer = (node: Cluster) =>
    node.sharded('carts', {
      shards: 8,
      remember: true,
      factory: (id, _context, kept) => {
        expect(running.has(id)).toBe(false)
        running.add(id)
        let items = kept === undefined ? 0 : Number(text(kept))
        return {
          handle: () => {
            items += 1
            return Buffer.from(`${items}`)
          },
          snapshot: () => Buffer.from(`${items}`),
          stop: () => void running.delete(id),
        }
      },
    })
  const [carts, others] = [offer(a), offer(b)]
  const ids = Array.from({ length: 20 }, (_, i) => `cart-${i}`)
  for (const peers of [carts, others])
    await Promise.all(ids.map((id) => peers.entity(id).request(Buffer.from('+'))))
  await waitFor(() => carts.shardsHere + others.shardsHere === 8)
  expect(carts.shardsHere).toBeGreaterThan(0)
  expect(others.shardsHere).toBeGreaterThan(0)
  await b.leave()
  const counts = await Promise.all(ids.map((id) => carts.entity(id).request(Buffer.from('+'))))
  expect(counts.map(text)).toEqual(ids.map(() => '3'))
})

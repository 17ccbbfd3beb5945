/** Entities and units on real nodes, from the sender's point of view. */
import { expect, test } from 'vitest'
import type { EventOf } from '../../../src/cluster/events/events.js'
import { type Cluster, type Entity, manual, type Sharded } from '../../../src/node/index.js'
import { waitFor } from '../../support/wait.js'
import { realNodes } from './real-nodes.js'

const start = realNodes('sharded', manual)

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

async function listOf(carts: Sharded): Promise<readonly string[]> {
  const all: string[] = []
  for await (const { id, isRunning } of carts.entities()) all.push(`${id} ${isRunning ? 'runs' : 'rests'}`)
  return all.sort()
}

test('lists and counts the entities of all nodes without starting any', async () => {
  const a = await start('a')
  const b = await start('b', a)
  let made = 0
  const offer = (node: Cluster) =>
    node.sharded('carts', {
      shards: 8,
      remember: true,
      factory: (id, context): Entity => {
        made += 1
        return {
          handle: () => {
            if (id.startsWith('done')) context.passivate()
          },
          snapshot: () => (id === 'done-1' ? null : Buffer.from(id)),
        }
      },
    })
  const [carts, others] = [offer(a), offer(b)]
  await waitFor(() => carts.shardsHere === 4 && others.shardsHere === 4)
  expect([await listOf(carts), await others.entities().count()]).toEqual([[], 0])
  const ids = ['one', 'two', 'three', 'done-1', 'done-2']
  await Promise.all(ids.map((id) => carts.entity(id).request(Buffer.from('+'))))
  for (const peers of [carts, others]) {
    expect(await listOf(peers)).toEqual(['done-2 rests', 'one runs', 'three runs', 'two runs'])
    expect(await peers.entities().count()).toBe(4)
  }
  expect(made).toBe(5)
})

test('a handler error names the unit or entity on both nodes', async () => {
  const a = await start('a')
  const b = await start('b', a)
  const fail = () => {
    throw new Error('no such cart')
  }
  const [carts] = [a, b].map((node) =>
    node.sharded('carts', { shards: 1, factory: () => ({ handle: fail }) }),
  )
  b.host('orders', { create: () => 0, snapshot: () => Buffer.of(), restore: () => 0, handle: fail })
  const failures: EventOf<'handlerFailed'>[] = []
  for (const node of [a, b]) node.on('handlerFailed', (event) => failures.push(event))
  await expect(carts!.entity('cart-42').request(Buffer.from('x'))).rejects.toMatchObject({
    code: 'ERR_SKEIN_REMOTE_ERROR',
    message: expect.stringMatching(
      /^a message to entity "cart-42" of "carts" failed on [ab] at .*: no such cart$/,
    ),
  })
  await expect(a.unit('orders').request(Buffer.from('x'))).rejects.toThrow(
    /^a message to unit "orders" failed on b at .*: no such cart$/,
  )
  expect(failures.map(({ topic, error }) => [topic, `${error}`])).toEqual([
    ['skein:unit/carts#0/cart-42', 'Error: no such cart'],
    ['skein:unit/orders', 'Error: no such cart'],
  ])
})

test('an invalid response is reported with the name of its sender', async () => {
  const a = await start('a')
  const handle = () => 7 as never
  const carts = a.sharded('carts', { shards: 1, factory: () => ({ handle }) })
  a.singleton('clock', () => ({ handle }))
  for (const peer of [carts.entity('cart-42'), a.unit('clock')]) {
    const error = await peer.request(Buffer.from('x')).catch(String)
    expect(error).toContain(`"${peer.name}"`)
    expect(error).toContain(
      'handled, but the response could not be sent: its answer is number, expected a Uint8Array or a string',
    )
  }
})

test('a slow entity fills only its own buffer', async () => {
  const a = await start('a')
  let finish = () => {}
  const finished = new Promise<void>((resolve) => (finish = resolve))
  const carts = a.sharded('carts', {
    shards: 1,
    factory: (id) => ({ handle: (bytes) => (id === 'slow' ? finished : bytes) }),
  })
  const crowd = Array.from({ length: 4096 }, () => carts.entity('slow').request(Buffer.from('x')))
  await expect(carts.entity('slow').request(Buffer.from('x'))).rejects.toThrow(
    'entity "slow" of "carts" may have 4096 messages',
  )
  expect(text(await carts.entity('quick').request(Buffer.from('y')))).toBe('y')
  finish()
  await Promise.all(crowd)
  expect(await carts.entity('slow').request(Buffer.from('x'))).toHaveLength(0)
})

test('a unit whose state cannot be restored is not reported as ownerless', async () => {
  const a = await start('a')
  const b = await start('b', a)
  const options = { create: () => 0, snapshot: () => Buffer.from('x'), intervalMs: 10 }
  const first = b.host('orders', { ...options, restore: () => 0 })
  await waitFor(() => first.isRunning)
  await first.save()
  await first.close()
  const failed = new Promise<EventOf<'unitFailed'>>((resolve) => void b.once('unitFailed', resolve))
  b.host('orders', {
    ...options,
    restore: () => {
      throw new Error('bad bytes')
    },
  })
  expect((await failed).unit).toBe('orders')
  await expect(a.unit('orders').request(Buffer.from('x'), { timeoutMs: 100 })).rejects.toThrow(
    /it fails on b: .*bad bytes/,
  )
})

test.each([
  [undefined, true],
  [false, false],
])('with snapshotIdle %s an idle entity is asked again: %s', async (snapshotIdle, isAskedAgain) => {
  const asked: string[] = []
  const factory = (id: string): Entity => ({
    handle: () => {},
    snapshot: () => Uint8Array.of(asked.push(id)),
  })
  const a = await start('a')
  const carts = a.sharded('carts', {
    shards: 1,
    remember: true,
    autoSave: false,
    intervalMs: 10,
    snapshotIdle,
    factory,
  })
  for (const id of ['idle', 'other']) {
    await carts.entity(id).request(Buffer.of())
    await waitFor(() => asked.includes(id))
  }
  expect(asked.lastIndexOf('idle') > 0).toBe(isAskedAgain)
})

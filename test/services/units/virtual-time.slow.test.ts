/** Units and sessions on a `testCluster`, with the default settings that take a minute in real time. */
import { existsSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { type Cluster, text } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const NOTHING = new Uint8Array(0)

const counter = (node: Cluster) =>
  node.host('counter', {
    create: () => ({ count: 0 }),
    snapshot: ({ count }) => Uint8Array.of(count),
    restore: ([count]) => ({ count: count! }),
    handle: (state) => Uint8Array.of(++state.count),
    intervalMs: 10_000,
  })

describe('units', () => {
  it.each(['crash', 'cut', 'pause'] as const)('a singleton is taken over after a %s', async (fault) => {
    const owners: { node: Cluster; fence: number; signal: AbortSignal }[] = []
    const setup = (node: Cluster) =>
      void node.singleton('poller', ({ fence, signal }) => void owners.push({ node, fence, signal }))
    await using test = await testCluster(3, { setup })
    const [a, b] = test.nodes
    expect(owners).toHaveLength(1)
    test[fault](a)
    await test.advanceUntil(() => owners.length === 2)
    expect(owners.map(({ node }) => node.self.nodeId)).toEqual([a.self.nodeId, b.self.nodeId])
    expect(owners[1]!.fence).toBeGreaterThan(owners[0]!.fence)
    // A paused process cannot notice the takeover.
    expect(owners[0]!.signal.aborted).toBe(fault !== 'pause')
  })

  it('a loop that polls does so in virtual time, and ends with its node', async () => {
    const polls: string[] = []
    await using test = await testCluster(3, {
      setup: (node, { sleep }) =>
        node.singleton('poller', {
          async run({ signal }) {
            for (; !signal.aborted; await sleep(10_000)) polls.push(node.self.nodeId)
          },
        }),
    })
    await test.advance(25_000)
    test.crash(test.nodes[0])
    await test.advanceUntil(() => polls.length === 5)
    expect(polls).toEqual(['node-0', 'node-0', 'node-0', 'node-1', 'node-1'])
  })

  it('a hosted unit resumes from its last response after a crash', async () => {
    await using test = await testCluster(3, (index) =>
      index === 1 ? { setup: (node) => void counter(node) } : {},
    )
    const [a, b] = test.nodes
    const next = async () => (await test.advanceUntil(a.unit('counter').request(NOTHING)))[0]
    expect([await next(), await next()]).toEqual([1, 2])
    await test.restart(b)
    expect(await next()).toBe(3)
  })

  it('remembered entities outlive their node, and the whole cluster', async () => {
    const sharded = (node: Cluster) =>
      node.sharded('carts', {
        shards: 8,
        remember: true,
        factory: (_id, context, kept) => {
          let count = kept?.[0] ?? 0
          const handle = async () => {
            count += 1
            await context.save()
            return Uint8Array.of(count)
          }
          return { handle, snapshot: () => Uint8Array.of(count) }
        },
      })
    const carts = new Map<Cluster, ReturnType<typeof sharded>>()
    await using test = await testCluster(3, { setup: (node) => void carts.set(node, sharded(node)) })
    const [a, b, c] = test.nodes
    const askAll = async (node: Cluster) => {
      const asked = [...'abcdefghijkl'].map((id) => carts.get(node)!.entity(id).request(NOTHING))
      return [...new Set((await test.advanceUntil(Promise.all(asked))).map(([count]) => count))]
    }
    await test.advance(30_000)
    expect(await askAll(b)).toEqual([1])
    test.crash(a)
    await test.advance(1000)
    expect(await askAll(b)).toEqual([2])
    for (const node of [b, c]) test.crash(node)
    const [again] = await Promise.all([a, b, c].map((node) => test.restart(node)))
    expect(await askAll(again!)).toEqual([3])
  })
})

describe('sessions', () => {
  const receiving = (heard: string[]) => (node: Cluster) =>
    void node.handle('job', (bytes) => void heard.push(text(bytes)))

  it('deliver once and in order across a partition', async () => {
    const heard: string[] = []
    await using test = await testCluster(2, { setup: receiving(heard) })
    const [a, b] = test.nodes
    const session = await a.session('node-1')
    test.cut(a, b)
    for (const job of '123') await session.send('job', Buffer.from(job))
    await test.advance(10_000)
    expect(heard).toEqual([])
    test.heal()
    await test.advance(10_000)
    expect(heard).toEqual(['1', '2', '3'])
  })

  it('that are durable outlive a crash of their sender, on a disk in memory', async () => {
    const heard: string[] = []
    await using test = await testCluster(3, { setup: receiving(heard), dataDir: 'no-such-folder' })
    const [a] = test.nodes
    const session = await a.session('node-1', { durable: 'jobs' })
    test.cut(a)
    for (const job of '123') await session.send('job', Buffer.from(job))
    await test.advance(1000)
    test.crash(a)
    test.heal()
    const again = await test.restart(a)
    expect(heard).toEqual([])
    await again.session('node-1', { durable: 'jobs' })
    await test.advance(10_000)
    expect([heard, existsSync('no-such-folder')]).toEqual([['1', '2', '3'], false])
  })
})

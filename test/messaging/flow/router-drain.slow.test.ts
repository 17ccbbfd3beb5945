/** The back-pressure of routers over several members. */
import { describe, expect, it } from 'vitest'
import { type Cluster, manual } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const ROW = new Uint8Array(16_000)

describe.each([
  ['role', (node: Cluster) => node.router('store')],
  ['registry', (node: Cluster) => node.registry.router('store')],
])('a %s router', (_, routerOf) => {
  async function start(nodes = 3, relay = true) {
    const test = await testCluster({ nodes, roles: ['store'], downing: manual(), messaging: { relay } })
    const [producer, ...workers] = test.nodes as [Cluster, Cluster, ...Cluster[]]
    const handled = { count: 0 }
    for (const [index, worker] of workers.entries()) {
      worker.registry.register('store')
      worker.handle('row', () => test.sleep(1 + 4 * index).then(() => void handled.count++), {
        concurrency: 1,
      })
    }
    const router = routerOf(producer)
    await test.advanceUntil(() => router.members().length === workers.length)
    const blockOnFirstWorker = (from?: Cluster) => {
      test.cut(workers[0], from)
      while (!producer.peer(workers[0].self).writableNeedDrain) router.send('row', ROW)
    }
    return {
      test,
      producer,
      workers,
      router,
      handled,
      blockOnFirstWorker,
      [Symbol.asyncDispose]: () => test.close(),
    }
  }

  it('paces a producer by its slowest member, even with a new router for each call', async () => {
    await using run = await start()
    let aheadMax = 0
    const produce = async () => {
      for (let sent = 0; sent < 4000; sent++) {
        if (!routerOf(run.producer).send('row', ROW)) await routerOf(run.producer).drain()
        aheadMax = Math.max(aheadMax, sent - run.handled.count)
      }
    }
    await run.test.advanceUntil(produce())
    await run.test.advanceUntil(() => run.handled.count === 4000)
    expect(aheadMax).toBeLessThan(1500)
  })

  it('stops waiting for a member once it is unreachable', async () => {
    await using run = await start()
    run.blockOnFirstWorker()
    await run.test.advanceUntil(run.router.drain())
    expect([run.router.writableNeedDrain, run.router.members().length]).toEqual([false, 1])
    expect(run.producer.peer(run.workers[0].self).writableNeedDrain).toBe(true)
  })

  it('stops waiting for a member that only this node cannot reach', async () => {
    await using run = await start(5, false)
    run.blockOnFirstWorker(run.producer)
    let isDrained = false
    void run.router.drain().then(() => {
      isDrained = true
    })
    await run.test.advanceUntil(() => run.router.members().length === 3)
    await run.test.advance(1)
    expect([isDrained, run.router.writableNeedDrain]).toEqual([true, false])
  })

  it.each(['router', 'producer'] as const)('waits for its only member until the %s closes', async (what) => {
    await using run = await start(2)
    run.blockOnFirstWorker()
    let isDrained = false
    void run.router.drain().then(() => {
      isDrained = true
    })
    await run.test.advanceUntil(() => run.router.members().length === 0)
    expect([isDrained, run.router.writableNeedDrain]).toEqual([false, true])
    await run.test.advanceUntil(Promise.resolve(run[what].close()))
    await run.test.advance(1)
    expect([isDrained, run.router.writableNeedDrain]).toEqual([true, false])
  })
})

it('a rendezvous router keeps its producer waiting for the silent member of a key', async () => {
  await using test = await testCluster({ nodes: 3, roles: ['store'], downing: manual() })
  const [producer, ...workers] = test.nodes
  let owner: Cluster | undefined
  for (const worker of workers)
    worker.handle('row', () => {
      owner = worker
    })
  const router = producer.router('store', { strategy: 'rendezvous' })
  await test.advanceUntil(router.request('row', ROW, { key: 'k' }))
  test.pause(owner!)
  let sent = 0
  const produce = async () => {
    for (; sent < 1000; sent++) if (!router.send('row', ROW, { key: 'k' })) await router.drain()
  }
  while (router.send('row', ROW, { key: 'k' }));
  const produced = produce()
  await test.advance(300)
  const before = sent
  await test.advance(700)
  expect(sent - before).toBeLessThan(3)
  test.resume(owner!)
  await test.advanceUntil(produced)
})

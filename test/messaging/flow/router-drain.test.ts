/** The back-pressure of routers over several members. */
import { describe, expect, it } from 'vitest'
import { type Cluster, manual } from '../../../src/index.js'
import { testCluster } from '../../support/test-cluster.js'

const ROW = new Uint8Array(16_000)

describe.each([
  ['role', (node: Cluster) => node.router('store')],
  ['registry', (node: Cluster) => node.registry.router('store')],
])('a %s router', (_, routerOf) => {
  async function start(nodes = 3) {
    const test = await testCluster({ nodes, roles: ['store'], downing: manual() })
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
    const blockOnFirstWorker = () => {
      test.cut(workers[0])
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

import { expect, onTestFinished, test } from 'vitest'
import { dispatch, message, on } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const add = message<void, number>('add')

test('no save waits for joiners that have no disk', async () => {
  const run = await testCluster(4, (index) => (index < 3 ? { dataDir: 'data' } : {}))
  onTestFinished(() => run.close())
  const [carts] = run.nodes
    .slice(0, 3)
    .map((node) =>
      node.sharded('carts', { state: { n: 0 }, shards: 6, handle: dispatch(on(add, (_, cart) => ++cart.n)) }),
    )
  const entities = Array.from({ length: 20 }, (_, i) => carts!.entity(`cart-${i}`))
  const saveAll = () => run.advanceUntil(Promise.all(entities.map((entity) => entity.request(add))))
  await saveAll()
  await run.advance(30_000)
  // The crashed member keeps the joiners from coming up.
  run.crash(run.nodes[3])
  await run.advance(5000)
  const joins = Promise.all([run.add(), run.add(), run.add()])
  await run.advance(1000)
  const startMs = run.nowMs
  await saveAll()
  expect(run.nowMs - startMs).toBeLessThan(500)
  await run.advanceUntil(joins)
})

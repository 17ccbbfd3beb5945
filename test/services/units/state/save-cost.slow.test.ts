/** The work per replicated save, as a count that does not depend on the machine. */
import { promiseHooks } from 'node:v8'
import { expect, onTestFinished, test } from 'vitest'
import { dispatch, message, on } from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'

const add = message<void, number>('add')

test('a call and its save in a full batch create at most 26 promises on all three nodes', async () => {
  const cluster = await testCluster({ nodes: 3, snapshots: 'replicated' })
  onTestFinished(() => cluster.close())
  const [carts] = cluster.nodes.map((node) =>
    node.sharded('carts', { state: { count: 0 }, handle: dispatch(on(add, (_, cart) => ++cart.count)) }),
  )
  const entities = Array.from({ length: 64 }, (_, i) => carts!.entity(`cart-${i}`))
  const saveAll = () => cluster.advanceUntil(Promise.all(entities.map((entity) => entity.request(add))))
  // The first saves write full snapshots, and the first changes read the disks.
  for (let i = 0; i < 3; i += 1) await saveAll()
  // The test runner and periodic work create promises too, so the cheapest round counts.
  let fewest = Number.POSITIVE_INFINITY
  for (let round = 4; round < 9; round += 1) {
    let promises = 0
    const stopCounting = promiseHooks.onInit(() => void promises++)
    const counts = await saveAll().finally(() => stopCounting())
    expect(counts).toEqual(entities.map(() => round))
    fewest = Math.min(fewest, promises)
  }
  expect(fewest / entities.length).toBeLessThanOrEqual(26)
})

import { expect, test } from 'vitest'
import { testCluster } from '../../support/test-cluster.js'

test('a lock is granted if each answer of the table takes longer than the first timeout of a report', async () => {
  await using cluster = await testCluster(3, { failoverAfterMs: 60_000 })
  const node = cluster.nodes[2]
  await cluster.advanceUntil(node.lock('first'))
  // Failure detection tolerates a gradual change.
  for (let ms = 200; ms <= 3000; ms += 200) {
    cluster.network.setLatency('any', 'any', { minMs: ms, maxMs: ms })
    await cluster.advance(2000)
  }
  expect((await cluster.advanceUntil(node.lock('second'))).signal.aborted).toBe(false)
})

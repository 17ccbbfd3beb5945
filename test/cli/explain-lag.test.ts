import { expect, it } from 'vitest'
import { clusterFacts } from '../../src/cli/operate/explain-lines.js'
import { testCluster } from '../support/test-cluster.js'

it('explain names blocked event loops first, and only while they are blocked', async () => {
  await using test = await testCluster(3)
  const [a, b] = test.nodes
  const firstFact = () => clusterFacts(a.explain()).filter(([, lines]) => lines.length > 0)[1]
  test.network.blockLoop(b.self.address)
  await test.advanceUntil(() => a.state.stalled.length === 1)
  expect(firstFact()).toEqual(['event loops', [expect.stringContaining('on 1 of 3 members')]])
  test.network.unblockLoop(b.self.address)
  await test.advanceUntil(() => a.state.stalled.length === 0)
  expect(firstFact()?.[0]).not.toBe('event loops')
})

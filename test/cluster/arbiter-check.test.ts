import { expect, test } from 'vitest'
import { memoryArbiter } from '../../src/cluster/lease/memory-arbiter.js'
import { testCluster } from '../support/test-cluster.js'

test('a join with an arbiter on both sides waits for no timeout, and loses no message', async () => {
  const letters: unknown[] = []
  await using cluster = await testCluster(2, {
    arbiter: memoryArbiter(),
    setup: (node) => void node.on('deadLetter', (letter) => void letters.push(letter)),
  })
  const added = await cluster.add({ joinTimeoutMs: 1900 })
  await cluster.advance(15_000)
  expect([added.state.members.length, letters]).toEqual([3, []])
})

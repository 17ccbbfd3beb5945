/** The transfer of the index among three voters whose answers are late. */
import { expect, test } from 'vitest'
import { sleep, waitAtMost } from '../../../src/base/time/delays.js'
import { encode } from '../../../src/services/authority/codec.js'
import { MAJORITY } from '../../../src/services/authority/protocol/quorum.js'
import type { AuthorityRecord } from '../../../src/services/authority/protocol/record.js'
import { QuorumIndex } from '../../../src/services/authority/quorum-index.js'
import { failure, outcome, ScriptedNode } from '../units/scripted-node.js'

function slowVoters() {
  const node = new ScriptedNode('abc')
  const voters = node.members.map((member) => ({ ...member, id: member.uid }))
  const record = { history: { id: 'one' }, term: 1, version: 1, voters } as unknown as AuthorityRecord
  node.request = async ({ uid }, _topic, _bytes, { timeoutMs = 10_000 } = {}) => {
    const answer = sleep(node.clock, 25_000).then(() => encode({ voterId: uid }))
    return (await waitAtMost(answer, node.clock, timeoutMs)) ?? Promise.reject(failure('ERR_SKEIN_TIMEOUT'))
  }
  const self = { record, voterId: node.self.uid, isIndexBehind: false }
  const index = new QuorumIndex(node.runtime, node.directory, MAJORITY, () => self)
  return { node, synchronize: () => index.synchronize(record) }
}

test('a late answer counts', async () => {
  const { node, synchronize } = slowVoters()
  const result = synchronize()
  await node.pass(26_000)
  expect(await outcome(result)).toBe(true)
})

test('a round ends early if a new one can reach a further member', async () => {
  const { node, synchronize } = slowVoters()
  node.change('c', { reachability: 'unreachable' })
  const result = synchronize()
  node.change('c', { reachability: 'reachable' })
  await node.pass(11_000)
  expect(await outcome(result)).toBe(false)
})

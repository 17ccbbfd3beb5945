/** Retransmission of allocation messages to a slow member. */
import { expect, test } from 'vitest'
import type { AllocationMessage } from '../../../src/services/units/allocation/machine-io.js'
import { AllocationChannel } from '../../../src/services/units/io/channel.js'
import { failure, ScriptedNode, settled, uidOf } from './scripted-node.js'

const term = { number: 1, coordinator: uidOf('a') }
const ASK: AllocationMessage = { type: 'ask', term }
const assignment = (number: number): AllocationMessage => ({
  type: 'orders',
  term,
  number,
  report: 1,
  units: [],
  assignmentNumbers: [],
  mismatched: [],
})

function among(nodeIds: string) {
  const node = new ScriptedNode(nodeIds)
  return { calls: node.calls, post: new AllocationChannel(node.runtime.cluster) }
}

test('a small cluster sends every retransmission', () => {
  const { calls, post } = among('abcdefghij')
  for (const _ of [1, 2]) post.send(uidOf('b'), ASK)
  expect(calls.map(({ timeoutMs }) => timeoutMs)).toEqual([500, 500])
})

test('a large cluster suppresses duplicates in flight, but sends changes at once', async () => {
  const { calls, post } = among('abcdefghijk')
  const sayAll = () => {
    for (const message of [ASK, ASK, assignment(1), assignment(2), assignment(2)])
      post.send(uidOf('b'), message)
    post.send(uidOf('c'), ASK)
  }
  for (const hasFailed of [false, true, false]) {
    sayAll()
    sayAll()
    expect(calls.map(({ timeoutMs }) => timeoutMs)).toEqual([1000, 1000, 1000, 1000])
    for (const { open, fail } of calls.splice(0))
      if (hasFailed) fail(failure('ERR_SKEIN_TIMEOUT'))
      else open(new Uint8Array())
    await settled()
  }
})

/** A moleculer nodeID follows its broker to another member, in whatever order the evidence arrives. */
import { expect, test } from 'vitest'
import { KnownBrokers } from '../../../src/integrations/frameworks/moleculer/brokers.js'
import type { ClusterState, Member } from '../../../src/membership/model/model.js'
import { member, stateOf } from '../../messaging/routing/router-support.js'

const [older, younger] = [member(1), member(2)]
const state = stateOf([older, younger]) as ClusterState

function rig() {
  const brokers = new KnownBrokers()
  const register = (...members: Member[]) =>
    brokers.update(
      state,
      members.map((one) => ({ member: one, metadata: { nodeID: 'w', instanceID: one.uid } })),
    )
  register(younger)
  return { brokers, register, owner: () => brokers.all.get('w')?.uid }
}

test('a packet wins over a stale registration, and a late DISCONNECT is ignored', () => {
  const { brokers, register, owner } = rig()
  brokers.heardFrom('w', older.uid, state)
  register(younger)
  expect([brokers.forget('w', younger.uid), owner()]).toEqual([false, older.uid])
})

test.each(['withdraws', 'disconnects'])('a waiting registration takes over when the old broker %s', (how) => {
  const { brokers, register, owner } = rig()
  brokers.heardFrom('w', younger.uid, state)
  register(older, younger)
  expect(owner()).toBe(younger.uid)
  if (how === 'disconnects') brokers.forget('w', younger.uid)
  register(...(how === 'disconnects' ? [older, younger] : [older]))
  expect(owner()).toBe(older.uid)
})

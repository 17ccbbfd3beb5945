/** Uids need only increase per nodeId. The clock provides a first guess. */
import { expect, it } from 'vitest'
import { makeUid, type Uid } from '../../../src/base/address.js'
import { Machine } from '../../../src/membership/machine.js'
import type { Message } from '../../../src/membership/model/messages.js'
import { settingsOf } from '../machines.js'

const at = (port: number) => ({ host: '10.0.0.1', port })
const self = { uid: makeUid(1000, 1), nodeId: 'n1', address: at(1) }

function member(): {
  readonly ask: (uid: Uid, nodeId?: string) => Message | undefined
  readonly machine: Machine
} {
  const machine = new Machine(settingsOf(self, { seeds: [at(1)] }))
  machine.handle([{ type: 'join' }], 0)
  let session = 0
  let nowMs = 0
  const ask = (uid: Uid, nodeId = 'n2') => {
    session += 1
    nowMs += 1000
    const request = { roles: [], appVersion: '', configuration: undefined, proof: undefined }
    const effects = machine.handle(
      [
        { type: 'linkUp', peer: { uid, nodeId, address: at(2) }, session },
        { type: 'message', from: uid, session, message: { type: 'join', request } },
      ],
      nowMs,
    )
    // Joiners are welcomed in a batch, a moment later.
    const later = machine.handle([{ type: 'deadline' }], nowMs + 10)
    const answers = [...effects, ...later].flatMap((effect) =>
      effect.type === 'send' && effect.to === uid ? [effect.message] : [],
    )
    return answers.find(({ type }) => type === 'joinRefused' || type === 'welcome' || type === 'joinPending')
  }
  return { ask, machine }
}

it('gives a joiner with too low a uid the bound to exceed, and then admits it', () => {
  const { ask, machine } = member()
  // Its clock was an hour ahead.
  const ahead = makeUid(3_600_000 + 2000, 7)
  expect(ask(ahead)?.type).toBe('welcome')
  machine.handle([{ type: 'down', uid: ahead }], 20_000)
  const refused = ask(makeUid(3000, 8))
  expect(refused).toMatchObject({ type: 'joinRefused', reason: 'olderIncarnation', above: ahead })
  const higher = makeUid(0, 0, ahead)
  expect(higher > ahead).toBe(true)
  expect(ask(higher)?.type).toMatch(/welcome|joinPending/)
})

it('gives no such bound to a duplicate of a live member', () => {
  const { ask } = member()
  expect(ask(makeUid(3000, 8), 'n1')).toEqual({
    type: 'joinRefused',
    reason: 'duplicateNodeId',
    configuration: [],
  })
})

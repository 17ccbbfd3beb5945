/** Joining nodes whose identity conflicts with a silent member. */
import { expect, it } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import { Machine } from '../../../src/membership/machine.js'
import type { Message } from '../../../src/membership/model/messages.js'
import { settingsOf } from '../machines.js'

const at = (port: number) => ({ host: '10.0.0.1', port })
const request = { roles: [], appVersion: '', configuration: undefined, proof: undefined }

it('repeated join requests do not delay the answer', () => {
  const self = { uid: makeUid(1000, 1), nodeId: 'n1', address: at(1) }
  const member = new Machine(settingsOf(self, { seeds: [at(1)] }))
  member.handle([{ type: 'join' }], 0)
  let nowMs = 0
  const join = (uid: string, nodeId: string, port: number): Message['type'][] => {
    const peer = { uid, nodeId, address: at(port) }
    const effects = member.handle(
      [
        { type: 'linkUp', peer, session: port },
        { type: 'message', from: uid, session: port, message: { type: 'join', request } },
      ],
      nowMs,
    )
    return effects.flatMap((effect) =>
      effect.type === 'send' && effect.to === uid ? [effect.message.type] : [],
    )
  }
  join(makeUid(1000, 2), 'n2', 2)
  // The conflicting member is probed, and never answers.
  for (const round of [1, 2]) {
    const sinceMs = nowMs
    const answers: string[] = []
    while (!answers.includes('joinRefused') && nowMs < sinceMs + 60_000) {
      nowMs += 1000
      answers.push(...join(makeUid(1000 + round, 3), 'n2', 2 + round))
    }
    expect(nowMs - sinceMs).toBe(16_000)
  }
})

import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Uid } from '../../src/base/address.js'
import type { Message } from '../../src/membership/model/messages.js'
import { messages } from '../wire/message-arbitraries.js'
import { TestMachines } from './machines.js'

/**
 * Rewrites a message to refer to real nodes: its uids are replaced by those of `uids` in turn, and some stay
 * unknown.
 */
function about(message: Message, uids: readonly Uid[], turn: number): Message {
  let text = JSON.stringify(message, (_, value) =>
    value instanceof Uint8Array ? { asBytes: [...value] } : value,
  )
  const found = [...new Set(text.match(/"[0-9a-f]{16}"/g) ?? [])]
  found.forEach((quoted, i) => {
    const uid = uids[(i + turn) % (uids.length + 1)]
    if (uid !== undefined) text = text.replaceAll(quoted, `"${uid}"`)
  })
  return JSON.parse(text, (_, value) => (value?.asBytes ? Uint8Array.from(value.asBytes) : value)) as Message
}

describe('membership machine under hostile peers', () => {
  it('never throws, loses no member to an unknown peer, and either stays a member or terminates', () => {
    fc.assert(
      fc.property(fc.array(messages, { maxLength: 20 }), fc.boolean(), fc.nat(4), (list, asMember, turn) => {
        const net = new TestMachines()
        const nodes = net.form(3)
        const [victim, peer] = nodes as [(typeof nodes)[0], (typeof nodes)[0]]
        const from = asMember ? peer.self.uid : 'ffffffffffffffff'
        const session = 99
        if (!asMember) {
          const stranger = { uid: from, nodeId: 'stranger', address: { host: '10.6.6.6', port: 6 } }
          net.input(victim, { type: 'linkUp', peer: stranger, session })
        }
        for (const message of list) {
          const aimed = about(
            message,
            net.nodes.map((n) => n.self.uid),
            turn,
          )
          net.input(victim, { type: 'message', from, session, message: aimed })
        }
        net.run(3000)
        const { members } = victim.machine.state()
        if (!asMember) expect(members.length).toBeGreaterThanOrEqual(3)
        // A member can get it removed. It must then terminate, never run on as a non-member.
        else if (victim.terminated === undefined) expect(members.map((m) => m.uid)).toContain(victim.self.uid)
        else expect(victim.alive).toBe(false)
      }),
      { numRuns: 200 },
    )
  })
})

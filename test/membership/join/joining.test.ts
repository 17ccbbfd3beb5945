/** Tests which messages a joining node accepts, and from which peers. */
import { expect, it } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import { Machine } from '../../../src/membership/machine.js'
import type { Input } from '../../../src/membership/model/machine-io.js'
import type { Message } from '../../../src/membership/model/messages.js'
import { settingsOf } from '../machines.js'

const at = (port: number) => ({ host: '10.0.0.1', port })

it('a founder ignores a late welcome from another cluster', () => {
  const self = { uid: makeUid(2000, 2), nodeId: 'n2', address: at(2) }
  const other = { uid: makeUid(1000, 1), nodeId: 'n1', address: at(1) }
  const member = new Machine(settingsOf(other, { seeds: [at(1)] }))
  member.handle([{ type: 'join' }], 0)
  const request = { roles: [], appVersion: '', configuration: undefined, proof: undefined }
  member.handle(
    [
      { type: 'linkUp', peer: self, session: 1 },
      { type: 'message', from: self.uid, session: 1, message: { type: 'join', request } },
    ],
    1,
  )
  const welcome = member
    .handle([{ type: 'deadline' }], 50)
    .flatMap((effect) => (effect.type === 'send' ? [effect.message] : []))
    .find(({ type }) => type === 'welcome') as Message
  expect(welcome).toBeDefined()

  const node = new Machine(settingsOf(self, { seeds: [at(1), at(2)], joinTimeoutMs: 1000 }))
  const hear = (message: Message, nowMs: number) =>
    node.handle([{ type: 'message', from: other.uid, session: 1, message }], nowMs)
  node.handle([{ type: 'join' }, { type: 'linkUp', peer: other, session: 1 }], 0)
  hear({ type: 'initJoinAck' }, 1)
  // Silent for too long, and then gone: this node founds a cluster.
  node.handle([{ type: 'deadline' }], 600)
  node.handle([{ type: 'found' }], 601)
  expect(node.state().members.map((m) => m.nodeId)).toEqual(['n2'])
  hear(welcome, 602)
  expect(node.state().members.map((m) => m.nodeId)).toEqual(['n2'])
})

it('the answer of a seed counts only while its link is open', () => {
  const seeds = [1, 2, 3, 4, 5].map(at)
  const self = { uid: makeUid(2000, 1), nodeId: 'n1', address: at(1) }
  const node = new Machine(settingsOf(self, { seeds }))
  /** By uid, the session of its link. */
  const linked = new Map<string, number>()
  let nowMs = 0
  let sessions = 0
  /** Every connected peer answers each probe as a non-member, so this node may form the cluster. */
  const take = (input: Input) => {
    const message: Message = { type: 'initJoinNack', reason: 'notJoined', named: self.uid }
    for (const effect of node.handle([input], nowMs))
      if (effect.type === 'send' && effect.message.type === 'initJoin' && linked.has(effect.to))
        take({ type: 'message', from: effect.to, session: linked.get(effect.to)!, message })
  }
  // Advance in small steps, or the node would detect a process pause.
  const pass = (ms: number) => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 10) take({ type: 'deadline' })
  }
  const isFounder = () => node.state().members.length > 0
  const link = (port: number) => {
    const peer = { uid: makeUid(1000, port), nodeId: `n${port}`, address: at(port) }
    linked.set(peer.uid, ++sessions)
    take({ type: 'linkUp', peer, session: sessions })
    return peer.uid
  }
  take({ type: 'join' })
  pass(2000)
  for (const port of [2, 3, 4, 2]) {
    const uid = link(port)
    pass(1500)
    expect(isFounder(), 'two of five').toBe(false)
    const session = linked.get(uid)!
    linked.delete(uid)
    take({ type: 'linkDown', uid, session })
  }
  link(4)
  pass(1500)
  expect(isFounder()).toBe(false)
  link(5)
  pass(1500)
  expect(isFounder(), 'three of five').toBe(true)
})

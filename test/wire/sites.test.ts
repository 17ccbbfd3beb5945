import { expect, it } from 'vitest'
import { CENTER_MESSAGE_KINDS } from '../../src/membership/model/data-centers.js'
import { EMPTY_DELTA, stamped } from '../../src/membership/model/entry-factories.js'
import type { Message } from '../../src/membership/model/messages.js'
import type { MemberEntry } from '../../src/membership/model/model.js'
import { decodeMessage, encodeMessage } from '../../src/wire/messages.js'
import { presence } from '../membership/scene.js'

const uid = '62f3f95a000975ba'
const member: MemberEntry = {
  uid,
  nodeId: 'a',
  address: { host: '10.0.0.1', port: 1 },
  roles: ['zone=a', 'api'],
  appVersion: '',
  site: { host: 'é'.repeat(31), zone: 'z'.repeat(63), dataCenter: 'eu' },
  status: 'up',
  upNumber: 1,
  cause: 'none',
  downReason: 'none',
  origin: uid,
  seq: 2,
}

it.each(CENTER_MESSAGE_KINDS)('the data centre message %s round-trips with its members’ sites', (kind) => {
  const message: Message = {
    type: 'dataCenter',
    name: 'eu',
    kind,
    delta: { ...EMPTY_DELTA, members: [member] },
  }
  expect(decodeMessage(encodeMessage(message))).toEqual({ ok: true, message })
})

it('a label of a later release is hidden, and forwarded unchanged', () => {
  const gossip = (entry: MemberEntry): Message => ({
    type: 'gossip',
    delta: { ...EMPTY_DELTA, members: [entry] },
  })
  const later = { ...member, roles: ['api', '\x1ez', '\x01weight=3'], site: undefined }
  const bytes = encodeMessage(gossip(later))
  const result = decodeMessage(bytes)
  const known = { ...member, roles: ['api'], site: { zone: 'z' }, unknownLabels: ['\x01weight=3'] }
  expect(result).toMatchObject({ ok: true, message: gossip(known) })
  expect(encodeMessage(gossip(stamped(known, uid, 2)))).toEqual(bytes)
})

it('the announcement of quorum steps round-trips in a join and a member entry', () => {
  const announced = { knowsQuorumSteps: true } as const
  const request = { roles: [], appVersion: '', configuration: undefined, proof: undefined, ...announced }
  const entries = { members: [{ ...member, ...announced }], presences: [presence(1)] }
  const messages: Message[] = [
    { type: 'join', request },
    { type: 'gossip', delta: { ...EMPTY_DELTA, members: [member], presences: [presence(1)] } },
    { type: 'gossip', delta: { ...EMPTY_DELTA, ...entries } },
  ]
  for (const message of messages) {
    const result = decodeMessage(encodeMessage(message))
    expect(result.ok && result.message).toEqual(message)
  }
})

it('an unknown data centre message is malformed', () => {
  const bytes = encodeMessage({
    type: 'dataCenter',
    name: 'eu',
    kind: 'shout' as 'hello',
    delta: EMPTY_DELTA,
  })
  expect(decodeMessage(bytes)).toMatchObject({ ok: false, detail: 'number: 0' })
})

/** A welcome is one message. A member refuses a joiner that it could not welcome. */
import { expect, it } from 'vitest'
import { Admission, StateSize } from '../../../src/membership/join/admission.js'
import { CORE_LIMITS } from '../../../src/membership/model/limits.js'
import type { Message } from '../../../src/membership/model/messages.js'
import type { JoinRequest, MemberEntry, Metadata } from '../../../src/membership/model/model.js'
import { wholeState } from '../../../src/membership/state/deltas.js'
import { MESSAGE_BYTES_MAX } from '../../../src/transport/control/engine.js'
import { TRANSPORT_LIMITS } from '../../../src/transport/limits.js'
import { WIRE_LIMITS } from '../../../src/wire/limits.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/messages.js'
import { delta, entry, peer, presence, range, Scene, uid } from '../scene.js'

interface Shape {
  readonly member?: (n: number) => Partial<MemberEntry>
  readonly metadata?: (n: number) => Metadata
}

/** Distinct text of this length. */
const text = (bytes: number, ...parts: unknown[]) => parts.join('-').padEnd(bytes, '.')
const pairs = (count: number, keyBytes: number, valueBytes: number) => (n: number) =>
  range(10, 9 + count).map((i) => [text(keyBytes, 'k', n, i), text(valueBytes, 'v', n, i)] as const)
const manyRoles = (n: number) => range(1, 32).map((i) => text(64, 'r', n, i))

const PLAIN: Shape = {
  member: (n) => ({ nodeId: text(63, n), address: { host: text(100, 'h', n), port: 1 } }),
}
const MOST_PAIRS: Shape = { metadata: pairs(32, 16, 16) }
const LONG_VALUES: Shape = { metadata: pairs(4, 16, 240) }
const LARGEST: Shape = {
  member: (n) => ({
    nodeId: `é${text(253, n)}`,
    address: { host: text(255, 'h', n), port: 1 },
    appVersion: text(64, 'a', n),
    roles: manyRoles(n).slice(3),
    site: { host: text(63, n), zone: text(63, n), dataCenter: text(63, n) },
  }),
  metadata: pairs(4, 16, 240),
}

function clusterOf(count: number, { member, metadata }: Shape) {
  const s = new Scene(2)
  const others = range(3, count)
  const flags = { hasRecord: true } as const
  s.state.merge(
    delta({
      members: others.map((n) => entry(n, member?.(n))),
      presences: others.map((n) => presence(n, { ...flags, view: { high: n, low: n } })),
      rows: others.map((n) => ({ observer: uid(n), seq: 3, rollCall: 1, rows: [] })),
      metadata: others.map((n) => ({ uid: uid(n), seq: 4, metadata: metadata?.(n) ?? [] })),
      broadcasts: others.map((n) => ({ uid: uid(n), seq: 5, sent: 1, broadcasts: [] })),
      vector: others.map((n) => [uid(n), 5]),
    }),
    uid(2),
  )
  s.state.commit(others.map(uid))
  const admission = new Admission(s.context, {
    names: () => ({ named: uid(1) }),
    isLeftOver: () => false,
    seesGone: () => false,
    hears: () => false,
  })
  const isAdmitted = (n: number, more: Partial<JoinRequest> = {}): boolean => {
    admission.join(peer(n), {
      roles: [],
      appVersion: '',
      configuration: undefined,
      proof: undefined,
      ...more,
    })
    const answers = s.sent()
    if (answers.length > 0) expect(answers).toMatchObject([{ type: 'joinRefused', reason: 'clusterFull' }])
    return answers.length === 0
  }
  return { s, admission, isAdmitted }
}

it('uses the limits of the encoder and the transport', () => {
  expect(CORE_LIMITS.messageBytesMax).toBe(TRANSPORT_LIMITS.controlFrameBytesMax)
  expect(CORE_LIMITS.messageStringsMax).toBe(WIRE_LIMITS.referencesMax)
})

it.each([PLAIN, MOST_PAIRS, LONG_VALUES, LARGEST])('the bound is close to the encoded size: %#', (shape) => {
  const { state } = clusterOf(1000, shape).s
  const { length } = encodeMessage({ type: 'gossip', delta: wholeState(state) })
  expect(new StateSize(state).bytes / length).toBeGreaterThanOrEqual(1)
  expect(new StateSize(state).bytes / length).toBeLessThan(1.02)
})

it.each([
  ['long names', PLAIN, CORE_LIMITS.membersMax, CORE_LIMITS.membersMax + 1],
  ['long values of metadata', LONG_VALUES, 3500, 3700],
  ['the most pairs of metadata', MOST_PAIRS, 1000, 1010],
  ['everything at its limit', LARGEST, 1000, 1100],
])('with %s, every message can carry a full cluster', (_, shape, fits, isTooMany) => {
  expect(clusterOf(isTooMany - 1, shape).isAdmitted(20_000)).toBe(false)
  const { s, isAdmitted } = clusterOf(fits - 1, shape)
  expect(isAdmitted(20_000)).toBe(true)
  // Fill the remaining room within one batch.
  for (let n = 20_001; n < 21_000 && isAdmitted(n, { roles: manyRoles(n) }); n++);
  const whole = wholeState(s.state)
  const messages: Message[] = [
    { type: 'welcome', state: whole },
    { type: 'gossip', delta: whole },
    { type: 'dataCenter', name: 'east', kind: 'hello', delta: delta({ members: whole.members }) },
    { type: 'vector', vector: s.state.compactVector(), floor: s.state.floor, reply: true },
    { type: 'report', number: 1, leader: uid(1), members: whole.members.map((m) => m.uid) },
  ]
  for (const message of messages) {
    const bytes = encodeMessage(message)
    expect(bytes.length).toBeLessThanOrEqual(MESSAGE_BYTES_MAX)
    const decoded = decodeMessage(bytes)
    expect(decoded.ok ? message.type : decoded).toBe(message.type)
  }
})

it('admits again when members have dropped their metadata', () => {
  const { s, isAdmitted } = clusterOf(1010, MOST_PAIRS)
  expect(isAdmitted(20_000)).toBe(false)
  const metadata = range(3, 30).map((n) => ({ uid: uid(n), seq: 6, metadata: [] }))
  s.state.merge(delta({ metadata }), uid(2))
  expect(isAdmitted(20_000)).toBe(true)
})

it('measures the state anew for a batch that begins with a repeated request', () => {
  const { s, admission, isAdmitted } = clusterOf(1000, MOST_PAIRS)
  expect(isAdmitted(20_000)).toBe(true)
  s.time(1000)
  admission.welcomeJoiners()
  expect(s.effects()).toEqual(['welcome 20000'])
  const added = range(1001, 1010)
  const metadata = added.map((n) => ({ uid: uid(n), seq: 2, metadata: pairs(32, 16, 16)(n) }))
  s.state.merge(delta({ members: added.map((n) => entry(n)), metadata }), uid(2))
  expect([isAdmitted(3), isAdmitted(20_001)]).toEqual([true, false])
})

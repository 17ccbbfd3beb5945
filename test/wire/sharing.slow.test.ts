/** The codec's caches and shared buffers must not change any result. */

import fc from 'fast-check'
import { expect, it } from 'vitest'
import type { Message } from '../../src/membership/model/messages.js'
import type { Delta, MemberEntry } from '../../src/membership/model/model.js'
import { EncodeTables } from '../../src/wire/encode-tables.js'
import { decodeMessage, encodeMessage } from '../../src/wire/messages.js'
import { pooled } from '../../src/wire/pool.js'
import { clearUidTexts, uidText } from '../../src/wire/uid-text.js'
import { at, delta, entry, presence, range, uid } from '../membership/scene.js'

const gossip = (parts: Partial<Delta>): Message => ({ type: 'gossip', delta: delta(parts) })

function carried(message: Message): Message {
  const decoded = decodeMessage(encodeMessage(message))
  if (!decoded.ok) throw new Error(decoded.detail)
  return decoded.message
}

const deltaIn = (message: Message): Delta => (carried(message) as { delta: Delta }).delta

it('equal entries of different messages share one object', () => {
  const rows = [{ subject: uid(2), status: 'stalled', quarantine: 'none' }] as const
  const words = () => ({
    members: [entry(1)],
    presences: [presence(1)],
    rows: [{ observer: uid(1), seq: 3, rollCall: 0, rows }],
  })
  const first = deltaIn(gossip(words()))
  const second = deltaIn(gossip({ ...words(), vector: [[uid(3), 4]] }))
  for (const kind of ['members', 'presences', 'rows'] as const) expect(second[kind][0]).toBe(first[kind][0])
})

const MEMBERS: readonly Partial<MemberEntry>[] = [
  { nodeId: 'other' },
  { address: at(9) },
  { address: { host: 'other', port: 1 } },
  { roles: ['b'] },
  { roles: ['a', 'b'] },
  { appVersion: '2' },
  { status: 'leaving' },
  { upNumber: 9 },
  { downReason: 'operator' },
  { origin: uid(9) },
  { seq: 9 },
]
const ROW = { subject: uid(2), status: 'unreachable', quarantine: 'none' } as const
const ROWS = { observer: uid(1), seq: 2, rollCall: 0, rows: [ROW] }
const REPORT = { reportNumber: 1, reportLeader: uid(2), view: { high: 1, low: 1 } }
const LINEAGE = { founder: uid(1), generation: 0, peak: 1 }
const VECTOR = { type: 'vector', vector: [[uid(1), 2]], floor: uid(0), reply: false } as const
const NACK = { type: 'initJoinNack', reason: 'notJoined' } as const

/** In each list the others differ from the first in one thing. */
const ALIKE: readonly (readonly Message[])[] = [
  [{}, ...MEMBERS].map((more) => gossip({ members: [entry(1, { roles: ['a'], ...more })] })),
  (['left', 'downed'] as const).map((cause) => gossip({ members: [entry(1, { status: 'removed', cause })] })),
  [
    {},
    ...['seq', 'rollCall', 'cut', 'reportNumber'].map((name) => ({ [name]: 9 })),
    ...['exitConfirmed', 'hasRecord', 'shuttingDown'].map((name) => ({ [name]: true })),
    ...['reportLeader', 'floor'].map((name) => ({ [name]: uid(9) })),
    { view: { high: 9, low: 1 } },
    { view: { high: 1, low: 9 } },
  ].map((more) => gossip({ presences: [presence(1, { ...REPORT, ...more })] })),
  [
    {},
    { seq: 9 },
    { rollCall: 9 },
    { rows: [] },
    ...[{ subject: uid(9) }, { status: 'stalled' }, { quarantine: 'operator' }].map((more) => ({
      rows: [{ ...ROW, ...more } as typeof ROW],
    })),
  ].map((more) => gossip({ rows: [{ ...ROWS, ...more }] })),
  [
    gossip({}),
    { type: 'gossip', delta: delta(), answers: true },
    gossip({ vector: [[uid(1), 2]] }),
    gossip({ settled: [uid(1)] }),
    gossip({ settledTo: { upNumber: 1, digest: { high: 1, low: 1 } } }),
    gossip({ lineage: LINEAGE }),
    gossip({ yieldsTo: [at(1)] }),
    gossip({ metadata: [{ uid: uid(1), seq: 2, metadata: [['k', 'v']] }] }),
    gossip({ broadcasts: [{ uid: uid(1), seq: 2, sent: 1, broadcasts: [] }] }),
  ],
  [
    VECTOR,
    { ...VECTOR, reply: true },
    { ...VECTOR, insists: true },
    { ...VECTOR, floor: uid(9) },
    { ...VECTOR, vector: [[uid(1), 9]] },
    { ...VECTOR, vector: [[uid(9), 2]] },
  ],
  [NACK, { ...NACK, reason: 'closing' }, { ...NACK, named: uid(1) }, { ...NACK, remembers: true }],
  [{}, { founder: uid(1) }, { lineage: LINEAGE }].map((more) => ({ type: 'initJoinAck', ...more })),
]

it('a message that differs from the previous one in one field is not served from the cache', () => {
  for (const [first, ...others] of ALIKE)
    for (const other of others) {
      expect(carried(first as Message)).toEqual(first)
      expect(carried(other)).toEqual(other)
    }
})

it.each([1, 200])('a message of %i members is decoded again if its buffer was overwritten', (count) => {
  const messageOf = (seq: number) => gossip({ members: range(1, count).map((n) => entry(n, { seq })) })
  const bytes = Buffer.from(encodeMessage(messageOf(70)))
  const first = decodeMessage(bytes)
  expect((decodeMessage(bytes) as { message: Message }).message).toBe((first as { message: Message }).message)
  bytes.set(encodeMessage(messageOf(71)))
  expect(decodeMessage(bytes)).toEqual({ ok: true, message: messageOf(71) })
})

it('each reader of a broadcast gets its own copy', () => {
  const broadcasts = [{ name: 'news', bytes: Uint8Array.of(1) }]
  const message = gossip({ broadcasts: [{ uid: uid(1), seq: 2, sent: 1, broadcasts }] })
  deltaIn(message).broadcasts[0]?.broadcasts[0]?.bytes.fill(9)
  expect(carried(message)).toEqual(message)
})

it('entries of members that no longer appear are evicted', () => {
  const read = (n: number, seq: number) => deltaIn(gossip({ members: [entry(n)], vector: [[uid(1), seq]] }))
  const [forgotten, kept] = [read(1, 2), read(2, 2)]
  for (const lot of range(1, 9)) {
    carried(gossip({ members: range(lot * 1000, lot * 1000 + 999).map((n) => entry(n)) }))
    expect(read(2, 2 + lot).members[0]).toBe(kept.members[0])
  }
  expect(read(1, 99).members[0]).not.toBe(forgotten.members[0])
})

it('uids that collide in the cache keep their values', () => {
  const halves = fc.tuple(fc.constantFrom(0, 1, 16_384, 0xffff_ffff), fc.constantFrom(1, 16_385, 32_769))
  fc.assert(
    fc.property(fc.array(halves), (uids) => {
      for (const [high, low] of uids)
        expect(uidText(high, low)).toBe(((BigInt(high) << 32n) | BigInt(low)).toString(16).padStart(16, '0'))
    }),
  )
})

it('pooled bytes are zeros, aligned, and overlap no others', () => {
  const all = range(0, 2100).map((length) => {
    const bytes = pooled(length)
    expect([bytes.length, bytes.byteOffset % 8, bytes.some((byte) => byte > 0)]).toEqual([length, 0, false])
    return bytes.fill(1 + (length % 255))
  })
  expect(all.every((bytes) => bytes.every((byte) => byte === 1 + (bytes.length % 255)))).toBe(true)
})

it('formats a uid again after the cache was cleared', () => {
  uidText(1, 2)
  clearUidTexts()
  expect(uidText(1, 2)).toBe('0000000100000002')
})

it('applies the limit of each field to an interned string', () => {
  const tables = new EncodeTables()
  const name = 'x'.repeat(65)
  tables.string(name, 255)
  expect(() => tables.roles([name])).toThrow('1 to 64 bytes')
})

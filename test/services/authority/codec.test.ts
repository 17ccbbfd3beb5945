/** The JSON keys of the authority protocol. Later releases must still read these samples. */
import { deflateSync } from 'node:zlib'
import { expect, test } from 'vitest'
import {
  compress,
  decodeArbiterValue,
  decodeMessage,
  decodeState,
  decodeStatus,
  encode,
  encodeArbiterValue,
  encodeState,
} from '../../../src/services/authority/codec.js'
import type { AuthorityRecord, Voter } from '../../../src/services/authority/protocol/record.js'
import { patchOf } from '../../../src/services/authority/protocol/record-patch.js'

const UID = '"00000000000000a1"'
const VOTER = `{"id":"v","uid":${UID},"nodeId":"a","address":{"host":"h","port":1},"roles":[],"upNumber":1,"isDurable":true,"since":7}`
const HISTORY = `{"id":"h","reason":"firstStart","term":7,"startedBy":${UID},"replaces":[]}`
const STAMP = '{"history":"h","term":7,"version":0}'
const VOTES = `"id":"v","promisedTerm":7,"promisedTo":${UID},"discarded":[]`
const record = (voters: string) =>
  `{"history":${HISTORY},"term":7,"version":0,"leaseMs":20000,"voters":[${voters}]}`
const accept = (voters: string) =>
  `{"type":"accept","round":2,"stamp":${STAMP},"patch":${record(voters)},"isCommitted":false,"losers":[],"areAllLeased":true,"isShutDown":false}`

test.each([
  ['stored state', decodeState, `{${VOTES},"record":${record(VOTER)},"cluster":"c"}`],
  ['arbiter value', decodeArbiterValue, `{"coordinator":${UID},"record":${record(VOTER)}}`],
  ['prepare', decodeMessage, '{"type":"prepare","round":1,"term":7}'],
  ['accept', decodeMessage, accept(`[0,2],${VOTER}`)],
  [
    'grant',
    decodeMessage,
    '{"type":"grant","history":"h","term":7,"since":7,"requestedAtMs":5,"leaseMs":20000}',
  ],
  [
    'status',
    decodeStatus,
    `{${VOTES},"round":2,"sentAtMs":5,"isDurable":true,"stamp":${STAMP},"termMin":8,"isReleased":false,"usesMargins":false,"isDiskBehind":false}`,
  ],
])('a %s is read, and refused if it is cut short or has a wrong term', (_, decode, json) => {
  expect(decode(Buffer.from(json))).toEqual(JSON.parse(json))
  expect(decode(Buffer.from(json.slice(0, -1)))).toBeUndefined()
  expect(decode(Buffer.from(json.replace('"term":7', '"term":-7')))).toBeUndefined()
})

test('a patch that would expand beyond the limit on members is refused', () => {
  expect(decodeMessage(Buffer.from(accept(Array(100).fill('[0,1000]').join())))).toBeUndefined()
})

const voterOf = (number: number, isDurable = true): Voter => {
  const address = { host: 'h', port: number }
  return { ...JSON.parse(VOTER), id: `v${number}`, uid: `${number}`.padStart(16, '0'), address, isDurable }
}
const [a, b, c, diskless] = [voterOf(1), voterOf(2), voterOf(3), voterOf(4, false)]
const basic: AuthorityRecord = { ...JSON.parse(record('')), voters: [a, b, c] }
const isolating: AuthorityRecord = {
  ...basic,
  rules: 2,
  holders: basic.voters,
  revocations: [{ uid: c.uid, term: 7, version: 0 }],
  copies: { term: 7, uids: [a.uid, b.uid] },
}
const stateOf = (one: AuthorityRecord) => ({
  id: 'v1',
  promisedTerm: 7,
  promisedTo: a.uid,
  discarded: [],
  cluster: 'c',
  record: one,
})
const fileOf = (one: AuthorityRecord) => JSON.parse(encodeState(stateOf(one)).toString())
const bytesOf = (value: unknown) => Buffer.from(JSON.stringify(value))

test('a file of release 0.4.0 is read', () => {
  const full = `{"history":${HISTORY},"term":7,"version":1,"leaseMs":20000,"base":${STAMP},"guardedVoters":[[0,1]],"rules":2,"holders":[],"revocations":[{"uid":${UID},"term":7,"version":1}],"copies":{"term":7,"uids":[${UID}]}}`
  const file = `{${VOTES.replace('"v"', '"v.1"')},"fullId":"v","record":${record(VOTER)},"full":${full},"cluster":"c"}`
  expect(decodeState(Buffer.from(file))).toMatchObject({
    id: 'v',
    record: {
      version: 1,
      voters: [{ id: 'v' }],
      rules: 2,
      holders: [],
      revocations: [{ version: 1 }],
      copies: { term: 7 },
    },
  })
})

test('release 0.3.0 gets a record whose voters are its holders, without the fields that it does not know', () => {
  const object = encodeArbiterValue({ coordinator: a.uid, record: isolating })
  expect([fileOf(isolating).id, fileOf(isolating).record, JSON.parse(object).record]).toEqual([
    'v1',
    basic,
    basic,
  ])
  expect(patchOf(isolating).voters).toEqual(basic.voters)
  expect(decodeState(encodeState(stateOf(isolating)))).toEqual(stateOf(isolating))
  expect(decodeArbiterValue(Buffer.from(object))?.record).toEqual(isolating)
})

test.each<[string, Partial<AuthorityRecord>]>([
  ['a holder without a vote', { voters: [a, b] }],
  ['a voter without a lease', { holders: [a, b] }],
  ['a quorum of durable voters', { voters: [a, b, c, diskless], holders: [a, b, c, diskless] }],
  ['such a quorum in its old voters', { previous: [a, b, c, diskless], previousRules: 2 }],
])('release 0.3.0 sees neither the vote nor the record if it has %s', (_, change) => {
  const guarded = { ...isolating, ...change }
  expect(fileOf(guarded)).toMatchObject({
    id: 'v1.1',
    promisedTerm: 7,
    record: { term: 0, voters: [{ id: '', isDurable: true }] },
  })
  expect(
    JSON.parse(encode({ type: 'prepare', round: 1, patch: patchOf(guarded) }).toString()).patch,
  ).not.toHaveProperty('voters')
  expect(decodeState(encodeState(stateOf(guarded)))).toEqual(stateOf(guarded))
})

test('the new fields of a file no longer count once release 0.3.0 has replaced the record or the id', () => {
  const later = { ...basic, term: 8 }
  expect(decodeState(bytesOf({ ...fileOf(isolating), record: later }))).toEqual(stateOf(later))
  const guarded = fileOf({ ...isolating, voters: [a, b] })
  expect(decodeState(bytesOf({ ...guarded, record: later }))).toEqual({ ...stateOf(later), id: 'v1.1' })
  expect(decodeState(bytesOf({ ...guarded, id: 'v1.2' }))).toMatchObject({ id: 'v1.2', record: { term: 0 } })
})

test('a compressed call is read, and refused if it is cut short or inflates beyond 16 MiB', () => {
  const json = accept(new Array(1000).fill(VOTER).join())
  const bytes = compress(Buffer.from(json))
  expect(decodeMessage(bytes)).toEqual(JSON.parse(json))
  expect(decodeMessage(bytes.subarray(0, -1))).toBeUndefined()
  expect(decodeMessage(deflateSync(json + ' '.repeat(2 ** 24)))).toBeUndefined()
})

/** The JSON keys of the authority protocol. Later releases must still read these samples. */
import { deflateSync } from 'node:zlib'
import { expect, test } from 'vitest'
import {
  compress,
  decodeArbiterValue,
  decodeMessage,
  decodeState,
  decodeStatus,
  encodeArbiterValue,
  encodeState,
} from '../../../src/services/authority/codec.js'
import type { AuthorityRecord, Voter } from '../../../src/services/authority/protocol/record.js'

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

test.each<[string, Partial<AuthorityRecord>]>([
  ['voters that are its holders', {}],
  ['a holder without a vote', { voters: [a, b] }],
  ['a voter without a lease', { holders: [a, b] }],
  ['old voters', { previous: [a, b, c, diskless], previousRules: 2 }],
])('a record with %s is stored in two layers, and read back', (_, change) => {
  const real = { ...isolating, ...change }
  const object = encodeArbiterValue({ coordinator: a.uid, record: real })
  for (const layers of [fileOf(real), JSON.parse(object)]) {
    expect(layers.record).toEqual({ ...basic, voters: real.voters, previous: real.previous })
    expect(layers.full).toMatchObject({ rules: 2, revocations: real.revocations })
  }
  expect(decodeState(encodeState(stateOf(real)))).toEqual(stateOf(real))
  expect(decodeArbiterValue(Buffer.from(object))?.record).toEqual(real)
})

test('the second layer of a file no longer counts once release 0.3.0 has replaced the record or the id', () => {
  const later = { ...basic, term: 8 }
  expect(decodeState(bytesOf({ ...fileOf(isolating), record: later }))).toEqual(stateOf(later))
  const guarded = { ...fileOf(isolating), id: 'v1.1', fullId: 'v1' }
  expect(decodeState(bytesOf(guarded))).toEqual(stateOf(isolating))
  expect(decodeState(bytesOf({ ...guarded, record: later }))).toEqual({ ...stateOf(later), id: 'v1.1' })
  expect(decodeState(bytesOf({ ...guarded, id: 'v1.2' }))).toEqual({ ...stateOf(basic), id: 'v1.2' })
})

test('a compressed call is read, and refused if it is cut short or inflates beyond 16 MiB', () => {
  const json = accept(new Array(1000).fill(VOTER).join())
  const bytes = compress(Buffer.from(json))
  expect(decodeMessage(bytes)).toEqual(JSON.parse(json))
  expect(decodeMessage(bytes.subarray(0, -1))).toBeUndefined()
  expect(decodeMessage(deflateSync(json + ' '.repeat(2 ** 24)))).toBeUndefined()
})

/** The JSON keys of the authority protocol. Later releases must still read these samples. */
import { expect, test } from 'vitest'
import {
  decodeArbiterValue,
  decodeMessage,
  decodeState,
  decodeStatus,
} from '../../../src/services/authority/codec.js'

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

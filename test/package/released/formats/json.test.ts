/**
 * Messages of the previous release, and records of every release. Peers and stored data depend on these bytes, so
 * never edit a sample. Most were recorded from a running cluster; rare variants come from the release's encoders.
 */

import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { VIEW } from '../../../../src/cluster/client-views.js'
import { contactJson, readContact } from '../../../../src/discovery/bootstrap/contact.js'
import { decodeFrame, encodeFrame } from '../../../../src/integrations/frameworks/nestjs/protocol.js'
import { decodePacket, encodePacket } from '../../../../src/integrations/frameworks/socket-io/packet-codec.js'
import { pack, unpack } from '../../../../src/messaging/broadcast/protocol.js'
import { decodeHeaders, encodeHeaders } from '../../../../src/messaging/headers.js'
import { decodeIssues, encodeIssues } from '../../../../src/messaging/invalid-message.js'
import * as authority from '../../../../src/services/authority/codec.js'
import { decodeMessage, encodeMessage } from '../../../../src/services/directory/codec.js'
import { readImpostor, readNodeRecord } from '../../../../src/services/directory/known-node.js'
import { RecordStore } from '../../../../src/services/directory/live-directory.js'
import { proofOf } from '../../../../src/services/directory/node-registry.js'
import { encode, readNotice, readReport } from '../../../../src/services/locks/protocol.js'
import { decodeInventory } from '../../../../src/services/ownership/inventory.js'
import { STORED_SESSION } from '../../../../src/services/sessions/store.js'
import {
  decodeBatch,
  encodeBatch,
  encodeRecord,
  RecordReader,
} from '../../../../src/services/snapshots/format/change-record.js'
import {
  readHeader,
  readSnapshot,
  snapshotHeader,
} from '../../../../src/services/snapshots/format/snapshot-file.js'
import { STORED_RECORD } from '../../../../src/services/snapshots/object/stored-record.js'
import { holdingsIn } from '../../../../src/services/snapshots/replication/holder-index.js'
import {
  decodeReply,
  decodeRequest,
  encodeReply,
  encodeRequest,
} from '../../../../src/services/snapshots/replication/replica-server.js'
import * as standby from '../../../../src/services/standby/codec.js'
import { formerNames } from '../../../../src/services/storage/former-node-ids.js'
import type { Change, StoragePart } from '../../../../src/services/storage/storage.js'
import { fenceIn, ownerOf } from '../../../../src/services/units/delivery/locate.js'
import { decodeAllocation, encodeAllocation, TERM } from '../../../../src/services/units/io/codec.js'
import { ANSWER, QUERY } from '../../../../src/services/units/sharding/entity-list.js'
import * as json from '../../../../src/wire/json.js'
import { RELEASES, samplesOf } from './samples.js'

type RoundTrip = (sample: Buffer) => string | Uint8Array | Promise<Uint8Array>

const declared =
  <T>(format: json.Format<T>): RoundTrip =>
  (sample) =>
    json.encode(format, json.decode(format, sample)!)

/** Storage that contains one value, and collects what is written. */
function storageWith(value: Buffer | undefined) {
  const written: Uint8Array[] = []
  const part = {
    get: async () => value,
    entries: () => [['key', value]],
    write: async (changes: Change[]) => void written.push(...changes.map((change) => change.value!)),
  }
  return { part: part as unknown as StoragePart, written }
}

function rewriteChange(bytes: Uint8Array): Uint8Array {
  const { header, version, savedAtMs, ...change } = new RecordReader().read(bytes)!
  return encodeRecord(header.unit, { ...header, version, savedAtMs }, change)
}

const ROUND_TRIPS: Record<string, RoundTrip> = {
  authorityMessage: (sample) => authority.encode(authority.decodeMessage(sample)!),
  authorityStatus: (sample) => authority.encode(authority.decodeStatus(sample)!),
  indexRequest: (sample) => authority.encode(authority.decodeIndexRequest(sample)!),
  indexReply: (sample) => authority.encode(authority.decodeIndexReply(sample)!),
  voterState: (sample) => authority.encodeState(authority.decodeState(sample)!),
  arbiterValue: (sample) => authority.encodeArbiterValue(authority.decodeArbiterValue(sample)!),
  standbyCall: (sample) => standby.encode(standby.decodeCall(sample)!),
  standbyAnswer: (sample) => standby.encode(standby.decodeAnswer(sample)!),
  inventory: (sample) => JSON.stringify(decodeInventory(sample)),
  changeRecordHex: rewriteChange,
  changeBatchHex: (sample) => encodeBatch(decodeBatch(sample)!.map(rewriteChange)),
  unitMessage: (sample) => encodeAllocation(decodeAllocation(sample)!),
  term: declared(TERM),
  entityQuery: declared(QUERY),
  entityReply: declared(ANSWER),
  lockReport: (sample) => encode(readReport(sample)),
  lockNotice: (sample) => encode(readNotice(sample)),
  snapshotRequest: (sample) => encodeRequest(decodeRequest(sample) as never),
  snapshotReply: (sample) => encodeReply(decodeReply(sample)),
  objectRecord: declared(STORED_RECORD),
  session: declared(STORED_SESSION),
  directoryMessage: (sample) => encodeMessage(decodeMessage(sample)!),
  headers: (sample) => encodeHeaders(decodeHeaders(sample))!,
  validationIssues: (sample) => encodeIssues(decodeIssues(`${sample}`)),
  clientView: declared(VIEW),
  contact: (sample) => JSON.stringify(contactJson(readContact(`${sample}`)!)),
  socketIoPacketHex: (sample) => encodePacket(decodePacket(sample) as unknown[]),
  nestFrame: (sample) => encodeFrame(decodeFrame(sample)),
  requestAllHead(sample) {
    const length = Buffer.alloc(4)
    length.writeUInt32LE(sample.length)
    return pack(unpack(Buffer.concat([length, sample])).head).subarray(4)
  },
  async snapshotFileHex(sample) {
    const { meta } = readHeader(sample)!
    const bytes = (await readSnapshot(sample))!
    return Buffer.concat([await snapshotHeader(meta.unit, meta, bytes), bytes])
  },
  async formerNames(sample) {
    const [name] = (await formerNames(storageWith(sample).part, 'renamed', new Set()))!
    const { part, written } = storageWith(undefined)
    await formerNames(part, name!, new Set())
    return written[0]!
  },
  async directoryRecord(sample) {
    const [atMs, [, , , , removedForMs = 0]] = JSON.parse(`${sample}`)
    const now = vi.spyOn(Date, 'now').mockReturnValue(atMs + removedForMs)
    onTestFinished(() => now.mockRestore())
    const { part, written } = storageWith(sample)
    const store = new RecordStore(part, undefined as never, console)
    store.note('key', (await store.load())[0])
    await store.close()
    return written[0]!
  },
}

/** The previous release writes these keys, but does not read them. */
const UNREAD = /,"(founder":(null|"\w+")(?=}$)|mourned":\[],"refusals":\[])/

describe.each(Object.entries(ROUND_TRIPS))('%s', (format, roundTrip) => {
  const encoding = format.endsWith('Hex') ? 'hex' : 'utf8'
  test.each(samplesOf(format))('sample %# of %s is read, and written back unchanged', async (_, sample) => {
    const written = await roundTrip(Buffer.from(sample, encoding))
    expect(Buffer.from(written).toString(encoding)).toBe(sample.replace(UNREAD, ''))
  })
})

test('every stored format has a round trip, or a test of its own', () => {
  const formats = new Set(Object.values(RELEASES).flatMap(Object.keys))
  const others = [...formats].filter((format) => !(format in ROUND_TRIPS))
  expect(others.sort()).toEqual(['joinSignatureHex', 'leaseLogLine', 'membersFile'])
})

test('the services understand their directory records', () => {
  const records = RELEASES['0.2.0']!['directoryRecord']!.map((sample) => {
    const [key, version, author, value] = JSON.parse(sample)[1]
    return { key, version, author, value }
  })
  const list = (prefix: string) => records.filter(({ key }) => key.startsWith(prefix))
  const owner = { nodeId: 'c', uid: '68b352a3cf645067' }
  expect(ownerOf(list('unit/')[0])).toEqual(owner)
  expect(fenceIn(list('unit/')[0])).toBe(117882260428799)
  expect(holdingsIn({ list } as never).get('orders')).toMatchObject({ owner, at: ['a', 'b', 'c'] })
  expect(readNodeRecord(list('node/')[0]!.value)).toEqual(list('node/')[0]!.value)
  expect(readImpostor(list('impostor/')[0]!.value)?.upNumberMax).toBe(5)
})

test('a joining node signs the same bytes', () => {
  const self = { nodeId: 'a', uid: '68b352a2f46bba18', address: { host: '127.0.0.1', port: 7355 } }
  const { signature } = proofOf(Buffer.from('0123456789abcdef'), 'shop', self)
  expect([Buffer.from(signature).toString('hex')]).toEqual(
    samplesOf('joinSignatureHex').map(([, sample]) => sample),
  )
})

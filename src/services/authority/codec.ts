/**
 * The JSON form of authority messages and stored state. The field names below are the keys on the wire and on
 * disk, and never change. Each decoder returns undefined for anything that does not fit.
 *
 * A stored record has two layers (see `Layered`). Large calls arrive compressed.
 * Rule numbers refer to docs/internals/rules.md.
 */
import { deflateSync, inflateSync } from 'node:zlib'
import type { Address } from '../../base/address.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import * as json from '../../wire/json.js'
import type { ArbiterValue, VoterState } from './protocol/machine-io.js'
import {
  type Accept,
  type Exit,
  type FormerDisk,
  type Grant,
  type Message,
  type Prepare,
  type Status,
  WAIT_REASONS,
  type Wait,
  type Wake,
} from './protocol/messages.js'
import {
  type AuthorityRecord,
  basicPart,
  HISTORY_REASONS,
  type History,
  ISOLATING_RULES,
  nextVoterId,
  type Revocation,
  type Stamp,
  type TableCopies,
  type Voter,
} from './protocol/record.js'
import {
  applyPatch,
  type PackedWitnesses,
  type PatchItem,
  patchOf,
  type RecordPatch,
} from './protocol/record-patch.js'

export const TEXT_LENGTH_MAX = 1024

type BasicRecord = Omit<
  AuthorityRecord,
  'rules' | 'previousRules' | 'holders' | 'revocations' | 'copies' | 'witnesses'
>

const { count, flag, oneOf, openObject, optional, uid } = json
const text = json.textUpTo(TEXT_LENGTH_MAX)
const list = <T>(item: json.Format<T>) => json.list(item, 2 * CORE_LIMITS.membersMax)

const address = openObject<Address>({ host: text, port: count })
const voter = openObject<Voter>({
  id: text,
  uid,
  nodeId: text,
  address,
  roles: list(text),
  upNumber: count,
  isDurable: flag,
  since: count,
})
const history = openObject<History>({
  id: text,
  reason: oneOf(...HISTORY_REASONS),
  term: count,
  startedBy: uid,
  replaces: list(text),
})
const stamp = openObject<Stamp>({ history: text, term: count, version: count })
const header = { history, term: count, version: count, leaseMs: count }
const record = openObject<BasicRecord>({ ...header, voters: list(voter), previous: optional(list(voter)) })

const range = json.where(json.tuple(count, count), ({ length }) => length === 2)
const sizeOf = (item: PatchItem) => ('id' in item ? 1 : Math.abs(item[1] - item[0]))
const packed = json.where(
  list(json.either(range, voter)),
  (items) => items.reduce((sum, item) => sum + sizeOf(item), 0) <= 2 * CORE_LIMITS.membersMax,
)
const rules = oneOf(ISOLATING_RULES, undefined)
const witnesses = openObject<PackedWitnesses>({ id: text, members: packed, limitMs: count, isSample: flag })
const patchFields = openObject<RecordPatch>({
  ...header,
  base: optional(stamp),
  voters: optional(packed),
  guardedVoters: optional(packed),
  previous: optional(packed),
  rules,
  previousRules: rules,
  holders: optional(packed),
  revocations: optional(list(openObject<Revocation>({ uid, term: count, version: count }))),
  copies: optional(openObject<TableCopies>({ term: count, uids: list(uid) })),
  witnesses: optional(openObject({ leaseMs: count, lists: list(witnesses) })),
})
const isConsistentPatch = (one: RecordPatch) =>
  (one.voters === undefined) !== (one.guardedVoters === undefined) &&
  (one.holders === undefined) === ((one.rules ?? one.previousRules) === undefined)
const patch = json.where(patchFields, isConsistentPatch)

const wait = openObject<Wait>({
  reason: oneOf(...WAIT_REASONS),
  missing: list(
    openObject<Wait['missing'][number]>({ address: text, nodeId: optional(text), isDurable: optional(flag) }),
  ),
  missingCount: count,
  detail: optional(text),
  cause: oneOf('noDisk', 'noLeases', undefined),
})
const round = { round: count, stamp: optional(stamp), patch: optional(patch) }
const message = json.either(
  openObject<Accept>({
    type: oneOf('accept'),
    ...round,
    stamp,
    isCommitted: flag,
    losers: list(text),
    isShutDown: flag,
    stuck: optional(wait),
  }),
  openObject<Grant>({
    type: oneOf('grant'),
    history: text,
    term: count,
    since: count,
    requestedAtMs: json.finite,
    leaseMs: count,
    witnesses: optional(text),
  }),
  openObject<Prepare>({
    type: oneOf('prepare'),
    ...round,
    term: optional(count),
    wait: optional(wait),
    legacy: optional(uid),
  }),
  openObject<Wake>({ type: oneOf('wake') }),
  openObject<Exit>({ type: oneOf('exit') }),
)
const formerDisks = list(openObject<FormerDisk>({ nodeId: text, address, founder: optional(text) }))
const votes = { id: text, promisedTerm: count, promisedTo: text, discarded: list(text) }
const status = openObject<Status>({
  ...votes,
  round: count,
  sentAtMs: json.finite,
  isDurable: flag,
  stamp: optional(stamp),
  record: optional(patch),
  follows: optional(uid),
  termMin: count,
  isReleased: flag,
  force: oneOf('operator', undefined),
  lacksMemory: optional(flag),
  awaits: optional(formerDisks),
  givenUp: optional(list(text)),
  formerNodeIds: optional(list(text)),
  isDiskBehind: flag,
  isIndexBehind: optional(flag),
  isRetiring: optional(flag),
  quietMs: optional(count),
  hasFastFailover: optional(flag),
  hasEchoes: optional(flag),
  silent: optional(list(uid)),
  witnesses: optional(text),
})

/** A `dataDir` can be reused under another cluster name. Its state then does not apply. */
export interface StoredState extends VoterState {
  readonly cluster: string
}

/**
 * On disk and in the arbiter, `record` has the basic fields, and `full` turns it into the real one. Releases
 * 0.4.0 to 0.8.0 may have stored a placeholder as `record`. Release 0.3.0 kept `full` when it rewrote its file,
 * but the patch then no longer applies.
 */
type Layered<T> = T & { readonly full?: RecordPatch | undefined }

/** Beside a placeholder, `fullId` is the real id. `id` is then the next one, which release 0.3.0 could use (A2). */
type StateFile = Layered<StoredState> & { readonly fullId?: string | undefined }

/** Directory records travel in the directory's own JSON form, each beside its key. */
export type IndexEntry = readonly [key: string, record: unknown]

/** With `entries` it writes them. Otherwise it reads the page after the key `after`. */
export interface IndexRequest {
  readonly stamp: Stamp
  readonly digest?: string | undefined
  readonly after?: string | undefined
  readonly entries?: readonly IndexEntry[] | undefined
  /** Set in the first request of a read, to which the voter may reply `isUnstored`. */
  readonly acceptsUnstored?: boolean | undefined
}

export interface IndexReply {
  readonly voterId: string
  /** The digests are equal, but the voter's disk refuses the index. */
  readonly isUnstored?: boolean | undefined
  /** Absent after a write, and if the digests are equal. */
  readonly entries?: readonly IndexEntry[] | undefined
}

const entries = optional(list(json.tuple(text, json.unchecked())))

export const isStamp = (value: unknown): value is Stamp => json.read(stamp, value) !== undefined

const decodeJsonMessage = decoder<Message>(message)
export const decodeStatus = decoder(status)
export const decodeIndexRequest = decoder(
  openObject<IndexRequest>({
    stamp,
    digest: optional(text),
    after: optional(text),
    entries,
    acceptsUnstored: optional(flag),
  }),
)
export const decodeIndexReply = decoder(
  openObject<IndexReply>({ voterId: text, entries, isUnstored: optional(flag) }),
)
export const decodeFormerDisks = decoder(formerDisks)

export function encode(value: Message | Status | IndexRequest | IndexReply | readonly FormerDisk[]): Buffer {
  return Buffer.from(JSON.stringify(value))
}

/** The first byte of a zlib stream, with which no JSON text starts. */
const ZLIB_HEADER = 0x78
const INFLATED_BYTES_MAX = 16 * 1024 * 1024

export function compress(encoded: Uint8Array): Uint8Array {
  return encoded.length > INFLATED_BYTES_MAX ? encoded : deflateSync(encoded, { level: 1 })
}

/**
 * Caches the last compressed call. All members get the same one, so the nodes of one process decode it once
 * and share its voters.
 */
let lastInflated: { readonly bytes: Buffer; readonly message: Message | undefined } | undefined

export function decodeMessage(bytes: Uint8Array): Message | undefined {
  if (bytes[0] !== ZLIB_HEADER) return decodeJsonMessage(bytes)
  if (lastInflated?.bytes.equals(bytes)) return lastInflated.message
  try {
    const json = inflateSync(bytes, { maxOutputLength: INFLATED_BYTES_MAX })
    lastInflated = { bytes: Buffer.from(bytes), message: decodeJsonMessage(json) }
    return lastInflated.message
  } catch {
    return undefined
  }
}

const decodeStateFile = decoder(
  openObject<StateFile>({
    ...votes,
    cluster: text,
    record: optional(record),
    full: optional(patch),
    fullId: optional(text),
  }),
)
const decodeArbiterObject = decoder(
  openObject<Layered<ArbiterValue>>({ coordinator: uid, record, full: optional(patch) }),
)

export function encodeState(state: StoredState): Buffer {
  return Buffer.from(JSON.stringify({ ...state, ...(state.record && layersOf(state.record)) }))
}

export function decodeState(bytes: Uint8Array): StoredState | undefined {
  const file = decodeStateFile(bytes)
  if (file === undefined) return undefined
  const { full, fullId, ...state } = file
  const isCurrent = fullId === undefined || nextVoterId(fullId) === state.id
  const real = full !== undefined && isCurrent ? applyPatch(full, state.record) : undefined
  return real === undefined ? state : { ...state, id: fullId ?? state.id, record: real }
}

export function encodeArbiterValue({ coordinator, record: real }: ArbiterValue): string {
  return JSON.stringify({ coordinator, ...layersOf(real) })
}

export function decodeArbiterValue(bytes: Uint8Array): ArbiterValue | undefined {
  const object = decodeArbiterObject(bytes)
  if (object === undefined) return undefined
  const real = object.full === undefined ? object.record : applyPatch(object.full, object.record)
  return real && { coordinator: object.coordinator, record: real }
}

function layersOf(real: AuthorityRecord): Layered<{ readonly record: AuthorityRecord }> {
  if (real.holders === undefined) return { record: real }
  const basic = basicPart(real)
  return { record: basic, full: patchOf(real, basic) }
}

function decoder<T>(format: json.Format<T>): (bytes: Uint8Array) => T | undefined {
  return (bytes) => json.decode(format, bytes)
}

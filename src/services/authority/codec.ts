/**
 * The JSON form of authority messages and stored state. The field names below are the keys on the wire and
 * on disk, and never change. Each decoder returns undefined for anything that does not fit.
 */
import { type Address, isUid } from '../../core/model/address.js'
import { CORE_LIMITS } from '../../core/model/limits.js'
import { basicPart, isBackwardCompatible, placeholderFor } from './protocol/compatibility.js'
import type { ArbiterValue, VoterState } from './protocol/machine-io.js'
import {
  type Accept,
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
  HISTORY_REASONS,
  type History,
  ISOLATING_RULES,
  nextVoterId,
  type Revocation,
  type Stamp,
  type TableCopies,
  type Voter,
} from './protocol/record.js'
import { applyPatch, type PatchItem, patchOf, type RecordPatch } from './protocol/record-patch.js'

export const TEXT_LENGTH_MAX = 1024

type BasicRecord = Omit<AuthorityRecord, 'rules' | 'previousRules' | 'holders' | 'revocations' | 'copies'>

type Test = (value: unknown) => boolean

const text: Test = (value) => typeof value === 'string' && value.length <= TEXT_LENGTH_MAX
const count: Test = (value) => Number.isSafeInteger(value) && (value as number) >= 0
const flag: Test = (value) => typeof value === 'boolean'
const oneOf =
  (...values: readonly unknown[]): Test =>
  (value) =>
    values.includes(value)
const optional =
  (test: Test): Test =>
  (value) =>
    value === undefined || test(value)
const either =
  (...tests: readonly Test[]): Test =>
  (value) =>
    tests.some((test) => test(value))
const list =
  (test: Test): Test =>
  (value) =>
    Array.isArray(value) && value.length <= 2 * CORE_LIMITS.membersMax && value.every(test)

function shape<T>(fields: Readonly<Record<keyof T, Test>>): Test {
  const tests = Object.entries<Test>(fields)
  return (value) =>
    typeof value === 'object' && value !== null && tests.every(([key, test]) => test(Reflect.get(value, key)))
}

const address = shape<Address>({ host: text, port: count })
const voter = shape<Voter>({
  id: text,
  uid: isUid,
  nodeId: text,
  address,
  roles: list(text),
  upNumber: count,
  isDurable: flag,
  since: count,
})
const history = shape<History>({
  id: text,
  reason: oneOf(...HISTORY_REASONS),
  term: count,
  startedBy: isUid,
  replaces: list(text),
})
const stamp = shape<Stamp>({ history: text, term: count, version: count })
const header = { history, term: count, version: count, leaseMs: count }
const record = shape<BasicRecord>({ ...header, voters: list(voter), previous: optional(list(voter)) })

const range: Test = (value) => Array.isArray(value) && value.length === 2 && value.every(count)
const sizeOf = (item: PatchItem) => ('id' in item ? 1 : Math.abs(item[1] - item[0]))
const items = list(either(range, voter))
const packed: Test = (value) =>
  items(value) &&
  (value as PatchItem[]).reduce((sum, item) => sum + sizeOf(item), 0) <= 2 * CORE_LIMITS.membersMax
const rules = oneOf(ISOLATING_RULES, undefined)
const patchFields = shape<RecordPatch>({
  ...header,
  base: optional(stamp),
  voters: optional(packed),
  guardedVoters: optional(packed),
  previous: optional(packed),
  rules,
  previousRules: rules,
  holders: optional(packed),
  revocations: optional(list(shape<Revocation>({ uid: isUid, term: count, version: count }))),
  copies: optional(shape<TableCopies>({ term: count, uids: list(isUid) })),
})
const isWhole = (one: RecordPatch) =>
  (one.voters === undefined) !== (one.guardedVoters === undefined) &&
  (one.holders === undefined) === ((one.rules ?? one.previousRules) === undefined)
const patch: Test = (value) => patchFields(value) && isWhole(value as RecordPatch)

const wait = shape<Wait>({
  reason: oneOf(...WAIT_REASONS),
  missing: list(
    shape<Wait['missing'][number]>({ address: text, nodeId: optional(text), isDurable: optional(flag) }),
  ),
  missingCount: count,
  detail: optional(text),
})
const round = { rules: optional(count), round: count, stamp: optional(stamp), patch: optional(patch) }
const message = either(
  shape<Accept>({
    type: oneOf('accept'),
    ...round,
    stamp,
    isCommitted: flag,
    losers: list(text),
    areAllLeased: flag,
    isShutDown: flag,
    stuck: optional(wait),
  }),
  shape<Grant>({
    type: oneOf('grant'),
    history: text,
    term: count,
    since: count,
    requestedAtMs: Number.isFinite,
    leaseMs: count,
  }),
  shape<Prepare>({
    type: oneOf('prepare'),
    ...round,
    term: optional(count),
    wait: optional(wait),
    legacy: optional(isUid),
  }),
  shape<Wake>({ type: oneOf('wake') }),
)
const votes = { id: text, promisedTerm: count, promisedTo: text, discarded: list(text) }
const status = shape<Status>({
  ...votes,
  round: count,
  sentAtMs: Number.isFinite,
  isDurable: flag,
  stamp: optional(stamp),
  record: optional(patch),
  follows: optional(isUid),
  termMin: count,
  isReleased: flag,
  force: oneOf('operator', 'timer', undefined),
  usesMargins: flag,
  isDiskBehind: flag,
  rules: optional(count),
  isIndexBehind: optional(flag),
  isRetiring: optional(flag),
})

/** A `dataDir` can be reused under another cluster name. Its state then does not apply. */
export interface StoredState extends VoterState {
  readonly cluster: string
}

/**
 * On disk and in the arbiter, `record` is what release 0.3.0 may see, and `full` turns it into the real one. That
 * release keeps `full` when it rewrites its file, but the patch then no longer applies.
 */
type Layered<T> = T & { readonly full?: RecordPatch | undefined }

/** `fullId` is the real id, if `id` is one that release 0.3.0 may use without knowing the record (A2). */
type StateFile = Layered<StoredState> & { readonly fullId?: string | undefined }

/** Directory records travel in the directory's own JSON form, each beside its key. */
export type IndexEntry = readonly [key: string, record: unknown]

/** With `entries` it writes them. Otherwise it reads the page after the key `after`. */
export interface IndexRequest {
  readonly stamp: Stamp
  readonly digest?: string | undefined
  readonly after?: string | undefined
  readonly entries?: readonly IndexEntry[] | undefined
  /** The reader understands `isUnstored`. */
  readonly acceptsUnstored?: boolean | undefined
}

export interface IndexReply {
  readonly voterId: string
  /** The digests are equal, but the voter's disk refuses the index. */
  readonly isUnstored?: boolean | undefined
  /** Absent after a write, and if the digests are equal. */
  readonly entries?: readonly IndexEntry[] | undefined
}

export interface Successor {
  readonly nodeId: string
  readonly address: Address
}

const entries = optional(list((value) => Array.isArray(value) && text(value[0])))
const successors = list(shape<Successor>({ nodeId: text, address }))

export const isStamp = (value: unknown): value is Stamp => stamp(value)
export const areSuccessors = (value: unknown): value is readonly Successor[] => successors(value)

export const decodeMessage = decoder<Message>(message)
export const decodeStatus = decoder<Status>(status)
export const decodeIndexRequest = decoder<IndexRequest>(
  shape<IndexRequest>({
    stamp,
    digest: optional(text),
    after: optional(text),
    entries,
    acceptsUnstored: optional(flag),
  }),
)
export const decodeIndexReply = decoder<IndexReply>(
  shape<IndexReply>({ voterId: text, entries, isUnstored: optional(flag) }),
)
export const decodeSuccessors = decoder<readonly Successor[]>(successors)

export function encode(value: Message | Status | IndexRequest | IndexReply | readonly Successor[]): Buffer {
  return Buffer.from(JSON.stringify(value))
}

const decodeStateFile = decoder<StateFile>(
  shape<StateFile>({
    ...votes,
    cluster: text,
    record: optional(record),
    full: optional(patch),
    fullId: optional(text),
  }),
)
const decodeArbiterObject = decoder<Layered<ArbiterValue>>(
  shape<Layered<ArbiterValue>>({ coordinator: isUid, record, full: optional(patch) }),
)

export function encodeState(state: StoredState): Buffer {
  const { id, record: real } = state
  const ids = real === undefined || isBackwardCompatible(real) ? {} : { id: nextVoterId(id), fullId: id }
  return Buffer.from(JSON.stringify({ ...state, ...ids, ...(real && layersOf(real)) }))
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
  const visible = isBackwardCompatible(real) ? basicPart(real) : placeholderFor(real)
  return { record: visible, full: patchOf(real, visible) }
}

function decoder<T>(test: Test): (bytes: Uint8Array) => T | undefined {
  return (bytes) => {
    if (bytes.length === 0) return undefined
    try {
      const value: unknown = JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString())
      return test(value) ? (value as T) : undefined
    } catch {
      return undefined
    }
  }
}

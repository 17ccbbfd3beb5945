/**
 * The JSON form of authority messages and stored state. The field names below are the keys on the wire and
 * on disk, and never change. Each decoder returns undefined for anything that does not fit.
 */
import { type Address, isUid } from '../../core/model/address.js'
import { CORE_LIMITS } from '../../core/model/limits.js'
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
  type Stamp,
  type Voter,
} from './protocol/record.js'
import type { PatchItem, RecordPatch } from './protocol/record-patch.js'

export const TEXT_LENGTH_MAX = 1024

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
const record = shape<AuthorityRecord>({ ...header, voters: list(voter), previous: optional(list(voter)) })

const range: Test = (value) => Array.isArray(value) && value.length === 2 && value.every(count)
const sizeOf = (item: PatchItem) => ('id' in item ? 1 : Math.abs(item[1] - item[0]))
const items = list(either(range, voter))
const packed: Test = (value) =>
  items(value) &&
  (value as PatchItem[]).reduce((sum, item) => sum + sizeOf(item), 0) <= 2 * CORE_LIMITS.membersMax
const patch = shape<RecordPatch>({
  ...header,
  base: optional(stamp),
  voters: packed,
  previous: optional(packed),
})

const wait = shape<Wait>({
  reason: oneOf(...WAIT_REASONS),
  missing: list(
    shape<Wait['missing'][number]>({ address: text, nodeId: optional(text), isDurable: optional(flag) }),
  ),
  missingCount: count,
  detail: optional(text),
})
const round = { round: count, stamp: optional(stamp), patch: optional(patch) }
const message = either(
  shape<Accept>({
    type: oneOf('accept'),
    ...round,
    stamp,
    isCommitted: flag,
    losers: list(text),
    areAllLeased: flag,
    isShutDown: flag,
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
})

/** A `dataDir` can be reused under another cluster name. Its state then does not apply. */
export interface StoredState extends VoterState {
  readonly cluster: string
}

/** Directory records travel in the directory's own JSON form, each beside its key. */
export type IndexEntry = readonly [key: string, record: unknown]

/** With `entries` it writes them. Otherwise it reads the page after the key `after`. */
export interface IndexRequest {
  readonly stamp: Stamp
  readonly digest?: string | undefined
  readonly after?: string | undefined
  readonly entries?: readonly IndexEntry[] | undefined
}

export interface IndexReply {
  readonly voterId: string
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
export const decodeState = decoder<StoredState>(
  shape<StoredState>({ ...votes, cluster: text, record: optional(record) }),
)
export const decodeArbiterValue = decoder<ArbiterValue>(shape<ArbiterValue>({ coordinator: isUid, record }))
export const decodeIndexRequest = decoder<IndexRequest>(
  shape<IndexRequest>({ stamp, digest: optional(text), after: optional(text), entries }),
)
export const decodeIndexReply = decoder<IndexReply>(shape<IndexReply>({ voterId: text, entries }))
export const decodeSuccessors = decoder<readonly Successor[]>(successors)

export function encode(
  value: Message | Status | StoredState | ArbiterValue | IndexRequest | IndexReply | readonly Successor[],
): Buffer {
  return Buffer.from(JSON.stringify(value))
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

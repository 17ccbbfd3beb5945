/** The wire format of an operator's commands to a shard. They travel as shard queries. */
import type { Uid } from '../../../base/address.js'
import { STORED_KEYS, type StoredKey } from '../../../cluster/entity-operator.js'
import * as json from '../../../wire/json.js'

export interface Row {
  readonly id: string
  readonly isRunning?: boolean | undefined
  /** The stored bytes in Base64. In a `replace`, undefined deletes the entity. */
  readonly record?: string | undefined
  /** In a `replace`: the keys of an imported entity. A row without them keeps the keys and messages. */
  readonly keys?: readonly StoredKey[] | undefined
  /** In a `post`: the entries of its outgoing messages in Base64, in their order. A row with only an id sends them. */
  readonly outgoing?: readonly string[] | undefined
  /** In a `post`: the alarm that the `replace` has postponed. */
  readonly alarmAtMs?: number | undefined
  /** The entity runs, but its current state could not be collected. */
  readonly isStale?: boolean | undefined
  /** In the reply to `show`: it has outgoing messages or keys. */
  readonly hasMessages?: boolean | undefined
  /** In the reply to `check`: see `ImportFinding`. */
  readonly fault?: string | undefined
  readonly migratesTo?: number | undefined
}

export type ShardCommand =
  | {
      readonly type: 'scan'
      readonly after?: string | undefined
      readonly withRecords: boolean
      /** Asks for an `owner` in place of the records. An owner `WITHOUT_RECEIPTS` ignores it. */
      readonly forCut?: boolean | undefined
    }
  | { readonly type: 'show'; readonly id: string }
  | { readonly type: 'check'; readonly rows: readonly Row[] }
  | { readonly type: 'replace'; readonly rows: readonly Row[] }
  | { readonly type: 'post'; readonly rows: readonly Row[] }

export interface ShardReply {
  /** For `replace`: the entities that had a saved state. For `check`: the findings, up to the first fault. */
  readonly rows: readonly Row[]
  readonly hasMore?: boolean | undefined
  /** For `forCut`: the node that will have the checkpoint. The rows are then the stale entities. */
  readonly owner?: Uid | undefined
  readonly fence?: number | undefined
}

const ROWS = json.list(
  json.object<Row>({
    id: json.text,
    isRunning: json.optional(json.flag),
    record: json.optional(json.text),
    keys: json.optional(STORED_KEYS),
    outgoing: json.optional(json.list(json.text)),
    alarmAtMs: json.optional(json.count),
    isStale: json.optional(json.flag),
    hasMessages: json.optional(json.flag),
    fault: json.optional(json.text),
    migratesTo: json.optional(json.count),
  }),
)

export const COMMAND = json.variants<ShardCommand>({
  scan: { after: json.optional(json.text), withRecords: json.flag, forCut: json.optional(json.flag) },
  show: { id: json.text },
  check: { rows: ROWS },
  replace: { rows: ROWS },
  post: { rows: ROWS },
})
export const REPLY = json.object<ShardReply>({
  rows: ROWS,
  hasMore: json.optional(json.flag),
  owner: json.optional(json.uid),
  fence: json.optional(json.count),
})

const KEYS_BYTES = 40

/** An upper bound on the encoded size of a row whose record has this many bytes. */
export function rowBytes(id: string, recordBytes: number): number {
  return KEYS_BYTES + 3 * id.length + 4 * Math.ceil(recordBytes / 3)
}

export function base64Of(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
}

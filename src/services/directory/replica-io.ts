/** The inputs, effects and messages of the directory's state machine. */
import type { Uid } from '../../base/address.js'
import type { DirectoryRecord } from './directory.js'
import type { Entry, Written } from './record.js'

/** A record as it is sent or persisted. */
export interface WireRecord extends Written {
  /** The age of a tombstone, otherwise 0. */
  readonly removedForMs: number
}

export type DirectoryMessage =
  /** The digest of the sender's map. The receiver replies with `compare` if it matches, else `buckets`. */
  | {
      readonly type: 'compare'
      readonly digest: bigint
      /** The sender has finished its initial sync. */
      readonly isWhole: boolean
      readonly isAnswer: boolean
      /** Keys with the sender's versions. The receiver sends its newer records. */
      readonly wanted?: readonly (readonly [key: string, version: number])[] | undefined
    }
  /** The digests of the non-empty buckets. The receiver replies with the records of those that differ. */
  | {
      readonly type: 'buckets'
      readonly buckets: ReadonlyMap<number, bigint>
      readonly isAnswer: boolean
    }
  | {
      readonly type: 'records'
      /** The digest of the sender's whole map. */
      readonly digest: bigint
      readonly records: readonly WireRecord[]
      /** `news` pushes recent updates. `more` and `last` are the chunks of a reply to `buckets`. */
      readonly part: 'news' | 'more' | 'last'
      /** Asks the receiver to broadcast these updates. */
      readonly isForAll?: boolean | undefined
      /** A hub sends these records to all members, so the receiver does not forward them. */
      readonly isBroadcast?: boolean | undefined
    }

export type ReplicaInput =
  /** The other members that can be reached now. See `neighboursOf` for `shared`. */
  | { readonly type: 'members'; readonly others: readonly Uid[]; readonly shared?: readonly Uid[] }
  | { readonly type: 'message'; readonly from: Uid; readonly message: DirectoryMessage }
  /** A local write. An empty `text` removes the key. */
  | {
      readonly type: 'write'
      readonly key: string
      readonly value: DirectoryRecord['value']
      readonly text: string
      /** The minimum version of the new record. */
      readonly rank?: number
      /** A member that already has lanes to all others. In a sparse graph, it broadcasts the record. */
      readonly hub?: Uid | undefined
    }
  /** This node has become a member. If it is alone, it needs no initial sync. */
  | { readonly type: 'joined'; readonly isAlone: boolean }
  /** Compare with the neighbours even if the local map is empty. */
  | { readonly type: 'ask' }
  /** The join waits for the initial sync. Compare with a random member too, in case the neighbours are slow or new. */
  | { readonly type: 'askAnother' }
  /** Callers wait for these records. Ask the hub for newer versions, or without one a neighbour. */
  | { readonly type: 'lookUp'; readonly keys: readonly string[]; readonly hub: Uid | undefined }
  /** The persisted records. This input comes first. */
  | { readonly type: 'restore'; readonly records: readonly WireRecord[] }

export type ReplicaEffect =
  | { readonly type: 'send'; readonly to: Uid; readonly message: DirectoryMessage }
  | { readonly type: 'changed'; readonly entry: Entry }
  /** A tombstone has expired. */
  | { readonly type: 'forgotten'; readonly key: string }
  /** A received record exceeded the limits. */
  | { readonly type: 'refused'; readonly key: string; readonly from: Uid }

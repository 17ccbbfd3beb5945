/** What goes into the machine of the directory and comes out of it, and what one says to another. */
import type { Uid } from '../../core/model/address.js'
import type { DirectoryRecord } from './directory.js'
import type { Entry, Written } from './record.js'

/** A record on its way. */
export interface Carried extends Written {
  /** How long ago it was removed. 0 while it stands. */
  readonly removedForMs: number
}

export type DirectoryMessage =
  /** Of the sender's whole map. Whoever has the same says so, once; whoever has not answers with `buckets`. */
  | {
      readonly type: 'compare'
      readonly digest: bigint
      /** The sender has heard of all that the others have. */
      readonly isWhole: boolean
      readonly isAnswer: boolean
    }
  /** The digests of groups of records, by their number; those not named are empty. Answered with the records of those that differ. */
  | {
      readonly type: 'buckets'
      readonly buckets: ReadonlyMap<number, bigint>
      readonly isAnswer: boolean
    }
  | {
      readonly type: 'records'
      /** Of the sender's whole map. */
      readonly digest: bigint
      readonly records: readonly Carried[]
      /** `news` has just changed; `more` and `last` answer `buckets`. */
      readonly part: 'news' | 'more' | 'last'
    }

export type ReplicaInput =
  /** The other members that can be reached now. */
  | { readonly type: 'members'; readonly others: readonly Uid[] }
  | { readonly type: 'message'; readonly from: Uid; readonly message: DirectoryMessage }
  /** A write of this node's user; `text` is empty to remove it. */
  | {
      readonly type: 'write'
      readonly key: string
      readonly value: DirectoryRecord['value']
      readonly text: string
      /** Its version is at least this. */
      readonly rank?: number
    }
  /** This node has become a member, alone or of a cluster that may know something. */
  | { readonly type: 'joined'; readonly isAlone: boolean }
  /** It matters now whether anything is known: neighbours are asked even by who knows nothing. */
  | { readonly type: 'ask' }
  /** What was kept on disk, before anything else. */
  | { readonly type: 'restore'; readonly records: readonly Carried[] }

export type ReplicaEffect =
  | { readonly type: 'send'; readonly to: Uid; readonly message: DirectoryMessage }
  | { readonly type: 'changed'; readonly entry: Entry }
  /** A removal is no longer remembered. */
  | { readonly type: 'forgotten'; readonly key: string }
  /** There is no room for what others have. */
  | { readonly type: 'refused'; readonly key: string; readonly from: Uid }

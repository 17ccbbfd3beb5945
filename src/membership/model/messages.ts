/** The membership protocol's messages. They travel on control links, which identify sender and receiver. */

import type { Uid } from '../../base/address.js'
import type { DataCenterMessage } from './data-centers.js'
import type {
  ClusterCard,
  Delta,
  Digest,
  IdentityEvidence,
  JoinRefusal,
  JoinRequest,
  Notice,
} from './model.js'

export type Message =
  /**
   * Asks whether the receiver can admit a joiner. With `isAboutToFound`, the sender will form a cluster
   * shortly unless it hears of one. `predecessor` had the sender's `dataDir` at another address, and so has ended.
   */
  | { readonly type: 'initJoin'; readonly isAboutToFound?: boolean; readonly predecessor?: Uid | undefined }
  /**
   * The sender can admit joiners. A reply to `initJoin` has `founder`, which distinguishes clusters. Without
   * `founder`, the message is a `ClusterCard`, by which two clusters decide on a merge.
   */
  | ({
      readonly type: 'initJoinAck'
      readonly founder?: Uid | undefined
      readonly evidence?: IdentityEvidence | undefined
    } & ClusterCard)
  /** The sender cannot admit joiners. `named` is its choice of founder, or `NO_UID` for none. */
  | {
      readonly type: 'initJoinNack'
      readonly reason: 'notJoined' | 'closing'
      readonly named?: Uid | undefined
      /** The sender remembers its last cluster. */
      readonly remembers?: boolean | undefined
    }
  /** Asks to become a member. The sender's identity is that of the link. */
  | { readonly type: 'join'; readonly request: JoinRequest }
  /**
   * Admits the joiner and carries the full state. `date` is the sender's wall-clock time, encoded as a uid.
   */
  | {
      readonly type: 'welcome'
      readonly state: Delta
      readonly date?: Uid
      readonly rollCalls?: AnswerBitmaps
    }
  /**
   * Refuses the joiner. `configuration` is the sender's if that is the reason, and otherwise empty. If
   * `above` is set, the joiner may retry with a higher uid than that.
   */
  | {
      readonly type: 'joinRefused'
      readonly reason: JoinRefusal
      readonly configuration: readonly string[]
      readonly above?: Uid | undefined
    }
  /** The joiner must retry: an older incarnation of it is being verified or removed. */
  | { readonly type: 'joinPending'; readonly reason: 'verifying' | 'replacing' }
  /** Subscribes to the receiver's updates, or unsubscribes. */
  | { readonly type: 'follow' }
  | { readonly type: 'unfollow' }
  /**
   * Changes that the receiver may lack. With `answers`, it replies to a vector and does not depend on earlier
   * pushes.
   */
  | {
      readonly type: 'gossip'
      readonly delta: Delta
      readonly answers?: boolean | undefined
      readonly rollCalls?: AnswerBitmaps
    }
  /**
   * The sender's version vector, which requests what it lacks. With `reply`, it also requests the receiver's
   * vector.
   */
  | {
      readonly type: 'vector'
      readonly vector: readonly (readonly [origin: Uid, seq: number])[]
      /** The sender has pruned the uids up to this one that are missing from its vector. */
      readonly floor: Uid
      readonly reply: boolean
      /** The sender ignores gossip until this is answered, so an answer is required even if it is empty. */
      readonly insists?: boolean | undefined
    }
  /** A 64-bit digest of the sender's version vector, as two unsigned halves. */
  | {
      readonly type: 'digest'
      readonly high: number
      readonly low: number
      /** A hash of the sender's roll call bitmap, if it has one. */
      readonly rollCallHash?: number | undefined
      /** A mismatch may be due to updates in flight, so the receiver waits before it acts. */
      readonly isLazy?: boolean | undefined
      /** The number of a membership check: the sender asks whether it is still a member. */
      readonly asks?: number | undefined
      /** Confirms the membership check with this number. The sender has sent all its updates first. */
      readonly answers?: number | undefined
    }
  /** Epoch acks on their way up the tree: `members` have acknowledged the epoch `(number, leader)`. */
  | {
      readonly type: 'report'
      readonly number: number
      readonly leader: Uid
      readonly members: readonly Uid[]
      /** The view in which they all acknowledged; see `PresenceEntry.view`. */
      readonly view?: Digest | undefined
    }
  /** A notice that is delivered once and in order. `number` counts from 1 per pair of incarnations. */
  | { readonly type: 'system'; readonly number: number; readonly notice: Notice }
  /** All system messages up to `number` have arrived. */
  | { readonly type: 'systemAck'; readonly number: number }
  | DataCenterMessage

/** The members that have answered one roll call. The bits are shared, so they must not be modified. */
export interface AnswerBitmap {
  readonly number: number
  readonly bits: Uint8Array
}

/** Roll call answers as they travel with a delta. `state/roll-call-answers.ts` merges them. */
export interface AnswerBitmaps {
  /** A digest of the members for which the bits stand. */
  readonly members: Digest
  /** The newest roll calls, in descending order. */
  readonly calls: readonly AnswerBitmap[]
}

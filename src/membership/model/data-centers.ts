/** Types of the messages between data centres, and of the state and events that users see. */
import type { Delta, Member } from './model.js'

/** A remote data centre, as this node sees it. */
export interface DataCenter {
  readonly name: string
  /** Whether this node can reach any of its members. */
  readonly reachability: 'reachable' | 'unreachable'
  /**
   * Its members that have come up, ordered by address, as one of them reports. While the centre is
   * unreachable, these are the last known members, all marked unreachable.
   */
  readonly members: readonly Member[]
}

export interface RemovedMember {
  readonly member: Member
  /** `unknown` means that the member was removed while this node had no contact with its centre. */
  readonly cause: 'left' | 'downed' | 'unknown'
}

export type DataCenterEvent =
  /** `dataCenterReachable` is published on first contact and after each recovery. */
  | { readonly type: 'dataCenterReachable' | 'dataCenterUnreachable'; readonly dataCenter: string }
  /**
   * `changed` lists the members that are new, or whose status, metadata or reachability within their centre
   * changed.
   */
  | {
      readonly type: 'dataCenterChanged'
      readonly dataCenter: string
      readonly changed: readonly Member[]
      readonly removed: readonly RemovedMember[]
    }

/** The kinds of message. The index of each is its code on the wire. */
export const CENTER_MESSAGE_KINDS = [
  /**
   * The first message on each link, repeated to announce new centres. `delta.members` holds a contact for
   * each.
   */
  'hello',
  /** Subscribes to the members of the receiver's centre, starting with the full list, or unsubscribes. */
  'follow',
  'unfollow',
  /**
   * The sender's members and metadata, in full or as changes. One rows entry lists those not reachable there.
   */
  'members',
  'changes',
] as const

export interface DataCenterMessage {
  readonly type: 'dataCenter'
  /** The centre of the sender. */
  readonly name: string
  readonly kind: (typeof CENTER_MESSAGE_KINDS)[number]
  readonly delta: Delta
}

/** What nodes of different data centres say to each other, and what users are told of it. Values only. */
import type { Delta, Member } from '../model/model.js'

/** Another data centre, as this node hears of it. */
export interface DataCenter {
  readonly name: string
  /** Whether this node hears any of its members. */
  readonly reachability: 'reachable' | 'unreachable'
  /** Those that have come up, ordered by address, as one of them tells it. While it is unreachable: the last that were known, all unreachable. */
  readonly members: readonly Member[]
}

export interface RemovedMember {
  readonly member: Member
  /** `unknown`: it went while this node heard nothing of its centre. */
  readonly cause: 'left' | 'downed' | 'unknown'
}

export type DataCenterEvent =
  /** Reachable: for the first time, or again. */
  | { readonly type: 'dataCenterReachable' | 'dataCenterUnreachable'; readonly dataCenter: string }
  /** `changed`: members that are new, or whose status, reachability within their centre or metadata is. */
  | {
      readonly type: 'dataCenterChanged'
      readonly dataCenter: string
      readonly changed: readonly Member[]
      readonly removed: readonly RemovedMember[]
    }

/** In the order of their numbers on the wire. */
export const CENTER_WORDS = [
  /** The first word on each link, and later news of further centres: `delta.members` are some by whom a centre may be found. */
  'hello',
  /** The sender wants to be told of the members of the receiver's centre, all of them first; or no longer. */
  'follow',
  'unfollow',
  /** The sender's members, their metadata, and in one entry of rows who of them is not reachable there: all, or what has changed. */
  'members',
  'changes',
] as const

export interface DataCenterMessage {
  readonly type: 'dataCenter'
  /** The centre of the sender. */
  readonly name: string
  readonly word: (typeof CENTER_WORDS)[number]
  readonly delta: Delta
}

export const NO_NEWS: Delta = {
  members: [],
  rows: [],
  presences: [],
  metadata: [],
  broadcasts: [],
  vector: [],
}

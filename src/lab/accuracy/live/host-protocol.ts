/** The commands and replies between the live engine and its node processes. Times use `sharedClockMs`. */
import type { MemberOptions } from '../../../cluster/options/member-options.js'

export interface NodePlace {
  readonly nodeId: string
  /** `host:port` */
  readonly listen: string
}

/** The options that scenarios vary. All others keep their defaults. */
export type LiveSettings = Pick<
  MemberOptions,
  'heartbeat' | 'dial' | 'aggregation' | 'observersMax' | 'maxLoopStallMs' | 'fenceAfterMs' | 'transport'
>

export type HostCommand =
  /** Replies once all nodes have joined. */
  | {
      readonly cmd: 'join'
      readonly cluster: string
      readonly nodes: readonly NodePlace[]
      readonly seeds: readonly string[]
      readonly settings: LiveSettings
    }
  /** Replies once every local node sees `members` members up, of which `unreachable` are unreachable. */
  | { readonly cmd: 'agree'; readonly members: number; readonly unreachable: number }
  /** Downs a member through the first local node. */
  | { readonly cmd: 'down'; readonly nodeId: string }
  /** Replies, then blocks the event loop for `ms`. */
  | { readonly cmd: 'block'; readonly ms: number }
  /** Returns the events recorded since the previous request. */
  | { readonly cmd: 'events' }

export interface HostAnswer {
  readonly events?: readonly DetectorEvent[]
  /** Total bytes sent by the local nodes, including heartbeats. */
  readonly bytesOut?: number
}

/** `suspected` and `trusted` come from one observer's detector. The others are public cluster events. */
export type DetectorEventKind =
  | 'suspected'
  | 'trusted'
  | 'unreachable'
  | 'reachable'
  | 'stalled'
  | 'recovered'

export interface DetectorEvent {
  readonly atMs: number
  readonly kind: DetectorEventKind
  /** `observer` and `subject` are node ids. */
  readonly observer: string
  readonly subject: string
}

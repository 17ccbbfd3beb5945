/** What a process with live nodes is asked, and what it answers. Times are milliseconds of the clock that all processes of a machine share. */
import type { MemberOptions } from '../../../cluster/options/member-options.js'

export interface NodePlace {
  readonly nodeId: string
  /** `host:port` */
  readonly listen: string
}

/** What the scenarios vary; all else is as joinCluster has it by default. */
export type LiveSettings = Pick<
  MemberOptions,
  'heartbeat' | 'dial' | 'aggregation' | 'observersMax' | 'maxLoopStallMs' | 'fenceAfterMs' | 'transport'
>

export type HostCommand =
  /** Answered once all of them are members. */
  | {
      readonly cmd: 'join'
      readonly cluster: string
      readonly nodes: readonly NodePlace[]
      readonly seeds: readonly string[]
      readonly settings: LiveSettings
    }
  /** Answered as soon as every node here sees so many members, all of them up, and so many of these unreachable. */
  | { readonly cmd: 'agree'; readonly members: number; readonly unreachable: number }
  /** An operator's word, said by the first node here. */
  | { readonly cmd: 'down'; readonly nodeId: string }
  /** Answered first; then the JavaScript loop of this process stands still for so long. */
  | { readonly cmd: 'block'; readonly ms: number }
  /** What was seen since this was asked last. */
  | { readonly cmd: 'sightings' }

export interface HostAnswer {
  readonly sightings?: readonly Sighting[]
  /** With sightings: what all nodes here have ever sent, beats included. */
  readonly bytesOut?: number
}

/**
 * `suspected`, `trusted`: one observer's detector about a peer that it watches. The others are what a node tells its users, after the
 * observers' words have been counted.
 */
export type SightingKind = 'suspected' | 'trusted' | 'unreachable' | 'reachable' | 'stalled' | 'recovered'

export interface Sighting {
  readonly atMs: number
  readonly kind: SightingKind
  /** Both are nodeIds. */
  readonly observer: string
  readonly subject: string
}

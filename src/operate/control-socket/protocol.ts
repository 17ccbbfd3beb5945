/**
 * What is said at the control doors of a node: one JSON object for each request, and one for each reply. On the socket
 * each is a line, and carries the version of this protocol as `v`.
 */

import type { DetectionReport } from '../../cluster/detection/report.js'
import type { ClusterExplanation } from '../../cluster/diagnostics/explanation.js'
import type { BeatEvent } from '../../cluster/diagnostics/heartbeat-recorder.js'
import type { Ownership } from '../../cluster/diagnostics/ownership.js'
import type { Closed, ShellEventType } from '../../cluster/events/events.js'
import type { WhatIf } from '../../core/downing/decide-all.js'
import type { Uid } from '../../core/model/address.js'
import type { ClusterState, MemberStatus } from '../../core/model/model.js'
import type { PeerStatus } from '../../transport/transport.js'

/** Raised when an old end could misunderstand a new one. New commands and fields are no such change. */
export const CONTROL_VERSION = 1

/** What may be asked at every door. Node references are those of `Cluster.down`. */
export type ControlCommand =
  | { readonly cmd: 'who' | 'state' | 'explain' | 'detection' | 'decide' | 'counters' | 'peers' }
  /** Begins the departure of a member, by default of this node; the state tells when it is over. */
  | { readonly cmd: 'leave'; readonly node?: string }
  /** With `onlyUnreachable` a member that has come back is left alone. */
  | { readonly cmd: 'down'; readonly node: string; readonly onlyUnreachable?: boolean }
  /** To a node that waits for others before it founds a cluster: it founds one now. */
  | { readonly cmd: 'found' }
  /** Lists the owners of units and locks. This is the only command that queries other members. */
  | { readonly cmd: 'units'; readonly prefix?: string | undefined }
  /** The members in reach go on without these, who must be all that cannot be reached, however few remain. */
  | { readonly cmd: 'goOnWithout'; readonly nodes: readonly string[] }

/** `id` comes back in the reply; the caller chooses it. */
export type ControlRequest = ControlCommand & { readonly id: number }

/** Who answers at this door. */
export interface WhoAnswers {
  readonly pid: number
  readonly cluster: string
  /** As far as it is known before the node has joined. */
  readonly nodeId: string
  readonly uid?: string
  readonly address?: string
  readonly status: MemberStatus | 'starting'
}

/** The field that belongs to the command is set. */
export interface ControlAnswer {
  readonly who?: WhoAnswers
  readonly state?: ClusterState
  readonly explanation?: ClusterExplanation
  readonly ownership?: Ownership
  readonly detection?: DetectionReport
  /** What each downing strategy would do. */
  readonly decisions?: readonly WhatIf[]
  readonly counters?: Readonly<Record<string, number>>
  readonly peers?: readonly PeerStatus[]
  /** To who watches the events as well. */
  readonly happened?: Happened
  /** To who records, again and again. */
  readonly beats?: RecordedBeats
  /** The last word to who watches or records: how the node ended. */
  readonly closed?: Closed
}

/** As `skein agent --json` prints it. `at`: milliseconds since 1970, by the clock of the node. */
export type ToldEvent = { readonly at: number; readonly type: ShellEventType } & Readonly<
  Record<string, unknown>
>

export interface Happened {
  /** In order. */
  readonly events: readonly ToldEvent[]
  /** Events before these that were left out, since the client did not read. */
  readonly missed: number
}

export interface RecordedBeats {
  /** NodeId of this node. */
  readonly observer: string
  /** How often it asks others to beat. */
  readonly intervalMs: number
  /** NodeIds of those whose beats are among the events, by uid. */
  readonly subjects: Readonly<Record<Uid, string>>
  readonly events: readonly BeatEvent[]
  /** Events that were left out, since the client did not read. */
  readonly missed: number
}

/** Exactly one for each request, in order. */
export type ControlReply = ({ readonly id: number; readonly ok: true } & ControlAnswer) | ControlRefusal

export interface ControlRefusal {
  /** 0 where the request had none that could be read. */
  readonly id: number
  readonly ok: false
  /** That of a `SkeinError`, or a `ControlErrorCode`. */
  readonly code: string
  readonly message: string
}

export type ControlErrorCode =
  /** The node is no member yet, or at the moment. */
  | 'ERR_NOT_JOINED'
  | 'ERR_UNKNOWN_COMMAND'
  /** The command lacks what it needs. Nothing changed. */
  | 'ERR_INVALID_ARGUMENT'
  /** The member has come back, and was left alone. */
  | 'ERR_REACHABLE'
  /** The node does not look for a cluster: it is a member already, or has yet to begin. */
  | 'ERR_NOT_WAITING'
  /** Not a request at all; the connection is closed. So it is after each of the following. */
  | 'ERR_MALFORMED_REQUEST'
  | 'ERR_REQUEST_TOO_LONG'
  | 'ERR_UNSUPPORTED_VERSION'
  | 'ERR_TOO_MANY_CONNECTIONS'
  | 'ERR_IDLE'
  /** A fault of the node itself. */
  | 'ERR_UNKNOWN'

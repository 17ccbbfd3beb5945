/**
 * The control protocol. Each request and reply is one JSON object. On the socket, each is one line and has
 * the protocol version in `v`.
 */

import type { Uid } from '../../base/address.js'
import type { DetectionReport } from '../../cluster/detection/report.js'
import type { ClusterExplanation } from '../../cluster/diagnostics/explanation.js'
import type { BeatEvent } from '../../cluster/diagnostics/heartbeat-recorder.js'
import type { Ownership } from '../../cluster/diagnostics/ownership.js'
import type { Closed, ShellEventType } from '../../cluster/events/events.js'
import type { WhatIf } from '../../membership/downing/decide-all.js'
import type { ClusterState, MemberStatus } from '../../membership/model/model.js'
import type { PeerStatus } from '../../transport/transport.js'
import type { EntityRequest, EntityResult } from './entities.js'

/** Increases only for incompatible changes. New commands and fields are compatible. */
export const CONTROL_VERSION = 1

/** Node references have the same forms as in `Cluster.down`. */
export type ControlCommand =
  | { readonly cmd: 'who' | 'state' | 'explain' | 'detection' | 'decide' | 'counters' | 'peers' }
  /** Starts the graceful leave of a member, by default this node. */
  | { readonly cmd: 'leave'; readonly node?: string }
  /** With `onlyUnreachable`, a member that has recovered is not downed. */
  | { readonly cmd: 'down'; readonly node: string; readonly onlyUnreachable?: boolean }
  /** Makes a waiting node form a cluster, or overrides a member's missing quorum. */
  | { readonly cmd: 'found' }
  /** Lists the owners of units and locks. */
  | { readonly cmd: 'units'; readonly prefix?: string | undefined }
  | { readonly cmd: 'entities'; readonly request: EntityRequest }
  /** Continues without these members, even without a quorum. They must be exactly the unreachable ones. */
  | { readonly cmd: 'goOnWithout'; readonly nodes: readonly string[] }

/** `id` comes back in the reply; the caller chooses it. */
export type ControlRequest = ControlCommand & { readonly id: number }

/** The reply to `who`. */
export interface AgentIdentity {
  readonly pid: number
  readonly cluster: string
  /** Provisional until the node has joined. */
  readonly nodeId: string
  readonly uid?: string
  readonly address?: string
  readonly status: MemberStatus | 'starting'
}

/** The field that belongs to the command is set. */
export interface ControlAnswer {
  readonly who?: AgentIdentity
  readonly state?: ClusterState
  readonly explanation?: ClusterExplanation
  readonly ownership?: Ownership
  /** The reply to `entities`. */
  readonly result?: EntityResult
  readonly detection?: DetectionReport
  /** What each downing strategy would do. */
  readonly decisions?: readonly WhatIf[]
  readonly counters?: Readonly<Record<string, number>>
  readonly peers?: readonly PeerStatus[]
  /** Sent to watchers that requested events. */
  readonly happened?: WatchedEvents
  /** Sent repeatedly during a recording. */
  readonly beats?: RecordedBeats
  /** The node's close reason: the final reply to `watch` or `record`. */
  readonly closed?: Closed
}

/** As `skein agent --json` prints it. `at`: milliseconds since 1970, by the clock of the node. */
export type EventJson = { readonly at: number; readonly type: ShellEventType } & Readonly<
  Record<string, unknown>
>

export interface WatchedEvents {
  /** In order. */
  readonly events: readonly EventJson[]
  /** The number of earlier events dropped because the client was slow. */
  readonly missed: number
}

export interface RecordedBeats {
  /** NodeId of this node. */
  readonly observer: string
  /** The heartbeat interval that the observer requests. */
  readonly intervalMs: number
  /** The nodeIds of the heartbeat senders, by uid. */
  readonly subjects: Readonly<Record<Uid, string>>
  readonly events: readonly BeatEvent[]
  /** The number of events dropped because the client was slow. */
  readonly missed: number
}

/** One for each request, in order. The `watch` and `record` subscriptions get further replies. */
export type ControlReply = ({ readonly id: number; readonly ok: true } & ControlAnswer) | ControlRefusal

export interface ControlRefusal {
  /** 0 for the errors that close the connection. */
  readonly id: number
  readonly ok: false
  /** A `SkeinError` code or a `ControlErrorCode`. */
  readonly code: string
  readonly message: string
}

export type ControlErrorCode =
  /** The node is not currently a member. */
  | 'ERR_NOT_JOINED'
  | 'ERR_UNKNOWN_COMMAND'
  /** An argument is missing or invalid. Nothing changed. */
  | 'ERR_INVALID_ARGUMENT'
  /** The member has recovered, and was not downed. */
  | 'ERR_REACHABLE'
  /** The node is not in a wait that `found` can end. */
  | 'ERR_NOT_WAITING'
  /** This error and the next four close the connection. */
  | 'ERR_MALFORMED_REQUEST'
  | 'ERR_REQUEST_TOO_LONG'
  | 'ERR_UNSUPPORTED_VERSION'
  | 'ERR_TOO_MANY_CONNECTIONS'
  | 'ERR_IDLE'
  /** An internal error. */
  | 'ERR_UNKNOWN'

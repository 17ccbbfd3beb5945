/**
 * The inputs and effects of a `ControlEngine`, as plain data. An adapter (the `net` or `memory` transport)
 * turns socket events, a timer and `Transport` commands into inputs, and applies the effects in order.
 */

import type { Address, Uid } from '../../base/address.js'
import type { PingPlan } from '../echoes.js'
import type {
  BadInputReason,
  HeartbeatOptions,
  LaneName,
  PeerHello,
  QuarantineReason,
  TransportEvent,
} from '../transport.js'

/** Identifies a socket. The engine allocates ids and never reuses them. */
export type ConnectionId = number

/** Why a dial did not connect. Only `refused` shows that no process is listening. */
export type DialFailure = 'refused' | 'timeout' | 'unreachable' | 'noDescriptors'

/** How far a dial has come. */
export interface DialProgress {
  readonly isLookingUp: boolean
  readonly lookupMs: number
  /** The duration of the TCP connect, once it has succeeded. */
  readonly connectMs: number | undefined
  /** The dial waits for this process to start its TLS handshake. */
  readonly isQueued?: boolean
  /** The time lost in that queue, for which the peer is not to blame. */
  readonly queuedMs?: number
}

/** The order in which queued TLS dials start, lowest first. */
export const DialPriority = {
  /** The link for a watch or probe. Its delay could cause a false suspicion. */
  detection: 0,
  /** The last handshake that a waiting message needs. */
  awaitedLane: 1,
  /** A link that accepts any incarnation, as to a seed or contact. After a restart, only these can succeed. */
  anyIncarnation: 2,
  /** The link for a waiting message. */
  awaitedLink: 3,
  background: 4,
} as const

export type Input =
  /** The listener is bound; until then nothing is dialled. */
  | { readonly type: 'started'; readonly bind: Address; readonly advertised: Address }
  | { readonly type: 'accepted'; readonly connection: ConnectionId; readonly remote: string }
  | { readonly type: 'opened'; readonly connection: ConnectionId }
  /** The dial failed before `opened`. `handshake` means that TCP connected but TLS did not complete. */
  | {
      readonly type: 'failed'
      readonly connection: ConnectionId
      readonly reason: DialFailure | 'handshake'
    }
  /** The TLS layer rejected the peer. Its stream is not read any further. */
  | { readonly type: 'rejected'; readonly connection: ConnectionId; readonly reason: BadInputReason }
  /** Bytes read. The engine keeps the view. */
  | { readonly type: 'data'; readonly connection: ConnectionId; readonly bytes: Uint8Array }
  /** The peer's FIN, after all of its data. */
  | { readonly type: 'ended'; readonly connection: ConnectionId }
  /** The socket has closed. This is a connection's last input, and is optional after `destroy`. */
  | { readonly type: 'closed'; readonly connection: ConnectionId; readonly how: 'closed' | 'reset' | 'error' }
  /** The kernel accepted this many queued bytes. */
  | { readonly type: 'written'; readonly connection: ConnectionId; readonly bytes: number }
  | { readonly type: 'connect'; readonly address: Address; readonly uid?: Uid }
  | { readonly type: 'disconnect'; readonly address: Address }
  | { readonly type: 'watch'; readonly uid: Uid; readonly address: Address }
  | { readonly type: 'unwatch'; readonly uid: Uid }
  | { readonly type: 'probe'; readonly uid: Uid; readonly address: Address }
  | {
      readonly type: 'openLane'
      readonly uid: Uid
      readonly lane: LaneName
      readonly dial: number
      readonly address?: Address
    }
  | { readonly type: 'quarantine'; readonly uid: Uid; readonly reason: QuarantineReason }
  | { readonly type: 'setHeartbeat'; readonly heartbeat: HeartbeatOptions }
  | { readonly type: 'recordBeats'; readonly on: boolean }
  | { readonly type: 'planPings'; readonly plan: PingPlan }
  /** Undelivered messages exceed `inboxBytesMax`. Closes the link to this peer. */
  | { readonly type: 'inboxFull'; readonly uid: Uid }
  /** Sends a goodbye on every link and stops all events. Complete when no connection is left. */
  | { readonly type: 'shutdown' }
  /** `nextDeadline` has passed and pending socket data has been read. Spurious inputs are harmless. */
  | { readonly type: 'deadline' }

export type Effect =
  /** A lane names its control `link`, whose remote address saves a lookup unless `looksUp` is set. */
  | {
      readonly type: 'dial'
      readonly connection: ConnectionId
      readonly address: Address
      readonly link?: ConnectionId
      readonly looksUp?: true
    }
  /** Appends to the connection's stream. The adapter owns the bytes from here on. */
  | { readonly type: 'write'; readonly connection: ConnectionId; readonly bytes: Uint8Array }
  /** Flush, shutdown(SHUT_WR), keep reading to EOF, close. */
  | { readonly type: 'closeGracefully'; readonly connection: ConnectionId }
  /**
   * Closes immediately, discarding buffered data. `reset` sends RST: after a FIN, an unresponsive peer would
   * leave the socket in the kernel for a minute.
   */
  | { readonly type: 'destroy'; readonly connection: ConnectionId; readonly reset?: boolean }
  /**
   * The connection is now a data lane, and the engine forgets it. The adapter wraps it in a `LaneSocket`,
   * preserving queued writes. `unread` holds the bytes received after the handshake.
   */
  | {
      readonly type: 'handOver'
      readonly connection: ConnectionId
      readonly peer: PeerHello
      readonly lane: LaneName
      readonly dial: number
      readonly dialler: Uid
      readonly unread: Uint8Array
      readonly isSameHost?: true
    }
  | { readonly type: 'event'; readonly event: TransportEvent }

/**
 * The control link's engine as its driver sees it: `ControlPlane` beside this file, or its C++ twin behind
 * `native/native-plane.ts`. Inputs and their time go in, effects come out.
 */
import type { Uid } from '../../core/model/address.js'
import { SkeinError } from '../../errors.js'
import { FRAME_HEADER_BYTES } from '../../wire/frame.js'
import { TRANSPORT_LIMITS } from '../limits.js'
import type { PeerStatus, SendResult, TransportCounters } from '../transport.js'
import type { ConnectionId, Effect, Input } from './io.js'

/** Largest message that `send` takes, in bytes. */
export const MESSAGE_BYTES_MAX = TRANSPORT_LIMITS.controlFrameBytesMax - FRAME_HEADER_BYTES

/** Throws `ERR_SKEIN_FRAME_TOO_LARGE` for a message that no control frame can carry. */
export function checkMessage(uid: Uid, bytes: Uint8Array): void {
  if (bytes.length <= MESSAGE_BYTES_MAX) return
  throw new SkeinError(
    'ERR_SKEIN_FRAME_TOO_LARGE',
    `message to ${uid} is ${bytes.length} bytes long, at most ${MESSAGE_BYTES_MAX} fit a control frame; nothing was sent`,
  )
}

export interface ControlEngine {
  /** A fresh name for a socket that the adapter has accepted; its `accepted` is the next input. */
  newConnectionId(): ConnectionId
  /** Sockets not yet closed; 0 after `shutdown` means that nothing is left to wait for. */
  readonly connectionCount: number
  /** Time of the next `deadline` input; undefined while there is nothing to time. May lie in the past. */
  nextDeadline(): number | undefined
  /** Effects are to be applied in order. Time never runs backwards: an earlier `nowMs` counts as the last one. */
  handle(input: Input, nowMs: number): readonly Effect[]
  /**
   * Queues a message; its effects are those of the next `takeEffects`.
   * Throws `ERR_SKEIN_FRAME_TOO_LARGE` when it is longer than `MESSAGE_BYTES_MAX`.
   */
  send(uid: Uid, bytes: Uint8Array): SendResult
  /** Effects of `send`; those of `handle` are its result. */
  takeEffects(): readonly Effect[]
  /** The kernel took bytes; the same as the `written` input, without effects. */
  noteWritten(connection: ConnectionId, bytes: number): void
  /** The sink has been woken, and given every event so far. */
  noteDelivered(): void
  /** A message of a quarantined incarnation was dropped on its way to the sink. */
  noteQuarantinedFrame(): void
  /** Watched and linked peers, ordered by uid. */
  peers(nowMs: number): readonly PeerStatus[]
  counters(): TransportCounters
}

/**
 * The interface between `ControlDriver` and a sans-IO control plane. `ControlPlane` implements it in
 * TypeScript, and `native/native-plane.ts` wraps the C++ implementation.
 */
import type { Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { FRAME_HEADER_BYTES } from '../../wire/frame-layout.js'
import type { EchoAges } from '../echoes.js'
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
    `cannot send to ${uid}: the message is ${bytes.length} bytes long, and the limit for a control frame is ${MESSAGE_BYTES_MAX}; nothing was sent`,
  )
}

export interface ControlEngine {
  /** Allocates an id for an accepted socket. Its `accepted` input must come next. */
  newConnectionId(): ConnectionId
  /** The number of open sockets. A shutdown is complete when it reaches 0. */
  readonly connectionCount: number
  /** When the next `deadline` input is due, if any. The time may be in the past. */
  nextDeadline(): number | undefined
  /** Returns the effects to apply, in order. `nowMs` is clamped so that time never goes backwards. */
  handle(input: Input, nowMs: number): readonly Effect[]
  /**
   * Queues a message. Call `takeEffects` afterwards. Throws `ERR_SKEIN_FRAME_TOO_LARGE` above
   * `MESSAGE_BYTES_MAX`.
   */
  send(uid: Uid, bytes: Uint8Array): SendResult
  /** Returns and clears the effects of `send`. */
  takeEffects(): readonly Effect[]
  /** Records that the kernel accepted bytes. A shortcut for the `written` input. */
  noteWritten(connection: ConnectionId, bytes: number): void
  /** Records that all events so far were delivered to the sink. */
  noteDelivered(): void
  /** A message of a quarantined incarnation was dropped on its way to the sink. */
  noteQuarantinedFrame(): void
  /** See `Transport.noteRemoved`. */
  noteRemoved?(uid: Uid): void
  /** Watched and linked peers, ordered by uid. */
  peers(nowMs: number): readonly PeerStatus[]
  echoes(uids: readonly Uid[], nowMs: number): readonly EchoAges[]
  counters(): TransportCounters
}

/**
 * The byte stream under a data lane, after the control plane has completed its handshake. It runs on the
 * event loop. Framing and retransmission are in `data/`.
 */
import type { Address } from '../base/address.js'
import type { WhyNotUnix } from './transport.js'

/** How the peer's side of a lane socket ended. `ended`: FIN, after all of its data. */
export type LaneEnd = 'ended' | 'reset' | 'error'

/** The local and remote addresses of a TCP connection. */
export interface TcpEnds {
  readonly local: Address
  readonly remote: Address
}

export interface LaneSocketHandler {
  /**
   * Receives `bytes[from..to)` and returns the number consumed. The rest is prepended to the next data. The
   * adapter reuses `bytes` after the call, unless the handler has kept their buffer with `retire`
   * (`platform/shared-buffers.ts`).
   */
  onData(bytes: Uint8Array, from: number, to: number): number
  /** The socket is writable again after a partial `write`. */
  onWritable(): void
  /** The last callback. The owner must destroy the socket, now or after its remaining writes. */
  onEnd(how: LaneEnd): void
}

export interface LaneSocket {
  /** The uid of the relaying member, if the connection is not direct. */
  readonly via?: string
  readonly isUnix?: boolean
  /** Why the lane stayed on TCP although both ends tried a Unix socket. */
  readonly whyNotUnix?: WhyNotUnix | undefined
  /** Returns the addresses of an open TCP connection. */
  ends?(): TcpEnds | undefined
  /** Whether the socket still references memory passed to `write`, even if the peer acknowledged it. */
  readonly hasUnwritten: boolean
  /** True if `write` copies the accepted bytes, so that the caller may change them at once. */
  readonly copiesWrites?: boolean
  /** Whether accepted bytes wait for the next immediate, even if the event loop is blocked until then. */
  readonly waitsForTurn?: boolean
  /** Starts reading. Bytes received with the handshake are delivered first, asynchronously. */
  attach(handler: LaneSocketHandler): void
  /**
   * Writes `bytes[from..to)` and returns the number accepted, which is 0 after the end. `onWritable` follows
   * a partial write. Accepted bytes must not change until they are acknowledged or the socket is destroyed.
   * In a burst, the socket may hold them, so that the writes of one event loop turn share a system call.
   * `isBatch` says that they belong to a flush of many frames, which gains little from that.
   */
  write(bytes: Uint8Array, from: number, to: number, isBatch?: boolean): number
  /** Like `write`, for several arrays in one system call. */
  writev?(parts: readonly Uint8Array[]): number
  /** Writes the held bytes now. A socket that does so by itself when the process exits needs no such method. */
  uncork?(): void
  /**
   * Holds all later writes until this thread can run no more JavaScript. `shutdown` and `destroy` discard them.
   * Returns false, and does nothing, if the socket cannot write that late.
   */
  holdUntilExit?(): boolean
  /** Pauses or resumes reading. `onEnd` is deferred while reading is paused. */
  setReading(on: boolean): void
  /** Lets the thread poll for up to `micros` instead of sleeping, when this socket's next frame is expected. */
  busyPoll?(micros: number): void
  /** Sends FIN after the accepted bytes. Reading continues. */
  shutdown(): void
  /** Closes at once, in both directions. No call of the handler follows. Idempotent. */
  destroy(): void
}

/** The `messaging` options. `check-options.ts` validates them. */
import type { Resolved } from '../base/options/types.js'
import type { Handler } from './types.js'

/** Messaging options of a cluster or standalone transport. Sizes are in bytes, times in milliseconds. */
export interface MessagingOptions {
  /**
   * Handlers by topic, registered before the first message can arrive. Add more with `handle`. Default: none.
   */
  readonly handlers?: Readonly<Record<string, Handler>> | undefined
  /** Messages longer than this use the large lane. 1 to 65_536. Default 65_536. */
  readonly largeMessageBytes?: number | undefined
  /** The largest message that this node sends or accepts. 65_536 to 1 GiB. Default 64 MiB. */
  readonly messageBytesMax?: number | undefined
  /** Limit on unsent and unacknowledged bytes on the ordinary lane to each peer. Default 16 MiB. */
  readonly outboxBytesMax?: number | undefined
  /** The corresponding limit for the large lane; at least `messageBytesMax`. Default 128 MiB. */
  readonly largeOutboxBytesMax?: number | undefined
  /** Limit on unsent and unacknowledged messages per lane. Default 262_144. */
  readonly outboxMessagesMax?: number | undefined
  /** `send` returns false while a lane has more unsent bytes than this. Default 1 MiB. */
  readonly highWaterBytes?: number | undefined
  /** `drain` resolves once the unsent bytes have fallen to this level. Default 256 KiB. */
  readonly lowWaterBytes?: number | undefined
  /** Timeout of requests that do not set `timeoutMs`. Default 10_000. */
  readonly requestTimeoutMs?: number | undefined
  /** How long messages wait for an unreachable peer before they become dead letters. Default 10_000. */
  readonly unreachableTimeoutMs?: number | undefined
  /** A data lane without traffic is closed after this time, and reopens on demand. Default 60_000. */
  readonly laneIdleMs?: number | undefined
  /** Limit on open data lanes. At the limit, the lane that has been idle longest is closed. Default 8192. */
  readonly lanesMax?: number | undefined
  /** Limit on open streams with one peer, opened by either end. 1 to 1_048_576. Default 16_384. */
  readonly streamsMax?: number | undefined
  /**
   * Whether this node routes around a failed link through another member, and relays for others. Default
   * true.
   */
  readonly relay?: boolean | undefined
  /**
   * With `true`, a synchronous handler gets a view that is valid only until it returns. With `false`, each
   * handler gets a buffer that it can transfer. Default: a copy from a pool, which the handler may keep.
   */
  readonly lendBytes?: boolean | undefined
  /** Overwrites the views of `lendBytes: true` when a handler returns, to expose misuse. Default false. */
  readonly debugPoison?: boolean | undefined
  /**
   * Further properties of a handler's error to send to the caller, for example `['status', 'stack']`. They
   * appear on the `cause` of `ERR_SKEIN_REMOTE_ERROR`, which has the error's `name`, `message` and any `code`
   * by default. Values are sent as JSON, up to 4,000 bytes in total. At most 32 names. Default: none.
   */
  readonly errorProperties?: readonly string[] | undefined
  /**
   * While recent waits say that a frame will arrive within this many microseconds, the addon polls the sockets
   * instead of sleeping. It spends about as much CPU time as the saved wake-ups would. Set it on both ends, to a few
   * times the round trip, such as 200. Linux only. 0 to 10_000. Default 0 (off).
   */
  readonly busyPollMicros?: number | undefined
}

export type ResolvedMessagingOptions = Resolved<Omit<MessagingOptions, 'lendBytes'>> & {
  readonly lendBytes: boolean | undefined
}

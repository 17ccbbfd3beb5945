// Declares and validates the options of `cluster.session()`.
import { flag, integer, oneOf, text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import { SESSION_LIMITS } from './limits.js'
import type { Undelivered } from './ports.js'

/** The options of a session. Sizes are in bytes, and times in milliseconds. */
export interface SessionOptions {
  /** Sessions are always reliable. */
  readonly reliable?: true | undefined
  /**
   * Persists the outbox in this node's `dataDir` under this name (1 to 128 bytes). Opening the same name
   * after a restart resumes the session. By default the outbox is in memory.
   */
  readonly durable?: string | undefined
  /**
   * What happens when the receiver restarts or is removed. `redirect` waits for its next incarnation, and
   * resumes at the first unacknowledged message. `fail` ends the session. Default: `redirect`.
   */
  readonly onNewIncarnation?: 'redirect' | 'fail' | undefined
  /** The maximum size of the unacknowledged messages. Default: 64 MiB. */
  readonly bytesMax?: number | undefined
  /** The maximum number of unacknowledged messages. Default: 1,000,000. */
  readonly messagesMax?: number | undefined
  /** Drops messages that are still unacknowledged after this time. By default they never expire. */
  readonly ageMsMax?: number | undefined
  /**
   * What `send` does if the outbox is full. `refuse` throws `ERR_SKEIN_OUTBOX_FULL`, and `dropOldest` drops
   * the oldest messages. Default: `refuse`.
   */
  readonly overflow?: 'refuse' | 'dropOldest' | undefined
  /**
   * Receives each message that the session gives up. Without it, `flushed()` rejects, and a durable session retries
   * a valid message until it is handled, unless it expires or its handler has `retry: false`.
   */
  readonly onUndelivered?: ((message: Undelivered) => void) | undefined
}

export interface ResolvedSessionOptions {
  readonly durable: string | undefined
  readonly onNewIncarnation: 'redirect' | 'fail'
  readonly bytesMax: number
  readonly messagesMax: number
  readonly ageMsMax: number | undefined
  readonly overflow: 'refuse' | 'dropOldest'
  readonly onUndelivered: ((message: Undelivered) => void) | undefined
}

const KEYS = namesOf<SessionOptions>({
  reliable: true,
  durable: true,
  onNewIncarnation: true,
  bytesMax: true,
  messagesMax: true,
  ageMsMax: true,
  overflow: true,
  onUndelivered: true,
})

export function resolveSessionOptions(options: SessionOptions): ResolvedSessionOptions {
  const reader = new Reader(options, '', KEYS, new Map())
  const limits = SESSION_LIMITS
  if (!reader.optional('reliable', flag, true))
    throw new InvalidOptionError('reliable', false, 'true. For at-most-once delivery, use cluster.send()')
  const listener = (value: unknown, path: string) => {
    if (typeof value !== 'function') throw new InvalidOptionError(path, value, 'a function')
    return value as (message: Undelivered) => void
  }
  return {
    durable: reader.optional('durable', text(limits.nameBytesMax), undefined),
    onNewIncarnation: reader.optional('onNewIncarnation', oneOf(['redirect', 'fail']), 'redirect'),
    bytesMax: reader.optional('bytesMax', integer(1, limits.bytesCeiling), limits.bytesMax),
    messagesMax: reader.optional('messagesMax', integer(1, limits.messagesCeiling), limits.messagesMax),
    ageMsMax: reader.optional('ageMsMax', integer(1, limits.ageMsCeiling), undefined),
    overflow: reader.optional('overflow', oneOf(['refuse', 'dropOldest']), 'refuse'),
    onUndelivered: reader.optional('onUndelivered', listener, undefined),
  }
}

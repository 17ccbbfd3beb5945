/** Validates the `messaging` options and applies their defaults. */

import { flag, integer } from '../base/options/checks.js'
import { refuseGenerator } from '../base/options/generator.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { namesOf, type Reader } from '../base/options/reader.js'
import { MESSAGING_LIMITS as LIMITS } from './limits.js'
import type { MessagingOptions, ResolvedMessagingOptions } from './options.js'
import type { Handler } from './types.js'

export const MESSAGING_NAMES = namesOf<MessagingOptions>({
  largeMessageBytes: true,
  messageBytesMax: true,
  outboxBytesMax: true,
  largeOutboxBytesMax: true,
  outboxMessagesMax: true,
  highWaterBytes: true,
  lowWaterBytes: true,
  requestTimeoutMs: true,
  unreachableTimeoutMs: true,
  laneIdleMs: true,
  lanesMax: true,
  streamsMax: true,
  relay: true,
  lendBytes: true,
  debugPoison: true,
  errorProperties: true,
  busyPollMicros: true,
  handlers: true,
})

const GIB = 1024 ** 3
const HOUR_MS = 3_600_000

export const timeoutCheck = integer(1, LIMITS.timeoutMsMax)

/** Checks the `timeoutMs` of a call, which may be any result of `remainingMs()`. Returns a valid delay for a timer. */
export function callTimeout(value: unknown, path: string): number {
  if (typeof value !== 'number' || !(value >= 0))
    throw new InvalidOptionError(path, value, 'a number of milliseconds, from 0 to Infinity')
  return Math.min(Math.ceil(value), LIMITS.timeoutMsMax)
}

export function readMessaging(parent: Reader): ResolvedMessagingOptions {
  const reader = parent.nested('messaging', MESSAGING_NAMES)
  const bytes = (min: number, max: number) => integer(min, max)
  const messageBytesMax = reader.optional(
    'messageBytesMax',
    bytes(LIMITS.largeMessageBytes, LIMITS.messageBytesCeiling),
    LIMITS.messageBytesMax,
  )
  const highWaterBytes = reader.optional('highWaterBytes', bytes(1024, GIB), LIMITS.highWaterBytes)
  const options: ResolvedMessagingOptions = {
    largeMessageBytes: reader.optional(
      'largeMessageBytes',
      bytes(1, LIMITS.largeMessageBytes),
      LIMITS.largeMessageBytes,
    ),
    messageBytesMax,
    outboxBytesMax: reader.optional(
      'outboxBytesMax',
      bytes(2 * LIMITS.largeMessageBytes, GIB),
      LIMITS.outboxBytesMax,
    ),
    largeOutboxBytesMax: reader.optional(
      'largeOutboxBytesMax',
      bytes(messageBytesMax, 4 * GIB),
      Math.max(LIMITS.largeOutboxBytesMax, messageBytesMax),
      messageBytesMax > LIMITS.largeOutboxBytesMax ? 'derived' : 'default',
    ),
    outboxMessagesMax: reader.optional(
      'outboxMessagesMax',
      integer(16, 16_777_216),
      LIMITS.outboxMessagesMax,
    ),
    highWaterBytes,
    lowWaterBytes: reader.optional(
      'lowWaterBytes',
      bytes(0, GIB),
      Math.min(LIMITS.lowWaterBytes, highWaterBytes >> 2),
      highWaterBytes >> 2 < LIMITS.lowWaterBytes ? 'derived' : 'default',
    ),
    requestTimeoutMs: reader.optional('requestTimeoutMs', timeoutCheck, LIMITS.requestTimeoutMs),
    unreachableTimeoutMs: reader.optional(
      'unreachableTimeoutMs',
      integer(100, HOUR_MS),
      LIMITS.unreachableTimeoutMs,
    ),
    laneIdleMs: reader.optional('laneIdleMs', integer(100, 24 * HOUR_MS), LIMITS.laneIdleMs),
    lanesMax: reader.optional('lanesMax', integer(1, 65_536), LIMITS.lanesMax),
    streamsMax: reader.optional('streamsMax', integer(1, LIMITS.streamsCeiling), LIMITS.streamsMax),
    relay: reader.optional('relay', flag, true),
    lendBytes: reader.optional('lendBytes', flag, undefined),
    debugPoison: reader.optional('debugPoison', flag, false),
    errorProperties: reader.optional('errorProperties', propertyNames, []),
    busyPollMicros: reader.optional('busyPollMicros', integer(0, LIMITS.busyPollMicrosMax), 0),
    handlers: reader.optional('handlers', handlerMap, {}),
  }
  if (options.lowWaterBytes >= options.highWaterBytes)
    throw new InvalidOptionError(
      'messaging.lowWaterBytes',
      options.lowWaterBytes,
      `less than highWaterBytes (${options.highWaterBytes})`,
    )
  return options
}

function propertyNames(value: unknown, path: string): readonly string[] {
  const isList = Array.isArray(value) && value.length <= LIMITS.errorPropertiesMax
  if (isList && value.every((name) => typeof name === 'string')) return [...value]
  throw new InvalidOptionError(path, value, `an array of at most ${LIMITS.errorPropertiesMax} property names`)
}

function handlerMap(value: unknown, path: string): Readonly<Record<string, Handler>> {
  const isRecord = typeof value === 'object' && value !== null && !Array.isArray(value)
  if (!isRecord) throw new InvalidOptionError(path, value, 'an object with a function for each topic')
  for (const [topic, handler] of Object.entries(value)) {
    if (typeof handler !== 'function') throw new InvalidOptionError(`${path}.${topic}`, handler, 'a function')
    refuseGenerator(handler, `${path}.${topic}`)
  }
  return value as Readonly<Record<string, Handler>>
}

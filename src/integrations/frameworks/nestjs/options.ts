/** The options of the NestJS server and client, and their validation. */

import type { Deserializer, Serializer } from '@nestjs/microservices'
import { type Check, integer, oneOf, text } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../../base/options/reader.js'
import { concurrencyCheck } from '../../../messaging/flow/handle-options.js'
import { type ClusterSource, clusterSource } from '../cluster-option.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { WILDCARD_SYNTAXES } from './wildcards.js'

interface NestOptions {
  /** The node, or a promise for it. Servers and clients can share one. The application must shut it down. */
  readonly cluster: ClusterSource
  /** The service name, shared by its instances and their clients. At most 56 bytes. */
  readonly service: string
  /** A NestJS serializer. Its result is sent as JSON. */
  readonly serializer?: Serializer | undefined
  /** A NestJS deserializer. */
  readonly deserializer?: Deserializer | undefined
}

export interface NestServerOptions extends NestOptions {
  /** How long `close` waits for running calls and events before it fails the calls. Default 10_000. */
  readonly gracePeriodMs?: number | undefined
  /**
   * The most calls, and the most events, that this instance runs at once. Others wait in its own queues, and `emit`
   * completes only when its event is handled. Default: no limit.
   */
  readonly concurrency?: number | undefined
  /**
   * The wildcard syntax of string patterns. A call goes to the exact match, or else to the first matching
   * pattern. An event goes to all matching patterns. Default `nats`.
   *
   * - `nats`: `*` matches within one dot-separated token, and a final `>` matches the remaining tokens.
   * - `redis`: globs with `*`, `?` and `[abc]`.
   * - `mqtt`: `+` matches one slash-separated level, and a final `#` matches the remaining levels.
   */
  readonly wildcards?: 'nats' | 'redis' | 'mqtt' | 'none' | undefined
}

export interface NestClientOptions extends NestOptions {
  /** How an instance is chosen. Default `powerOfTwoChoices`. */
  readonly strategy?: 'powerOfTwoChoices' | 'leastInFlight' | 'roundRobin' | undefined
  /** Whether an event goes to one instance or to all. Default `one`. */
  readonly emitTo?: 'one' | 'all' | undefined
  /** How long calls and events wait for an available instance. Default 10_000. */
  readonly waitMs?: number | undefined
  /**
   * The time from sending a call to its last value. An overloaded instance refuses the calls that it cannot finish
   * in this time. Default: no timeout.
   */
  readonly timeoutMs?: number | undefined
}

const SHARED = { cluster: true, service: true, serializer: true, deserializer: true } as const
const SERVER_OPTION_NAMES = namesOf<NestServerOptions>({
  ...SHARED,
  gracePeriodMs: true,
  concurrency: true,
  wildcards: true,
})
const CLIENT_OPTION_NAMES = namesOf<NestClientOptions>({
  ...SHARED,
  strategy: true,
  emitTo: true,
  waitMs: true,
  timeoutMs: true,
})
const duration = integer(0, LIMITS.timeoutMsMax)

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function readServerOptions(options: NestServerOptions) {
  const reader = new Reader(options, '', SERVER_OPTION_NAMES, new Map())
  return {
    ...readShared(reader),
    wildcards: reader.optional('wildcards', oneOf(WILDCARD_SYNTAXES), 'nats'),
    concurrency: reader.optional('concurrency', concurrencyCheck, undefined),
    gracePeriodMs: reader.optional('gracePeriodMs', duration, LIMITS.gracePeriodMs),
  }
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function readClientOptions(options: NestClientOptions) {
  const reader = new Reader(options, '', CLIENT_OPTION_NAMES, new Map())
  const strategies = ['powerOfTwoChoices', 'leastInFlight', 'roundRobin'] as const
  return {
    ...readShared(reader),
    strategy: reader.optional('strategy', oneOf(strategies), strategies[0]),
    emitTo: reader.optional('emitTo', oneOf(['one', 'all']), 'one'),
    timeoutMs: reader.optional('timeoutMs', integer(1, LIMITS.timeoutMsMax), LIMITS.timeoutMsMax),
    waitMs: reader.optional('waitMs', duration, LIMITS.instanceWaitMs),
  }
}

function readShared(reader: Reader) {
  const serializer = reader.optional('serializer', objectWithMethod<Serializer>('serialize'), undefined)
  const deserializer = reader.optional(
    'deserializer',
    objectWithMethod<Deserializer>('deserialize'),
    undefined,
  )
  return {
    cluster: reader.required('cluster', clusterSource),
    service: reader.required('service', text(LIMITS.nameBytesMax)),
    coding: { ...(serializer && { serializer }), ...(deserializer && { deserializer }) },
  }
}

function objectWithMethod<T>(method: keyof T & string): Check<T> {
  return (value, path) => {
    if (typeof (value as T | null)?.[method] === 'function') return value as T
    throw new InvalidOptionError(path, value, `an object with the method ${method}`)
  }
}

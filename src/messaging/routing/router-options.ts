/** What can be set about a router and about one request through it. Times in milliseconds. */

import { CORE_LIMITS } from '../../core/model/limits.js'
import { type Check, flag, integer, oneOf, real, text } from '../../options/checks.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { namesOf, Reader } from '../../options/reader.js'
import { spellingOf } from '../../options/spelling.js'
import type { Resolved } from '../../options/types.js'
import { callCheck, REQUEST_NAMES, SEND_NAMES } from '../call-options.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { RequestOptions, SendOptions } from '../messaging.js'
import { ROUTING_LIMITS as LIMITS } from './limits.js'
import { ROUTING_STRATEGIES, type RoutingStrategyName } from './strategy.js'

export interface RouterOptions {
  /** Default `powerOfTwoChoices`. */
  readonly strategy?: RoutingStrategyName | undefined
  /** Whether this node may be chosen too, where it has the role. Default false. */
  readonly includeSelf?: boolean | undefined
  /** How often one request is tried, the first time included. 1 to 16; 1 turns retries off. Default 3. */
  readonly attemptsMax?: number | undefined
  /** Retries that each request earns for the router as a whole. 0 to 1. Default 0.2. */
  readonly retryRatio?: number | undefined
  /** Retries granted besides, on average over 10 s. 0 to 1_000_000. Default 10. */
  readonly retryPerSecondMin?: number | undefined
  /**
   * How long a member that could not be sent to comes after all others; over at once when the cluster has news of it. Not with
   * `rendezvous`. 0 to 60_000. Default 500.
   */
  readonly setAsideMs?: number | undefined
  /**
   * Where this node has a zone, members of that zone are chosen while one of them has room. Not with `rendezvous`: a key means the same member in all
   * zones. Default true.
   */
  readonly preferZone?: boolean | undefined
  /** With so many unanswered requests of this router a member has no room. 1 to 1_000_000. Default 16. */
  readonly zoneInFlightMax?: number | undefined
  /** The data centre whose members are chosen from. Default: the own one. */
  readonly dataCenter?: string | undefined
}

export type ResolvedRouterOptions = Resolved<Omit<RouterOptions, 'dataCenter'>> &
  Pick<RouterOptions, 'dataCenter'> & { readonly role: string }

export interface RouterSendOptions extends SendOptions {
  /** With `rendezvous`: what decides. Required there, ignored elsewhere. */
  readonly key?: string | undefined
}

/** `timeoutMs` is for all attempts together. */
export interface RouterRequestOptions extends RequestOptions {
  /** With `rendezvous`: what decides. Required there, ignored elsewhere. */
  readonly key?: string | undefined
  /** Handling it twice does the same as once: it may be tried again after a failure that leaves open whether it was. Default false. */
  readonly idempotent?: boolean | undefined
  /** Bound of each attempt, so that time is left for another one. Default: all that is left of `timeoutMs`. */
  readonly attemptTimeoutMs?: number | undefined
}

const KNOWN = namesOf<RouterOptions>({
  strategy: true,
  includeSelf: true,
  attemptsMax: true,
  retryRatio: true,
  retryPerSecondMin: true,
  setAsideMs: true,
  dataCenter: true,
  preferZone: true,
  zoneInFlightMax: true,
})

export const checkRouterSend = callCheck(spellingOf<RouterSendOptions>({ ...SEND_NAMES, key: true }))
export const checkRouterRequest = callCheck(
  spellingOf<RouterRequestOptions>({ ...REQUEST_NAMES, key: true, idempotent: true, attemptTimeoutMs: true }),
)

const role = text(CORE_LIMITS.roleBytesMax)

const noCenter: Check<string> = (value, path) => {
  throw new InvalidOptionError(path, value, 'nothing: only `cluster.router` knows of other data centres')
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function resolveRouterOptions(
  roleName: string,
  options: RouterOptions,
  knowsCenters = false,
): ResolvedRouterOptions {
  const reader = new Reader(options, '', KNOWN, new Map())
  return {
    role: role(roleName, 'role'),
    strategy: reader.optional('strategy', oneOf(ROUTING_STRATEGIES), 'powerOfTwoChoices'),
    includeSelf: reader.optional('includeSelf', flag, false),
    attemptsMax: reader.optional('attemptsMax', integer(1, LIMITS.attemptsCeiling), LIMITS.attemptsMax),
    retryRatio: reader.optional('retryRatio', real(0, 1), LIMITS.retryRatio),
    retryPerSecondMin: reader.optional(
      'retryPerSecondMin',
      real(0, LIMITS.retryPerSecondCeiling),
      LIMITS.retryPerSecondMin,
    ),
    setAsideMs: reader.optional('setAsideMs', integer(0, LIMITS.setAsideCeilingMs), LIMITS.setAsideMs),
    dataCenter: reader.optional(
      'dataCenter',
      knowsCenters ? text(CORE_LIMITS.siteNameBytesMax) : noCenter,
      undefined,
    ),
    preferZone: reader.optional('preferZone', flag, true),
    zoneInFlightMax: reader.optional(
      'zoneInFlightMax',
      integer(1, LIMITS.zoneInFlightCeiling),
      LIMITS.zoneInFlightMax,
    ),
  }
}

export const timeoutCheck = integer(1, MESSAGING_LIMITS.timeoutMsMax)

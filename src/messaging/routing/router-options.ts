/** The options of routers and routed calls, and their validation. Times are in milliseconds. */

import { optionsObject } from '../../base/options/argument.js'
import { type Check, flag, integer, oneOf, real, text } from '../../base/options/checks.js'
import { InvalidOptionError, refusal } from '../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import type { Resolved } from '../../base/options/types.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import { callCheck, REQUEST_NAMES, SEND_NAMES, STREAM_NAMES } from '../call-options.js'
import type { RequestOptions, SendOptions, StreamOptions } from '../types.js'
import { ROUTING_LIMITS as LIMITS } from './limits.js'
import { ROUTING_STRATEGIES, type RoutingStrategyName } from './strategy.js'

export interface RouterOptions {
  /** How the router chooses a member. Default: `rendezvous` for calls with a `key`, else `powerOfTwoChoices`. */
  readonly strategy?: RoutingStrategyName | undefined
  /**
   * Whether the router may choose this node, if it has the role. A single-node cluster needs it. Default:
   * false with a role, and true without one.
   */
  readonly includeSelf?: boolean | undefined
  /**
   * Attempts per request, including the first. A member without the handler does not count while another may
   * have it. 1 to 16; 1 disables retries. Default 3.
   */
  readonly attemptsMax?: number | undefined
  /** The retry budget, as a fraction of this router's requests. 0 to 1. Default 0.2. */
  readonly retryRatio?: number | undefined
  /** Additional retries per second, averaged over 10 s. 0 to 1_000_000. Default 10. */
  readonly retryPerSecondMin?: number | undefined
  /**
   * How long to avoid a member after `ERR_SKEIN_UNREACHABLE` or `_OUTBOX_FULL`, unless its cluster state
   * changes first. Ignored by `rendezvous`. 0 to 60_000. Default 500.
   */
  readonly setAsideMs?: number | undefined
  /**
   * Whether to prefer members in this node's zone while they are healthy and not overloaded. Ignored by
   * `rendezvous`, which maps a key to the same member from every zone. Default true.
   */
  readonly preferZone?: boolean | undefined
  /** Pending requests per local member before traffic spills to other zones. 1 to 1_000_000. Default 16. */
  readonly zoneInFlightMax?: number | undefined
  /**
   * Whether a call that finds no member waits for one: within its timeout if it has one, and otherwise
   * within `unreachableTimeoutMs`. A wrong secret, name or certificate still fails at once. Default false.
   */
  readonly waitForReady?: boolean | undefined
  /** The data center to route to. Default: this node's. */
  readonly dataCenter?: string | undefined
}

/** The options of `router(options)`. */
export interface RoleRouterOptions extends RouterOptions {
  /** Only members with this role. Default: all members. */
  readonly role?: string | undefined
}

/** The `role` of a router over all members. No member can have it. */
export const ANY_ROLE = ''

export type ResolvedRouterOptions = Resolved<Omit<RouterOptions, 'dataCenter' | 'strategy'>> &
  Pick<RouterOptions, 'dataCenter' | 'strategy'> & { readonly role: string }

export interface RouterSendOptions extends SendOptions {
  /** Equal keys reach one member, unless the router names a strategy other than `rendezvous`. */
  readonly key?: string | undefined
}

/** Options of a routed stream. `timeoutMs` covers all attempts together. */
export interface RouterStreamOptions extends StreamOptions {
  /** Equal keys reach one member, unless the router names a strategy other than `rendezvous`. */
  readonly key?: string | undefined
}

/** Options of a routed request. `timeoutMs` covers all attempts together. */
export interface RouterRequestOptions extends RequestOptions {
  /** Equal keys reach one member, unless the router names a strategy other than `rendezvous`. */
  readonly key?: string | undefined
  /** Allows a retry even if an earlier attempt may have been handled. Default false. */
  readonly idempotent?: boolean | undefined
  /** Timeout of each attempt, which leaves time for a retry. Default: the remainder of `timeoutMs`. */
  readonly attemptTimeoutMs?: number | undefined
}

const KNOWN = namesOf<RouterOptions>({
  strategy: true,
  includeSelf: true,
  attemptsMax: true,
  retryRatio: true,
  retryPerSecondMin: true,
  setAsideMs: true,
  waitForReady: true,
  dataCenter: true,
  preferZone: true,
  zoneInFlightMax: true,
})

export const checkRouterSend = callCheck<RouterSendOptions>({ ...SEND_NAMES, key: true })
export const checkRouterStream = callCheck<RouterStreamOptions>({ ...STREAM_NAMES, key: true })
export const checkRouterRequest = callCheck<RouterRequestOptions>({
  ...REQUEST_NAMES,
  key: true,
  idempotent: true,
  attemptTimeoutMs: true,
})

const role = text(CORE_LIMITS.roleBytesMax)

const noCenter: Check<string> = (value, path) => {
  throw new InvalidOptionError(
    path,
    value,
    'no value: only `cluster.router` can route to another data centre',
  )
}

/** Resolves the arguments of `router(role, options)` or `router(options)`. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function resolveRouterOptions(
  roleName: string | RoleRouterOptions | undefined,
  options: RouterOptions,
  knowsCenters = false,
): ResolvedRouterOptions {
  if (typeof roleName === 'object' && roleName !== null) {
    const { role: named, ...rest } = optionsObject(roleName, ['role'])
    if (Object.keys(optionsObject(options, KNOWN)).length > 0)
      throw refusal('options', '(a second object)', 'one object, or router(role, options)')
    return resolveRouterOptions(named === undefined ? named : role(named, 'role'), rest, knowsCenters)
  }
  const reader = new Reader(options, '', KNOWN, new Map())
  return {
    role: roleName === undefined ? ANY_ROLE : role(roleName, 'role'),
    strategy: reader.optional('strategy', oneOf(ROUTING_STRATEGIES), undefined),
    includeSelf: reader.optional('includeSelf', flag, roleName === undefined),
    attemptsMax: reader.optional('attemptsMax', integer(1, LIMITS.attemptsCeiling), LIMITS.attemptsMax),
    retryRatio: reader.optional('retryRatio', real(0, 1), LIMITS.retryRatio),
    retryPerSecondMin: reader.optional(
      'retryPerSecondMin',
      real(0, LIMITS.retryPerSecondCeiling),
      LIMITS.retryPerSecondMin,
    ),
    setAsideMs: reader.optional('setAsideMs', integer(0, LIMITS.setAsideCeilingMs), LIMITS.setAsideMs),
    waitForReady: reader.optional('waitForReady', flag, false),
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

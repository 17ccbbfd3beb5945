/** The `bootstrap` options and their validation. */

import { flag, integer } from '../../base/options/checks.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import type { Resolved } from '../../base/options/types.js'
import { type Discovery, discoveryOption } from '../discovery.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

/** How a node finds its cluster through discovery instead of seeds. */
export interface BootstrapOptions {
  /** Lists the management servers of the nodes. Use one from `skein/discovery`, or your own. */
  readonly discovery: Discovery
  /**
   * How many nodes must answer, including this one, before one of them founds a cluster. Use a majority of
   * the expected nodes. Former members of a cluster may found one with fewer, by the same rules as with
   * seeds.
   */
  readonly requiredContactPoints: number
  /** Whether all discovered nodes must answer before a first cluster is founded. Default: true. */
  readonly contactAllPoints?: boolean | undefined
  /** If false, this node only joins, and never founds a cluster. Default: true. */
  readonly newClusterEnabled?: boolean | undefined
  /** How long the lookup result must be unchanged before a cluster is founded. Default: 5000. */
  readonly stableMarginMs?: number | undefined
  /**
   * The interval between probes of a contact point, from 100 ms to 30 s. Values above about 6.7 s are lowered
   * to keep connections open. With more than 25 contact points, it can grow to 30 s. Default: 1000.
   */
  readonly probeIntervalMs?: number | undefined
  /** The timeout of one probe. Default: 3000. */
  readonly probeTimeoutMs?: number | undefined
  /** The interval between discovery lookups. Default: 1000. */
  readonly lookupIntervalMs?: number | undefined
  /** The join fails with `ERR_SKEIN_BOOTSTRAP_TIMEOUT` after this time; 0 disables it. Default: 10 min. */
  readonly timeoutMs?: number | undefined
  /**
   * With `management.tls`, probes contact points that lack TLS over plain HTTP, which exposes `readToken`.
   * Use it only during a rolling migration to TLS. Default: false.
   */
  readonly allowPlainHttp?: boolean | undefined
}

export type ResolvedBootstrapOptions = Resolved<BootstrapOptions>

const HOUR_MS = 3_600_000

export const BOOTSTRAP_NAMES = namesOf<BootstrapOptions>({
  discovery: true,
  requiredContactPoints: true,
  contactAllPoints: true,
  newClusterEnabled: true,
  stableMarginMs: true,
  probeIntervalMs: true,
  probeTimeoutMs: true,
  lookupIntervalMs: true,
  timeoutMs: true,
  allowPlainHttp: true,
})

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function resolveBootstrapOptions(given: unknown): ResolvedBootstrapOptions {
  const reader = new Reader(given, 'bootstrap.', BOOTSTRAP_NAMES, new Map())
  return {
    discovery: reader.required('discovery', discoveryOption),
    requiredContactPoints: reader.required(
      'requiredContactPoints',
      integer(1, BOOTSTRAP_LIMITS.contactPointsMax),
    ),
    contactAllPoints: reader.optional('contactAllPoints', flag, true),
    newClusterEnabled: reader.optional('newClusterEnabled', flag, true),
    stableMarginMs: reader.optional('stableMarginMs', integer(0, HOUR_MS), 5000),
    probeIntervalMs: reader.optional(
      'probeIntervalMs',
      integer(BOOTSTRAP_LIMITS.wakeGapMs, BOOTSTRAP_LIMITS.probeIntervalMaxMs),
      1000,
    ),
    probeTimeoutMs: reader.optional('probeTimeoutMs', integer(100, 60_000), 3000),
    lookupIntervalMs: reader.optional('lookupIntervalMs', integer(100, HOUR_MS), 1000),
    timeoutMs: reader.optional('timeoutMs', integer(0, 24 * HOUR_MS), 600_000),
    allowPlainHttp: reader.optional('allowPlainHttp', flag, false),
  }
}

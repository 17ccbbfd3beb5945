/** What may be said of the bootstrap, and how it is checked. */
import { type Discovery, discoveryOption } from '../discovery/discovery.js'
import { flag, integer } from '../options/checks.js'
import { namesOf, Reader } from '../options/reader.js'
import type { Resolved } from '../options/types.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

/** Times are in milliseconds. */
export interface BootstrapOptions {
  /** Where the management servers of the other nodes may be: one of `skein/discovery`, or your own. */
  readonly discovery: Discovery
  /**
   * How many nodes must find each other, this one included, before one of them founds a cluster. With a majority of those that are to be
   * there no two are founded, whatever discovery tells whom. Nodes that remember a cluster can be fewer: its members
   * decide on the next one.
   */
  readonly requiredContactPoints: number
  /** Whether every node that discovery names must answer before a cluster is founded; joining one never waits for that. Default true. */
  readonly contactAllPoints?: boolean | undefined
  /** False: this node joins a cluster, and never founds one. Default true. */
  readonly newClusterEnabled?: boolean | undefined
  /** How long what discovery names must stay the same before a cluster is founded. Default 5000. */
  readonly stableMarginMs?: number | undefined
  /**
   * How often each contact point is asked, 100 ms to 30 s; but at least every 8 s, so that its connection stays open, and less often
   * where there are more than 25. Default 1000.
   */
  readonly probeIntervalMs?: number | undefined
  /** How long an answer may take. Default 3000. */
  readonly probeTimeoutMs?: number | undefined
  /** How often discovery is asked. Default 1000. */
  readonly lookupIntervalMs?: number | undefined
  /** After which the join is given up, with `ERR_SKEIN_BOOTSTRAP_TIMEOUT`; 0: never. Default 10 minutes. */
  readonly timeoutMs?: number | undefined
  /**
   * With `management.tls`: a contact point that speaks no TLS is asked without, `readToken` included. For the time in which a cluster changes
   * over, node by node. Default false.
   */
  readonly allowPlainHttp?: boolean | undefined
}

export type ResolvedBootstrapOptions = Resolved<BootstrapOptions>

const HOUR_MS = 3_600_000

const KNOWN = namesOf<BootstrapOptions>({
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

/** Throws `ERR_SKEIN_INVALID_OPTION`. No two of these can contradict each other: how long an answer is good follows from them. */
export function resolveBootstrapOptions(given: unknown): ResolvedBootstrapOptions {
  const reader = new Reader(given, 'bootstrap.', KNOWN, new Map())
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

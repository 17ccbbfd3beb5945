/**
 * Validates the `downing` option at startup. For a custom strategy, only its shape and timeouts are checked.
 */

import { formatAddress } from '../../base/address.js'
import { address, type Check, flag, integer } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { refuseAsync } from '../../base/options/predicate.js'
import { LEASE_ANSWER_MS } from '../../membership/downing/timing.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import type { Lease } from '../lease/lease.js'
import { TTL_MS } from '../lease/ttl.js'
import { role } from './checks.js'
import { type LeasedStrategy, leaseOf } from './lease-majority.js'

const STABLE_AFTER_MS = { min: 1000, max: 600_000 } as const
const LEASE_TTL_MS = { min: 300, max: 600_000 } as const

const count = integer(1, CORE_LIMITS.membersMax)
const textAddress: Check<string> = (value, path) => formatAddress(address(1)(value, path))

/** The checks for each built-in strategy's own options. */
const OWN_OPTIONS: Readonly<Record<string, Readonly<Record<string, Check<unknown>>>>> = {
  staticQuorum: { quorumSize: count, role },
  keepMajority: { role },
  keepOldest: { downIfAlone: flag, role },
  keepReferee: { address: textAddress, downAllIfLessThanNodes: count },
  unsafeAutoDown: { afterMs: integer(STABLE_AFTER_MS.min, STABLE_AFTER_MS.max) },
  leaseMajority: { role, acquireDelayMs: integer(0, 60_000), releaseAfterMs: integer(1000, 600_000) },
}

const REQUIRED: ReadonlySet<string> = new Set(['quorumSize', 'afterMs'])

export const downingStrategy: Check<DowningStrategy> = (value, path) => {
  const strategy = value as Partial<DowningStrategy> | null
  if (
    typeof strategy !== 'object' ||
    strategy === null ||
    typeof strategy.decide !== 'function' ||
    typeof strategy.name !== 'string'
  ) {
    const expectation =
      'a downing strategy: keepMajority(), manual(), another built-in strategy, or a custom one'
    throw new InvalidOptionError(path, value, expectation)
  }
  const given = { ...strategy, ...strategy.settings } as Readonly<Record<string, unknown>>
  for (const [key, check] of Object.entries(OWN_OPTIONS[strategy.name] ?? {})) {
    if (given[key] !== undefined || REQUIRED.has(key)) check(given[key], `${path}.${key}`)
  }
  // These first run when a member fails, which is too late for an error.
  for (const name of ['isEnough', 'decide'] as const)
    if (strategy[name] !== undefined) refuseAsync(strategy[name], `${path}.${name}`)
  checkTimes(strategy, path)
  checkSettings(strategy.settings, `${path}.settings`)
  const checked = value as DowningStrategy
  if (leaseOf(checked) !== undefined || strategy.name === 'leaseMajority')
    checkLease(checked as LeasedStrategy, path)
  return checked
}

function checkTimes(strategy: Partial<DowningStrategy>, path: string): void {
  const { stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs } = strategy
  const { min, max } = STABLE_AFTER_MS
  if (
    !Number.isInteger(stableAfterMs) ||
    (stableAfterMs !== 0 && (stableAfterMs! < min || stableAfterMs! > max))
  ) {
    const expectation = `an integer from ${min} to ${max} (0 for a strategy that never decides)`
    throw new InvalidOptionError(`${path}.stableAfterMs`, stableAfterMs, expectation)
  }
  if (downAllWhenUnstableMs !== undefined)
    integer(0, max)(downAllWhenUnstableMs, `${path}.downAllWhenUnstableMs`)
  if (downRemovalMarginMs !== undefined) integer(0, max)(downRemovalMarginMs, `${path}.downRemovalMarginMs`)
}

/** Settings must be scalars, because members compare them as strings. */
function checkSettings(settings: unknown, path: string): void {
  if (settings === undefined) return
  const plain = typeof settings === 'object' && settings !== null && !Array.isArray(settings)
  const values = plain ? Object.values(settings) : [undefined]
  if (!values.every((v) => typeof v === 'string' || typeof v === 'boolean' || Number.isFinite(v)))
    throw new InvalidOptionError(path, settings, 'an object of strings, finite numbers and booleans')
}

function checkLease(strategy: LeasedStrategy, path: string): void {
  const { stableAfterMs, downAllWhenUnstableMs = 0, acquireDelayMs = 0 } = strategy
  const lease = strategy.lease as Partial<Lease> | undefined
  const functions = [lease?.acquire, lease?.renew, lease?.release]
  if (functions.some((f) => typeof f !== 'function')) {
    throw new InvalidOptionError(`${path}.lease`, lease, 'a lease: fileLease(path) or one of your own')
  }
  const { min, max } = LEASE_TTL_MS
  const ttlMs = integer(min, max)(lease?.ttlMs, `${path}.lease.ttlMs`)
  // The lease is created first, so its default TTL cannot follow `stableAfterMs`. Report the option that the
  // user set.
  if (ttlMs >= stableAfterMs && ttlMs === TTL_MS) {
    const why = `more than the ttlMs of the lease (${ttlMs}), or a lease with a shorter one, such as fileLease(path, { ttlMs: ${stableAfterMs >> 1} }): when a holder crashes, its side must get the lease again`
    throw new InvalidOptionError(`${path}.stableAfterMs`, stableAfterMs, why)
  }
  if (ttlMs >= stableAfterMs) {
    const why = `less than stableAfterMs (${stableAfterMs}): when a holder crashes, its side must get the lease again`
    throw new InvalidOptionError(`${path}.lease.ttlMs`, ttlMs, why)
  }
  const acquireMaxMs = acquireDelayMs + LEASE_ANSWER_MS
  if (downAllWhenUnstableMs !== 0 && downAllWhenUnstableMs <= acquireMaxMs) {
    const why = `0, or more than ${acquireMaxMs}: acquiring the lease can take that long, and the other members must wait for the result`
    throw new InvalidOptionError(`${path}.downAllWhenUnstableMs`, downAllWhenUnstableMs, why)
  }
}

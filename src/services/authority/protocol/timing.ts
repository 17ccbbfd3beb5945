/**
 * The times of the authority protocol. Only `expiryMs` and `ECHO_MS` matter for safety.
 * Rule numbers refer to docs/internals/rules.md.
 */

/** A5: how often leases are renewed. */
export const renewalMs = (leaseMs: number): number => Math.ceil(leaseMs / 10)

/** A6: a lease has surely ended after this time, if the rates of two clocks differ by at most 2%. */
export const expiryMs = (leaseMs: number): number => Math.ceil(leaseMs * 1.02)

/** The default `stableAfterMs`. A strategy that waits longer asks for patience, and gets no short lease. */
export const LONG_LEASE_MS = 20_000

/** A5: without R4, a lease must outlast the detection of a failed coordinator and the election of the next one. */
export function longLeaseMs(wantedMs: number, detectionMs: number): number {
  return Math.ceil(Math.max(wantedMs, 2 * detectionMs))
}

/**
 * R6. TCP's backoff stretches an outage of 2 s to 3.65 s, and a lease can be two renewals old when that begins. Work
 * moves only after detection, so a lease below that time gains nothing. The last term limits the coordinator to 500
 * renewals per second.
 */
export function shortLeaseMs(detectionMs: number, members: number): number {
  return Math.ceil(Math.max(4600, 1.25 * detectionMs, 1000 * Math.ceil(members / 50)))
}

/** A9: the timeout of one read or write. */
export const arbiterTimeoutMs = (leaseMs: number): number => Math.ceil(leaseMs / 4)

/** The bounds of the option `failoverAfterMs`. */
export const FAILOVER_MS_MIN = 500
export const FAILOVER_MS_MAX = 3_600_000

/**
 * R3: a coordinator keeps its precedence for this long after its last call. `limitMs` is the longest time of a lease.
 * The bound limits how long a blocked coordinator delays the new work of the other members.
 */
export const precedenceMs = (limitMs: number): number => Math.min(7500, Math.ceil(limitMs / 4))

/** W2: an echo counts for this long from the sending of its ping. All members must agree on it. */
export const ECHO_MS = 4600

/** W2: a holder pings from this long after its last granted request. The next grant is due a renewal earlier. */
export const pingAfterMs = (leaseMs: number): number => 3 * renewalMs(leaseMs)

export const pingIntervalMs = (leaseMs: number): number => Math.min(renewalMs(leaseMs), ECHO_MS / 5)

/** R4: a renewal is overdue this long after the last one. Half of the lease then remains for an election. */
export const overdueMs = (leaseMs: number): number => Math.ceil(leaseMs * 0.4)

/** An unanswered call is repeated after this time. Large clusters take longer to answer. */
export function retryMs(members: number, leaseMs: number): number {
  return Math.min(renewalMs(leaseMs), 250 * Math.max(1, Math.ceil(members / 10)))
}

/** A5: after a local pause, a renewal has failed if it takes longer than this. */
export const RENEWAL_TIMEOUT_MS = 3000

/** V2: members that begin to leave within this time count as stopping together, and so keep their votes (A4). */
export const stopSkewMs = (shutdownMs: number): number => Math.min(1000, Math.ceil(shutdownMs / 10))

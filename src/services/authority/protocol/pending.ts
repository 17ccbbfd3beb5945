/**
 * Lists, for `Authority.facts()`, the waits that delay only some work or only for a while: an election, a
 * stuck change of voters, and revoked holders whose work cannot move yet. The protocol does not depend on it.
 */
import type { Context } from './context.js'
import type { Follower } from './follower.js'
import { type Wait, waitFor } from './messages.js'
import { type AuthorityRecord, holdersOf, isIsolating } from './record.js'
import { expiryMs } from './timing.js'

/** See `PendingWait`, which adds the text. */
export interface Pending extends Pick<Wait, 'missing' | 'missingCount'> {
  readonly reason: 'lease' | 'downing' | 'voterChange' | 'election'
  readonly uid?: string | undefined
  readonly waitedMs: number
  readonly remainingMs?: number | undefined
}

/** The oldest revocations are listed. */
const LEASES_LISTED_MAX = 16

export class PendingWaits {
  #electionSinceMs: number | undefined
  #stuckSinceMs: number | undefined

  /** To be called after each step. */
  note({ follows, elected, stuck }: Follower, nowMs: number): void {
    const isElecting = follows === undefined || follows !== elected
    this.#electionSinceMs = isElecting ? (this.#electionSinceMs ?? nowMs) : undefined
    this.#stuckSinceMs = stuck && (this.#stuckSinceMs ?? nowMs)
  }

  list(
    context: Context,
    { follows, stuck }: Follower,
    record: AuthorityRecord | undefined,
  ): readonly Pending[] {
    const { peers, nowMs } = context
    const waits = record === undefined ? [] : leaseWaits(context, record)
    if (stuck !== undefined) {
      const { missing, missingCount } = stuck
      waits.push({
        reason: 'voterChange',
        missing,
        missingCount,
        waitedMs: nowMs - (this.#stuckSinceMs ?? nowMs),
      })
    }
    if (this.#electionSinceMs === undefined) return waits
    const candidate = peers.get(follows ?? '')?.member
    const { missing, missingCount } = waitFor('members', candidate === undefined ? [] : [candidate])
    const waitedMs = nowMs - this.#electionSinceMs
    return [{ reason: 'election', uid: follows, missing, missingCount, waitedMs }, ...waits]
  }
}

function leaseWaits(context: Context, record: AuthorityRecord): Pending[] {
  const { peers, settings, revocationTimes, nowMs } = context
  if (!isIsolating(record) || record.revocations === undefined) return []
  const revoked = new Map(record.revocations.map((revocation) => [revocation.uid, revocation]))
  const waits = holdersOf(record).flatMap((holder): Pending[] => {
    const { uid } = holder
    const revocation = revoked.get(uid)
    if (revocation === undefined) return []
    const waitedMs = nowMs - (revocationTimes.acceptedAtMs(revocation) ?? nowMs)
    const { missing, missingCount } = waitFor('members', [holder])
    const reason = peers.has(uid) && !settings.hasFastFailover ? 'downing' : 'lease'
    const remainingMs = Math.max(0, expiryMs(record.leaseMs) - waitedMs)
    return [{ reason, uid, missing, missingCount, waitedMs, remainingMs }]
  })
  return waits.sort((a, b) => b.waitedMs - a.waitedMs).slice(0, LEASES_LISTED_MAX)
}

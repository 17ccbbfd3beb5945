/**
 * The leases that the coordinator grants in one term, and when they have surely expired (A5, A6, R2).
 * Rule numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import type { Context } from './context.js'
import type { AnsweredPeer } from './peers.js'
import type { AuthorityRecord, Revocation, Voter } from './record.js'
import type { RevocationTimes } from './revocations.js'
import { expiryMs } from './timing.js'

/** When a member sent a request, on its own clock, and when that arrived. */
interface Request {
  readonly requestedAtMs: number
  readonly arrivedAtMs: number
}

interface LastGrant extends Request {
  readonly leaseMs: number
  readonly witnesses: string | undefined
  readonly expiresAtMs: number
}

export class LeaseGrants {
  /** Requests that arrived before `round` began. A quorum that answers that round confirms them all. */
  #batch: { readonly round: number; readonly requests: ReadonlyMap<Uid, Request> } | undefined
  readonly #granted = new Map<Uid, LastGrant>()
  #holders: ReadonlyMap<Uid, Voter> = new Map()
  #revocations: ReadonlyMap<Uid, Revocation> = new Map()
  #leaseMs = 0
  /** The id of the newest committed witnesses. */
  #witnesses: string | undefined
  /** For each lease time in use, when its last grant has surely ended. */
  readonly #endByLeaseMs = new Map<number, number>()

  /** All leases of earlier terms were requested by `earlierByMs`. Their grants have expired at `earlierExpireAtMs`. */
  constructor(
    private readonly earlierByMs: number,
    private readonly earlierExpireAtMs: number,
    private readonly times: RevocationTimes,
  ) {}

  /** The round that a quorum has yet to confirm. */
  get openRound(): number | undefined {
    return this.#batch?.round
  }

  /** Safety (A5, R1): a lease goes only to a holder that both records have, and that neither revokes. */
  setRecords(committed: AuthorityRecord, written: AuthorityRecord): void {
    const { voters, previous, holders = voters } = written
    // Under the basic rules, a holder must be in both sets of a joint record.
    const earlier = (written.holders === undefined && previous) || (committed.holders ?? committed.voters)
    const sinceOf = new Map(earlier.map(({ uid, since }) => [uid, since]))
    for (const uid of this.#granted.keys()) if (!sinceOf.has(uid)) this.#granted.delete(uid)
    for (const { revocations = [] } of [committed, written])
      for (const { uid } of revocations) sinceOf.delete(uid)
    const eligible = holders.filter(({ uid, since }) => sinceOf.get(uid) === since)
    this.#holders = new Map(eligible.map((holder) => [holder.uid, holder]))
    this.#revocations = new Map(written.revocations?.map((revocation) => [revocation.uid, revocation]))
    this.#leaseMs = written.leaseMs
    this.#witnesses = committed.witnesses?.at(-1)?.id
  }

  /**
   * When the holder's grants have surely expired: one `expiryMs` after its last granted request arrived (A6), or after
   * this node accepted its revocation (R2), whichever is earlier.
   */
  expiresAtMs(uid: Uid): number {
    return Math.min(this.#lastGrantEndsAtMs(uid), this.#revokedAtMs(uid) + expiryMs(this.#leaseMs))
  }

  /** W4: the holder has sent no granted request after this time. */
  requestedByMs(uid: Uid): number {
    return Math.min(this.#granted.get(uid)?.arrivedAtMs ?? this.earlierByMs, this.#revokedAtMs(uid))
  }

  #revokedAtMs(uid: Uid): number {
    const revocation = this.#revocations.get(uid)
    return (revocation && this.times.acceptedAtMs(revocation)) ?? Number.POSITIVE_INFINITY
  }

  /** Whether a lease that was granted for more than `leaseMs` may still be valid. */
  hasLeaseLongerThan(leaseMs: number, nowMs: number): boolean {
    return (
      nowMs < this.earlierExpireAtMs ||
      [...this.#endByLeaseMs].some(([grantedMs, endMs]) => grantedMs > leaseMs && nowMs < endMs)
    )
  }

  #lastGrantEndsAtMs(uid: Uid): number {
    return this.#granted.get(uid)?.expiresAtMs ?? this.earlierExpireAtMs
  }

  /**
   * True if the member has no lease of this term, less than half of one, or a shorter one, whose renewal would be
   * overdue before the next round (R4). The same holds for a lease with former witnesses (W5). It is then served at once.
   */
  isUrgent({ member: { uid }, status }: AnsweredPeer, leaseMs: number): boolean {
    if (status.isReleased || !this.#holders.has(uid)) return false
    const last = this.#granted.get(uid)
    if (last === undefined) return true
    const isOutdated = last.leaseMs < leaseMs || last.witnesses !== this.#witnesses
    return status.sentAtMs - last.requestedAtMs > (isOutdated ? 0 : leaseMs / 2)
  }

  /** Takes the requests that have not been served yet, and starts the round that confirms them. */
  open({ peers }: Context, followers: readonly AnsweredPeer[]): void {
    const requests = new Map<Uid, Request>()
    for (const { member, status, answeredAtMs } of followers) {
      // Safety (W5): a holder orders its grants by their requests, and answers can overtake each other.
      const isNew =
        status.sentAtMs > (this.#granted.get(member.uid)?.requestedAtMs ?? Number.NEGATIVE_INFINITY)
      if (isNew && !status.isReleased)
        requests.set(member.uid, { requestedAtMs: status.sentAtMs, arrivedAtMs: answeredAtMs })
    }
    this.#batch = { round: ++peers.round, requests }
  }

  /** To be called once a quorum has confirmed the term in the open round. */
  grant({ emit, nowMs }: Context, { history, term }: AuthorityRecord, leaseMs: number): void {
    const requests = this.#batch?.requests ?? []
    const witnesses = this.#witnesses
    this.#batch = undefined
    for (const [grantedMs, endMs] of this.#endByLeaseMs)
      if (nowMs >= endMs) this.#endByLeaseMs.delete(grantedMs)
    this.#endByLeaseMs.set(leaseMs, nowMs + expiryMs(leaseMs))
    for (const [to, { requestedAtMs, arrivedAtMs }] of requests) {
      const since = this.#holders.get(to)?.since
      if (since === undefined) continue
      this.#granted.set(to, {
        requestedAtMs,
        arrivedAtMs,
        leaseMs,
        witnesses,
        expiresAtMs: Math.max(this.#lastGrantEndsAtMs(to), arrivedAtMs + expiryMs(leaseMs)),
      })
      const lease = { history: history.id, term, since, requestedAtMs, leaseMs, witnesses }
      emit({ type: 'send', to, message: { type: 'grant', ...lease } })
    }
  }
}

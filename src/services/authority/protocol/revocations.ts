/**
 * Which holders are revoked (R1), and since when this member knows it (R2). A revocation in the record stops
 * the renewal of an absent holder's lease. Every member notes when it accepted one, so that a new coordinator
 * need not restart the wait for that lease. Rule numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import type { AuthorityRecord, Revocation, Voter } from './record.js'

export interface RevocationFacts {
  /** The holder is unreachable, down or no member. */
  isAbsent(uid: Uid): boolean
  /** The holder has answered since the last record was written. */
  hasAnswered(uid: Uid): boolean
}

/** The revocations of the record after `record`. Returns the same list if nothing changes. */
export function nextRevocations(
  { revocations, term, version }: AuthorityRecord,
  holders: readonly Voter[],
  { isAbsent, hasAnswered }: RevocationFacts,
): readonly Revocation[] | undefined {
  const existing = new Map(revocations?.map((revocation) => [revocation.uid, revocation]))
  const next: Revocation[] = []
  let kept = 0
  for (const { uid } of holders) {
    const revocation = existing.get(uid)
    // Liveness: a withdrawal restarts the wait, so a view that merely lags must not cause one.
    if (!isAbsent(uid) && (revocation === undefined || hasAnswered(uid))) continue
    next.push(revocation ?? { uid, term, version: version + 1 })
    if (revocation !== undefined) kept += 1
  }
  if (kept === next.length && kept === existing.size) return revocations
  return next.length === 0 ? undefined : next
}

/** When this member first accepted each revocation of its record, on its own clock. */
export class RevocationTimes {
  #record: AuthorityRecord | undefined
  #seen = new Map<Uid, Revocation & { readonly atMs: number }>()

  note(record: AuthorityRecord | undefined, nowMs: number): void {
    if (record === this.#record) return
    if (record?.history.id !== this.#record?.history.id) this.#seen.clear()
    this.#record = record
    const timed = record?.revocations?.map((one) => ({ ...one, atMs: this.acceptedAtMs(one) ?? nowMs }))
    this.#seen = new Map(timed?.map((one) => [one.uid, one]))
  }

  /**
   * Safety: the time of an earlier revocation of that holder does not count. It may have had leases since.
   */
  acceptedAtMs({ uid, term, version }: Revocation): number | undefined {
    const seen = this.#seen.get(uid)
    return seen?.term === term && seen.version === version ? seen.atMs : undefined
  }
}

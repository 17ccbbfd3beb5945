/**
 * Tells the allocation machine what it needs to know of the authority service, whenever that changes. The
 * removal margin is the wait between removing a downed member and restarting its units. Leases replace the
 * default margin, but one that the user has set still applies.
 */
import type { DowningStrategy } from '../../core/model/downing-strategy.js'
import type { Authority } from '../authority/authority.js'
import {
  type AuthorityRecord,
  holdersOf as holderEntriesOf,
  isIsolating,
} from '../authority/protocol/record.js'
import type { Election, LeaseView } from './allocation/machine-io.js'

export class LeaseViews {
  #last: readonly unknown[] = []

  /** `takeoverDelayMs`: the removal margin, if the user has set one. */
  constructor(
    private readonly authority: Authority,
    private readonly table: { readonly election: Election | undefined },
    private readonly takeoverDelayMs: number,
  ) {}

  /** True once after each change. A renewal of the lease does not count. */
  hasChanged(): boolean {
    const { protection, coordinator, record, leaseTerm } = this.authority
    const usesStandbyRules = record && isIsolating(record)
    const [last, now] = [
      this.#last,
      [protection, coordinator, usesStandbyRules, this.table.election, leaseTerm],
    ]
    this.#last = now
    return now.some((value, index) => value !== last[index])
  }

  /** Undefined: leases do not apply. */
  get current(): LeaseView | undefined {
    const { protection, coordinator, leaseTerm } = this.authority
    if (protection === 'margins') return undefined
    return {
      coordinator,
      leaseTerm,
      elected: this.table.election,
      takeoverDelayMs: protection === 'leases' ? this.takeoverDelayMs : Number.POSITIVE_INFINITY,
    }
  }
}

const holdersByRecord = new WeakMap<AuthorityRecord, ReadonlySet<string>>()

/** The incarnations that may hold a lease under this record. */
export function holdersOf(record: AuthorityRecord): ReadonlySet<string> {
  const holders = holdersByRecord.get(record) ?? new Set(holderEntriesOf(record).map(({ uid }) => uid))
  holdersByRecord.set(record, holders)
  return holders
}

/** The removal margins of a strategy: the whole one, and the part that applies in addition to leases. */
export function marginsOf({ stableAfterMs, downRemovalMarginMs, isMarginDefault }: DowningStrategy) {
  const isDefault = isMarginDefault === true && downRemovalMarginMs === stableAfterMs
  return {
    removalMarginMs: downRemovalMarginMs ?? stableAfterMs,
    takeoverDelayMs: isDefault ? 0 : (downRemovalMarginMs ?? 0),
  }
}

/** The rules under which exclusive work runs. Rule numbers refer to docs/internals/rules.md. */
import type { DowningStrategy } from '../../core/model/downing-strategy.js'
import type { Protection } from '../authority/protocol/follower.js'
import { type AuthorityRecord, isIsolating } from '../authority/protocol/record.js'

/**
 * - `withStandby`: the coordinator hosts the lock table, and copies all grants to a standby (B1 to B4).
 * - `withoutStandby`: the lock table is a unit, and a new coordinator waits for the report of every holder.
 *   A stored record says so until its switch from the basic rules.
 */
export type TableMode = 'withStandby' | 'withoutStandby'

export interface Mode {
  readonly protection: Protection
  /**
   * By the last record that this node has accepted, which may never be committed. It tells a member where to
   * send its claims. Undefined without a record, where the table has no standby either.
   */
  readonly accepted: TableMode | undefined
  /** By the record under which this node grants work. Undefined unless it is the elected coordinator. */
  readonly committed: TableMode | undefined
}

export const MARGINS_MODE: Mode = { protection: 'margins', accepted: undefined, committed: undefined }

export function tableModeOf(record: AuthorityRecord | undefined): TableMode | undefined {
  return record && (isIsolating(record) ? 'withStandby' : 'withoutStandby')
}

/** True if the coordinator may rely on the committed record alone: only its holders can be working. */
export function onlyHoldersWork({ protection, committed }: Mode): boolean {
  return protection === 'leases' && committed === 'withStandby'
}

/** The waits between removing a downed member and moving its work. */
export interface Margins {
  readonly removalMarginMs: number
  /** Leases replace the default margin, but one that the user has set still applies. */
  readonly takeoverDelayMs: number
}

export function marginsOf({ stableAfterMs, downRemovalMarginMs, isMarginDefault }: DowningStrategy): Margins {
  const isDefault = isMarginDefault === true && downRemovalMarginMs === stableAfterMs
  return {
    removalMarginMs: downRemovalMarginMs ?? stableAfterMs,
    takeoverDelayMs: isDefault ? 0 : (downRemovalMarginMs ?? 0),
  }
}

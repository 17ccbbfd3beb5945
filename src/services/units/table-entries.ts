/**
 * The entries that units have in the coordinator's replicated table (see `CoordinatorTable`). The keys
 * and values are a wire format.
 */
import type { Uid } from '../../base/address.js'
import { memoized } from '../../membership/model/memoized.js'
import { holderUidsOf } from '../authority/protocol/record.js'
import type { CoordinatorTable } from '../coordination/coordinator-table.js'
import type { RecoveredTable, ReplicatedTable } from '../standby/replicated-table.js'
import type { AllocationEffect, Election, RecoveredUnits } from './allocation/machine-io.js'

/** `u <uid> <unit>` has the value `[uid, unit, 1 if it is assigned]`. */
const CLAIM_PREFIX = 'u '
/** Its value is `[the highest fencing token of any unit]`. */
const TOKEN_KEY = 'units'

/** Undefined unless this node is the elected coordinator. */
export function electionOf({ record, recovered }: CoordinatorTable): Election | undefined {
  return (
    record && {
      term: record.term,
      holders: holderUidsOf(record),
      recovered: recovered && readOnce(recovered),
    }
  )
}

/** Ignores effects that do not change the table. */
export function writeUnits(target: CoordinatorTable, effects: readonly AllocationEffect[]): void {
  const { table } = target.standby
  if (table === undefined) return
  for (const effect of effects) {
    if (effect.type === 'complete') target.completeUnits()
    else writeEntry(table, effect)
  }
}

function writeEntry(table: ReplicatedTable, effect: AllocationEffect): void {
  if (effect.type === 'highestToken') return table.note(TOKEN_KEY, [effect.token])
  if (effect.type !== 'claimChanged') return
  const { uid, unit, claim } = effect
  const key = `${CLAIM_PREFIX}${uid} ${unit}`
  if (claim === 'granted') table.grant(key, [uid, unit, 1])
  else table.note(key, claim === 'ended' ? undefined : [uid, unit, Number(claim === 'running')])
}

const readOnce = memoized(readUnits)

function readUnits({ term, entries }: RecoveredTable): RecoveredUnits {
  const claims = entries
    .filter(([key]) => key.startsWith(CLAIM_PREFIX))
    .map(([, [uid, unit, isAssigned]]) => ({
      uid: uid as Uid,
      unit: `${unit}`,
      isAssigned: isAssigned === 1,
    }))
  const [highest] = entries.find(([key]) => key === TOKEN_KEY)?.[1] ?? []
  // If the highest token is unknown, infinity makes `UnitTokens` start above all tokens of earlier terms.
  return { term, claims, highest: typeof highest === 'number' ? highest : Number.POSITIVE_INFINITY }
}

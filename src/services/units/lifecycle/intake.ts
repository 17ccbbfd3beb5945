/** Decides what a member offers while it lacks the snapshot store (X3 in docs/internals/rules.md). */
import type { StoreAccessState } from '../../access/store-access.js'
import type { UnitProgram } from '../unit.js'

/** `paused`: it keeps the group's running units, but takes no more. `closed`: they move, if another member can take them. */
export type Intake = 'open' | 'paused' | 'closed'

export function intakeOf(program: UnitProgram, access: StoreAccessState, runsUnits: () => boolean): Intake {
  if (!program.isPersisted || access === 'equal') return 'open'
  if (!runsUnits()) return 'closed'
  // Safety: any other unit may have unsaved changes that its callers have seen.
  return access === 'lostForLong' && program.savesBeforeResponse === true ? 'closed' : 'paused'
}

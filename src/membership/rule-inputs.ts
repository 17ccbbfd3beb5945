/**
 * Finds out which inputs of the rules have changed, so that `rules.ts` can skip the stages that read none of
 * them. Metadata and broadcasts are not inputs of any rule: they are only published.
 */
import type { ReadonlyContext } from './context/context.js'

/** Member entries, and anything else that decides which members vote. */
export const MEMBERS = 1
/** Suspicions and roll call answers. */
export const SUSPICIONS = 2
export const VERDICTS = 4
/** Epochs, acks and the other fields of presences. */
export const PRESENCES = 8
export const ALL_INPUTS = MEMBERS | SUSPICIONS | VERDICTS | PRESENCES

export class RuleInputs {
  private members = -1
  private suspicions = -1
  private presences = -1
  private status: unknown

  constructor(private readonly context: ReadonlyContext) {}

  /** Returns the parts of the replicated state that have changed since the last call. */
  takeStateChanges(): number {
    const { state, voters } = this.context
    const suspicions = state.rowsVersion + state.rollCallVersion
    const changed =
      (voters.version === this.members ? 0 : MEMBERS) |
      (suspicions === this.suspicions ? 0 : SUSPICIONS) |
      (state.presencesVersion === this.presences ? 0 : PRESENCES)
    this.members = voters.version
    this.suspicions = suspicions
    this.presences = state.presencesVersion
    return changed
  }

  /** Returns `VERDICTS` if a verdict has changed since the last call. */
  takeVerdictChanges(): number {
    const { status } = this.context.verdicts
    const changed = status === this.status ? 0 : VERDICTS
    this.status = status
    return changed
  }
}

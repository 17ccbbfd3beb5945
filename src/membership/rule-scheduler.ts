/**
 * Decides when the machine next evaluates its rules. An optimisation: evaluation is O(members) or more, so
 * deferrable inputs are batched for a time that grows with the cluster. Gossip is forwarded meanwhile.
 */
import { earliest, type ReadonlyContext } from './context/context.js'
import { PACE } from './model/pacing.js'
import type { SuspicionDebounce } from './reachability/suspicion-debounce.js'

export class RuleScheduler {
  /** An input other than gossip has arrived since the last evaluation. Any rule may depend on it. */
  hasOtherInput = false
  private evaluatedMs = Number.NEGATIVE_INFINITY
  private evaluatedVersion = -1
  private evaluatedRowsVersion = 0
  /** The end of the change log at the last evaluation. */
  private evaluatedLogEnd = 0
  /** The earliest deadline of a component. Many suspicions may postpone it. */
  private ruleMs: number | undefined
  /** The earliest deadline that must not be postponed. */
  private firmMs: number | undefined

  /** `acksVersion` counts epoch acks, which the rules read but which are not in the replicated state. */
  constructor(
    private readonly context: ReadonlyContext,
    private readonly acksVersion: () => number,
    private readonly debounce: SuspicionDebounce,
  ) {}

  /** Records an evaluation, and the deadlines that resulted from it. */
  done(ruleMs: number | undefined, firmMs: number | undefined): void {
    const { nowMs, state } = this.context
    this.evaluatedMs = nowMs
    this.hasOtherInput = false
    this.evaluatedVersion = state.version + this.acksVersion()
    this.evaluatedRowsVersion = state.rowsVersion
    this.evaluatedLogEnd = state.log.end
    this.ruleMs = ruleMs
    this.firmMs = firmMs
    this.debounce.evaluated()
  }

  /** Forces an evaluation in this step. */
  requestNow(): void {
    this.firmMs = this.context.nowMs
  }

  /** Requests an evaluation of all stages by `atMs`. Many suspicions may postpone it. */
  requestBy(atMs: number | undefined): void {
    this.hasOtherInput = true
    this.ruleMs = earliest(this.ruleMs, atMs)
  }

  /** True if an evaluation would be due but for the delay that many suspicions add. */
  get isPostponed(): boolean {
    return this.context.nowMs >= this.undelayedDueMs()
  }

  /** Returns when the next evaluation is due, or infinity if nothing is pending. */
  dueMs(): number {
    const dueMs = Math.max(this.undelayedDueMs(), this.evaluatedMs + this.context.suspicionsDelayMs())
    return Math.min(dueMs, this.firmMs ?? dueMs)
  }

  /** Returns when the next evaluation is due, without the delay that many suspicions add. */
  private undelayedDueMs(): number {
    const { log, members, version, rowsVersion } = this.context.state
    const ruleMs = this.ruleMs ?? Number.POSITIVE_INFINITY
    const changes = version + this.acksVersion() - this.evaluatedVersion
    if (changes === 0) return ruleMs
    const paceMs = log.urgentEnd > this.evaluatedLogEnd ? PACE.evaluateMs : PACE.answerMs
    const pacedMs = this.evaluatedMs + members.size * paceMs
    const areOnlySuspicions = changes === rowsVersion - this.evaluatedRowsVersion
    return Math.min(ruleMs, areOnlySuspicions ? Math.max(pacedMs, this.debounce.untilMs()) : pacedMs)
  }
}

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
  private atMs = Number.NEGATIVE_INFINITY
  private version = -1
  private rowsVersion = 0
  /** The end of the change log at the last evaluation. */
  private end = 0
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
    this.atMs = nowMs
    this.hasOtherInput = false
    this.version = state.version + this.acksVersion()
    this.rowsVersion = state.rowsVersion
    this.end = state.log.end
    this.ruleMs = ruleMs
    this.firmMs = firmMs
    this.debounce.evaluated()
  }

  /** Forces an evaluation in this step. */
  requestNow(): void {
    this.firmMs = this.context.nowMs
  }

  requestBy(atMs: number | undefined): void {
    this.hasOtherInput = true
    this.ruleMs = earliest(this.ruleMs, atMs)
  }

  /** True if an evaluation would be due but for the delay that many suspicions add. */
  get isPostponed(): boolean {
    return this.context.nowMs >= this.wantedMs()
  }

  /** Returns when the next evaluation is due, or infinity if nothing is pending. */
  dueMs(): number {
    const dueMs = Math.max(this.wantedMs(), this.atMs + this.context.suspicionsDelayMs())
    return Math.min(dueMs, this.firmMs ?? dueMs)
  }

  private wantedMs(): number {
    const { log, members, version, rowsVersion } = this.context.state
    const ruleMs = this.ruleMs ?? Number.POSITIVE_INFINITY
    const changes = version + this.acksVersion() - this.version
    if (changes === 0) return ruleMs
    const paceMs = log.urgentEnd > this.end ? PACE.evaluateMs : PACE.answerMs
    const pacedMs = this.atMs + members.size * paceMs
    const areRows = changes === rowsVersion - this.rowsVersion
    return Math.min(ruleMs, areRows ? Math.max(pacedMs, this.debounce.untilMs()) : pacedMs)
  }
}

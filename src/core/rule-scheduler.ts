/** When the rules are next applied to what has come in. Gossip is passed on meanwhile. */
import { type Env, earliest } from './context/context.js'
import { PACE } from './model/pacing.js'
import type { Hearsay } from './reachability/suspicion-debounce.js'

export class Settling {
  private atMs = Number.NEGATIVE_INFINITY
  private version = -1
  private rowsVersion = 0
  /** Where the learn log ended then. */
  private end = 0
  /** When a rule wants to be looked at again, as it stood after the last time. */
  private ruleMs: number | undefined
  private firmMs: number | undefined

  /** `reportsVersion` rises with what is known besides the state. */
  constructor(
    private readonly env: Env,
    private readonly reportsVersion: () => number,
    private readonly hearsay: Hearsay,
  ) {}

  /** The rules have just been applied. Nothing puts off `firmMs`. */
  done(ruleMs: number | undefined, firmMs: number | undefined): void {
    const { nowMs, state } = this.env
    this.atMs = nowMs
    this.version = state.version + this.reportsVersion()
    this.rowsVersion = state.rowsVersion
    this.end = state.log.end
    this.ruleMs = ruleMs
    this.firmMs = firmMs
    this.hearsay.looked()
  }

  /** In this step. */
  urge(): void {
    this.firmMs = this.env.nowMs
  }

  wantedBy(atMs: number | undefined): void {
    this.ruleMs = earliest(this.ruleMs, atMs)
  }

  /** The rules would be applied now, if there were not so many accusations. */
  get isPutOff(): boolean {
    return this.env.nowMs >= this.wantedMs()
  }

  /** Infinite while nothing waits. */
  dueMs(): number {
    const dueMs = Math.max(this.wantedMs(), this.atMs + this.env.rowsPauseMs())
    return Math.min(dueMs, this.firmMs ?? dueMs)
  }

  private wantedMs(): number {
    const { log, members, version, rowsVersion } = this.env.state
    const ruleMs = this.ruleMs ?? Number.POSITIVE_INFINITY
    const changes = version + this.reportsVersion() - this.version
    if (changes === 0) return ruleMs
    const paceMs = log.urgentEnd > this.end ? PACE.settleMs : PACE.answerMs
    const pacedMs = this.atMs + members.size * paceMs
    const areRows = changes === rowsVersion - this.rowsVersion
    return Math.min(ruleMs, areRows ? Math.max(pacedMs, this.hearsay.untilMs()) : pacedMs)
  }
}

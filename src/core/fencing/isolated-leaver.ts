/**
 * Whether this node, which leaves, may have been let go without knowing it. A cut can lose the word that it is to exit. The others then remove it as
 * soon as they miss it, with no quiet time, if they are enough and nobody who stays is missing with it.
 */
import type { Env } from '../context/context.js'
import { compareEpochs, type Epoch, NO_EPOCH } from '../state/high-water-marks.js'

/** While a cut heals, the leader's word comes a moment before it counts as reachable. The others wait ten seconds longer than their margin. */
const GRACE_MS = 2000

export class LeftBehind {
  private epoch: Epoch = NO_EPOCH
  /** It has heard of another leader's cut while it leaves: without its report of one nobody tells it to exit. */
  private mayHaveReported = false
  private sinceMs: number | undefined

  constructor(private readonly env: Env) {}

  /** For how long, once its work has to wait; else undefined. To be asked in each round. */
  overdueMs(): number | undefined {
    const { state, self, selfEntry, nowMs } = this.env
    const { cut } = state.newest
    const isLeaving = selfEntry?.status === 'leaving'
    this.mayHaveReported ||= isLeaving && cut.leader !== self && compareEpochs(cut, this.epoch) > 0
    this.epoch = cut
    this.sinceMs = isLeaving && this.mayHaveReported && this.isCutOff() ? (this.sinceMs ?? nowMs) : undefined
    return this.sinceMs !== undefined && this.nextDeadline() === undefined ? nowMs - this.sinceMs : undefined
  }

  nextDeadline(): number | undefined {
    if (this.sinceMs === undefined) return undefined
    const atMs = this.sinceMs + GRACE_MS
    return atMs > this.env.nowMs ? atMs : undefined
  }

  private isCutOff(): boolean {
    const { env } = this
    const { isEnough, decidesByLease } = env.settings.downing
    // Under a lease nobody is enough without it, and it is asked for after the quiet time.
    if (env.verdicts.status.size === 0 || decidesByLease === true) return false
    const members = env.living().filter(({ status }) => status === 'up' || status === 'leaving')
    const reached = members.filter(({ uid }) => !env.isUnreachable(uid))
    if (reached.length === members.length || reached.some(({ status }) => status === 'up')) return false
    return isEnough === undefined || !env.agreement.isEnough((uid) => !env.isUnreachable(uid))
  }
}

/** What a leader does: once an epoch has converged, on the entries that the cut covers and on no others. */

import { type Env, nextAfter } from '../context/context.js'
import { silentMayFound } from '../join/initial-members.js'
import { shutdownPhase } from '../leave/cluster-shutdown.js'
import { compareAddress, type Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import { begunAnew } from '../state/lineage.js'
import type { Epochs } from './epochs.js'

/** Who is down and can hear of it ends at once. Who is still there after this time cannot, or holds this side for down. */
const DOWN_STAYS_MS = 10_000

export class Leadership {
  private readonly env: Env
  private readonly epochs: Epochs
  /** Members that are down, and since when this node knows. */
  private readonly downSinceMs = new Map<Uid, number>()
  private notedVersion = -1
  /** Newcomers that have to wait for a removal, and the epoch by which it was made. */
  private readonly putOff = new Map<Uid, number>()
  /** Since when somebody waits to come up and convergence does not come. */
  private stuckSinceMs: number | undefined

  /** `unheard`: those that have left a roll call unanswered for its whole time. */
  constructor(
    env: Env,
    epochs: Epochs,
    private readonly unheard: () => ReadonlySet<Uid>,
  ) {
    this.env = env
    this.epochs = epochs
  }

  /** Moves newcomers up, leaving members to exiting, and removes what is down and unreachable, or exiting and done. */
  act(): void {
    const { env, epochs } = this
    this.noteDown()
    const converged = epochs.isLeader && epochs.hasConverged
    const waits = env.count('joining') > 0
    if (converged || !epochs.isLeader || !waits) this.stuckSinceMs = undefined
    else this.stuckSinceMs ??= env.nowMs
    if (!converged) {
      this.admitWeakly()
      return
    }
    epochs.conclude()
    const covered = env
      .living()
      .filter((m) => epochs.covers(m))
      .sort((a, b) => compareAddress(a.address, b.address))
    const handsOver = this.hasHeir()
    for (const member of covered) {
      if (member.status === 'down') this.removeDown(member)
      else if (member.status === 'exiting') removeExiting(env, member)
      else if (member.status === 'leaving' && !handsOver)
        env.state.changeMember(member.uid, { status: 'exiting' })
    }
    this.putOffNewcomers(covered)
    // A newcomer that has died since it was let in may not be missed yet: the first ones are counted by what they have said.
    if (!mayPromote(env, env.formed ? covered : covered.filter((m) => epochs.hasReported(m.uid)))) return
    const newcomers = covered.filter((m) => isEntering(m) && !env.isUnreachable(m.uid))
    if (newcomers.length === 0) return
    // Observers that have never heard a newcomer take long to accuse it. Brought up behind a cut, it would count for the other side.
    const unheard = this.unheard()
    promote(
      env,
      epochs,
      newcomers.filter(({ uid }) => !unheard.has(uid) && !this.isPutOff(uid)),
    )
  }

  /** All that count are leaving, and a newcomer can come up: they exit after it has, for newcomers alone cannot decide on one that is missing. */
  private hasHeir(): boolean {
    const { env } = this
    if (env.count('up') > 0 || !env.formed || !mayPromote(env, env.living())) return false
    const silent = this.unheard()
    return env.living().some((m) => isEntering(m) && !env.isUnreachable(m.uid) && !silent.has(m.uid))
  }

  /**
   * Whoever misses this step may found a cluster with those that it removes, and would not count those that it brings up. So these wait for the next
   * epoch; in a large cluster, where each epoch may remove somebody, not twice in a row.
   */
  private putOffNewcomers(covered: readonly MemberEntry[]): void {
    const { env, putOff } = this
    const { state, agreement } = env
    for (const uid of putOff.keys()) if (state.living(uid)?.upNumber !== 0) putOff.delete(uid)
    if (env.settings.downing.isEnough === undefined) return
    const isRemoved = (m: MemberEntry) =>
      m.status === 'down' && m.upNumber > 0 && state.living(m.uid) === undefined
    if (!covered.some(isRemoved) || agreement.recentlyRemoved().length === 0) {
      if (env.isLarge) for (const uid of putOff.keys()) if (!this.isPutOff(uid)) putOff.delete(uid)
      return
    }
    const concerned = env.isLarge ? covered.filter(({ uid }) => !putOff.has(uid)) : env.living()
    for (const { uid } of concerned.filter(isEntering)) putOff.set(uid, state.ownPresence.cut)
  }

  /** It has to report the next epoch itself: it may have been cut off meanwhile. In a large cluster no report is sent of an epoch that is concluded. */
  private isPutOff(uid: Uid): boolean {
    const epoch = this.putOff.get(uid)
    if (epoch === undefined) return false
    return epoch === this.env.state.ownPresence.cut || (!this.env.isLarge && !this.epochs.hasReported(uid))
  }

  /** Time that was not ours is not time in which others failed to agree. Only where there are many does one more step for each newcomer matter. */
  excuse(gapMs: number): void {
    if (this.stuckSinceMs !== undefined && this.env.isLarge)
      this.stuckSinceMs = Math.min(this.env.nowMs, this.stuckSinceMs + gapMs)
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.env
    let deadline = nextAfter(nowMs, this.weaklyUpAtMs())
    for (const sinceMs of this.downSinceMs.values())
      deadline = nextAfter(nowMs, deadline, sinceMs + DOWN_STAYS_MS)
    return deadline
  }

  private noteDown(): void {
    const { state, nowMs } = this.env
    if (state.membersVersion === this.notedVersion) return
    this.notedVersion = state.membersVersion
    for (const uid of this.downSinceMs.keys())
      if (state.living(uid) === undefined) this.downSinceMs.delete(uid)
    if (this.env.count('down') === 0) return
    for (const { uid, status } of this.env.living())
      if (status === 'down' && !this.downSinceMs.has(uid)) this.downSinceMs.set(uid, nowMs)
  }

  /** Once it has ended or is unreachable; or at last all the same, or two sides that have downed each other would never part. */
  private removeDown(member: MemberEntry): void {
    const { env } = this
    const { uid } = member
    const overdue = env.nowMs >= (this.downSinceMs.get(uid) ?? env.nowMs) + DOWN_STAYS_MS
    const hasEnded = env.agreement.hasEnded(member)
    if (!overdue && !env.isUnreachable(uid) && !hasEnded) return
    const { state, self, settings } = env
    if (!hasEnded && settings.downing.isEnough === undefined && state.lineage !== undefined)
      state.lineage = begunAnew(state.lineage, self, env.living().length - 1)
    state.changeMember(uid, { status: 'removed', cause: 'downed' })
  }

  private weaklyUpAtMs(): number | undefined {
    const { weaklyUpAfterMs } = this.env.settings
    return this.stuckSinceMs === undefined || weaklyUpAfterMs === 0
      ? undefined
      : this.stuckSinceMs + weaklyUpAfterMs
  }

  /** Somebody unreachable keeps the others from agreeing: newcomers may work meanwhile, without counting for anything. */
  private admitWeakly(): void {
    const { env } = this
    const at = this.weaklyUpAtMs()
    if (at === undefined || env.nowMs < at || !env.formed || !mayPromote(env, env.living())) return
    for (const { uid, status } of env.living()) {
      if (status === 'joining' && !env.verdicts.status.has(uid) && env.verdicts.confirmed.has(uid))
        env.state.changeMember(uid, { status: 'weaklyUp' })
    }
  }
}

/** Nobody comes up in a cluster that is being shut down, nor before as many can as the first ones are to be. */
function mayPromote(env: Env, candidates: readonly MemberEntry[]): boolean {
  return shutdownPhase(env) === 'none' && (env.formed || (env.isEnough(candidates) && !silentMayFound(env)))
}

/** Exiting and confirmed, or unreachable, has left. The latter may not know it, and work on: a reason tells all members of that. */
function removeExiting(env: Env, { uid }: MemberEntry): void {
  const confirmed = env.state.presences.get(uid)?.exitConfirmed ?? false
  if (!confirmed && !env.isUnreachable(uid)) return
  env.state.changeMember(uid, {
    status: 'removed',
    cause: 'left',
    downReason: confirmed ? 'none' : 'strategy',
  })
}

/** Moves these newcomers up, in this order. */
function promote(env: Env, epochs: Epochs, newcomers: readonly MemberEntry[]): void {
  const holders = holdersOfNodeIds(env, epochs)
  let highest = env.living().reduce((max, m) => Math.max(max, m.upNumber), 0)
  for (const { uid, nodeId } of newcomers) {
    // Two seeds let in two nodes of one nodeId at once: the one that came second is the copy.
    if (holders.get(nodeId) === uid) env.state.changeMember(uid, { status: 'up', upNumber: ++highest })
    else env.state.changeMember(uid, { status: 'down', downReason: 'replaced' })
  }
}

/** Whoever is in already, else the eldest of those that come in together. */
function holdersOfNodeIds(env: Env, epochs: Epochs): ReadonlyMap<string, Uid> {
  const holders = new Map<string, Uid>()
  const here = env.living().filter((m) => m.status !== 'down')
  for (const { nodeId, uid } of here.filter((m) => !isEntering(m))) holders.set(nodeId, uid)
  for (const member of here.filter((m) => isEntering(m) && !env.isUnreachable(m.uid)))
    if (epochs.covers(member) && !holders.has(member.nodeId)) holders.set(member.nodeId, member.uid)
  return holders
}

function isEntering({ status }: MemberEntry): boolean {
  return status === 'joining' || status === 'weaklyUp'
}

/**
 * The leader's status transitions: joining to up, leaving to exiting, and exiting or down to removed. They
 * apply only after an epoch has converged, and only to the entries that it covers. Without convergence, the
 * leader can only make joiners weakly up.
 */

import { type Env, nextAfter } from '../context/context.js'
import { shutdownPhase } from '../leave/cluster-shutdown.js'
import { compareAddress, type Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import { begunAnew } from '../state/lineage.js'
import type { Epochs } from './epochs.js'

/**
 * How long a downed member may stay reachable before it is removed anyway. A member terminates as soon as it
 * learns that it is down, so this one cannot hear this side, or has downed it.
 */
const DOWN_STAYS_MS = 10_000

export class Leadership {
  private readonly env: Env
  private readonly epochs: Epochs
  /** When this node learned that each member is down. */
  private readonly downSinceMs = new Map<Uid, number>()
  private notedVersion = -1
  /** Since when a joiner has been waiting without convergence. */
  private stuckSinceMs: number | undefined

  /** `timedOut` returns the members whose roll call answer has timed out. */
  constructor(
    env: Env,
    epochs: Epochs,
    private readonly unheard: () => ReadonlySet<Uid>,
  ) {
    this.env = env
    this.epochs = epochs
  }

  /** Performs the transitions that are due, if this node is the leader. */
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
    // Only joiners that acknowledged count towards `minMembers`: one may have crashed without being suspected
    // yet.
    if (!mayPromote(env, env.formed ? covered : covered.filter((m) => epochs.hasReported(m.uid)))) return
    const newcomers = covered.filter((m) => isEntering(m) && !env.isUnreachable(m.uid))
    if (newcomers.length === 0) return
    // Skip joiners that missed a roll call. Observers are slow to suspect a member that they never heard, and
    // one promoted behind a partition would count for the other side.
    const unheard = this.unheard()
    promote(
      env,
      epochs,
      newcomers.filter(({ uid }) => !unheard.has(uid)),
    )
  }

  /**
   * Whether all voters are leaving while a joiner can be promoted. They then exit after its promotion,
   * because joiners alone cannot down an unreachable member.
   */
  private hasHeir(): boolean {
    const { env } = this
    if (env.count('up') > 0 || !env.formed || !mayPromote(env, env.living())) return false
    const silent = this.unheard()
    return env.living().some((m) => isEntering(m) && !env.isUnreachable(m.uid) && !silent.has(m.uid))
  }

  /**
   * Excludes a local pause from `weaklyUpAfterMs`. Only in a large cluster is the extra transition per joiner
   * worth avoiding.
   */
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

  /**
   * Removes a downed member once it has terminated or is unreachable, or else after a timeout. Without the
   * timeout, two sides that downed each other would never separate.
   */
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

  /**
   * Makes reachable joiners weakly up after `weaklyUpAfterMs` without convergence. They can work, but do not
   * vote.
   */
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

/** No member is promoted during a cluster shutdown, or before enough initial members are present. */
function mayPromote(env: Env, candidates: readonly MemberEntry[]): boolean {
  return shutdownPhase(env) === 'none' && (env.formed || env.isEnough(candidates))
}

/**
 * Removes an exiting member that has confirmed its exit or is unreachable. The latter may still be running,
 * which `downReason` signals to all members.
 */
function removeExiting(env: Env, { uid }: MemberEntry): void {
  const confirmed = env.state.presences.get(uid)?.exitConfirmed ?? false
  if (!confirmed && !env.isUnreachable(uid)) return
  env.state.changeMember(uid, {
    status: 'removed',
    cause: 'left',
    downReason: confirmed ? 'none' : 'strategy',
  })
}

/** Moves the joiners to `up`, numbering them in the given order. */
function promote(env: Env, epochs: Epochs, newcomers: readonly MemberEntry[]): void {
  const holders = holdersOfNodeIds(env, epochs)
  let highest = env.living().reduce((max, m) => Math.max(max, m.upNumber), 0)
  for (const { uid, nodeId } of newcomers) {
    // Two seeds may have admitted the same nodeId concurrently. The duplicate is downed.
    if (holders.get(nodeId) === uid) env.state.changeMember(uid, { status: 'up', upNumber: ++highest })
    else env.state.changeMember(uid, { status: 'down', downReason: 'replaced' })
  }
}

/** Maps each nodeId to its owner: the established member, or else the oldest reachable joiner. */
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

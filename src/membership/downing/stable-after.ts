/**
 * The two downing timers. The strategy runs once its inputs have been unchanged for `stableAfterMs`. If
 * reachability keeps changing for a further `downAllWhenUnstableMs`, the down-all deadline ends the wait
 * (see `unstable-side.ts`). Every node runs the timers, because any node may become responsible for the decision.
 */

import type { Uid } from '../../base/address.js'
import { earliest } from '../context/context.js'
import type { DowningStrategy } from '../model/downing-strategy.js'
import type { MemberStatus } from '../model/model.js'
import { counts, isDownable, isJoiner, mayDecide } from '../state/member-status.js'

export interface TimedMember {
  readonly uid: Uid
  readonly status: MemberStatus
  /** The member has confirmed its exit, but still counts as a voter. */
  readonly hasExited?: boolean
}

export interface Absence extends TimedMember {
  sinceMs: number
}

/** A transition to one of these statuses changes what a strategy counts, and restarts the timer. */
const RESTARTS_TIMER: ReadonlySet<MemberStatus> = new Set(['up', 'exiting', 'down'])

export type Due = 'decide' | 'downAll'

export class StableAfterTimer {
  private readonly stableAfterMs: number
  private readonly unstableAfterMs: number
  private readonly perMember: boolean
  /** The members at the last call of `observe`, in uid order. */
  private members: readonly TimedMember[] = []
  /** The unreachable members. */
  private absences = new Map<Uid, Absence>()
  /** The unreachable members that can be downed. Only `observe` writes it. */
  absent: readonly Absence[] = []
  /** When members became reachable again. An entry is kept for at least `stableAfterMs`. */
  private readonly returnedMs = new Map<Uid, number>()
  private lastChangeMs = 0
  /** When a joiner's reachability last changed. It delays only decisions that concern joiners alone. */
  private joinerChangeMs = 0
  /**
   * The first reachability change since all voters were reachable, or since a decision last downed a member.
   */
  private unstableSinceMs: number | undefined

  constructor(strategy: Pick<DowningStrategy, 'stableAfterMs' | 'downAllWhenUnstableMs' | 'perMember'>) {
    const { stableAfterMs, downAllWhenUnstableMs = 0, perMember = false } = strategy
    this.stableAfterMs = stableAfterMs
    this.unstableAfterMs = downAllWhenUnstableMs === 0 ? 0 : stableAfterMs + downAllWhenUnstableMs
    this.perMember = perMember
  }

  /** When the strategy's inputs last changed, or it last ran. */
  get stableSinceMs(): number {
    return this.lastChangeMs
  }

  /**
   * Updates the timers. `members` lists the current members in uid order. `suspects` is an optimisation: if
   * given, it must include every member for which `isReachable` may be false.
   */
  observe(
    members: readonly TimedMember[],
    isReachable: (member: TimedMember) => boolean,
    nowMs: number,
    suspects?: readonly TimedMember[],
  ): void {
    const { absences } = this
    const absent = new Map<Uid, Absence>()
    let hasExitedVoterChanged = false
    for (const uid of this.returnedMs.keys())
      if (!this.hasJustReturned(uid, nowMs)) this.returnedMs.delete(uid)
    if (members !== this.members && restartsTimer(this.members, members)) this.lastChangeMs = nowMs
    for (const member of suspects === undefined ? members : this.membersToCheck(members, suspects)) {
      const { uid, status } = member
      const absence = absences.size === 0 ? undefined : absences.get(uid)
      const reachable = isReachable(member)
      if (!reachable) absent.set(uid, { uid, status, sinceMs: absence?.sinceMs ?? nowMs })
      // Its reachability has not changed.
      if ((absence === undefined) === reachable) continue
      if (reachable) this.returnedMs.set(uid, nowMs)
      // A joiner in a crash loop must neither postpone the decision forever nor trigger down-all.
      if (isJoiner(member)) {
        this.joinerChangeMs = nowMs
        continue
      }
      if (member.hasExited === true) hasExitedVoterChanged = true
      else this.lastChangeMs = nowMs
      this.unstableSinceMs ??= nowMs
    }
    // Members of a losing side exit moments apart. Do not restart a running timer for each of them.
    if (hasExitedVoterChanged && !this.absent.some((m) => counts(m) && absent.has(m.uid)))
      this.lastChangeMs = nowMs
    this.members = members
    this.absences = absent
    this.absent = [...absent.values()].filter(isDownable)
    if (!this.absent.some(counts)) this.unstableSinceMs = undefined
  }

  /**
   * Returns the members whose reachability may have changed: the suspects, and those that were unreachable.
   */
  private membersToCheck(
    members: readonly TimedMember[],
    suspects: readonly TimedMember[],
  ): readonly TimedMember[] {
    if (suspects.length + this.absences.size === 0) return suspects
    const uids = new Set([...suspects.map(({ uid }) => uid), ...this.absences.keys()])
    return [...uids].sort().flatMap((uid) => find(members, uid) ?? [])
  }

  /**
   * Returns what is due for a node in this status. Only a node that `leads` decides, but `downAll` is due in
   * every status that `mayDecide`.
   *
   * The lease holder is exempt from `downAll`. No other side can survive, and without the holder, restarted
   * nodes would wait for every silent host in case it had the lease.
   */
  due(nowMs: number, status: MemberStatus | undefined, leads: boolean, holdsLease = false): Due | undefined {
    if (this.stableAfterMs === 0 || !mayDecide(status)) return undefined
    const downAllAtMs = this.downAllAtMs()
    if (downAllAtMs !== undefined && nowMs > downAllAtMs && !holdsLease) return 'downAll'
    const decideAtMs = this.decideAtMs()
    return leads && decideAtMs !== undefined && nowMs > decideAtMs ? 'decide' : undefined
  }

  /**
   * Whether to show the member to the strategy as unreachable. Joiners, and all members under a `perMember`
   * strategy, must each have been unreachable for `stableAfterMs`.
   */
  isOverdue(uid: Uid, nowMs: number): boolean {
    const absence = this.absences.get(uid)
    if (absence === undefined) return false
    const hasOwnTimer = this.perMember || isJoiner(absence)
    return !hasOwnTimer || nowMs > absence.sinceMs + this.stableAfterMs
  }

  /**
   * Restarts `stableAfterMs` after the strategy ran. If it `acted` by downing a member, stops the down-all
   * timer.
   */
  strategyRan(nowMs: number, acted: boolean): void {
    this.lastChangeMs = nowMs
    if (acted) this.unstableSinceMs = undefined
  }

  /** Stops the down-all timer, because a decision has been made for this side. */
  decided(): void {
    this.unstableSinceMs = undefined
  }

  /** Lets the down-all timer run from `sinceMs`. If that is undefined, the next change starts it. */
  restartDownAll(sinceMs: number | undefined): void {
    this.unstableSinceMs = sinceMs
  }

  /** Whether the member has become reachable again within the last `stableAfterMs`. */
  hasJustReturned(uid: Uid, nowMs: number): boolean {
    return nowMs <= (this.returnedMs.get(uid) ?? Number.NEGATIVE_INFINITY) + this.stableAfterMs
  }

  absentSinceMs(uid: Uid): number | undefined {
    return this.absences.get(uid)?.sinceMs
  }

  /** Restarts all running timers. */
  restart(nowMs: number): void {
    this.discountPause(Number.POSITIVE_INFINITY, nowMs)
  }

  /**
   * Excludes event loop lag from the timers. They do not restart, or a node that lags every few seconds would
   * never decide.
   */
  discountPause(gapMs: number, nowMs: number): void {
    const moved = (sinceMs: number) => Math.min(nowMs, sinceMs + gapMs)
    this.lastChangeMs = moved(this.lastChangeMs)
    this.joinerChangeMs = moved(this.joinerChangeMs)
    if (this.unstableSinceMs !== undefined) this.unstableSinceMs = moved(this.unstableSinceMs)
    for (const absence of this.absences.values()) absence.sinceMs = moved(absence.sinceMs)
    for (const [uid, sinceMs] of this.returnedMs) this.returnedMs.set(uid, moved(sinceMs))
  }

  /**
   * Ignores expired timers. After those, only a change of leader can make this node decide, and that causes a
   * step anyway.
   */
  nextDeadline(nowMs: number): number | undefined {
    if (this.stableAfterMs === 0) return undefined
    const ahead = [this.decideAtMs(), this.downAllAtMs()].map((at) =>
      // `due` compares strictly, so wake up one millisecond later.
      at === undefined || nowMs > at ? undefined : at + 1,
    )
    return earliest(...ahead)
  }

  /**
   * Returns the time after which the strategy runs, or undefined if no downable member is unreachable. A
   * strategy never runs on a healthy cluster.
   */
  decideAtMs(): number | undefined {
    if (this.absent.length === 0 || this.stableAfterMs === 0) return undefined
    const isAboutJoiners = !this.absent.some(counts)
    const lastChangeMs = isAboutJoiners ? Math.max(this.lastChangeMs, this.joinerChangeMs) : this.lastChangeMs
    const timerStartMs = this.perMember
      ? earliest(...this.absent.map((absence) => absence.sinceMs))
      : lastChangeMs
    return timerStartMs === undefined ? undefined : timerStartMs + this.stableAfterMs
  }

  /**
   * Returns when the strategy would run had nothing changed since the first voter became unreachable.
   * `backdate` may backdate a member's verdict.
   */
  firstDueAtMs(backdate: (uid: Uid, verdictMs: number) => number): number | undefined {
    const sinceMs = earliest(...this.absent.filter(counts).map(({ uid, sinceMs }) => backdate(uid, sinceMs)))
    return sinceMs === undefined || this.stableAfterMs === 0 ? undefined : sinceMs + this.stableAfterMs
  }

  /**
   * Returns the down-all deadline. It lapses if all voters are reachable by then, or a decision has downed a
   * member.
   */
  downAllAtMs(): number | undefined {
    if (this.unstableAfterMs === 0 || this.unstableSinceMs === undefined) return undefined
    return this.unstableSinceMs + this.unstableAfterMs
  }
}

/** A binary search. `members` must be in uid order. */
function find(members: readonly TimedMember[], uid: Uid): TimedMember | undefined {
  let [low, high] = [0, members.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((members[middle] as TimedMember).uid < uid) low = middle + 1
    else high = middle
  }
  return members[low]?.uid === uid ? members[low] : undefined
}

/** Whether a status change restarts the timer. Both lists are in uid order. */
function restartsTimer(before: readonly TimedMember[], members: readonly TimedMember[]): boolean {
  let at = 0
  for (let i = 0; i < members.length; i++) {
    const member = members[i] as TimedMember
    if (member === before[at]) {
      at++
      continue
    }
    const { uid, status, hasExited } = member
    if (hasExited === true) continue
    while (at < before.length && (before[at] as TimedMember).uid < uid) at++
    const known = before[at]?.uid === uid ? before[at++] : undefined
    if (known !== member && known?.status !== status && RESTARTS_TIMER.has(status)) return true
  }
  return false
}

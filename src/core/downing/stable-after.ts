/**
 * When a strategy is asked: once nothing it depends on has changed for `stableAfterMs`. And when it is too late to ask:
 * once reachability has gone on changing for too long. Every node keeps the time, since any may become the one responsible.
 */

import { earliest } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { MemberStatus } from '../model/model.js'
import { counts, isDownable, isEntitled, isNewcomer } from '../state/member-status.js'
import type { DowningStrategy } from './strategy.js'

export interface TimedMember {
  readonly uid: Uid
  readonly status: MemberStatus
  /** It has said its last word, and counts all the same. */
  readonly isOver?: boolean
}

interface Absence extends TimedMember {
  sinceMs: number
}

/** A member that has moved on to one of these changes what a strategy counts. */
const BREAKS_QUIET: ReadonlySet<MemberStatus> = new Set(['up', 'exiting', 'down'])

export type Due = 'decide' | 'downAll'

export class DowningTiming {
  private readonly stableAfterMs: number
  private readonly unstableAfterMs: number
  private readonly perMember: boolean
  /** As they were seen last, ordered by uid. */
  private members: readonly TimedMember[] = []
  /** Of those that were unreachable: usually nobody. */
  private absences = new Map<Uid, Absence>()
  /** Those that could be downed. */
  private absent: readonly Absence[] = []
  private quietMs = 0
  /** When a newcomer was last heard again, or no more. It puts off nothing but what is decided on newcomers. */
  private newcomersMs = 0
  /** The first change of reachability since everybody who counts was reachable, or since the last decision that downed somebody. */
  private unstableSinceMs: number | undefined

  constructor(strategy: Pick<DowningStrategy, 'stableAfterMs' | 'downAllWhenUnstableMs' | 'perMember'>) {
    const { stableAfterMs, downAllWhenUnstableMs = 0, perMember = false } = strategy
    this.stableAfterMs = stableAfterMs
    this.unstableAfterMs = downAllWhenUnstableMs === 0 ? 0 : stableAfterMs + downAllWhenUnstableMs
    this.perMember = perMember
  }

  /** When something a strategy depends on last changed, or was last decided. */
  get quietSinceMs(): number {
    return this.quietMs
  }

  /**
   * Notes what has changed since the last call. `members` are all that are not removed, ordered by uid, each the same object while it is as it
   * was; `isReachable` as in `ObservedMember`. `suspects`, where given, are all of whom that may be false.
   */
  observe(
    members: readonly TimedMember[],
    isReachable: (member: TimedMember) => boolean,
    nowMs: number,
    suspects?: readonly TimedMember[],
  ): void {
    const { absences } = this
    const absent = new Map<Uid, Absence>()
    let haveSomeEnded = false
    const areSame = members === this.members
    if (!areSame && breaksQuiet(this.members, members)) this.quietMs = nowMs
    for (const member of areSame && suspects !== undefined ? this.withAbsent(suspects) : members) {
      const { uid, status } = member
      const absence = absences.size === 0 ? undefined : absences.get(uid)
      const reachable = isReachable(member)
      if (!reachable) absent.set(uid, { uid, status, sinceMs: absence?.sinceMs ?? nowMs })
      if ((absence === undefined) === reachable) continue
      // One in a crash loop would keep the others from ever deciding, or have all of them go down.
      if (isNewcomer(member)) {
        this.newcomersMs = nowMs
        continue
      }
      if (member.isOver === true) haveSomeEnded = true
      else this.quietMs = nowMs
      this.unstableSinceMs ??= nowMs
    }
    // Members of a losing side end a moment apart: each of them would cost the rest another quiet time.
    if (haveSomeEnded && !this.absent.some((m) => counts(m) && absent.has(m.uid))) this.quietMs = nowMs
    this.members = members
    this.absences = absent
    this.absent = [...absent.values()].filter(isDownable)
    if (!this.absent.some(counts)) this.unstableSinceMs = undefined
  }

  private withAbsent(suspects: readonly TimedMember[]): readonly TimedMember[] {
    const members = new Map(suspects.map((member) => [member.uid, member]))
    for (const [uid, { status }] of this.absences) if (!members.has(uid)) members.set(uid, { uid, status })
    return [...members.values()].sort((a, b) => (a.uid < b.uid ? -1 : 1))
  }

  /**
   * What a node of this status is to do now. Only who `leads` its side decides; when no view can be trusted, everybody acts. But who `holdsLease`
   * stays: no other side can go on, and without it the others would wait for every silent host, which might have the lease.
   */
  due(nowMs: number, status: MemberStatus | undefined, leads: boolean, holdsLease = false): Due | undefined {
    if (this.stableAfterMs === 0 || !isEntitled(status)) return undefined
    const patienceEndsMs = this.patienceEndsMs()
    if (patienceEndsMs !== undefined && nowMs > patienceEndsMs && !holdsLease) return 'downAll'
    const decideAtMs = this.decideAtMs()
    return leads && decideAtMs !== undefined && nowMs > decideAtMs ? 'decide' : undefined
  }

  /** A strategy that judges each member for itself is not shown those that have not been away for long; nor is any shown such newcomers. */
  isOverdue(uid: Uid, nowMs: number): boolean {
    const absence = this.absences.get(uid)
    if (absence === undefined) return false
    const isJudgedAlone = this.perMember || isNewcomer(absence)
    return !isJudgedAlone || nowMs > absence.sinceMs + this.stableAfterMs
  }

  absentForMs(uid: Uid, nowMs: number): number {
    return nowMs - (this.absences.get(uid)?.sinceMs ?? nowMs)
  }

  /** The strategy has been asked, and `acted` when somebody was downed: the quiet time begins anew. */
  asked(nowMs: number, acted: boolean): void {
    this.quietMs = nowMs
    if (acted) this.unstableSinceMs = undefined
  }

  /** Somebody else has decided for this side. */
  decided(): void {
    this.unstableSinceMs = undefined
  }

  /** A pause of our own is not quiet time: it starts over. */
  restart(nowMs: number): void {
    this.excuse(Number.POSITIVE_INFINITY, nowMs)
  }

  /** Time that was not ours is neither quiet nor unstable. It does not start over: a loop that is late every few seconds would never decide. */
  excuse(gapMs: number, nowMs: number): void {
    const moved = (sinceMs: number) => Math.min(nowMs, sinceMs + gapMs)
    this.quietMs = moved(this.quietMs)
    this.newcomersMs = moved(this.newcomersMs)
    if (this.unstableSinceMs !== undefined) this.unstableSinceMs = moved(this.unstableSinceMs)
    for (const absence of this.absences.values()) absence.sinceMs = moved(absence.sinceMs)
  }

  /** Once past, only a change of leadership can make this node the one to decide, and that is an input. */
  nextDeadline(nowMs: number): number | undefined {
    if (this.stableAfterMs === 0) return undefined
    const ahead = [this.decideAtMs(), this.patienceEndsMs()].map((at) =>
      // The time must have passed, so the earliest moment is the next millisecond.
      at === undefined || nowMs > at ? undefined : at + 1,
    )
    return earliest(...ahead)
  }

  /** The moment after which the strategy is asked; undefined when there is nobody to decide on: none may end a cluster that nothing is wrong with. */
  decideAtMs(): number | undefined {
    if (this.absent.length === 0 || this.stableAfterMs === 0) return undefined
    const isAboutNewcomers = !this.absent.some(counts)
    const quietMs = isAboutNewcomers ? Math.max(this.quietMs, this.newcomersMs) : this.quietMs
    const longest = this.perMember ? earliest(...this.absent.map((absence) => absence.sinceMs)) : quietMs
    return longest === undefined ? undefined : longest + this.stableAfterMs
  }

  /**
   * The moment after which the strategy would be asked, had nothing changed since the first who counts was missed. `missedMs` may know an earlier
   * moment for that than the verdict.
   */
  firstDueAtMs(missedMs: (uid: Uid, verdictMs: number) => number): number | undefined {
    const sinceMs = earliest(...this.absent.filter(counts).map(({ uid, sinceMs }) => missedMs(uid, sinceMs)))
    return sinceMs === undefined || this.stableAfterMs === 0 ? undefined : sinceMs + this.stableAfterMs
  }

  /** The moment after which all but the holder of a lease go down, unless all who count are reachable by then or a decision has downed somebody. */
  patienceEndsMs(): number | undefined {
    if (this.unstableAfterMs === 0 || this.unstableSinceMs === undefined) return undefined
    return this.unstableSinceMs + this.unstableAfterMs
  }
}

/** Both are ordered by uid. */
function breaksQuiet(before: readonly TimedMember[], members: readonly TimedMember[]): boolean {
  let at = 0
  for (const member of members) {
    const { uid, status, isOver } = member
    if (isOver === true) continue
    while (at < before.length && (before[at] as TimedMember).uid < uid) at++
    const known = before[at]?.uid === uid ? before[at] : undefined
    if (known !== member && known?.status !== status && BREAKS_QUIET.has(status)) return true
  }
  return false
}

/**
 * This node's role as an observer. It tells the transport which peers to watch, records the failure
 * detector's events for them, and writes the resulting suspicions to the replicated state as its own rows.
 */

import { type Env, earliest, nextAfter, type ToldStatus } from '../context/context.js'
import type { Quarantine } from '../leave/quarantine.js'
import type { Address, Uid } from '../model/address.js'
import type { MemberEntry, Row } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { FlapDamping } from './flap-damping.js'
import type { RollCall } from './roll-call.js'

/**
 * If more than this fraction of the watched peers is silent, the cause is a partition and no flap is counted.
 */
const FLAPPING_SHARE_MAX = 0.25

/**
 * Suspicion updates are not rate-limited if the interval would be shorter than this: it would batch nothing.
 */
const TALE_MS_MIN = 20

/**
 * A peer's event loop lag must be this multiple of the local lag to count as a stall. Processes on one
 * overloaded host get unequal shares of it.
 */
const STALL_LAGS = 5
/**
 * Caps that allowance, so that one long local pause does not hide other members' stalls. `PACE.stallLagMs` is
 * added per member.
 */
const LAG_MS_MAX = 10_000

/**
 * A member with fewer observers that are up keeps its previous observers for a while after the rings change.
 */
const OBSERVERS_FEW = 3
/** How long a previous observer keeps watching a member that has few observers after the rings change. */
const HANDOVER_MS = 5000

interface Sighting {
  silent: boolean
  readonly damping: FlapDamping
  /** Flap damping: the peer is heard again, but stays suspected until this time. */
  heldUntilMs: number | undefined
  gone: boolean
  /** When the peer's event loop last ran, according to its heartbeats. Undefined unless it is stalled. */
  stalledSinceMs: number | undefined
  /** The peer has new observers, and this node keeps watching it until this time. */
  handedOverMs: number | undefined
}

/** Why this node suspects a peer that it watches, most severe first. */
export type Sight = 'gone' | 'silent' | 'flapping' | 'stalled'

export class Observation {
  private readonly env: Env
  private readonly quarantine: Quarantine
  private readonly rollCall: RollCall
  private readonly sightings = new Map<Uid, Sighting>()
  private readonly watched = new Map<Uid, Address>()
  /**
   * Rate limits: the earliest time for the next update that adds suspicions, and for one that adds only
   * stalls.
   */
  private nextTaleMs = 0
  private nextStallTaleMs = 0
  /** When to withdraw the suspicions of recovered peers while others are still suspected. */
  private returnsMs: number | undefined
  private wanted: ReadonlySet<Uid> = new Set()
  /** The inputs from which `wanted` was computed. */
  private wantedFor: readonly unknown[] = []
  private told: ToldStatus | undefined

  constructor(env: Env, quarantine: Quarantine, rollCall: RollCall) {
    this.env = env
    this.quarantine = quarantine
    this.rollCall = rollCall
  }

  suspicion(uid: Uid, suspected: boolean, cause: 'silence' | 'gone'): void {
    const sighting = this.sighting(uid)
    if (sighting === undefined) return
    this.noteVerdicts()
    if (!suspected) this.heardAgain(sighting)
    else if (cause === 'gone') sighting.gone = true
    else {
      sighting.silent = true
      // A flap during the hold is invisible to other members, so the hold is long enough: add no penalty.
      const isHeld = this.env.nowMs < (sighting.heldUntilMs ?? Number.NEGATIVE_INFINITY)
      sighting.heldUntilMs = undefined
      if (!isHeld && this.isAlone()) sighting.damping.fall(this.env.nowMs)
    }
  }

  private heardAgain(sighting: Sighting): void {
    const { nowMs, settings } = this.env
    const holdMs = sighting.silent && settings.dampsFlapping ? sighting.damping.holdMs(nowMs) : 0
    if (holdMs > 0) sighting.heldUntilMs = nowMs + holdMs
    sighting.silent = false
    sighting.gone = false
  }

  private noteVerdicts(): void {
    const { told, nowMs } = this.env
    if (told === this.told) return
    this.told = told
    for (const [uid, sighting] of this.sightings)
      if (sighting.damping.told(told.get(uid) === 'unreachable', nowMs)) sighting.heldUntilMs = undefined
  }

  /** Whether so few peers are silent that the fault is theirs, and not a partition or this node's. */
  private isAlone(): boolean {
    let silent = 0
    for (const sighting of this.sightings.values()) if (sighting.silent) silent++
    return silent <= this.sightings.size * FLAPPING_SHARE_MAX
  }

  private isHeld({ heldUntilMs }: Sighting): boolean {
    return heldUntilMs !== undefined && heldUntilMs > this.env.nowMs
  }

  stalled(uid: Uid, stalled: boolean, loopAgeMs: number): void {
    const sighting = this.sighting(uid)
    if (sighting === undefined) return
    sighting.stalledSinceMs = stalled ? this.env.nowMs - loopAgeMs : undefined
  }

  /** Excludes a local pause from the age of peers' stalls, because the pause may have been a clock jump. */
  paused(gapMs: number): void {
    for (const sighting of this.sightings.values()) {
      const { stalledSinceMs } = sighting
      if (stalledSinceMs !== undefined)
        sighting.stalledSinceMs = Math.min(this.env.nowMs, stalledSinceMs + gapMs)
    }
  }

  /** Whether this node's transport reports the peer's process as gone. */
  seesGone(uid: Uid): boolean {
    return this.sightings.get(uid)?.gone ?? false
  }

  /** Returns why this node suspects the peer, or undefined if the peer is healthy or not watched. */
  sees(uid: Uid): Sight | undefined {
    const sighting = this.sightings.get(uid)
    if (sighting === undefined) return undefined
    if (sighting.gone) return 'gone'
    if (sighting.silent) return 'silent'
    if (this.isHeld(sighting)) return 'flapping'
    return sighting.stalledSinceMs === undefined ? undefined : 'stalled'
  }

  /**
   * Starts and stops watches to match the overlay. A suspected peer stays watched until it recovers or is
   * removed.
   */
  reconcileWatches(): void {
    const { env } = this
    const wanted = this.whomToWatch()
    for (const [uid, sighting] of this.sightings) {
      if (wanted.has(uid)) {
        sighting.handedOverMs = undefined
        continue
      }
      const isMember = env.state.living(uid) !== undefined && !this.quarantine.has(uid)
      if (isMember && (this.isAgainst(sighting) || this.isHandingOver(uid, sighting))) continue
      this.watched.delete(uid)
      this.sightings.delete(uid)
      env.emit({ type: 'unwatch', uid })
    }
    for (const uid of wanted) {
      const entry = this.watched.has(uid) ? undefined : env.state.living(uid)
      if (entry === undefined) continue
      this.watched.set(uid, entry.address)
      this.sightings.set(uid, {
        silent: false,
        damping: new FlapDamping(),
        heldUntilMs: undefined,
        gone: false,
        stalledSinceMs: undefined,
        handedOverMs: undefined,
      })
      env.emit({ type: 'watch', uid, address: entry.address })
    }
  }

  /**
   * Whether to keep watching a former subject. Its new observers have no heartbeat history, so they would be
   * much slower to detect a failure just before the change.
   */
  private isHandingOver(uid: Uid, sighting: Sighting): boolean {
    const { env } = this
    if (env.isLarge || !env.isMember) return false
    const isUp = (observer: Uid) => env.state.living(observer)?.status === 'up'
    const areFew = () => env.overlay.observersOf(uid).filter(isUp).length < OBSERVERS_FEW
    sighting.handedOverMs ??= env.nowMs + (areFew() ? HANDOVER_MS : 0)
    return env.nowMs < sighting.handedOverMs
  }

  /** Returns the peers that the overlay assigns to this node; the same set until an input changes. */
  private whomToWatch(): ReadonlySet<Uid> {
    const { env, quarantine } = this
    // If this node is at fault for one-way failures, it hears of its suspects only through other members. It
    // must watch past them to notice when that path fails too.
    const unheard = env.verdicts.culprits.has(env.self) ? env.state.rows.get(env.self) : undefined
    const basis = [env.living(), env.verdicts.status, quarantine.all(), unheard]
    if (basis.every((value, i) => value === this.wantedFor[i])) return this.wanted
    const { status } = env.verdicts
    // Watch past stalled members too, since they report nothing on their subjects. But many stalls mean
    // overloaded hosts, where more links would add load.
    const areFew = status.size <= 2 * env.settings.observersMax
    const isPassed = (uid: Uid): boolean =>
      (areFew ? status.has(uid) : env.isUnreachable(uid)) || (unheard !== undefined && this.accuses(uid))
    const way = areFew || !env.isLarge ? 'watchedBy' : 'watchedInCut'
    const subjects = env.isMember ? env.overlay[way](env.self, isPassed) : []
    const ofZones = env.zoneObservers()?.subjectsOf(env.self) ?? []
    this.wanted = new Set([...subjects, ...ofZones].filter((uid) => !quarantine.has(uid)))
    this.wantedFor = basis
    return this.wanted
  }

  isWatching(uid: Uid): boolean {
    return this.watched.has(uid)
  }

  /**
   * Writes this node's rows if they changed, subject to rate limits. A new suspicion may open a roll call.
   */
  updateRows(): void {
    const { state, self, nowMs } = this.env
    this.noteVerdicts()
    const own = state.rows.get(self)
    const rows = this.ownRows()
    if (sameRows(own?.rows ?? [], rows)) return
    const before = new Map(own?.rows.map((r) => [r.subject, r.status]))
    // A new stall counts too: a stalled member relays no gossip, which may cut other members off.
    const worse = rows.filter(
      ({ subject, status }) => status !== before.get(subject) && before.get(subject) !== 'unreachable',
    )
    if (this.gathersReturns(worse.length === 0 && rows.length > 0)) return
    const areGone = worse.every(({ subject }) => this.sees(subject) === 'gone')
    // Batch the updates: in a partition, every node suspects many peers in quick succession.
    if (!areGone && nowMs < this.nextTaleMs) return
    const isStall = worse.length > 0 && worse.every(({ status }) => status === 'stalled')
    if (isStall && nowMs < this.nextStallTaleMs) return
    if (isStall) this.nextStallTaleMs = nowMs + this.env.pauseMs(PACE.stallTellMs)
    const taleMs = this.env.pauseMs(PACE.taleMs)
    if (!areGone && taleMs >= TALE_MS_MIN) this.nextTaleMs = nowMs + taleMs
    const cause = isStall ? 'stall' : areGone ? 'gone' : 'silence'
    state.putRows({
      rows,
      rollCall: worse.length > 0 ? this.rollCall.open(cause, rows.length) : (own?.rollCall ?? 0),
    })
  }

  /**
   * Whether to delay an update that withdraws only some suspicions. When a partition heals in a large
   * cluster, every node hears its peers again one by one.
   */
  private gathersReturns(areSomeBack: boolean): boolean {
    const { env } = this
    if (areSomeBack && env.isLarge) {
      this.returnsMs ??= env.nowMs + env.pauseMs(PACE.taleMs)
      if (env.nowMs < this.returnsMs) return true
    }
    this.returnsMs = undefined
    return false
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.env
    let deadline = nextAfter(nowMs, nextAfter(nowMs, this.nextTaleMs, this.nextStallTaleMs), this.returnsMs)
    for (const { stalledSinceMs, heldUntilMs, handedOverMs } of this.sightings.values()) {
      deadline = earliest(deadline, nextAfter(nowMs, handedOverMs))
      // A verdict published in this step may end the hold.
      if (heldUntilMs !== undefined && heldUntilMs > nowMs)
        deadline = earliest(deadline, this.told === this.env.told ? heldUntilMs : nowMs)
      if (stalledSinceMs === undefined) continue
      for (const afterMs of [this.stalledAfterMs(), this.env.settings.maxLoopStallMs]) {
        const at = stalledSinceMs + afterMs
        if (at > this.env.nowMs) deadline = earliest(deadline, at)
      }
    }
    return deadline
  }

  private sighting(uid: Uid): Sighting | undefined {
    return this.watched.has(uid) ? this.sightings.get(uid) : undefined
  }

  private accuses(uid: Uid): boolean {
    const sighting = this.sightings.get(uid)
    return sighting !== undefined && this.isAgainst(sighting)
  }

  private isAgainst(sighting: Sighting): boolean {
    const { silent, gone, stalledSinceMs } = sighting
    return silent || gone || stalledSinceMs !== undefined || this.isHeld(sighting)
  }

  private ownRows(): Row[] {
    const rows: Row[] = []
    for (const { uid, reason } of this.quarantine.all()) {
      if (this.env.state.living(uid) === undefined) continue
      rows.push({ subject: uid, status: 'unreachable', quarantine: reason })
    }
    for (const [uid, sighting] of this.sightings) {
      if (!this.isAgainst(sighting)) continue
      const entry = this.env.state.living(uid)
      if (entry === undefined || this.quarantine.has(uid)) continue
      const status = this.judge(entry, sighting)
      if (status !== undefined) rows.push({ subject: uid, status, quarantine: 'none' })
    }
    return rows.sort((a, b) => (a.subject < b.subject ? -1 : 1))
  }

  private judge(entry: MemberEntry, sighting: Sighting): Row['status'] | undefined {
    // A leaving member is expected to close its connections, so only silence counts against it.
    const expected = entry.status === 'leaving' || entry.status === 'exiting'
    if (sighting.silent || (sighting.gone && !expected) || this.isHeld(sighting)) return 'unreachable'
    if (sighting.stalledSinceMs === undefined) return undefined
    // Use the same arithmetic as `nextDeadline`, or rounding could keep the deadline from ever being met.
    const isStalledFor = (ms: number) => this.env.nowMs >= (sighting.stalledSinceMs as number) + ms
    // Liveness: a hung application must not stay a member forever because its native thread sends heartbeats.
    if (isStalledFor(this.env.settings.maxLoopStallMs)) return 'unreachable'
    return isStalledFor(this.stalledAfterMs()) ? 'stalled' : undefined
  }

  /** Returns how long a peer's event loop must be blocked before this node reports it as stalled. */
  private stalledAfterMs(): number {
    const { worstLagMs, settings } = this.env
    const members = this.env.living().length
    const lagMs = Math.min(worstLagMs * STALL_LAGS, LAG_MS_MAX + members * PACE.stallLagMs)
    return Math.min(Math.max(members * PACE.stallMs, lagMs), settings.maxLoopStallMs)
  }
}

function sameRows(a: readonly Row[], b: readonly Row[]): boolean {
  return (
    a.length === b.length &&
    a.every((row, i) => {
      const other = b[i]
      return (
        row.subject === other?.subject && row.status === other.status && row.quarantine === other.quarantine
      )
    })
  )
}

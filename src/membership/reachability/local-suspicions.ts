/**
 * This node's role as an observer. It tells the transport which peers to watch, records the failure
 * detector's events for them, and writes the resulting suspicions to the replicated state as its own rows.
 *
 * A *row* says that one peer is unreachable or stalled. `aggregate.ts` turns all observers' rows into
 * verdicts.
 */

import type { Address, Uid } from '../../base/address.js'
import { type Context, earliest, nextAfter, type PublishedStatus } from '../context/context.js'
import type { MemberEntry, Row } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { FlapDamping } from './flap-damping.js'
import type { Quarantine } from './quarantine.js'
import type { RollCall } from './roll-call.js'
import {
  OBSERVER_HANDOVER_MS,
  STALL_ALLOWANCE_MS_MAX,
  STALL_LAG_FACTOR,
  SUSPICION_BATCH_MS_MIN,
} from './timing.js'

/**
 * If more than this fraction of the watched peers is silent, the cause is a partition and no flap is counted.
 */
const FLAPPING_SHARE_MAX = 0.25

/**
 * A member with fewer observers that are up keeps its previous observers for a while after the rings change.
 */
const OBSERVERS_FEW = 3

interface PeerHealth {
  /** A link has opened or a message has arrived since this node began to watch the peer. */
  wasHeard: boolean
  /** The failure detector misses the peer's heartbeats. */
  silent: boolean
  readonly damping: FlapDamping
  /** When the current silence was counted as a flap, if it was. */
  flapMs: number | undefined
  /** Flap damping: the peer is heard again, but stays suspected until this time. */
  heldUntilMs: number | undefined
  /** The transport reports that the peer's process has ended. */
  gone: boolean
  /** When the peer's event loop last ran, according to its heartbeats. Undefined unless it is stalled. */
  stalledSinceMs: number | undefined
  /** The peer has new observers, and this node keeps watching it until this time. */
  handoverEndsMs: number | undefined
}

/** Why this node suspects a peer that it watches, most severe first. */
export type Sight = 'gone' | 'silent' | 'flapping' | 'stalled'

export class LocalSuspicions {
  private readonly peers = new Map<Uid, PeerHealth>()
  private readonly watched = new Map<Uid, Address>()
  /**
   * Rate limits: the earliest time for the next update that adds suspicions, and for one that adds only
   * stalls.
   */
  private nextUpdateMs = 0
  private nextStallUpdateMs = 0
  /** When to withdraw the suspicions of recovered peers while others are still suspected. */
  private recoveriesDueMs: number | undefined
  /** A peer may have a running timer. While this is false, no step needs to look at the peers. */
  private mayHaveTimers = false
  /** The stalls that were due to be reported at the last call of `takeStallChange`. */
  private dueStalls = ''
  private wanted: ReadonlySet<Uid> = new Set()
  /** The inputs from which `wanted` was computed. */
  private wantedFor: readonly unknown[] = []
  private publishedStatus: PublishedStatus | undefined

  /** `isFollowed` says whether this node relies on the peer's link for gossip. */
  constructor(
    private readonly context: Context,
    private readonly quarantine: Quarantine,
    private readonly rollCall: RollCall,
    private readonly isFollowed: (uid: Uid) => boolean = () => false,
  ) {}

  suspicion(uid: Uid, suspected: boolean, cause: 'silence' | 'gone'): void {
    const health = this.health(uid)
    if (health === undefined) return
    this.noteVerdicts()
    if (!suspected) this.heardAgain(health)
    else if (cause === 'gone') health.gone = true
    else {
      health.silent = true
      // A flap during the hold is invisible to other members, so the hold is long enough: add no penalty.
      const isHeld = this.context.nowMs < (health.heldUntilMs ?? Number.NEGATIVE_INFINITY)
      health.heldUntilMs = undefined
      if (!this.areFewSilent()) this.retractFlaps()
      else if (!isHeld) {
        health.flapMs = this.context.nowMs
        health.damping.recordFlap(health.flapMs)
      }
    }
  }

  /** The peers behind a partition fall silent one by one, so the first few were counted as flapping. */
  private retractFlaps(): void {
    for (const health of this.peers.values()) {
      if (health.flapMs !== undefined) health.damping.retractFlap(health.flapMs)
      health.flapMs = undefined
    }
  }

  private heardAgain(health: PeerHealth): void {
    const { nowMs, settings } = this.context
    const holdMs = health.silent && settings.dampsFlapping ? health.damping.holdMs(nowMs) : 0
    if (holdMs > 0) health.heldUntilMs = nowMs + holdMs
    health.flapMs = undefined
    health.silent = false
    health.gone = false
  }

  private noteVerdicts(): void {
    const { publishedStatus, nowMs } = this.context
    if (publishedStatus === this.publishedStatus) return
    this.publishedStatus = publishedStatus
    for (const [uid, health] of this.peers)
      if (health.damping.recordVerdict(publishedStatus.get(uid) === 'unreachable', nowMs))
        health.heldUntilMs = undefined
  }

  /** Whether so few peers are silent that the fault is theirs, and not a partition or this node's. */
  private areFewSilent(): boolean {
    let silent = 0
    for (const health of this.peers.values()) if (health.silent) silent++
    return silent <= this.peers.size * FLAPPING_SHARE_MAX
  }

  private isHeld({ heldUntilMs }: PeerHealth): boolean {
    return heldUntilMs !== undefined && heldUntilMs > this.context.nowMs
  }

  stalled(uid: Uid, stalled: boolean, loopAgeMs: number): void {
    const health = this.health(uid)
    if (health === undefined) return
    health.stalledSinceMs = stalled ? this.context.nowMs - loopAgeMs : undefined
  }

  /** Whether a stall has become long enough to be reported since the last call, or such a stall has ended. */
  takeStallChange(): boolean {
    if (!this.mayHaveTimers) return false
    const before = this.dueStalls
    this.dueStalls = ''
    for (const [uid, health] of this.peers) {
      const status = this.stallStatusOf(health)
      if (status !== undefined) this.dueStalls += uid + status
    }
    return this.dueStalls !== before
  }

  /** Excludes a local pause from the age of peers' stalls, because the pause may have been a clock jump. */
  paused(gapMs: number): void {
    for (const health of this.peers.values()) {
      const { stalledSinceMs } = health
      if (stalledSinceMs !== undefined)
        health.stalledSinceMs = Math.min(this.context.nowMs, stalledSinceMs + gapMs)
    }
  }

  /** Whether this node's transport reports the peer's process as gone. */
  seesGone(uid: Uid): boolean {
    return this.peers.get(uid)?.gone ?? false
  }

  /** Returns why this node suspects the peer, or undefined if the peer is healthy or not watched. */
  suspicionOf(uid: Uid): Sight | undefined {
    const health = this.peers.get(uid)
    if (health === undefined) return undefined
    if (health.gone) return 'gone'
    if (health.silent) return 'silent'
    if (this.isHeld(health)) return 'flapping'
    return health.stalledSinceMs === undefined ? undefined : 'stalled'
  }

  /**
   * Starts and stops watches to match the overlay. A suspected peer stays watched until it recovers or is
   * removed.
   */
  reconcileWatches(): void {
    const { context } = this
    const wanted = this.subjectsToWatch()
    for (const [uid, health] of this.peers) {
      if (wanted.has(uid)) {
        health.handoverEndsMs = undefined
        continue
      }
      const isMember = context.state.currentMember(uid) !== undefined && !this.quarantine.has(uid)
      if (isMember && (this.isSuspected(health) || this.isHandingOver(uid, health))) continue
      this.watched.delete(uid)
      this.peers.delete(uid)
      context.emit({ type: 'unwatch', uid })
    }
    for (const uid of wanted) {
      const entry = this.watched.has(uid) ? undefined : context.state.currentMember(uid)
      if (entry === undefined) continue
      this.watched.set(uid, entry.address)
      this.peers.set(uid, {
        wasHeard: false,
        silent: false,
        damping: new FlapDamping(),
        flapMs: undefined,
        heldUntilMs: undefined,
        gone: false,
        stalledSinceMs: undefined,
        handoverEndsMs: undefined,
      })
      context.emit({ type: 'watch', uid, address: entry.address })
    }
  }

  /**
   * Whether to keep watching a former subject. Its new observers have no heartbeat history, so they would be
   * much slower to detect a failure just before the change.
   */
  private isHandingOver(uid: Uid, health: PeerHealth): boolean {
    const { context } = this
    if (!context.isMember) return false
    // The watch keeps the link open until a new parent in the gossip tree has taken over.
    if (context.isLarge) return this.isFollowed(uid)
    const isUp = (observer: Uid) => context.state.currentMember(observer)?.status === 'up'
    const areFew = () => context.overlay.observersOf(uid).filter(isUp).length < OBSERVERS_FEW
    this.mayHaveTimers = true
    health.handoverEndsMs ??= context.nowMs + (areFew() ? OBSERVER_HANDOVER_MS : 0)
    return context.nowMs < health.handoverEndsMs
  }

  /** Returns the peers that the overlay assigns to this node; the same set until an input changes. */
  private subjectsToWatch(): ReadonlySet<Uid> {
    const { context, quarantine } = this
    // If this node is at fault for one-way failures, it hears of its suspects only through other members. It
    // must watch past them to notice when that path fails too.
    const rowsIfFaulty = context.verdicts.faulty.has(context.self)
      ? context.state.rows.get(context.self)
      : undefined
    const basis = [context.currentMembers(), context.verdicts.status, quarantine.all(), rowsIfFaulty]
    if (basis.every((value, i) => value === this.wantedFor[i])) return this.wanted
    const { status } = context.verdicts
    // Watch past stalled members too, since they report nothing on their subjects. But many stalls mean
    // overloaded hosts, where more links would add load.
    const areFew = status.size <= 2 * context.settings.observersMax
    const isSkipped = (uid: Uid): boolean =>
      (areFew ? status.has(uid) : context.isUnreachable(uid)) ||
      (rowsIfFaulty !== undefined && this.suspects(uid))
    const method = areFew || !context.isLarge ? 'watchedBy' : 'watchedInPartition'
    const subjects = context.isMember ? context.overlay[method](context.self, isSkipped) : []
    const ofZones = context.zoneObservers()?.subjectsOf(context.self) ?? []
    this.wanted = new Set([...subjects, ...ofZones].filter((uid) => !quarantine.has(uid)))
    this.wantedFor = basis
    return this.wanted
  }

  /** Whether this node watches and hears the peer, and the peer's event loop does not lag much more than its own. */
  isResponsive(uid: Uid): boolean {
    const health = this.peers.get(uid)
    if (health === undefined || health.silent || health.gone || this.isHeld(health)) return false
    const { nowMs, worstLagMs } = this.context
    return nowMs - (health.stalledSinceMs ?? nowMs) <= worstLagMs * STALL_LAG_FACTOR
  }

  /** The peers whose heartbeats are missing, even if no row says so yet. */
  silentPeers(): readonly Uid[] {
    return [...this.peers].flatMap(([uid, { silent }]) => (silent ? uid : []))
  }

  heard(uid: Uid): void {
    const health = this.peers.get(uid)
    if (health !== undefined) health.wasHeard = true
  }

  hasHeard(uid: Uid): boolean {
    return this.peers.get(uid)?.wasHeard ?? false
  }

  isWatching(uid: Uid): boolean {
    return this.watched.has(uid)
  }

  /**
   * Writes this node's rows if they changed, subject to rate limits. A new suspicion may open a roll call.
   */
  updateRows(): void {
    const { state, self, nowMs } = this.context
    this.noteVerdicts()
    const own = state.rows.get(self)
    const rows = this.ownRows()
    if (sameRows(own?.rows ?? [], rows)) return
    const before = new Map(own?.rows.map((r) => [r.subject, r.status]))
    // A new stall counts too: a stalled member relays no gossip, which may cut other members off.
    const worsened = rows.filter(
      ({ subject, status }) => status !== before.get(subject) && before.get(subject) !== 'unreachable',
    )
    if (this.batchesRecoveries(worsened.length === 0 && rows.length > 0)) return
    const areGone = worsened.every(({ subject }) => this.suspicionOf(subject) === 'gone')
    // Batch the updates: in a partition, every node suspects many peers in quick succession.
    if (!areGone && nowMs < this.nextUpdateMs) return
    const isStall = worsened.length > 0 && worsened.every(({ status }) => status === 'stalled')
    if (isStall && nowMs < this.nextStallUpdateMs) return
    if (isStall) this.nextStallUpdateMs = nowMs + this.context.scaledDelayMs(PACE.stallUpdateMs)
    const intervalMs = this.context.scaledDelayMs(PACE.suspicionUpdateMs)
    if (!areGone && intervalMs >= SUSPICION_BATCH_MS_MIN) this.nextUpdateMs = nowMs + intervalMs
    const cause = isStall ? 'stall' : areGone ? 'gone' : 'silence'
    state.putRows({
      rows,
      rollCall: worsened.length > 0 ? this.rollCall.open(cause, rows.length) : (own?.rollCall ?? 0),
    })
  }

  /**
   * Whether to delay an update that withdraws only some suspicions. When a partition heals in a large
   * cluster, every node hears its peers again one by one.
   */
  private batchesRecoveries(isPartialRecovery: boolean): boolean {
    const { context } = this
    if (isPartialRecovery && context.isLarge) {
      this.recoveriesDueMs ??= context.nowMs + context.scaledDelayMs(PACE.suspicionUpdateMs)
      if (context.nowMs < this.recoveriesDueMs) return true
    }
    this.recoveriesDueMs = undefined
    return false
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    let deadline = nextAfter(
      nowMs,
      nextAfter(nowMs, this.nextUpdateMs, this.nextStallUpdateMs),
      this.recoveriesDueMs,
    )
    if (!this.mayHaveTimers) return deadline
    this.mayHaveTimers = this.dueStalls !== ''
    for (const { stalledSinceMs, heldUntilMs, handoverEndsMs } of this.peers.values()) {
      this.mayHaveTimers ||= (stalledSinceMs ?? heldUntilMs ?? handoverEndsMs) !== undefined
      deadline = earliest(deadline, nextAfter(nowMs, handoverEndsMs))
      // A verdict published in this step may end the hold.
      if (heldUntilMs !== undefined && heldUntilMs > nowMs)
        deadline = earliest(
          deadline,
          this.publishedStatus === this.context.publishedStatus ? heldUntilMs : nowMs,
        )
      if (stalledSinceMs === undefined) continue
      for (const afterMs of [this.stalledAfterMs(), this.context.settings.maxLoopStallMs]) {
        const at = stalledSinceMs + afterMs
        if (at > this.context.nowMs) deadline = earliest(deadline, at)
      }
    }
    return deadline
  }

  private health(uid: Uid): PeerHealth | undefined {
    this.mayHaveTimers = true
    return this.watched.has(uid) ? this.peers.get(uid) : undefined
  }

  private suspects(uid: Uid): boolean {
    const health = this.peers.get(uid)
    return health !== undefined && this.isSuspected(health)
  }

  private isSuspected(health: PeerHealth): boolean {
    const { silent, gone, stalledSinceMs } = health
    return silent || gone || stalledSinceMs !== undefined || this.isHeld(health)
  }

  private ownRows(): Row[] {
    const rows: Row[] = []
    for (const { uid, reason } of this.quarantine.all()) {
      if (this.context.state.currentMember(uid) === undefined) continue
      rows.push({ subject: uid, status: 'unreachable', quarantine: reason })
    }
    for (const [uid, health] of this.peers) {
      if (!this.isSuspected(health)) continue
      const entry = this.context.state.currentMember(uid)
      if (entry === undefined || this.quarantine.has(uid)) continue
      const status = this.rowStatusOf(entry, health)
      if (status !== undefined) rows.push({ subject: uid, status, quarantine: 'none' })
    }
    return rows.sort((a, b) => (a.subject < b.subject ? -1 : 1))
  }

  private rowStatusOf(entry: MemberEntry, health: PeerHealth): Row['status'] | undefined {
    // A leaving member is expected to close its connections, so only silence counts against it.
    const expected = entry.status === 'leaving' || entry.status === 'exiting'
    if (health.silent || (health.gone && !expected) || this.isHeld(health)) return 'unreachable'
    return this.stallStatusOf(health)
  }

  private stallStatusOf(health: PeerHealth): Row['status'] | undefined {
    if (health.stalledSinceMs === undefined) return undefined
    // Use the same arithmetic as `nextDeadline`, or rounding could keep the deadline from ever being met.
    const isStalledFor = (ms: number) => this.context.nowMs >= (health.stalledSinceMs as number) + ms
    // Liveness: a hung application must not stay a member forever because its native thread sends heartbeats.
    if (isStalledFor(this.context.settings.maxLoopStallMs)) return 'unreachable'
    return isStalledFor(this.stalledAfterMs()) ? 'stalled' : undefined
  }

  /** Returns how long a peer's event loop must be blocked before this node reports it as stalled. */
  private stalledAfterMs(): number {
    const { worstLagMs, settings } = this.context
    const members = this.context.currentMembers().length
    const lagMs = Math.min(worstLagMs * STALL_LAG_FACTOR, STALL_ALLOWANCE_MS_MAX + members * PACE.stallLagMs)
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

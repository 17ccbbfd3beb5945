/**
 * What this node sees for itself: the peers it watches, the transport's verdicts on them, and its own rows made of these.
 */

import { type Env, earliest, nextAfter, type ToldStatus } from '../context/context.js'
import type { Quarantine } from '../leave/quarantine.js'
import type { Address, Uid } from '../model/address.js'
import type { MemberEntry, Row } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { FlapDamping } from './flap-damping.js'
import type { RollCall } from './roll-call.js'

/** Of the peers that are watched, at most so large a share may be silent for it to be their own fault: else it is a cut. */
const FLAPPING_SHARE_MAX = 0.25

/** A shorter pause between two tales gathers nothing. */
const TALE_MS_MIN = 20

/** Another loop has to be so many times as late as this one before it is told of: processes of one machine get unequal shares of it. */
const STALL_LAGS = 5
/** But this node may have stood still once, for long, where others do now. Longer in a large cluster, where all are late together. */
const LAG_MS_MAX = 10_000

/** With fewer observers that are up a member is still watched by those that it had before the rings changed, for so long. */
const OBSERVERS_FEW = 3
const HANDOVER_MS = 5000

interface Sighting {
  silent: boolean
  readonly damping: FlapDamping
  /** Heard again after one fall too many: it counts as reachable if it is still heard then. */
  heldUntilMs: number | undefined
  gone: boolean
  /** When the peer's loop last turned, by its own beats; undefined while it turns. */
  stalledSinceMs: number | undefined
  /** Others watch it now, and this node beside them until then. */
  handedOverMs: number | undefined
}

/** What this node holds against a peer that it watches, the gravest first. */
export type Sight = 'gone' | 'silent' | 'flapping' | 'stalled'

export class Observation {
  private readonly env: Env
  private readonly quarantine: Quarantine
  private readonly rollCall: RollCall
  private readonly sightings = new Map<Uid, Sighting>()
  private readonly watched = new Map<Uid, Address>()
  /** When this node may next tell of more that it holds against others; and when of stalled loops alone. */
  private nextTaleMs = 0
  private nextStallTaleMs = 0
  /** When it tells of those that it hears again, though others are still missing. */
  private returnsMs: number | undefined
  private wanted: ReadonlySet<Uid> = new Set()
  /** What `wanted` was made from. */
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
      // A fall that nobody else notices shows that the hold is long enough.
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

  /** Whether so few are silent that it is about them, not about a cut or about this node. */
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

  /** A pause of this process may be a jump of its clock. It adds to no stall, until the transport tells its age anew. */
  paused(gapMs: number): void {
    for (const sighting of this.sightings.values()) {
      const { stalledSinceMs } = sighting
      if (stalledSinceMs !== undefined)
        sighting.stalledSinceMs = Math.min(this.env.nowMs, stalledSinceMs + gapMs)
    }
  }

  /** True while this node itself holds the process of `uid` for gone. */
  seesGone(uid: Uid): boolean {
    return this.sightings.get(uid)?.gone ?? false
  }

  /** Undefined for a peer that is heard, or not watched. */
  sees(uid: Uid): Sight | undefined {
    const sighting = this.sightings.get(uid)
    if (sighting === undefined) return undefined
    if (sighting.gone) return 'gone'
    if (sighting.silent) return 'silent'
    if (this.isHeld(sighting)) return 'flapping'
    return sighting.stalledSinceMs === undefined ? undefined : 'stalled'
  }

  /** Watches whom the overlay says, and goes on watching whom it accuses until they are heard or removed. */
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

  /** A new observer has never heard its subject, and takes far longer to miss one that fell silent just before. */
  private isHandingOver(uid: Uid, sighting: Sighting): boolean {
    const { env } = this
    if (env.isLarge || !env.isMember) return false
    const isUp = (observer: Uid) => env.state.living(observer)?.status === 'up'
    const areFew = () => env.overlay.observersOf(uid).filter(isUp).length < OBSERVERS_FEW
    sighting.handedOverMs ??= env.nowMs + (areFew() ? HANDOVER_MS : 0)
    return env.nowMs < sighting.handedOverMs
  }

  /** By the overlay; the same set until something changes that it depends on. */
  private whomToWatch(): ReadonlySet<Uid> {
    const { env, quarantine } = this
    // Whoever is at fault for its bad links takes their other ends for reachable, and hears of them through others: it has to notice when that ends.
    const unheard = env.verdicts.culprits.has(env.self) ? env.state.rows.get(env.self) : undefined
    const basis = [env.living(), env.verdicts.status, quarantine.all(), unheard]
    if (basis.every((value, i) => value === this.wantedFor[i])) return this.wanted
    const { status } = env.verdicts
    // A stalled member tells nothing of those that it watches. Where many are stalled machines are short of time, and more links would cost more.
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

  /** Publishes own rows when they have changed; a new suspicion opens a roll call. */
  updateRows(): void {
    const { state, self, nowMs } = this.env
    this.noteVerdicts()
    const own = state.rows.get(self)
    const rows = this.ownRows()
    if (sameRows(own?.rows ?? [], rows)) return
    const before = new Map(own?.rows.map((r) => [r.subject, r.status]))
    // A stalled member passes nothing on: whoever was heard through it only may be silent now.
    const worse = rows.filter(
      ({ subject, status }) => status !== before.get(subject) && before.get(subject) !== 'unreachable',
    )
    if (this.gathersReturns(worse.length === 0 && rows.length > 0)) return
    const areGone = worse.every(({ subject }) => this.sees(subject) === 'gone')
    // In a cut half of the peers fall silent one after the other, at every node: each tells of them in a few lots.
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

  /** When a cut heals its peers are heard one after the other, at every node: each tells of them when all are back, or in a few lots. */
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
      // What was told in this step may end the hold.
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
    // A process that goes away on purpose is not missing: only its silence counts.
    const expected = entry.status === 'leaving' || entry.status === 'exiting'
    if (sighting.silent || (sighting.gone && !expected) || this.isHeld(sighting)) return 'unreachable'
    if (sighting.stalledSinceMs === undefined) return undefined
    // Reckoned as the deadline is, or a rounding error keeps it from ever being met.
    const isStalledFor = (ms: number) => this.env.nowMs >= (sighting.stalledSinceMs as number) + ms
    // A dead application must not live for ever behind a native thread that answers.
    if (isStalledFor(this.env.settings.maxLoopStallMs)) return 'unreachable'
    return isStalledFor(this.stalledAfterMs()) ? 'stalled' : undefined
  }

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

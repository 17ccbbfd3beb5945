/**
 * What the parts of one machine share during a step: the state, the verdicts on reachability, the time of the
 * step and the list of effects. Parts talk through it and through explicit calls of the machine, never to each other's insides.
 */

import { DialLog } from '../founding/dial-log.js'
import type { Address, Uid } from '../model/address.js'
import type { Effect, NextIncarnation } from '../model/machine-io.js'
import type {
  ClusterEvent,
  DropReason,
  MemberEntry,
  MemberStatus,
  Message,
  RowStatus,
  TerminationReason,
} from '../model/model.js'
import { LARGE_FROM_MEMBERS, PACE } from '../model/pacing.js'
import type { MachineSettings } from '../model/settings.js'
import { Overlay } from '../overlay/overlay.js'
import { type ZoneObservers, zoneObserversOf } from '../overlay/zone-observers.js'
import { Agreement } from '../quorum/voting-members.js'
import type { Verdicts } from '../reachability/aggregate.js'
import { type Census, type Counted, countMembers } from '../state/member-counts.js'
import { ReplicatedState } from '../state/replicated-state.js'
import { Dates } from './cluster-date.js'
import { Calls } from './dial-targets.js'
import { Chronicle } from './status-times.js'

const ENTERING: ReadonlySet<MemberStatus> = new Set(['joining', 'weaklyUp', 'up'])

/** After the first turn that was late for it. */
const PAUSE_NOTICED_MS = 1000

const LAG_HALF_LIFE_MS = 5000

/** Where turns come so late, pauses are twice as long. */
const SLOW_LAG_MS = 500

/** Where turns come late, so many go by between two looks at many accusations: gossip makes a hop in each. */
const TURNS_A_LOOK = 2

/** Of the shortest time of the strategy: both sides of a cut have to know of it long before either decides. */
const PATIENCE_SHARE = 0.25
const PATIENCE_MS_MAX = 6000

/** Whom users are told not to be reachable. */
export type ToldStatus = ReadonlyMap<Uid, Exclude<RowStatus, 'reachable'>>

export class Env {
  readonly settings: MachineSettings
  readonly state: ReplicatedState
  readonly agreement: Agreement
  readonly overlay: Overlay
  readonly chronicle: Chronicle
  readonly dials: DialLog
  readonly dates = new Dates()
  readonly calls = new Calls((effect) => this.emit(effect))
  /** Where this node joined, or is to join. */
  seeds: readonly Address[]
  /** Monotonic milliseconds of the step under way. */
  nowMs = 0
  /**
   * By how much the latest of this node's turns came late; half as much after each `LAG_HALF_LIFE_MS`. On a machine that has too much to do all loops
   * are late, and talk of it makes them later.
   */
  worstLagMs = 0
  /** The last turn that was later than those before it. */
  private latest: { readonly atMs: number; readonly lagMs: number; readonly beforeMs: number } | undefined
  verdicts: Verdicts = { confirmed: new Set(), status: new Map(), culprits: new Set(), isOpen: false }
  /** Whom users are told not to be reachable: the verdicts, once a cut is whole. */
  told: ToldStatus = new Map()
  ended = false
  private effects: Effect[] = []
  private hasFormed = false
  private formedVersion = -1
  private counted: Counted = countMembers([])
  private countedVersion = -1

  constructor(settings: MachineSettings) {
    this.settings = settings
    this.seeds = settings.seeds
    this.dials = new DialLog(settings.self.address)
    this.state = new ReplicatedState(settings.self.uid)
    this.agreement = new Agreement(this.state, settings.downing)
    this.chronicle = new Chronicle(this.state.seats)
    this.overlay = new Overlay(settings.observersMax)
  }

  get self(): Uid {
    return this.settings.self.uid
  }

  /** This node's own entry; undefined until it is a member. */
  get selfEntry(): MemberEntry | undefined {
    return this.state.members.get(this.self)
  }

  /** True between admission and the end of this membership. */
  get isMember(): boolean {
    const entry = this.selfEntry
    return entry !== undefined && entry.status !== 'removed'
  }

  /** Begins a step; it was due by `deadline`. A batch that came before that tells nothing. */
  beginStep(nowMs: number, deadline: number | undefined): void {
    if (this.worstLagMs > 0) this.worstLagMs *= 0.5 ** ((nowMs - this.nowMs) / LAG_HALF_LIFE_MS)
    this.nowMs = nowMs
    const lagMs = deadline === undefined ? 0 : nowMs - deadline
    if (lagMs <= this.worstLagMs) return
    this.latest = { atMs: nowMs, lagMs, beforeMs: this.worstLagMs }
    this.worstLagMs = lagMs
  }

  /** The whole process stood still, or its clock jumped, as has just come to light: the turn that was late for it did not lack time. */
  excuseLag(gapMs: number): void {
    if (this.latest === undefined || this.nowMs > this.latest.atMs + PAUSE_NOTICED_MS) return
    this.worstLagMs = Math.max(this.latest.beforeMs, this.latest.lagMs - gapMs)
    this.latest = undefined
  }

  /**
   * A pause of so many milliseconds for each member, and a longer one where this node's turns come late. What concerns everybody then comes less
   * often: else it makes more work than gets done, for good.
   */
  pauseMs(eachMs: number): number {
    return this.living().length * eachMs * (1 + this.worstLagMs / SLOW_LAG_MS)
  }

  /** A cut through a large cluster makes thousands of accusations, and most rules read them all whenever one changes. */
  rowsPauseMs(): number {
    const { rowCount } = this.state
    if (rowCount === 0 || !this.isLarge) return 0
    const turnsMs = Math.min(1, rowCount / this.living().length) * TURNS_A_LOOK * this.worstLagMs
    return this.withinPatience(rowCount * PACE.rowMs + turnsMs)
  }

  /** No more of it than finding out about a cut may be put off. */
  withinPatience(waitMs: number): number {
    const { stableAfterMs, downRemovalMarginMs, downAllWhenUnstableMs } = this.settings.downing
    const times = [stableAfterMs, downRemovalMarginMs ?? 0, downAllWhenUnstableMs ?? 0].filter((ms) => ms > 0)
    return Math.min(waitMs, PATIENCE_MS_MAX, Math.min(...times) * PATIENCE_SHARE)
  }

  /** Living members, ordered by uid: a defined order for everything that iterates. The same array until one changes. */
  living(): readonly MemberEntry[] {
    const { membersVersion } = this.state
    if (this.countedVersion !== membersVersion) {
      this.countedVersion = membersVersion
      this.counted = countMembers(this.state.members.values().filter((m) => m.status !== 'removed'))
    }
    return this.counted.members
  }

  get isLarge(): boolean {
    return this.living().length >= LARGE_FROM_MEMBERS
  }

  /** Of the living members. */
  census(): Census {
    this.living()
    return this.counted.census
  }

  /** Undefined unless all members have a zone, and not all the same. */
  zoneObservers(): ZoneObservers | undefined {
    const { zoned, zones, uids } = this.census()
    if (zones < 2 || zoned < uids.length) return undefined
    this.overlay.update(uids)
    return zoneObserversOf(this.living(), this.overlay.topology)
  }

  /** How many living members are so. */
  count(...statuses: readonly MemberStatus[]): number {
    const { counts } = this.census()
    let sum = 0
    for (const status of statuses) sum += counts.get(status) ?? 0
    return sum
  }

  /** True once anybody has ever come up here. */
  get formed(): boolean {
    const { membersVersion, members } = this.state
    if (!this.hasFormed && this.formedVersion !== membersVersion) {
      this.formedVersion = membersVersion
      this.hasFormed = members.values().some((m) => m.upNumber > 0)
    }
    return this.hasFormed
  }

  /** Whether these are as many as the first members are to be, in all and of each role. */
  isEnough(members: readonly Pick<MemberEntry, 'status' | 'roles' | 'uid'>[]): boolean {
    const { minMembers, minMembersByRole } = this.settings
    const here = members.filter((m) => ENTERING.has(m.status) && !this.isUnreachable(m.uid))
    const ofRole = (role: string): number => here.filter((m) => m.roles.includes(role)).length
    return (
      here.length >= minMembers &&
      Object.entries(minMembersByRole).every(([role, count]) => ofRole(role) >= count)
    )
  }

  isUnreachable(uid: Uid): boolean {
    const { status } = this.verdicts
    return status.size > 0 && status.get(uid) === 'unreachable'
  }

  emit(effect: Effect): void {
    this.effects.push(effect)
  }

  send(to: Uid, message: Message): void {
    this.effects.push({ type: 'send', to, message })
  }

  publish(event: ClusterEvent): void {
    this.chronicle.note(event, this.nowMs)
    this.effects.push({ type: 'publish', event })
  }

  drop(from: Uid, reason: DropReason): void {
    this.publish({ type: 'messageDropped', from, reason })
  }

  /** This node's membership is over; no input is looked at any more. */
  end(reason: TerminationReason, detail: string, next?: NextIncarnation): void {
    if (this.ended) return
    this.ended = true
    this.emit(
      next === undefined
        ? { type: 'terminate', reason, detail }
        : { type: 'terminate', reason, detail, next },
    )
  }

  takeEffects(): readonly Effect[] {
    const taken = this.effects
    this.effects = []
    return taken
  }
}

/** The earliest of several deadlines; undefined when there is none. */
export function earliest(...deadlines: readonly (number | undefined)[]): number | undefined {
  let first: number | undefined
  for (const at of deadlines) {
    if (at !== undefined && (first === undefined || at < first)) first = at
  }
  return first
}

/** The earlier of those that are still to come. */
export function nextAfter(nowMs: number, one: number | undefined, other?: number): number | undefined {
  const isAhead = other !== undefined && other > nowMs
  if (one === undefined || one <= nowMs) return isAhead ? other : undefined
  return isAhead && other < one ? other : one
}

/**
 * What the components of one machine share: the replicated state, the reachability verdicts, the time of the
 * step and the list of effects. A component takes the narrowest of three types, which shows what it can do:
 * - `ReadonlyContext`: read.
 * - `EffectContext`: also send messages, publish events and dial.
 * - `Context`: also change shared state and terminate the node.
 */
import { type Address, lastUidOf, startOf, type Uid } from '../../base/address.js'
import { SlotMap } from '../collections/slot-map.js'
import type { Slots } from '../collections/slots.js'
import type { Effect, NextIncarnation } from '../model/machine-io.js'
import type { Message } from '../model/messages.js'
import type {
  ClusterEvent,
  DropReason,
  Member,
  MemberEntry,
  MemberStatus,
  ReportedDate,
  RowStatus,
  TerminationReason,
} from '../model/model.js'
import { BACKLOG_MS, PACE } from '../model/pacing.js'
import type { MachineSettings } from '../model/settings.js'
import { sizesOf } from '../model/size-thresholds.js'
import { Overlay } from '../overlay/overlay.js'
import { type ZoneObservers, zoneObserversOf } from '../overlay/zone-observers.js'
import { stepRulesOf } from '../quorum/step-rules.js'
import { VotingMembers } from '../quorum/voting-members.js'
import type { MemberCounts } from '../state/member-counts.js'
import type { ReadonlyState } from '../state/readonly-state.js'
import { ReplicatedState } from '../state/replicated-state.js'
import { WorkCounts } from '../work-counts.js'
import { DialLog } from './dial-log.js'
import { DialTargets } from './dial-targets.js'
import type { Verdicts } from './verdicts.js'

// Timing constants for measuring event loop lag, and for the delays that depend on it.

/** The report of a process pause is queued with the other inputs, so it follows the late step this soon. */
const PAUSE_NOTICED_MS = BACKLOG_MS

/** Half-life of the measured event loop lag. */
const LAG_HALF_LIFE_MS = 5000

/** At this event loop lag, size-dependent delays double. */
const SLOW_LAG_MS = 500

/**
 * With many suspicions, a lagging node lets this many event loop turns pass between evaluations. Gossip
 * advances one hop in each.
 */
const TURNS_PER_EVALUATION = 2

/**
 * Limits on any delay of partition detection: this fraction of the strategy's shortest timeout, and a fixed
 * maximum.
 */
const DETECTION_DELAY_SHARE = 0.25
const DETECTION_DELAY_MS_MAX = 6000

const ENTERING: ReadonlySet<MemberStatus> = new Set(['joining', 'weaklyUp', 'up'])

/** The members published to users as stalled or unreachable. */
export type PublishedStatus = ReadonlyMap<Uid, Exclude<RowStatus, 'reachable'>>

type Queries =
  | 'settings'
  | 'seeds'
  | 'self'
  | 'selfEntry'
  | 'isMember'
  | 'ended'
  | 'formed'
  | 'nowMs'
  | 'worstLagMs'
  | 'scaledDelayMs'
  | 'suspicionsDelayMs'
  | 'capDetectionDelay'
  | 'currentMembers'
  | 'isLarge'
  | 'count'
  | 'memberCounts'
  | 'hasMinMembers'
  | 'zoneObservers'
  | 'verdicts'
  | 'publishedStatus'
  | 'isUnreachable'
  | 'isPresent'
  | 'hasPresentQuorum'
  | 'digestMessage'

/** The context of a component that only reads the shared state. */
export interface ReadonlyContext extends Readonly<Pick<Context, Queries>> {
  readonly state: ReadonlyState
  readonly overlay: Omit<Overlay, 'update'>
  readonly statusTimes: Pick<StatusTimes, 'of'>
  readonly voters: Readonly<
    Pick<
      VotingMembers,
      | 'version'
      | 'rules'
      | 'hasQuorumSteps'
      | 'needsWitnesses'
      | 'view'
      | 'counting'
      | 'counted'
      | 'countedAmong'
      | 'counts'
      | 'hasQuorum'
      | 'tally'
      | 'isOver'
      | 'isRestarted'
    >
  >
}

/** The context of a component that emits effects, but leaves the replicated state and the verdicts alone. */
export type EffectContext = ReadonlyContext &
  Pick<Context, 'emit' | 'send' | 'publish' | 'drop' | 'dialTargets'>

export class Context {
  readonly state: ReplicatedState
  readonly work = new WorkCounts()
  readonly voters: VotingMembers
  readonly overlay: Overlay
  readonly statusTimes: StatusTimes
  readonly dials: DialLog
  readonly dates = new ClusterDate()
  readonly dialTargets = new DialTargets((effect) => this.emit(effect))
  /** The seeds through which this node joins. */
  seeds: readonly Address[]
  /** The monotonic time of the current step. */
  nowMs = 0
  /**
   * Recent peak event loop lag, which halves every `LAG_HALF_LIFE_MS`. Components back off as it grows,
   * because protocol traffic makes an overloaded host worse.
   */
  worstLagMs = 0
  /** The last step that raised `worstLagMs`. */
  private lastLagPeak:
    | { readonly atMs: number; readonly lagMs: number; readonly beforeMs: number }
    | undefined
  /** The reachability verdicts that the rules use. Only `VerdictCache` writes them. */
  verdicts: Verdicts = { confirmed: new Set(), status: new Map(), faulty: new Set(), isProvisional: false }
  /** The reachability that users see: the verdicts, delayed by `PartitionBatching`. */
  publishedStatus: PublishedStatus = new Map()
  ended = false
  private effects: Effect[] = []
  private hasFormed = false
  private formedVersion = -1
  private presentCount:
    | { readonly version: number; readonly status: object; readonly hasQuorum: boolean }
    | undefined

  constructor(readonly settings: MachineSettings) {
    this.seeds = settings.seeds
    this.dials = new DialLog(settings.self.address)
    this.state = new ReplicatedState(settings.self.uid, sizesOf(settings).largeFromMembers)
    this.voters = new VotingMembers(this.state, settings.downing, stepRulesOf(settings))
    this.statusTimes = new StatusTimes(this.state.slots)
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

  /** Sets the time of a new step, and measures lag as the time by which it missed `deadline`. */
  beginStep(nowMs: number, deadline: number | undefined): void {
    if (this.worstLagMs > 0) this.worstLagMs *= 0.5 ** ((nowMs - this.nowMs) / LAG_HALF_LIFE_MS)
    this.nowMs = nowMs
    const lagMs = deadline === undefined ? 0 : nowMs - deadline
    if (lagMs <= this.worstLagMs) return
    this.lastLagPeak = { atMs: nowMs, lagMs, beforeMs: this.worstLagMs }
    this.worstLagMs = lagMs
  }

  /**
   * Removes a just-reported process pause or clock jump from the measured lag, since it does not indicate
   * overload.
   */
  discountPauseFromLag(gapMs: number): void {
    if (this.lastLagPeak === undefined || this.nowMs > this.lastLagPeak.atMs + PAUSE_NOTICED_MS) return
    this.worstLagMs = Math.max(this.lastLagPeak.beforeMs, this.lastLagPeak.lagMs - gapMs)
    this.lastLagPeak = undefined
  }

  /**
   * Returns a delay of `eachMs` per member, stretched by event loop lag. Without this back-off, an overloaded
   * cluster would create work faster than it completes it.
   */
  scaledDelayMs(eachMs: number): number {
    return this.currentMembers().length * eachMs * (1 + this.worstLagMs / SLOW_LAG_MS)
  }

  /**
   * Returns the minimum interval between evaluations of the rules in a large cluster. A partition creates
   * thousands of suspicions (`rowCount` counts their records), and most rules read all of them.
   */
  suspicionsDelayMs(): number {
    const { rowCount } = this.state
    if (rowCount === 0 || !this.isLarge) return 0
    const turnsMs =
      Math.min(1, rowCount / this.currentMembers().length) * TURNS_PER_EVALUATION * this.worstLagMs
    return this.capDetectionDelay(rowCount * PACE.rowMs + turnsMs)
  }

  /** Caps a delay of partition detection. Both sides must detect a partition well before either decides. */
  capDetectionDelay(waitMs: number): number {
    const { stableAfterMs, downRemovalMarginMs, downAllWhenUnstableMs } = this.settings.downing
    const times = [stableAfterMs, downRemovalMarginMs ?? 0, downAllWhenUnstableMs ?? 0].filter((ms) => ms > 0)
    return Math.min(waitMs, DETECTION_DELAY_MS_MAX, Math.min(...times) * DETECTION_DELAY_SHARE)
  }

  /**
   * Returns the current members: all that are not removed, even if down or unreachable. They are in uid
   * order, which makes iteration deterministic. Returns the same array until an entry changes.
   */
  currentMembers(): readonly MemberEntry[] {
    return this.state.counted().members
  }

  get isLarge(): boolean {
    return this.currentMembers().length >= this.state.largeFromMembers
  }

  /** Returns statistics over the current members. */
  memberCounts(): MemberCounts {
    return this.state.counted().memberCounts
  }

  /** Returns undefined unless all members have a zone and there are at least two zones. */
  zoneObservers(): ZoneObservers | undefined {
    const { zoned, zones, uids } = this.memberCounts()
    if (zones < 2 || zoned < uids.length) return undefined
    this.overlay.update(uids)
    return zoneObserversOf(this.currentMembers(), this.overlay.topology)
  }

  /** Returns the number of members in any of these statuses. */
  count(...statuses: readonly MemberStatus[]): number {
    const { counts } = this.memberCounts()
    let sum = 0
    for (const status of statuses) sum += counts.get(status) ?? 0
    return sum
  }

  /** True once any member has come up. */
  get formed(): boolean {
    const { membersVersion, members } = this.state
    if (!this.hasFormed && this.formedVersion !== membersVersion) {
      this.formedVersion = membersVersion
      this.hasFormed = members.values().some((m) => m.upNumber > 0)
    }
    return this.hasFormed
  }

  /** Whether the reachable joining and up members among these satisfy `minMembers` and `minMembersByRole`. */
  hasMinMembers(members: readonly Pick<MemberEntry, 'status' | 'roles' | 'uid'>[]): boolean {
    const { minMembers, minMembersByRole } = this.settings
    const present = members.filter((m) => ENTERING.has(m.status) && !this.isUnreachable(m.uid))
    const ofRole = (role: string): number => present.filter((m) => m.roles.includes(role)).length
    return (
      present.length >= minMembers &&
      Object.entries(minMembersByRole).every(([role, count]) => ofRole(role) >= count)
    )
  }

  isUnreachable(uid: Uid): boolean {
    const { status } = this.verdicts
    return status.size > 0 && status.get(uid) === 'unreachable'
  }

  /** Whether the member is on this side: reachable, and not marked as down. */
  isPresent(uid: Uid): boolean {
    return this.state.members.get(uid)?.status !== 'down' && !this.isUnreachable(uid)
  }

  /** Whether the present members are a quorum. Speed: a count visits all voters, and every step may ask for it. */
  hasPresentQuorum(): boolean {
    const [{ version }, { status }] = [this.voters, this.verdicts]
    if (this.presentCount?.version !== version || this.presentCount.status !== status)
      this.presentCount = { version, status, hasQuorum: this.voters.hasQuorum((uid) => this.isPresent(uid)) }
    return this.presentCount.hasQuorum
  }

  /** Returns a message with the digest of this node's state. */
  digestMessage(isLazy = false): Extract<Message, { type: 'digest' }> {
    const { high, low } = this.state.digest
    const rollCallHash = this.rollCallHash()
    return { type: 'digest', high, low, ...(isLazy && { isLazy }), ...(rollCallHash > 0 && { rollCallHash }) }
  }

  matchesDigest({ high, low, rollCallHash = 0 }: Extract<Message, { type: 'digest' }>): boolean {
    const { digest } = this.state
    return digest.high === high && digest.low === low && this.rollCallHash() === rollCallHash
  }

  /**
   * Hashes the bitmaps of roll call answers, or returns 0 once a `PresenceEntry` answers the newest roll
   * call.
   */
  private rollCallHash(): number {
    const { answers, newest } = this.state
    return answers.newest > newest.rollCallInPresences ? answers.digest() : 0
  }

  emit(effect: Effect): void {
    this.effects.push(effect)
  }

  send(to: Uid, message: Message): void {
    this.effects.push({ type: 'send', to, message })
  }

  publish(event: ClusterEvent): void {
    this.statusTimes.note(event, this.nowMs)
    this.effects.push({ type: 'publish', event })
  }

  drop(from: Uid, reason: DropReason): void {
    this.publish({ type: 'messageDropped', from, reason })
  }

  /** Terminates this incarnation. The machine ignores all further input. */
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

/** Returns the earliest of the deadlines that are defined. */
export function earliest(...deadlines: readonly (number | undefined)[]): number | undefined {
  let first: number | undefined
  for (const at of deadlines) {
    if (at !== undefined && (first === undefined || at < first)) first = at
  }
  return first
}

/** Returns the earlier of two deadlines, ignoring any that is not after `nowMs`. */
export function nextAfter(nowMs: number, one: number | undefined, other?: number): number | undefined {
  const isAhead = other !== undefined && other > nowMs
  if (one === undefined || one <= nowMs) return isAhead ? other : undefined
  return isAhead && other < one ? other : one
}

/** The latest date that a uid can encode. */
const DATE_MAX_MS = 2 ** 42 - 1

/**
 * Passes wall-clock time from the admitting member to a joiner, encoded as a uid. Fencing tokens derive from
 * the date, and a joiner with a slow clock may be left alone before it has seen any token. Members' uids do
 * not help, since they give only start times.
 */
class ClusterDate {
  /** The date received from the member that admitted this node. */
  received: ReportedDate | undefined
  private startedMs: number | undefined

  start(nowMs: number): void {
    this.startedMs ??= nowMs
  }

  /** Returns this node's current date: its start time plus the elapsed monotonic time. */
  own(self: Uid, nowMs: number): Uid {
    const dateMs = startOf(self) + nowMs - (this.startedMs ?? nowMs)
    return lastUidOf(Math.min(Math.max(1, dateMs), DATE_MAX_MS))
  }

  receive(date: Uid | undefined, atMs: number): void {
    if (date !== undefined) this.received ??= { date, atMs }
  }
}

interface Since {
  readonly statusSinceMs: number
  readonly reachabilitySinceMs: number
}

/**
 * Records when each member's status and reachability last changed, from the events that this node publishes.
 */
class StatusTimes {
  private readonly members: SlotMap<Since>
  /** The last record created. Members that change in the same step share it. */
  private latest: Since = { statusSinceMs: 0, reachabilitySinceMs: 0 }

  constructor(slots: Slots) {
    this.members = new SlotMap(slots)
  }

  note(event: ClusterEvent, nowMs: number): void {
    switch (event.type) {
      case 'memberJoined':
      case 'memberWeaklyUp':
      case 'memberUp':
      case 'memberLeft':
      case 'memberExited':
      case 'memberDowned':
        return this.put(event.member, nowMs, this.members.get(event.member.uid)?.reachabilitySinceMs ?? nowMs)
      case 'memberRemoved':
        this.members.delete(event.member.uid)
        return
      case 'unreachable':
      case 'reachable':
      case 'stalled':
      case 'recovered':
        for (const member of event.members)
          this.put(member, this.members.get(member.uid)?.statusSinceMs ?? nowMs, nowMs)
    }
  }

  /** Returns zeros for a non-member. */
  of(uid: Uid): Since {
    return this.members.get(uid) ?? { statusSinceMs: 0, reachabilitySinceMs: 0 }
  }

  private put({ uid }: Member, statusSinceMs: number, reachabilitySinceMs: number): void {
    const { latest } = this
    if (latest.statusSinceMs !== statusSinceMs || latest.reachabilitySinceMs !== reachabilitySinceMs)
      this.latest = { statusSinceMs, reachabilitySinceMs }
    this.members.set(uid, this.latest)
  }
}

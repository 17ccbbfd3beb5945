/**
 * The date that alarms, `context.now()` and cron follow. Each node compares its wall clock with its neighbours'.
 *
 * - A node follows its own clock, unless a majority agrees on another date.
 * - Without a majority, it keeps the date that it had, also when its own clock steps.
 * - A joiner takes the date of the first neighbour that has one.
 * - A node that does not use the date only answers with its wall clock.
 *
 * Each date here is an *offset* from the node's monotonic clock, so it keeps running when a wall clock is set.
 */
import { isSkeinError } from '../../base/errors.js'
import { needsAction } from '../../base/options/default-logger.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import { Deferred } from '../../base/time/deferred.js'
import { internal } from '../../cluster/events/hub.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { durationText } from '../../cluster/text/duration.js'
import type { Member } from '../../membership/model/model.js'
import { machineOf } from '../../membership/model/site.js'
import * as json from '../../wire/json.js'
import { neighboursOf } from '../directory/replica.js'

/** The key of a node's `ClusterDate`. Another copy of the package may read it. */
export const CLUSTER_DATE: unique symbol = Symbol.for('skein.clusterDate')

const TOPIC = 'skein:date'
/** Two dates agree if they differ by at most this much. */
const TOLERANCE_MS = 2000
/** How often a node looks for a step of its clock, and repeats a comparison that it has not won. */
const CHECK_MS = 5000
/** How often a node compares while nothing is wrong. */
const COMPARE_MS = 600_000
const TIMEOUT_MS = 10_000

/** A node's wall clock, and the date that it follows, if it has one yet. */
const READING = json.object<{ wallMs: number; dateMs?: number | undefined }>({
  wallMs: json.finite,
  dateMs: json.optional(json.finite),
})

const agree = (a: number, b: number): boolean => Math.abs(a - b) <= TOLERANCE_MS

interface Comparison {
  /** The offsets of the wall clocks that have answered. */
  readonly votes: number[]
  /** The other members whose clocks count. */
  readonly voters: Set<Member>
}

export class ClusterDate {
  /** Says how this node's clock is wrong, if it is. */
  fault: string | undefined
  /** Each is called after the date has jumped, or `fault` has changed. */
  readonly listeners = new Set<() => void>()
  readonly #runtime: ServiceRuntime
  readonly #wallMs: () => number
  readonly #used = new Deferred<void>()
  /** Undefined until a joiner has taken the cluster's date. */
  #offsetMs: number | undefined
  /** The offset of the wall clock when the last comparison began. */
  #comparedOffsetMs: number
  #compareAtMs = 0
  #running: Comparison | undefined
  /** Defined while a comparison runs. */
  #ended: Deferred<void> | undefined
  /** Defined until the node has a date, or its first comparison has ended. */
  #first: Deferred<void> | undefined = new Deferred()
  #timer: { cancel(): void } | undefined

  constructor(runtime: ServiceRuntime) {
    const { cluster, clock } = runtime
    this.#runtime = runtime
    this.#wallMs = runtime.alarmDateMs ?? runtime.dateMs
    this.#comparedOffsetMs = this.#ownOffsetMs()
    cluster.handle(TOPIC, (bytes) => {
      // Either clock may have been set. If the request was only late, the comparison shows that.
      if (!agree(json.decode(READING, bytes)?.wallMs ?? 0, this.#wallMs())) this.#compareAtMs = 0
      return this.#reading()
    })
    const onArrival = () => {
      if (this.#offsetMs === undefined && this.#running === undefined) this.#compare()
    }
    let isClosed = false
    const check = () => {
      if (isClosed) return
      this.#timer = clock.schedule(CHECK_MS, check)
      this.nowMs()
      if (this.#running === undefined && clock.nowMs() >= this.#compareAtMs) this.#compare()
    }
    cluster.once('listening', async () => {
      await this.#used.promise
      for (const type of ['memberJoined', 'memberWeaklyUp', 'memberUp'] as const)
        cluster.on(type, internal(onArrival))
      check()
    })
    cluster.once('closed', () => {
      isClosed = true
      this.#timer?.cancel()
      this.#endJoining()
    })
  }

  /** Starts the comparisons. Call it before any use of the date. */
  use(): void {
    this.#used.resolve()
  }

  /** Milliseconds since 1970. It never waits. After a step of the wall clock, it starts a comparison. */
  readonly nowMs = (): number => {
    const [wallMs, nowMs] = [this.#wallMs(), this.#runtime.clock.nowMs()]
    // Half of the tolerance, so that the date follows clocks that are slewed together without a jump.
    if (Math.abs(wallMs - nowMs - this.#comparedOffsetMs) > TOLERANCE_MS / 2) this.#compare()
    const dateMs = this.#offsetMs === undefined ? wallMs : nowMs + this.#offsetMs
    return agree(dateMs, wallMs) ? wallMs : dateMs
  }

  /** Resolves when a joiner may use `nowMs`. Undefined if it may already. */
  get joining(): Promise<void> | undefined {
    return this.#first?.promise
  }

  /** Resolves with the fault of the clock, if any. After a step, it waits for the comparison. */
  async verify(): Promise<string | undefined> {
    await this.joining
    if (!agree(this.nowMs(), this.#wallMs())) await this.#ended?.promise
    return agree(this.nowMs(), this.#wallMs()) ? undefined : this.#faultText()
  }

  /** For a test cluster, which has just set all clocks forward. No comparison delays the jump. */
  skip(ms: number): void {
    this.#comparedOffsetMs += ms
    if (this.#offsetMs !== undefined) this.#offsetMs += ms
    if (this.#running !== undefined) this.#compare()
    this.#notify()
  }

  #ownOffsetMs(): number {
    return this.#wallMs() - this.#runtime.clock.nowMs()
  }

  #reading(): Uint8Array {
    const dateMs = this.#offsetMs === undefined ? undefined : this.nowMs()
    return json.encode(READING, { wallMs: this.#wallMs(), dateMs })
  }

  /** Replaces the comparison that is running, whose votes may be older than a step. */
  #compare(): void {
    const { self, members } = this.#runtime.cluster.state
    this.#comparedOffsetMs = this.#ownOffsetMs()
    this.#compareAtMs = 0
    if (!members.some(({ uid }) => uid === self.uid)) return
    const others = neighbours(self, members)
    const comparison = { votes: [], voters: votersAmong(others, self) }
    this.#running = comparison
    this.#ended ??= new Deferred()
    if (others.length === 0) return this.#end(comparison)
    this.#later(async () => {
      await Promise.all(others.map((member) => this.#ask(member, comparison)))
      if (this.#running === comparison) this.#end(comparison)
    })
  }

  async #ask(member: Member, comparison: Comparison): Promise<void> {
    const { cluster, clock } = this.#runtime
    const sentMs = clock.nowMs()
    try {
      const bytes = await cluster.request(member, TOPIC, this.#reading(), { timeoutMs: TIMEOUT_MS })
      const reading = json.decode(READING, bytes)
      if (reading === undefined || this.#running !== comparison) return
      const offsetOf = (dateMs: number) => this.#offsetWithin(dateMs - clock.nowMs(), dateMs - sentMs)
      if (reading.dateMs !== undefined) this.#offsetMs ??= offsetOf(reading.dateMs)
      if (comparison.voters.has(member)) comparison.votes.push(offsetOf(reading.wallMs))
    } catch (error) {
      // A member without this service has no vote. One that does not answer keeps its vote.
      if (isSkeinError(error, 'ERR_SKEIN_NO_HANDLER')) comparison.voters.delete(member)
    }
    if (this.#running === comparison) this.#count(comparison)
  }

  /**
   * A member has read its clock at some time during the round trip, so its offset lies in this range. A late
   * answer only widens the range. The fallback is the earliest date, so that no alarm fires early.
   */
  #offsetWithin(minMs: number, maxMs: number): number {
    const [followedMs, ownMs] = [this.#offsetMs, this.#ownOffsetMs()]
    if (followedMs !== undefined && minMs <= followedMs && followedMs <= maxMs) return followedMs
    return minMs - TOLERANCE_MS <= ownMs && ownMs <= maxMs + TOLERANCE_MS ? ownMs : minMs
  }

  /** Returns whether a majority agrees. Otherwise the date only follows the drift of a clock that shows it. */
  #count({ votes, voters }: Comparison): boolean {
    const [all, formerMs] = [[this.#ownOffsetMs(), ...votes], this.#offsetMs]
    const majorityMs = all.find(
      (vote) => 2 * all.filter((other) => agree(vote, other)).length > 1 + voters.size,
    )
    const offsetMs = majorityMs ?? all.find((vote) => agree(vote, formerMs ?? Number.NaN)) ?? formerMs
    if (offsetMs === undefined) return false
    this.#offsetMs = offsetMs
    this.#endJoining()
    if (!agree(offsetMs, formerMs ?? offsetMs)) this.#notify()
    return majorityMs !== undefined
  }

  #end(comparison: Comparison): void {
    const { clock, logger } = this.#runtime
    const hasMajority = this.#count(comparison)
    this.#endJoining()
    this.#ended?.resolve()
    this.#running = this.#ended = undefined
    // Silence proves nothing about a clock.
    if (!hasMajority && comparison.votes.length < comparison.voters.size) return
    const isRight = agree(this.#offsetMs ?? this.#ownOffsetMs(), this.#ownOffsetMs())
    if (hasMajority && isRight) this.#compareAtMs = clock.nowMs() + COMPARE_MS
    const fault = isRight ? undefined : this.#faultText()
    if (fault === this.fault) return
    this.fault = fault
    if (fault === undefined) logger.info({}, 'the wall clock of this node agrees with the cluster again')
    else needsAction(logger, 'SKEIN_WRONG_CLOCK').warn({}, fault)
    this.#notify()
  }

  #endJoining(): void {
    this.#first?.resolve()
    this.#first = undefined
  }

  #faultText(): string {
    const aheadMs = this.#ownOffsetMs() - (this.#offsetMs ?? 0)
    const error = `${durationText(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'}`
    return `the wall clock of ${this.#runtime.cluster.self.nodeId} is ${error} the cluster's date. Its alarms follow the cluster, and it starts no cron run. Check the time service of each host`
  }

  #notify(): void {
    this.#later(() => {
      for (const listener of this.listeners) listener()
    })
  }

  /** `nowMs` runs inside handlers, whose turn and async context must not extend to this task. */
  #later(task: () => void): void {
    inCleanContext(() => this.#runtime.clock.schedule(0, task))
  }
}

/** The directory's neighbours are at most eight, and have lanes to this node already. Unreachable ones count here. */
function neighbours(self: Member, members: readonly Member[]): Member[] {
  const others = members.filter(({ uid, status }) => uid !== self.uid && status !== 'down')
  const uids = others.map(({ uid }) => uid)
  const { all } = neighboursOf(self.uid, uids)
  return others.filter(({ uid }) => all.has(uid))
}

/** The members of one machine share a clock, so each other machine has one vote, if there is any. */
function votersAmong(others: readonly Member[], self: Member): Set<Member> {
  const byMachine = new Map(others.map((member) => [machineOf(member), member]))
  byMachine.delete(machineOf(self))
  return new Set(byMachine.size > 0 ? byMachine.values() : others)
}

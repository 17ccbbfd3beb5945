/**
 * The sans-IO state machine that decides which member runs each unit. Every member has a `Runner`, and one
 * also acts as `Coordinator`. Leases ensure that a unit has one owner. Rules such as A3 and B1 are in
 * docs/internals/rules.md.
 *
 * `UnitService` feeds it inputs and performs its effects.
 */
import { startOf, type Uid } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import { memoized } from '../../../membership/model/memoized.js'
import type { ClusterEvent, ClusterState } from '../../../membership/model/model.js'
import { UNIT_LIMITS } from '../limits.js'
import { Coordinator } from './coordinator.js'
import { termAt, termStart } from './fencing-token.js'
import type {
  AllocationEffect,
  AllocationInput,
  AllocationMessage,
  CoordinationView,
  Term,
} from './machine-io.js'
import { RecentRemovals } from './recent-removals.js'
import { Runner } from './runner.js'

/** Bounds the local exchanges between runner and coordinator in one step. */
const ROUNDS_MAX = 16

/** Uids sort by their start time. */
const newestUid = memoized((members: ClusterState['members']) =>
  members.reduce((most, { uid }) => (uid > most ? uid : most), ''),
)

export class AllocationMachine {
  readonly #self: Uid
  readonly #runner: Runner
  readonly #coordinator: Coordinator
  readonly #removals = new RecentRemovals()
  readonly #date: LatestDate
  #state: ClusterState | undefined
  #view: CoordinationView = {
    coordinator: undefined,
    elected: undefined,
    leaseTerm: undefined,
  }
  /** The latest assignment, if it has arrived before a lease that covers it. */
  #earlyAssignment: Extract<AllocationMessage, { readonly type: 'orders' }> | undefined
  /** The highest term seen, and the highest of another coordinator or an earlier cluster. */
  #highestTerm = 0
  #highestForeignTerm = 0
  /** The highest term in the directory records of units. */
  #highestRecordedTerm = 0
  /** Members of the previous cluster that are joining. Their stored terms and clocks bound the new tokens. */
  #returning: { readonly nodeIds: readonly string[]; readonly untilMs: number } | undefined
  #effects: AllocationEffect[] = []
  /** Messages to this member itself. */
  #messagesToSelf: AllocationMessage[] = []

  /** `sinceMs`: when this incarnation started, on the clock that is passed to `handle`. */
  constructor(self: Uid, sinceMs: number, hasDisk = false) {
    this.#self = self
    this.#date = new LatestDate(self, sinceMs)
    const emit = (effect: AllocationEffect): void => {
      if (effect.type !== 'send' || effect.to !== self) this.#effects.push(effect)
      // Safety (B1): the coordinator's own assignments wait for the standby too.
      else if (effect.message.type === 'orders') this.#effects.push(effect)
      else this.#messagesToSelf.push(effect.message)
    }
    this.#runner = new Runner(emit, hasDisk)
    this.#coordinator = new Coordinator(self, emit, this.#removals)
  }

  /** The latest term that this node has promised to follow. */
  get term(): Term {
    return this.#runner.term
  }

  /** The lowest term that a new coordinator may use. */
  termMin(nowMs: number): number {
    return Math.max(this.#highestTerm + 1, termAt(this.#date.at(nowMs)).number)
  }

  /** The members without whose reports this coordinator assigns nothing. */
  get awaited(): readonly Uid[] {
    return this.#coordinator.awaited
  }

  /** The groups in which this member's offer conflicts with an older member's. */
  get mismatched(): readonly string[] {
    return this.#runner.mismatched
  }

  /** The units that may be running here. */
  get holds(): readonly string[] {
    return this.#runner.holds
  }

  handle(inputs: readonly AllocationInput[], nowMs: number): readonly AllocationEffect[] {
    for (const input of inputs) this.#applyInput(input, nowMs)
    this.#evaluate(nowMs)
    for (let round = 0; this.#messagesToSelf.length > 0 && round < ROUNDS_MAX; round++) {
      for (const message of this.#messagesToSelf.splice(0)) this.#receive(this.#self, message, nowMs)
      this.#evaluate(nowMs)
    }
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  /** Returns infinity if nothing is due. */
  nextDeadline(): number {
    const runnerMs =
      this.#view.coordinator === undefined ? Number.POSITIVE_INFINITY : this.#runner.nextDeadline()
    const returningMs = this.#returning?.untilMs ?? Number.POSITIVE_INFINITY
    return Math.min(runnerMs, this.#coordinator.nextDeadline(), returningMs)
  }

  #applyInput(input: AllocationInput, nowMs: number): void {
    switch (input.type) {
      case 'state':
        if (input.reported !== undefined) this.#date.see(input.reported.date, input.reported.atMs)
        return this.#applyState(input.state, nowMs)
      case 'coordination':
        return this.#setView(input.view)
      case 'leaseLost':
        this.#earlyAssignment = undefined
        return this.#runner.forgetAssignments()
      case 'event':
        return this.#applyEvent(input.event, nowMs)
      case 'offer':
        return this.#runner.offer(input.offer, input.isWithheld)
      case 'withdraw':
        return this.#runner.withdraw(input.group)
      case 'held':
        return this.#runner.held(input.unit)
      case 'stopped':
        return this.#runner.stopped(input.unit)
      case 'message':
        return this.#receive(input.from, input.message, nowMs)
      case 'termSeen':
        this.#highestRecordedTerm = Math.max(this.#highestRecordedTerm, input.number)
        // Records of the current term must not end it.
        if (input.number > this.#highestTerm) this.#highestForeignTerm = this.#highestTerm = input.number
        return
      case 'stateVersion':
        return this.#coordinator.setStateVersion(input.unit, input.version)
      case 'termRestored':
        this.#highestTerm = Math.max(this.#highestTerm, input.term.number)
        return this.#runner.restore(input.term)
      case 'termStored':
        return this.#runner.stored(input.term)
      case 'deadline':
        return
    }
  }

  #applyState(state: ClusterState, nowMs: number): void {
    this.#state = state
    this.#runner.repeatMs = Math.max(
      UNIT_LIMITS.repeatMs,
      (1000 * state.members.length) / UNIT_LIMITS.repeatedReportsPerSecond,
    )
    const newest = newestUid(state.members)
    if (newest !== '') this.#date.see(newest, nowMs)
  }

  #setView(view: CoordinationView): void {
    const hasWork = this.#runner.offersAnything || this.#runner.holds.length > 0
    if (hasWork && view.coordinator !== this.#view.coordinator) this.#runner.changed()
    this.#view = view
    if (this.#earlyAssignment !== undefined) this.#applyAssignment(this.#earlyAssignment)
  }

  /** Safety: a lease covers only assignments of its own term or a later one. */
  #applyAssignment(assignment: Extract<AllocationMessage, { readonly type: 'orders' }>): void {
    const { leaseTerm } = this.#view
    const needsLease = assignment.units.length > 0
    const isCovered = !needsLease || (leaseTerm !== undefined && assignment.term.number >= leaseTerm)
    this.#earlyAssignment = isCovered ? undefined : assignment
    if (isCovered) this.#runner.assigned(assignment)
  }

  #applyEvent(event: ClusterEvent, nowMs: number): void {
    if (event.type === 'clusterFounded' && event.returning !== undefined)
      this.#returning = { nodeIds: event.returning, untilMs: nowMs + UNIT_LIMITS.returningMs }
    // That node's clock counts even if it never joins: another process may take its nodeId first.
    if (event.type === 'clusterFounded' && event.newestUid !== undefined)
      this.#date.see(event.newestUid, nowMs)
    if (event.type === 'memberRemoved')
      this.#removals.note(event, this.#coordinator.unitsOf(event.member.uid), nowMs)
  }

  #receive(from: Uid, message: AllocationMessage, nowMs: number): void {
    const { number, coordinator } = message.term
    this.#highestTerm = Math.max(this.#highestTerm, number)
    if (coordinator !== this.#self) this.#highestForeignTerm = Math.max(this.#highestForeignTerm, number)
    // Safety: follow only a known member, and only once this node is up. A joining node may have been
    // admitted by two clusters, or may never learn of its removal. The coordinator repeats its request.
    if ((message.type === 'ask' || message.type === 'orders') && !this.#mayFollow(from)) return
    switch (message.type) {
      case 'ask':
        if (number < this.#highestRecordedTerm || !this.#runner.asked(message.term, nowMs))
          this.#rejectTerm(from, message.term)
        return
      case 'stale':
        return
      case 'report':
        return this.#coordinator.receive(from, message)
      case 'orders':
        return this.#applyAssignment(message)
    }
  }

  /** True if this node has come up and `other` is a member. */
  #mayFollow(other: Uid): boolean {
    const { self, members = [] } = this.#state ?? {}
    const isUp = self?.status === 'up' || self?.status === 'leaving' || self?.status === 'exiting'
    return isUp && memberByUid(members, other) !== undefined
  }

  /** Rejects a coordinator's term by naming a strictly higher one. */
  #rejectTerm(coordinator: Uid, { number }: Term): void {
    const { term } = this.#runner
    const least = Math.max(number + 1, this.#highestRecordedTerm)
    // A valid term needs a coordinator, and it must differ from the requester.
    const later = term.number >= least ? term : { number: least, coordinator: this.#self }
    const message = { type: 'stale', term: later } as const
    if (coordinator === this.#self)
      this.#highestForeignTerm = this.#highestTerm = Math.max(this.#highestTerm, later.number)
    else this.#effects.push({ type: 'send', to: coordinator, message })
  }

  #evaluate(nowMs: number): void {
    const state = this.#state
    this.#endWaitForReturning(nowMs)
    if (state === undefined) return
    const { coordinator, elected } = this.#view
    this.#followElection(elected?.term, nowMs)
    if (elected !== undefined)
      this.#coordinator.settle(state, nowMs, { ...elected, dateMs: this.#date.at(nowMs) })
    this.#runner.settle(coordinator, nowMs)
  }

  /** A3: fencing tokens come from the elected term. Each term is begun once at most. */
  #followElection(term: number | undefined, nowMs: number): void {
    if (this.#coordinator.term?.number !== term) this.#coordinator.end()
    if (term === undefined || this.#returning !== undefined) return
    const isBegun = this.#coordinator.term !== undefined
    if (isBegun ? this.#needsNewTerm : term <= this.#highestTerm)
      this.#effects.push({ type: 'endTerm', term })
    else if (!isBegun) this.#beginTerm(term, nowMs)
  }

  #beginTerm(term: number, nowMs: number): void {
    this.#coordinator.begin(termStart(term, termAt(this.#date.at(nowMs))))
    this.#highestTerm = term
  }

  #endWaitForReturning(nowMs: number): void {
    if (this.#returning === undefined) return
    const { nodeIds, untilMs } = this.#returning
    const up = new Set(this.#state?.members.flatMap(({ nodeId, status }) => (status === 'up' ? nodeId : [])))
    if (nowMs >= untilMs || nodeIds.every((nodeId) => up.has(nodeId))) this.#returning = undefined
  }

  /** True if this coordinator needs a new term: its own is exhausted or superseded. */
  get #needsNewTerm(): boolean {
    const { term, isExhausted } = this.#coordinator
    return term !== undefined && (isExhausted || this.#highestForeignTerm >= term.number)
  }
}

/**
 * Estimates the date from the most advanced wall clock among the members. Each uid contains its start time,
 * so one clock that is behind has no effect.
 *
 * The allocation machine derives terms from this date. A date that is behind could give fencing tokens below
 * those of an earlier cluster.
 */
class LatestDate {
  /** The offset from this process's monotonic clock to the date. */
  #offsetMs: number

  /** `sinceMs`: when this member started, on the monotonic clock. */
  constructor(self: Uid, sinceMs: number) {
    this.#offsetMs = startOf(self) - sinceMs
  }

  /** Records that this incarnation has started by `nowMs`. */
  see(uid: Uid, nowMs: number): void {
    this.#offsetMs = Math.max(this.#offsetMs, startOf(uid) - nowMs)
  }

  /** Milliseconds since 1970. */
  at(nowMs: number): number {
    return this.#offsetMs + nowMs
  }
}

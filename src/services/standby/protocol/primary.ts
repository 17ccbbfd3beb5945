/**
 * The coordinator's table of units and locks in one term, and its replication to a standby (B1 to B3). A pure
 * state machine: call `step` after any other method. It knows nothing of what the entries mean.
 *
 * Each change has a position. A grant may take effect once `stored` has reached its position.
 * Rule numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import type { Member } from '../../../membership/model/model.js'
import { machineOf } from '../../../membership/model/site.js'
import type { CopyStore } from './copy-store.js'
import {
  type Answer,
  type Call,
  type Change,
  type Emit,
  type Entry,
  type NamedCopies,
  STANDBY_LIMITS,
  type TermId,
  type Update,
  type Value,
} from './messages.js'

export interface PrimaryView {
  readonly self: Place
  /** From the last record that this coordinator has committed. */
  readonly copies: NamedCopies | undefined
  /** The other holders that are reachable. */
  readonly usable: readonly Place[]
}

export class Primary {
  /** The position up to which all copies that the next coordinator may read have the changes. */
  stored = 0
  /** The position of the last grant. */
  granted = 0
  readonly #entries: Map<string, Value>
  #view: PrimaryView
  #position = 0
  #takeover: Takeover | undefined
  #isComplete = false
  /** The standby of the committed record, and its successor: the member that is to replace it. */
  #standby: CopyLink | undefined
  #nextStandby: CopyLink | undefined
  /** The copies that were proposed. Safety: a record may name them before it is seen here as committed. */
  #proposed: NamedCopies | undefined
  #hasProposed = false
  /** A successor has failed since the last commit, so grants do not wait for another one. */
  #hasSuccessorFailed = false
  readonly #avoidedUntilMs = new Map<Uid, number>()
  #chooseAtMs = Number.NEGATIVE_INFINITY
  #lastUpdateNumber = 0
  /** Changes up to this position are sent without delay. Later ones wait until `#flushAtMs`. */
  #urgentPosition = 0
  #flushAtMs = Number.POSITIVE_INFINITY

  /** To be created after the first commit of the term. */
  constructor(
    readonly id: TermId,
    view: PrimaryView,
    private readonly store: CopyStore,
    private readonly emit: Emit,
  ) {
    this.#view = view
    this.#entries = store.open(id)
    this.#takeover = view.copies && new Takeover(id, view.copies, emit)
  }

  /** True if a later coordinator has called this node's `CopyStore`. `stored` then stops advancing. */
  get isSealed(): boolean {
    return this.store.promised > this.id.term
  }

  get standby(): Uid | undefined {
    return this.#standby?.uid
  }

  /**
   * The update in flight, if all grants so far lack only that update on that member. An optimisation: the
   * standby can store it itself, and then use its own grants without a second round trip.
   */
  lastUpdateFor(uid: Uid): Update | undefined {
    const link = this.#standby
    const isOnlyCopy = link?.uid === uid && this.#nextStandby === undefined && !this.isSealed
    return isOnlyCopy && link.inFlight && link.inFlight.position >= this.granted
      ? link.inFlight.update
      : undefined
  }

  /** Sets an entry that must be stored before it takes effect. */
  grant(key: string, value: Value): void {
    this.note(key, value)
    this.requireAll()
  }

  /** Sets or deletes an entry that the next coordinator can do without. */
  note(key: string, value: Value | undefined): void {
    if (value === undefined) this.#entries.delete(key)
    else this.#entries.set(key, value)
    this.#position += 1
    this.#standby?.changed(key, this.#position)
    this.#nextStandby?.changed(key, this.#position)
  }

  /** Treats all changes so far as grants. */
  requireAll(): void {
    this.granted = this.#urgentPosition = this.#position
  }

  /** The previous table is no longer needed. */
  endTakeover(): void {
    this.#takeover = undefined
  }

  /** B4: the table now has everything that any holder may hold, so it may be copied. */
  complete(): void {
    this.#isComplete = true
    this.endTakeover()
  }

  /** The term is over. The own copy stays if a record may name it. */
  close(): void {
    if (!this.#hasProposed) this.store.discard(this.id)
  }

  see(view: PrimaryView): void {
    const [before, proposed] = [this.#view.copies, this.#proposed]
    this.#view = view
    this.#chooseAtMs = Number.NEGATIVE_INFINITY
    if (proposed === undefined || !areSame(view.copies, proposed)) return
    const isReplaced = proposed.uids.length > 1
    this.#standby = isReplaced ? this.#nextStandby : undefined
    if (isReplaced) this.#nextStandby = undefined
    this.#proposed = undefined
    this.#hasSuccessorFailed = false
    for (const uid of new Set([...(before?.uids ?? []), ...proposed.uids])) this.#drop(uid)
  }

  /** `answer` is undefined if the call has failed or timed out. */
  answered(from: Uid, call: Call, answer: Answer | undefined, nowMs: number): void {
    if (call.type === 'seal') return this.#takeover?.answered(from, answer, nowMs)
    if (call.type === 'drop') return
    const link = this.#standby?.inFlight?.update === call ? this.#standby : this.#nextStandby
    if (link?.inFlight?.update !== call) return
    if (answer === true) link.acknowledged = link.inFlight.position
    else {
      link.hasFailed = true
      this.#avoidedUntilMs.set(from, nowMs + STANDBY_LIMITS.backoffMs)
      this.#chooseAtMs = nowMs
    }
    link.inFlight = undefined
  }

  /** Returns when the next step is due. */
  step(nowMs: number): number {
    if (this.isSealed) return Number.POSITIVE_INFINITY
    const mayChange = this.#isComplete && this.#proposed === undefined
    if (mayChange && nowMs >= this.#chooseAtMs) this.#chooseNextStandby(nowMs)
    this.#advanceStored()
    if (mayChange) this.#propose()
    this.#flush(nowMs)
    const sealAtMs = this.#takeover?.step(nowMs) ?? Number.POSITIVE_INFINITY
    const chooseAtMs = mayChange ? this.#chooseAtMs : Number.POSITIVE_INFINITY
    return Math.min(this.#flushAtMs, sealAtMs, chooseAtMs)
  }

  /** Raises `stored` to what all copies have (B1), once a committed record names copies of this term (B2). */
  #advanceStored(): void {
    if (this.#view.copies?.term !== this.id.term) return
    // A successor counts from the time that it has the whole table, so that it catches up.
    const successor = this.#nextStandby?.acknowledged ?? -1
    const position = Math.min(
      this.#standby?.acknowledged ?? this.#position,
      successor < 0 ? this.#position : successor,
    )
    this.stored = Math.max(this.stored, position)
  }

  #chooseNextStandby(nowMs: number): void {
    const { self, usable } = this.#view
    for (const [uid, untilMs] of this.#avoidedUntilMs) if (untilMs <= nowMs) this.#avoidedUntilMs.delete(uid)
    this.#chooseAtMs = Math.min(...this.#avoidedUntilMs.values())
    const memberOf = (link: CopyLink | undefined) => {
      const member = link?.hasFailed === false ? usable.find(({ uid }) => uid === link.uid) : undefined
      if (link !== undefined && member === undefined) link.hasFailed = true
      return member
    }
    const standby = memberOf(this.#standby)
    if (memberOf(this.#nextStandby) !== undefined) return
    if (this.#nextStandby !== undefined) {
      const { uid } = this.#nextStandby
      this.#nextStandby = undefined
      this.#hasSuccessorFailed = true
      this.#drop(uid)
    }
    // Safety: a first update empties the copy, so the named standby cannot start again.
    const isFree = ({ uid }: Place) => uid !== this.#standby?.uid && !this.#avoidedUntilMs.has(uid)
    const best = chooseStandby(usable.filter(isFree), self)
    if (best !== undefined && (standby === undefined || drawbackOf(best, self) < drawbackOf(standby, self)))
      this.#nextStandby = new CopyLink(best.uid, this.#entries)
  }

  /**
   * Asks the record to name the successor once that has every grant in effect (B3). If grants are blocked and
   * no successor will be ready soon, it names this node alone.
   */
  #propose(): void {
    const { self, copies } = this.#view
    const successor = this.#nextStandby
    const isBlocked = copies?.term !== this.id.term || this.#standby?.hasFailed === true
    const isWorthWaiting = !this.#hasSuccessorFailed && this.#entries.size <= STANDBY_LIMITS.awaitedEntriesMax
    if (successor !== undefined && successor.acknowledged >= this.stored)
      this.#proposeCopies(self.uid, successor.uid)
    else if (isBlocked && (successor === undefined || !isWorthWaiting)) this.#proposeCopies(self.uid)
  }

  #proposeCopies(...uids: Uid[]): void {
    this.#hasProposed = true
    this.#proposed = { term: this.id.term, uids }
    this.emit({ type: 'name', copies: this.#proposed })
  }

  #flush(nowMs: number): void {
    if (nowMs >= this.#flushAtMs || (this.#standby ?? this.#nextStandby) === undefined) {
      this.#urgentPosition = this.#position
      this.#flushAtMs = Number.POSITIVE_INFINITY
    } else if (this.#urgentPosition < this.#position)
      this.#flushAtMs = Math.min(this.#flushAtMs, nowMs + STANDBY_LIMITS.flushMs)
    this.#sendUpdate(this.#standby)
    this.#sendUpdate(this.#nextStandby)
  }

  #sendUpdate(link: CopyLink | undefined): void {
    if (link === undefined || link.hasFailed || link.inFlight !== undefined) return
    if (link.acknowledged >= Math.max(this.#urgentPosition, this.stored)) return
    this.emit({
      type: 'call',
      to: link.uid,
      call: link.take(this.id, ++this.#lastUpdateNumber, this.#position),
    })
  }

  /** Frees memory. Safety: a drop also covers earlier terms, so it needs a committed record of this term. */
  #drop(to: Uid): void {
    if (this.#view.copies?.term !== this.id.term) return
    const isInUse = to === this.#standby?.uid || to === this.#nextStandby?.uid
    this.emit({
      type: 'call',
      to,
      call: { type: 'drop', ...this.id, below: isInUse ? 0 : this.#lastUpdateNumber + 1 },
    })
  }
}

function areSame(a: NamedCopies | undefined, b: NamedCopies): boolean {
  return a?.term === b.term && a.uids.length === b.uids.length && a.uids.every((uid) => b.uids.includes(uid))
}

// Which member should be the standby, which keeps a copy of the coordinator's table of units and locks (B3).
// Rule numbers refer to docs/internals/rules.md.

export type Place = Pick<Member, 'uid' | 'address' | 'status' | 'upNumber' | 'host' | 'zone' | 'dataCenter'>

/** Lower is better. A standby should outlive the coordinator, but each grant waits for a round trip to it. */
function drawbackOf(member: Place, coordinator: Place): number {
  const isLeaving = member.status !== 'up'
  const sharesHost = machineOf(member) === machineOf(coordinator)
  const isRemote = member.dataCenter !== coordinator.dataCenter
  const sharesZone = member.zone === coordinator.zone
  return 8 * Number(isLeaving) + 4 * Number(sharesHost) + 2 * Number(isRemote) + Number(sharesZone)
}

/** Among equals the oldest wins, because it is likely to be the next coordinator. */
function chooseStandby(members: readonly Place[], coordinator: Place): Place | undefined {
  const isBetter = (a: Place, b: Place) =>
    (drawbackOf(a, coordinator) - drawbackOf(b, coordinator) || a.upNumber - b.upNumber) < 0
  let best: Place | undefined
  for (const member of members) if (best === undefined || isBetter(member, best)) best = member
  return best
}

/**
 * What the coordinator has yet to send to one standby. Changes of one key are merged while they wait.
 * `Primary` numbers the changes of its table with rising *positions*, and has one link for each standby. A
 * new link starts with all keys unsent, and so copies the whole table, page by page.
 */
class CopyLink {
  /** The copy has all changes up to this position. It is -1 until the copy has the whole table. */
  acknowledged = -1
  /** The copy may have missed an update, so it gets no further one. */
  hasFailed = false
  /** The update in flight, and the position that it completes. */
  inFlight: { readonly update: Update; readonly position: number } | undefined
  #isStarted = false
  /** The unsent keys in order, each with the position of its first unsent change. */
  readonly #unsent: Map<string, number>

  constructor(
    readonly uid: Uid,
    private readonly entries: ReadonlyMap<string, Value>,
  ) {
    this.#unsent = new Map([...entries.keys()].map((key) => [key, 0]))
  }

  changed(key: string, position: number): void {
    if (!this.hasFailed && !this.#unsent.has(key)) this.#unsent.set(key, position)
  }

  /** Starts the update `number`. `position` is that of the table's last change. */
  take({ history, term }: TermId, number: number, position: number): Update {
    const changes: Change[] = []
    let completed = position
    for (const [key, since] of this.#unsent) {
      if (changes.length === STANDBY_LIMITS.pageEntries) {
        // The page is full, so it completes only the positions before the oldest change that is left.
        completed = since - 1
        break
      }
      changes.push([key, this.entries.get(key) ?? null])
      this.#unsent.delete(key)
    }
    const update = { type: 'update', history, term, number, isFirst: !this.#isStarted, changes } as const
    this.#isStarted = true
    this.inFlight = { update, position: completed }
    return update
  }
}

interface Reader {
  readonly entries: Entry[]
  /** When the next page is to be requested. It is infinite while a call is in flight. */
  dueMs: number
}

/**
 * B2: a new coordinator recovers the table of units and locks. It reads all copies that its first record
 * names, and uses the first that arrives in full. Reading *seals* a copy: it then refuses updates of earlier
 * terms. Rule numbers refer to docs/internals/rules.md.
 */
class Takeover {
  readonly #readers: Map<Uid, Reader>

  constructor(
    private readonly id: TermId,
    private readonly copies: NamedCopies,
    private readonly emit: Emit,
  ) {
    this.#readers = new Map(copies.uids.map((uid) => [uid, { entries: [], dueMs: Number.NEGATIVE_INFINITY }]))
  }

  /** Returns when the next call is due. */
  step(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY
    for (const [to, reader] of this.#readers) {
      if (reader.dueMs <= nowMs) {
        reader.dueMs = Number.POSITIVE_INFINITY
        const call = {
          type: 'seal',
          ...this.id,
          of: this.copies.term,
          offset: reader.entries.length,
        } as const
        this.emit({ type: 'call', to, call })
      }
      nextMs = Math.min(nextMs, reader.dueMs)
    }
    return nextMs
  }

  answered(from: Uid, answer: Answer | undefined, nowMs: number): void {
    const reader = this.#readers.get(from)
    if (reader === undefined) return
    if (typeof answer === 'boolean') return void this.#readers.delete(from)
    reader.dueMs = answer === undefined ? nowMs + STANDBY_LIMITS.retryMs : nowMs
    if (answer === undefined) return
    reader.entries.push(...answer)
    if (answer.length === STANDBY_LIMITS.pageEntries) return
    this.#readers.clear()
    this.emit({ type: 'recovered', entries: reader.entries })
  }
}

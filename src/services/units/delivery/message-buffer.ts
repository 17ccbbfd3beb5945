/**
 * Messages to units, from when they are handed over until they are answered: which are sent, which wait, and for how long. A machine
 * without I/O; where a unit is comes in as a `Place`, time is an argument.
 *
 * A message goes only to whoever the directory names as the owner, and only while that one can be reached. One that may have been
 * handled is not sent again unless it is idempotent. Those that wait for a unit, or for one entity of a shard, go in the order in which
 * they came. Each entity has its own queue: a slow one takes no room from its neighbours.
 */
import type { Uid } from '../../../core/model/address.js'
import { Deadline, DeadlineHeap } from '../../../time/deadlines.js'
import { TOOLS_LIMITS } from '../../topics/limits.js'
import { WORK_LIMITS } from '../limits.js'
import { fullOf, type HeldLoad } from './buffer-limits.js'

/**
 * Why a unit cannot be sent to. `start`: nobody has ever run it. `successor`: its owner is down or no member any more, and nobody runs
 * it yet. `refused`: whoever the directory names does not take its messages. `starting`: it says that the factory has not returned.
 */
export type Obstacle = 'start' | 'starting' | 'unreachable' | 'stalled' | 'successor' | 'refused'

/** Where a unit is. `mark` differs whenever the owner has told anew that it runs there. */
export type Place =
  | { readonly isOpen: true; readonly uid: Uid; readonly mark: number }
  | {
      readonly isOpen: false
      readonly obstacle: Obstacle
      readonly uid: Uid | undefined
      readonly mark: number
    }

export interface UnitMessage {
  /** Rises with every message. */
  readonly id: number
  readonly unit: string
  /** The one that it is for, where the unit is a shard. */
  readonly entity?: string | undefined
  readonly bytes: number
  readonly deadlineMs: number
  readonly idempotent: boolean
}

export type RoomInput =
  | { readonly type: 'handedOver'; readonly message: UnitMessage; readonly place: Place }
  /** The directory or the members say something else of a unit that messages are held for. */
  | { readonly type: 'moved'; readonly unit: string; readonly place: Place }
  /** It reached a node that does not run the unit: it was not handled. */
  | { readonly type: 'refused'; readonly id: number }
  /** The way to the owner broke: it may have been handled. */
  | { readonly type: 'broken'; readonly id: number }
  /** Answered, in whatever way. */
  | { readonly type: 'answered'; readonly id: number }
  | { readonly type: 'givenUp'; readonly id: number }

export type RoomEffect =
  | { readonly type: 'send'; readonly id: number; readonly uid: Uid; readonly timeoutMs: number }
  /** There was no room for it. `of`: one unit or entity, or all. */
  | { readonly type: 'full'; readonly id: number; readonly of: 'unit' | 'all' }
  /** Its deadline has come while it waited. */
  | { readonly type: 'expired'; readonly id: number; readonly obstacle: Obstacle }
  /** It may have been handled, and is not to be repeated. */
  | { readonly type: 'broken'; readonly id: number }

interface Held {
  readonly message: UnitMessage
  /** To whom it was sent; undefined while it waits. */
  sentTo: Uid | undefined
  /** Of the place it was sent to. */
  placeNumber: number
  /** Set while it waits: of a message under way whoever carries it keeps the time. */
  deadline: Deadline | undefined
}

/** What is held for one unit or entity; forgotten with its last message. */
interface Queue extends HeldLoad {
  readonly unit: string
  readonly entity: string | undefined
  place: Place
  /** Counts the places there have been. */
  placeNumber: number
  readonly waiting: Held[]
  /** Sent, and not answered yet. */
  underWay: number
  /** Refusals by this place in a row. */
  refusals: number
  /** Set until this place is tried again, or taken to run the unit since it has not refused the one on trial. */
  due: Deadline | undefined
  trial: number | undefined
}

const NOTHING: HeldLoad = { messages: 0, bytes: 0 }

export class WaitingRoom {
  readonly #held = new Map<number, Held>()
  /** By unit, then by entity. */
  readonly #queues = new Map<string, Map<string | undefined, Queue>>()
  /** Messages under way to each owner. */
  readonly #underWay = new Map<Uid, number>()
  readonly #deadlines = new DeadlineHeap()
  readonly #ofUnits: HeldLoad = { messages: 0, bytes: 0 }
  readonly #ofEntities: HeldLoad = { messages: 0, bytes: 0 }
  #nowMs = 0
  #effects: RoomEffect[] = []

  /** Takes inputs, then does what is due. Without inputs it is the call for `nextDeadline`. */
  handle(inputs: readonly RoomInput[], nowMs: number): readonly RoomEffect[] {
    this.#nowMs = nowMs
    for (const input of inputs) this.#take(input)
    for (;;) {
      const due = this.#deadlines.popDue(nowMs)
      if (due === undefined) break
      due.run()
    }
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  nextDeadline(): number | undefined {
    return this.#deadlines.size === 0 ? undefined : this.#deadlines.firstMs
  }

  /** Units that messages are held for. */
  units(): Iterable<string> {
    return this.#queues.keys()
  }

  get size(): number {
    return this.#held.size
  }

  #take(input: RoomInput): void {
    if (input.type === 'handedOver') return this.#handOver(input.message, input.place)
    if (input.type === 'moved') {
      for (const queue of [...(this.#queues.get(input.unit)?.values() ?? [])]) this.#move(queue, input.place)
      return
    }
    const held = this.#held.get(input.id)
    if (held === undefined) return
    const { unit, entity, idempotent } = held.message
    const queue = this.#queues.get(unit)!.get(entity)!
    switch (input.type) {
      case 'refused':
        return this.#putBack(queue, held)
      case 'broken':
        if (idempotent) return this.#putBack(queue, held)
        this.#effects.push({ type: 'broken', id: input.id })
        return this.#end(queue, held, false)
      case 'answered':
        return this.#end(queue, held, true)
      case 'givenUp':
        return this.#end(queue, held, false)
    }
  }

  #handOver(message: UnitMessage, place: Place): void {
    const known = this.#queues.get(message.unit)?.get(message.entity)
    const isEntity = message.entity !== undefined
    const all = isEntity ? this.#ofEntities : this.#ofUnits
    const full = fullOf(known ?? NOTHING, all, message.bytes, isEntity)
    if (full !== undefined) {
      this.#effects.push({ type: 'full', id: message.id, of: full })
      return
    }
    const queue = known ?? this.#begin(message, place)
    const held: Held = { message, sentTo: undefined, placeNumber: 0, deadline: undefined }
    this.#held.set(message.id, held)
    for (const load of [queue, all]) {
      load.messages += 1
      load.bytes += message.bytes
    }
    this.#move(queue, place)
    if (queue.waiting.length === 0 && this.#isOpen(queue)) return this.#send(queue, held)
    this.#wait(queue, held)
  }

  #begin({ unit, entity }: UnitMessage, place: Place): Queue {
    const queue: Queue = {
      unit,
      entity,
      place,
      placeNumber: 0,
      waiting: [],
      messages: 0,
      bytes: 0,
      underWay: 0,
      refusals: 0,
      due: undefined,
      trial: undefined,
    }
    const queues = this.#queues.get(unit) ?? new Map<string | undefined, Queue>()
    this.#queues.set(unit, queues.set(entity, queue))
    return queue
  }

  #move(queue: Queue, place: Place): void {
    if (samePlace(queue.place, place)) return
    queue.place = place
    queue.placeNumber += 1
    this.#trust(queue)
  }

  /** Into the queue again, where it stood. A refusal counts when it comes from where the unit is said to be now. */
  #putBack(queue: Queue, held: Held): void {
    const isCurrent = held.placeNumber === queue.placeNumber
    const isTrial = queue.trial === held.message.id
    this.#comeBack(queue, held)
    this.#wait(queue, held)
    if (isCurrent && (isTrial || !isSet(queue.due))) {
      const { retryMinMs, retryMaxMs } = TOOLS_LIMITS
      queue.trial = undefined
      const pauseMs = Math.min(retryMaxMs, retryMinMs * 2 ** Math.min(queue.refusals, 16))
      this.#setDue(queue, this.#nowMs + pauseMs)
      queue.refusals += 1
    }
    this.#flush(queue)
  }

  /** By id: it may have been sent before others that wait already. */
  #wait(queue: Queue, held: Held): void {
    const { waiting } = queue
    let at = waiting.length
    while (at > 0 && waiting[at - 1]!.message.id > held.message.id) at -= 1
    waiting.splice(at, 0, held)
    held.deadline ??= new Deadline(() => this.#expire(queue, held))
    this.#deadlines.set(held.deadline, held.message.deadlineMs)
  }

  /** It is not under way any more. */
  #comeBack(queue: Queue, held: Held): void {
    const uid = held.sentTo
    if (uid === undefined) return
    held.sentTo = undefined
    queue.underWay -= 1
    const rest = this.#underWay.get(uid)! - 1
    if (rest > 0) this.#underWay.set(uid, rest)
    else this.#underWay.delete(uid)
  }

  #end(queue: Queue, held: Held, answered: boolean): void {
    const { id, bytes } = held.message
    this.#held.delete(id)
    this.#clear(held.deadline)
    for (const load of [queue, queue.entity === undefined ? this.#ofUnits : this.#ofEntities]) {
      load.messages -= 1
      load.bytes -= bytes
    }
    if (held.sentTo === undefined) queue.waiting.splice(queue.waiting.indexOf(held), 1)
    else this.#comeBack(queue, held)
    if (queue.messages === 0) return this.#forget(queue)
    if (queue.trial !== id) return this.#flush(queue)
    // Without an answer it says nothing of the place: the next one is tried at once.
    queue.trial = undefined
    if (answered) this.#trust(queue)
    else this.#setDue(queue, this.#nowMs)
  }

  #setDue(queue: Queue, atMs: number): void {
    queue.due ??= new Deadline(() => this.#tryPlace(queue))
    this.#deadlines.set(queue.due, atMs)
  }

  #clear(deadline: Deadline | undefined): void {
    if (deadline !== undefined) this.#deadlines.clear(deadline)
  }

  #forget(queue: Queue): void {
    this.#clear(queue.due)
    const queues = this.#queues.get(queue.unit)!
    queues.delete(queue.entity)
    if (queues.size === 0) this.#queues.delete(queue.unit)
  }

  #expire(queue: Queue, held: Held): void {
    const { place } = queue
    const obstacle = place.isOpen ? 'refused' : place.obstacle
    this.#effects.push({ type: 'expired', id: held.message.id, obstacle })
    this.#end(queue, held, false)
  }

  #trust(queue: Queue): void {
    queue.refusals = 0
    queue.trial = undefined
    this.#clear(queue.due)
    this.#flush(queue)
  }

  #flush(queue: Queue): void {
    const { waiting } = queue
    let count = 0
    while (count < waiting.length && this.#isOpen(queue)) {
      this.#send(queue, waiting[count]!)
      count += 1
    }
    if (count > 0) waiting.splice(0, count)
  }

  /**
   * Whether a message can be sent now. An owner handles only so much at once for one member: whoever has much under way to it leaves as much room to the others. Everybody has
   * some share, and so goes on by its own answers.
   */
  #isOpen({ place, due, underWay }: Queue): boolean {
    if (!place.isOpen || isSet(due)) return false
    const { ownerMessagesMax, ownerShareMin } = WORK_LIMITS
    return underWay < Math.max(ownerShareMin, ownerMessagesMax - (this.#underWay.get(place.uid) ?? 0))
  }

  #send(queue: Queue, held: Held): void {
    const { id, deadlineMs } = held.message
    const uid = queue.place.uid!
    this.#clear(held.deadline)
    held.sentTo = uid
    held.placeNumber = queue.placeNumber
    queue.underWay += 1
    this.#underWay.set(uid, (this.#underWay.get(uid) ?? 0) + 1)
    const timeoutMs = Math.max(1, deadlineMs - this.#nowMs)
    this.#effects.push({ type: 'send', id, uid, timeoutMs })
  }

  /** The one on trial has not been refused: the unit is there. Or it is time for another trial. */
  #tryPlace(queue: Queue): void {
    const first = queue.waiting[0]
    if (queue.trial !== undefined || first === undefined) return this.#trust(queue)
    queue.waiting.shift()
    queue.trial = first.message.id
    this.#send(queue, first)
    this.#setDue(queue, this.#nowMs + TOOLS_LIMITS.trialMs)
  }
}

function isSet(deadline: Deadline | undefined): boolean {
  return deadline !== undefined && deadline.index >= 0
}

function samePlace(a: Place, b: Place): boolean {
  if (a.uid !== b.uid || a.mark !== b.mark || a.isOpen !== b.isOpen) return false
  return a.isOpen || b.isOpen || a.obstacle === b.obstacle
}

/**
 * The sans-IO state machine that buffers, sends and retries messages to units until they are answered.
 *
 * A message goes only to the owner in the directory, and only while that owner is reachable. One that may
 * have been handled is resent only if it is idempotent. Each unit and entity has its own FIFO queue, so a
 * slow one does not block the others.
 *
 * When the owner changes, a queue sends nothing until its messages to the former owner are settled or abandoned.
 *
 * A message that would be sent at once may bypass the buffer: see `allowsDirect`.
 */
import type { Uid } from '../../../base/address.js'
import { Deadline, DeadlineHeap } from '../../../base/time/deadlines.js'
import { backoffMs } from '../../../base/time/delays.js'
import { UNIT_LIMITS } from '../limits.js'
import { exceededLimit, type HeldLoad } from './buffer-limits.js'
import { DELIVERY_LIMITS } from './limits.js'

/**
 * Why messages to a unit must wait, apart from its owner's reachability:
 * - `start`: the unit has never run;
 * - `starting`: its factory has not returned;
 * - `successor`: its owner is down or removed, and is not replaced yet;
 * - `moving`: earlier messages are still in flight to its former owner;
 * - `refused`: its owner declines the messages;
 * - `backlog`: its owner has too many unanswered messages from this node.
 */
export type Obstacle =
  | 'start'
  | 'starting'
  | 'unreachable'
  | 'stalled'
  | 'successor'
  | 'moving'
  | 'refused'
  | 'backlog'

/** Where a unit runs. */
export type UnitLocation = {
  /** Changes each time the owner rewrites its directory record. */
  readonly mark: number
  /** Changes each time the unit returns to this owner. A stored record may have none. */
  readonly tenure?: number
} & (
  | { readonly isAvailable: true; readonly uid: Uid }
  | { readonly isAvailable: false; readonly obstacle: Obstacle; readonly uid: Uid | undefined }
)

export interface UnitMessage {
  /** Rises with every message. */
  readonly id: number
  readonly unit: string
  /** The recipient, if the unit is a shard. */
  readonly entity?: string | undefined
  readonly bytes: number
  readonly deadlineMs: number
  readonly idempotent: boolean
}

export type BufferInput =
  /** The caller submits a new message. */
  | { readonly type: 'submitted'; readonly message: UnitMessage; readonly location: UnitLocation }
  /** A direct message is in flight to `sentTo`. The buffer tracks it from now on. */
  | {
      readonly type: 'adopted'
      readonly message: UnitMessage
      readonly sentTo: UnitLocation
      readonly location: UnitLocation
    }
  /** The location of a unit with buffered messages may have changed. */
  | { readonly type: 'moved'; readonly unit: string; readonly location: UnitLocation }
  /** A former owner has failed, so its responses are not worth waiting for. */
  | { readonly type: 'formerOwnerLost'; readonly uid: Uid }
  /** The receiver declined the message without handling it. */
  | { readonly type: 'refused'; readonly id: number }
  /** The connection failed, and the message may have been handled. */
  | { readonly type: 'interrupted'; readonly id: number }
  /** The message got a response or a final error. */
  | { readonly type: 'answered'; readonly id: number }
  | { readonly type: 'canceled'; readonly id: number }

export type BufferEffect =
  | {
      readonly type: 'send'
      readonly id: number
      readonly uid: Uid
      readonly tenure: number | undefined
      readonly timeoutMs: number
    }
  /** The attempt at a former owner no longer counts. The message is then resent, or is `interrupted`. */
  | { readonly type: 'abandoned'; readonly id: number }
  /** The buffer is full. `of` says whether for this recipient or for all. */
  | { readonly type: 'full'; readonly id: number; readonly of: 'unit' | 'all' }
  /** The deadline passed while the message was queued. */
  | { readonly type: 'expired'; readonly id: number; readonly obstacle: Obstacle }
  /** The message may have been handled, and must not be resent. */
  | { readonly type: 'interrupted'; readonly id: number }

interface BufferedMessage {
  readonly message: UnitMessage
  /** The receiver. Undefined while the message is queued. */
  sentTo: UnitLocation | undefined
  /** The queue's `locationVersion` when the message was sent. */
  locationVersion: number
  /** Set while the message is queued. A request in flight has its own timeout. */
  deadline: Deadline | undefined
}

/** The messages for one unit or entity. It is deleted when it becomes empty. */
interface Queue extends HeldLoad {
  readonly unit: string
  readonly entity: string | undefined
  location: UnitLocation
  /** Rises with each change of location. */
  locationVersion: number
  readonly waiting: BufferedMessage[]
  /** Sent, and not answered yet. */
  readonly inFlight: Set<BufferedMessage>
  /** How many of those went to a former owner. */
  atFormerOwners: number
  /** Consecutive refusals at this location. */
  refusals: number
  /** The end of the retry backoff, or of the wait for a refusal of the `trial` message. */
  due: Deadline | undefined
  /** The id of the one message that is sent after a backoff, to test whether the owner accepts again. */
  trial: number | undefined
}

const NO_LOAD: HeldLoad = { messages: 0, bytes: 0 }

export class MessageBuffer {
  readonly #held = new Map<number, BufferedMessage>()
  /** By unit, then by entity. */
  readonly #queues = new Map<string, Map<string | undefined, Queue>>()
  /** Messages in flight to each owner. */
  readonly #inFlight = new Map<Uid, number>()
  readonly #atFormerOwners = new Set<BufferedMessage>()
  /** The number of queues whose owner is not available. */
  #unavailableQueues = 0
  readonly #deadlines = new DeadlineHeap()
  readonly #ofUnits: HeldLoad = { messages: 0, bytes: 0 }
  readonly #ofEntities: HeldLoad = { messages: 0, bytes: 0 }
  #nowMs = 0
  #effects: BufferEffect[] = []

  /** Applies the inputs and runs due timers. Call it without inputs at `nextDeadline`. */
  handle(inputs: readonly BufferInput[], nowMs: number): readonly BufferEffect[] {
    this.#nowMs = nowMs
    for (const input of inputs) this.#applyInput(input)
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

  /** The units that have buffered messages. */
  units(): Iterable<string> {
    return this.#queues.keys()
  }

  /** Some messages are queued, or in flight to an owner that may be replaced. */
  get awaitsOwner(): boolean {
    return this.#deadlines.size > 0 || this.#unavailableQueues > 0
  }

  /** The former owners that still have messages in flight. */
  formerOwners(): ReadonlySet<Uid> {
    return new Set(Array.from(this.#atFormerOwners, ({ sentTo }) => sentTo!.uid!))
  }

  get size(): number {
    return this.#held.size
  }

  /**
   * Whether the buffer would send this message at once, even if it also held the `direct` messages. The caller may
   * then send it directly. The buffer must adopt all direct messages before it takes a new message or a failure.
   */
  allowsDirect({ unit, entity, bytes }: UnitMessage, location: UnitLocation, direct: HeldLoad): boolean {
    // With fewer messages in total, no limit of a recipient or an owner is reached.
    const { unitMessagesMax, heldMessagesMax } = DELIVERY_LIMITS
    const messagesMax = Math.min(unitMessagesMax, heldMessagesMax, UNIT_LIMITS.ownerMessagesMax / 2)
    if (!location.isAvailable || this.#held.size + direct.messages >= messagesMax) return false
    const heldBytes = this.#ofUnits.bytes + this.#ofEntities.bytes + direct.bytes
    if (heldBytes + bytes > DELIVERY_LIMITS.unitBytesMax) return false
    const queue = this.#held.size === 0 ? undefined : this.#queues.get(unit)?.get(entity)
    return (
      queue === undefined ||
      (queue.waiting.length === 0 &&
        queue.atFormerOwners === 0 &&
        !isSet(queue.due) &&
        sameLocation(queue.location, location))
    )
  }

  #applyInput(input: BufferInput): void {
    if (input.type === 'adopted') return this.#adopt(input.message, input.sentTo, input.location)
    if (input.type === 'submitted') return this.#accept(input.message, input.location)
    if (input.type === 'moved') {
      for (const queue of [...(this.#queues.get(input.unit)?.values() ?? [])])
        this.#move(queue, input.location)
      return
    }
    if (input.type === 'formerOwnerLost') {
      for (const held of [...this.#atFormerOwners]) if (held.sentTo?.uid === input.uid) this.#abandon(held)
      return
    }
    const held = this.#held.get(input.id)
    if (held === undefined) return
    const { unit, entity, idempotent } = held.message
    const queue = this.#queues.get(unit)!.get(entity)!
    switch (input.type) {
      case 'refused':
        return this.#requeue(queue, held)
      case 'interrupted':
        if (idempotent) return this.#requeue(queue, held)
        this.#effects.push({ type: 'interrupted', id: input.id })
        return this.#remove(queue, held, false)
      case 'answered':
        return this.#remove(queue, held, true)
      case 'canceled':
        return this.#remove(queue, held, false)
    }
  }

  #accept(message: UnitMessage, location: UnitLocation): void {
    const known = this.#queues.get(message.unit)?.get(message.entity)
    const isEntity = message.entity !== undefined
    const all = isEntity ? this.#ofEntities : this.#ofUnits
    const full = exceededLimit(known ?? NO_LOAD, all, message.bytes, isEntity)
    if (full !== undefined) {
      this.#effects.push({ type: 'full', id: message.id, of: full })
      return
    }
    const queue = known ?? this.#createQueue(message, location)
    const held = this.#hold(queue, message)
    this.#move(queue, location)
    if (queue.waiting.length === 0 && this.#maySend(queue)) return this.#send(queue, held)
    this.#enqueue(queue, held)
  }

  #adopt(message: UnitMessage, sentTo: UnitLocation, location: UnitLocation): void {
    const queue = this.#queues.get(message.unit)?.get(message.entity) ?? this.#createQueue(message, location)
    const held = this.#hold(queue, message)
    this.#setInFlight(queue, held, sentTo)
    this.#checkOwner(queue, held)
    // The message went to an earlier location, so its refusal must not add backoff at the current one.
    if (!sameLocation(queue.location, sentTo)) held.locationVersion -= 1
  }

  #hold(queue: Queue, message: UnitMessage): BufferedMessage {
    const held: BufferedMessage = { message, sentTo: undefined, locationVersion: 0, deadline: undefined }
    this.#held.set(message.id, held)
    for (const load of [queue, queue.entity === undefined ? this.#ofUnits : this.#ofEntities]) {
      load.messages += 1
      load.bytes += message.bytes
    }
    return held
  }

  #createQueue({ unit, entity }: UnitMessage, location: UnitLocation): Queue {
    const queue: Queue = {
      unit,
      entity,
      location,
      locationVersion: 0,
      waiting: [],
      messages: 0,
      bytes: 0,
      inFlight: new Set(),
      atFormerOwners: 0,
      refusals: 0,
      due: undefined,
      trial: undefined,
    }
    const queues = this.#queues.get(unit) ?? new Map<string | undefined, Queue>()
    this.#queues.set(unit, queues.set(entity, queue))
    if (!location.isAvailable) this.#unavailableQueues += 1
    return queue
  }

  #move(queue: Queue, location: UnitLocation): void {
    if (sameLocation(queue.location, location)) return
    this.#unavailableQueues += Number(queue.location.isAvailable) - Number(location.isAvailable)
    queue.location = location
    queue.locationVersion += 1
    for (const held of queue.inFlight) this.#checkOwner(queue, held)
    this.#endBackoff(queue)
  }

  /** After a handover, the former owner's last responses and refusals may still be on their way, however late. */
  #checkOwner(queue: Queue, held: BufferedMessage): void {
    const { uid, tenure } = queue.location
    if (uid === undefined) return
    if (uid === held.sentTo?.uid && tenure === held.sentTo.tenure) return this.#clearFormerOwner(queue, held)
    if (this.#atFormerOwners.has(held)) return
    this.#atFormerOwners.add(held)
    queue.atFormerOwners += 1
  }

  #clearFormerOwner(queue: Queue, held: BufferedMessage): void {
    if (this.#atFormerOwners.delete(held)) queue.atFormerOwners -= 1
  }

  #abandon({ message: { id } }: BufferedMessage): void {
    this.#effects.push({ type: 'abandoned', id })
    this.#applyInput({ type: 'interrupted', id })
  }

  /** Requeues a message in its original position. Only a refusal from the current location adds backoff. */
  #requeue(queue: Queue, held: BufferedMessage): void {
    const isCurrent = held.locationVersion === queue.locationVersion
    const isTrial = queue.trial === held.message.id
    this.#clearInFlight(queue, held)
    this.#enqueue(queue, held)
    if (isCurrent && (isTrial || !isSet(queue.due))) {
      const { retryMinMs, retryMaxMs } = DELIVERY_LIMITS
      queue.trial = undefined
      const pauseMs = backoffMs(retryMinMs, retryMaxMs, queue.refusals)
      this.#setDue(queue, this.#nowMs + pauseMs)
      queue.refusals += 1
    }
    this.#flush(queue)
  }

  /** Inserts by id, because a retried message may be older than queued ones. */
  #enqueue(queue: Queue, held: BufferedMessage): void {
    const { waiting } = queue
    let at = waiting.length
    while (at > 0 && waiting[at - 1]!.message.id > held.message.id) at -= 1
    waiting.splice(at, 0, held)
    held.deadline ??= new Deadline(() => this.#expire(queue, held))
    this.#deadlines.set(held.deadline, held.message.deadlineMs)
  }

  #setInFlight(queue: Queue, held: BufferedMessage, location: UnitLocation): void {
    const uid = location.uid!
    held.sentTo = location
    held.locationVersion = queue.locationVersion
    queue.inFlight.add(held)
    this.#inFlight.set(uid, (this.#inFlight.get(uid) ?? 0) + 1)
  }

  /** Stops counting the message as in flight. */
  #clearInFlight(queue: Queue, held: BufferedMessage): void {
    const uid = held.sentTo?.uid
    if (uid === undefined) return
    held.sentTo = undefined
    queue.inFlight.delete(held)
    this.#clearFormerOwner(queue, held)
    const rest = this.#inFlight.get(uid)! - 1
    if (rest > 0) this.#inFlight.set(uid, rest)
    else this.#inFlight.delete(uid)
  }

  #remove(queue: Queue, held: BufferedMessage, answered: boolean): void {
    const { id, bytes } = held.message
    this.#held.delete(id)
    this.#clear(held.deadline)
    for (const load of [queue, queue.entity === undefined ? this.#ofUnits : this.#ofEntities]) {
      load.messages -= 1
      load.bytes -= bytes
    }
    if (held.sentTo === undefined) queue.waiting.splice(queue.waiting.indexOf(held), 1)
    else this.#clearInFlight(queue, held)
    if (queue.messages === 0) return this.#deleteQueue(queue)
    if (queue.trial !== id) return this.#flush(queue)
    // An unanswered trial proves nothing about the location, so try the next message at once.
    queue.trial = undefined
    if (answered) this.#endBackoff(queue)
    else this.#setDue(queue, this.#nowMs)
  }

  #setDue(queue: Queue, atMs: number): void {
    queue.due ??= new Deadline(() => this.#onRetryDue(queue))
    this.#deadlines.set(queue.due, atMs)
  }

  #clear(deadline: Deadline | undefined): void {
    if (deadline !== undefined) this.#deadlines.clear(deadline)
  }

  #deleteQueue(queue: Queue): void {
    this.#clear(queue.due)
    const queues = this.#queues.get(queue.unit)!
    queues.delete(queue.entity)
    if (!queue.location.isAvailable) this.#unavailableQueues -= 1
    if (queues.size === 0) this.#queues.delete(queue.unit)
  }

  #expire(queue: Queue, held: BufferedMessage): void {
    this.#effects.push({ type: 'expired', id: held.message.id, obstacle: obstacleOf(queue) })
    this.#remove(queue, held, false)
  }

  #endBackoff(queue: Queue): void {
    queue.refusals = 0
    queue.trial = undefined
    this.#clear(queue.due)
    this.#flush(queue)
  }

  #flush(queue: Queue): void {
    const { waiting } = queue
    let count = 0
    while (count < waiting.length && this.#maySend(queue)) {
      this.#send(queue, waiting[count]!)
      count += 1
    }
    if (count > 0) waiting.splice(0, count)
  }

  /**
   * Whether the queue may send now. An owner accepts a limited number of requests from each member, so a
   * queue leaves as many slots free as it uses. Liveness: it may always use `ownerShareMin`.
   */
  #maySend({ location, due, inFlight, atFormerOwners }: Queue): boolean {
    if (!location.isAvailable || isSet(due) || atFormerOwners > 0) return false
    const { ownerMessagesMax, ownerShareMin } = UNIT_LIMITS
    return inFlight.size < Math.max(ownerShareMin, ownerMessagesMax - (this.#inFlight.get(location.uid) ?? 0))
  }

  #send(queue: Queue, held: BufferedMessage): void {
    const { id, deadlineMs } = held.message
    const uid = queue.location.uid!
    this.#clear(held.deadline)
    this.#setInFlight(queue, held, queue.location)
    const timeoutMs = Math.max(1, deadlineMs - this.#nowMs)
    this.#effects.push({ type: 'send', id, uid, tenure: queue.location.tenure, timeoutMs })
  }

  /** Flushes the queue if the trial message was not refused. After a backoff, sends the next trial. */
  #onRetryDue(queue: Queue): void {
    const first = queue.waiting[0]
    if (queue.trial !== undefined || first === undefined) return this.#endBackoff(queue)
    queue.waiting.shift()
    queue.trial = first.message.id
    this.#send(queue, first)
    this.#setDue(queue, this.#nowMs + DELIVERY_LIMITS.trialMs)
  }
}

function obstacleOf({ location, atFormerOwners, refusals }: Queue): Obstacle {
  if (!location.isAvailable) return location.obstacle
  if (atFormerOwners > 0) return 'moving'
  return refusals > 0 ? 'refused' : 'backlog'
}

function isSet(deadline: Deadline | undefined): boolean {
  return deadline !== undefined && deadline.index >= 0
}

function sameLocation(a: UnitLocation, b: UnitLocation): boolean {
  if (a.uid !== b.uid || a.mark !== b.mark || a.isAvailable !== b.isAvailable) return false
  return a.isAvailable || b.isAvailable || a.obstacle === b.obstacle
}

/**
 * Runs the entities of one shard. An entity starts with its first message or, if remembered, with the shard.
 * It stops on `passivate()`, after an idle timeout, or when its snapshot is `null`.
 */
import { SkeinError } from '../../../base/errors.js'
import { refuseGenerator } from '../../../base/options/generator.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { sharedController, whenAborted } from '../../../base/options/signals.js'
import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { withTimeout } from '../../../base/time/with-timeout.js'
import { DeliveryFailure, HandlerFailure } from '../../../cluster/events/handler-failure.js'
import type { Payload } from '../../../messaging/bytes.js'
import { RequestDeclined } from '../../../messaging/failures.js'
import { inSlices, type Priority, visitAll } from '../../snapshots/changes/slices.js'
import { SNAPSHOT_LIMITS } from '../../snapshots/limits.js'
import { Mailbox } from '../delivery/mailbox.js'
import { readEntityMessage } from '../delivery/protocol.js'
import type { UnitStorage } from '../exactly-once/message-table.js'
import { abandoned, isCode } from '../lifecycle/errors.js'
import { UNIT_LIMITS } from '../limits.js'
import type { Activity, FaultTracker } from '../operator/fault-tracker.js'
import { type CommandPorts, ShardCommands } from '../operator/shard-commands.js'
import { HeldResponse, released, type TurnResult, throwing } from '../state/held-response.js'
import { SaveGate } from '../state/save-gate.js'
import type { StateType } from '../state/state-type.js'
import { alarmOf } from '../state/stored-record.js'
import type { TypedEntities } from '../state/typed-entity.js'
import type { Turn } from '../turns/turn.js'
import type { RefuseLate, SaveState, UnitContext } from '../unit.js'
import { topicOf } from '../unit-names.js'
import { handlerTime } from './alarm-queue.js'
import { type AlarmHost, Alarms } from './alarms.js'
import type { EntityFactory } from './entity.js'
import {
  EntityInstance,
  type InstancePorts,
  type RunningEntity,
  type SnapshotUse,
} from './entity-instance.js'
import { answerQuery, type EntityInfo } from './entity-list.js'
import type { EntityStates } from './entity-states.js'
import type { Interrupted } from './handoff-drain.js'

/** An entity that is starting, running or stopping. */
class Resident {
  /** The latest instance that has started. */
  instance: EntityInstance | undefined
  /** True while a shard snapshot waits for this entity's state. */
  isAwaited = false
  /** True if the last attempt to collect its state has failed. */
  isStale = false

  constructor(
    readonly id: string,
    readonly mailbox: Mailbox,
  ) {}

  /** Undefined unless it is running. */
  get entity(): RunningEntity | undefined {
    return this.instance?.entity
  }
}

export interface EntityPorts {
  readonly clock: ShellClock
  readonly faults?: FaultTracker
  /** Undefined for entities with hand-written snapshots. */
  readonly type?: StateType | undefined
  readonly alarms?: AlarmHost
  /** Persists the shard. Undefined unless `remember` is true. */
  readonly saveState: SaveState | undefined
  readonly snapshots: SnapshotUse
  /** Other members that have the shard's snapshot. */
  readonly copies: () => readonly string[] | undefined
  /** The interval between snapshots. */
  readonly intervalMs: number
  /** Undefined disables idle passivation. */
  readonly passivateAfterMs: number | undefined
  /** Whether a periodic snapshot includes the entities that have been idle since the last one, or how many. */
  readonly snapshotIdle: boolean | number
  /** See `ShardedOptions`. */
  readonly abandonAfterMs?: number | undefined
  isFenced?(): boolean
  readonly operated?: CommandPorts['operated']
  /** Whether the entity belongs to this shard. */
  isHere(id: string): boolean
  /** Reports the failure of one entity. The others keep running. */
  failed(id: string, error: unknown): void
}

export class Entities {
  readonly busyMailboxes = new Map<Mailbox, string>()
  readonly stopping: ShardStop
  readonly #residents = new Map<string, Resident>()
  readonly #states: EntityStates
  readonly #factory: EntityFactory | TypedEntities
  readonly #context: UnitContext
  readonly #ports: EntityPorts
  /** Undefined without `passivateAfterMs`. */
  readonly #idle: IdleTracker<Resident> | undefined
  /** Entities that have started or had a message since their last snapshot. Undefined without `remember`. */
  readonly #touched: Set<Resident> | undefined
  readonly #gate: SaveGate | undefined
  readonly #alarms: Alarms | undefined
  readonly #instancePorts: InstancePorts
  /** The entities whose turn it is, if `snapshotIdle` is a number. */
  #rotation: Iterator<Resident> | undefined
  #commands: ShardCommands | undefined
  #isPolling = false
  /** Set after the final snapshot. Later changes are not saved. */
  #isPastFinalSave = false
  #hasStopped = false

  /** `states` are those of the shard's last snapshot. */
  constructor(
    factory: EntityFactory | TypedEntities,
    context: UnitContext,
    states: EntityStates,
    ports: EntityPorts,
  ) {
    this.#factory = factory
    this.#context = context
    this.#ports = ports
    this.stopping = new ShardStop(context, this.#residents, ports)
    this.#touched = ports.saveState && new Set()
    this.#states = states
    const { clock, alarms, saveState, copies, failed, snapshots, passivateAfterMs } = ports
    if (passivateAfterMs !== undefined) this.#idle = new IdleTracker(clock, passivateAfterMs, passivateIfIdle)
    const gate = saveState && new SaveGate(states, saveState)
    this.#gate = gate
    const hasShardStopped = () => this.#hasStopped
    const restart = (id: string) => {
      const resident = this.#residents.get(id)!
      return resident.entity || context.signal.aborted ? undefined : this.#createEntity(resident)
    }
    const watchStop = <T>(id: string, result: T) => this.#watch(id, '(stop)', result)
    const calls = { copies, failed, hasShardStopped, restart, watchStop }
    this.#instancePorts = { context, states, gate, snapshots, ...calls }
    if (typeof factory !== 'function' && factory.hasAlarms && alarms !== undefined)
      this.#alarms = new Alarms({
        ...alarms,
        clock,
        failed: (id, error) => {
          ports.faults?.failed('alarm', context.name, id, error)
          failed(id, error)
        },
        recovered: (id) => ports.faults?.recovered('alarm', context.name, id),
        signal: this.stopping.signal,
        whenSaved: (id) => gate?.whenSaved(id),
      })
    states.onChange = (id, state) => {
      gate?.changed(id)
      this.#alarms?.set(id, alarmOf(state))
    }
  }

  /** Undefined unless the entities are persisted. */
  get storage(): UnitStorage | undefined {
    return this.#gate && { entries: this.#states, gate: this.#gate }
  }

  get size(): number {
    return this.#residents.size
  }

  inspect(id: string) {
    if (!this.#ports.isHere(id)) return undefined
    const { entity, mailbox } = this.#residents.get(id) ?? {}
    return {
      isRunning: entity !== undefined,
      queued: mailbox?.depth ?? 0,
      stateBytes: this.#states.of(id)?.length,
    }
  }

  /** Restarts the entities that were running. One that fails is retried with its next message. */
  async ready(): Promise<void> {
    const made = await this.#beginAll(this.#states.running, (id) => {
      // The next owner may be starting it already. It stays recorded as running.
      if (this.#context.signal.aborted) return undefined
      const resident = this.#residentOf(id)
      return resident.mailbox
        .turn(() => this.#createEntity(resident))
        .catch((error) => this.#ports.failed(id, error))
    })
    // A slow factory delays only its own entity.
    if (made.length > 0) await this.#waitBriefly(made)
    if (this.#alarms !== undefined) await this.#armAlarms(this.#alarms)
  }

  #armAlarms(alarms: Alarms): Promise<void> {
    const arming = visitAll(this.#states.entries, SNAPSHOT_LIMITS.sliceEntries, ({ id, state }) =>
      alarms.set(id, alarmOf(state)),
    )
    return inSlices(arming, this.#ports.clock)
  }

  /** Safety: an alarm has no response to withhold, so its handler waits for the saves of earlier turns. */
  async #admitAlarm(id: string, refuseLate: RefuseLate): Promise<void> {
    await this.#gate?.whenSaved(id)?.then(() => handlerTime(this.#ports.clock))
    if (this.#context.signal.aborted) throw new RequestDeclined()
    refuseLate()
  }

  /** Records the current states of the entities that run. */
  async #refresh(ids: readonly string[]): Promise<void> {
    const { signal } = this.#context
    const collecting = await this.#beginAll(ids, (id) => {
      const resident = this.#residents.get(id)
      if (resident?.entity === undefined || signal.aborted) return undefined
      // Each finished handler has recorded its changes, so a hung one need not delay the operator.
      if (this.#ports.type?.autoSave === true && !resident.mailbox.isIdle) return undefined
      return this.#collectState(resident, UNIT_LIMITS.entityTurnMs)
    })
    await Promise.all(collecting)
    if (signal.aborted) throw new RequestDeclined()
  }

  /** Resolves with the entity's record, once that is saved. Starts no entity. */
  async readStored(id: string): Promise<Uint8Array | undefined> {
    const instance = this.#residents.get(id)?.instance
    const record = instance === undefined ? this.#states.of(id) : instance.settledRecord
    await Promise.all([instance?.pending, this.#gate?.whenSaved(id)])
    return record
  }

  /** Stops the entity after its queued messages, and saves another record or none. True if it had one. */
  async replaceStored(
    id: string,
    change: (last: Uint8Array | undefined) => Uint8Array | undefined,
    refuseLate?: RefuseLate,
  ): Promise<boolean> {
    const resident = this.#residentOf(id)
    const replaced = await resident.mailbox.turn(async () => {
      if (this.#context.signal.aborted) throw new RequestDeclined()
      refuseLate?.()
      await resident.instance?.stop('passivating').catch((error) => this.#ports.failed(id, error))
      const last = this.#states.of(id)
      if (this.#gate !== undefined) this.#states.put(id, copyOf(change(last)), true)
      this.#ports.faults?.recovered('load', this.#context.name, id)
      return last
    })
    await this.#gate?.whenSaved(id)
    return replaced !== undefined
  }

  /** Called for each message that is declined because this shard is stopping. */
  refused(bytes: Uint8Array): void {
    const { id = '' } = readEntityMessage(bytes)
    this.stopping.refused(id)
  }

  /** Borrows `bytes`. It is synchronous if the entity is idle and its handler is synchronous. */
  handle(
    bytes: Uint8Array,
    turn: Turn,
    refuseLate: RefuseLate = () => {},
    mayUseInPlace = true,
  ): NowOrLater<Payload | undefined> {
    const { id, message: borrowed } = readEntityMessage(bytes)
    if (id === undefined) return this.#query(borrowed, refuseLate)
    if (!this.#ports.isHere(id)) {
      const why = `${id} is in another shard here; offer this name with the same number of shards on all members`
      throw new DeliveryFailure(this.#topicOf(id), new Error(why), 'start')
    }
    turn.address(id, this.stopping.signal)
    const resident = this.#residentOf(id)
    const { mailbox } = resident
    // Safety: the bytes are reused while the message waits for its turn, or for a start.
    const inPlace = mayUseInPlace && mailbox.isIdle ? resident.instance?.inPlace : undefined
    const message = inPlace !== undefined ? borrowed : new Uint8Array(borrowed)
    const handle = () => this.#answer(resident, turn, message, refuseLate, inPlace)
    const result = turn.unlessCycle(mailbox.message(message.length, refuseLate, handle, message))
    if (mailbox.depth > 0) this.busyMailboxes.set(mailbox, id)
    const answer = this.#gate === undefined ? result : released(result, this.#context.name, id)
    return answer as NowOrLater<Payload | undefined>
  }

  /** Collects and saves the states that may have changed. See `UnitContext.save`. */
  async save(): Promise<number | undefined> {
    const gate = this.#gate
    if (gate === undefined) return undefined
    // A stopping shard takes its final snapshot.
    const isLast = this.#context.signal.aborted
    const turnMs = isLast ? this.stopping.leftMs() : UNIT_LIMITS.entityTurnMs
    const collect = (resident: Resident) =>
      !isLast && (resident.isAwaited || this.#isPastFinalSave)
        ? undefined
        : this.#collectState(resident, turnMs)
    const { snapshotIdle } = this.#ports
    const collectsAll = isLast || (snapshotIdle === true && this.#residents.size <= UNIT_LIMITS.sliceEntities)
    const touched = new Set(collectsAll ? undefined : this.#touched)
    if (typeof snapshotIdle === 'number')
      for (const resident of this.#nextInRotation(snapshotIdle)) touched.add(resident)
    const slow = await this.#beginAll(collectsAll ? this.#residents.values() : touched, collect)
    // Polling all idle entities of a busy node can take long, so the changes of messages do not wait for it.
    if (snapshotIdle === true && !collectsAll && !this.#isPolling)
      slow.push(this.#pollIdle((resident) => (touched.has(resident) ? undefined : collect(resident))))
    const hasAll =
      slow.length === 0 || (await this.#waitBriefly(slow, isLast ? UNIT_LIMITS.lastStatesMs : turnMs))
    // Save each state as it arrives, because the node may exit first. The last save retries failures.
    const save = () => gate.saveAll('automatic')
    if (isLast && !hasAll) await Promise.allSettled([save(), ...slow.map((one) => one.then(save))])
    if (isLast) this.#isPastFinalSave = true
    return save()
  }

  *#nextInRotation(count: number): Generator<Resident> {
    const { idlePollBytes, idlePollBytesMin } = UNIT_LIMITS
    for (let left = this.#residents.size, budget = count * idlePollBytes; left > 0 && budget > 0; ) {
      this.#rotation ??= this.#residents.values()
      const next = this.#rotation.next()
      if (next.done) this.#rotation = undefined
      else {
        left -= 1
        budget -= Math.min(idlePollBytes, Math.max(idlePollBytesMin, next.value.instance?.state?.size ?? 0))
        yield next.value
      }
    }
  }

  async #pollIdle(collect: (resident: Resident) => Promise<void> | undefined): Promise<void> {
    this.#isPolling = true
    const slow = await this.#beginAll(this.#residents.values(), collect, 'background')
    this.#isPolling = false
    await Promise.all(slow)
  }

  /** Begins a task for each item, over as many turns as that takes. Returns the tasks that are still pending. */
  async #beginAll<T>(
    items: Iterable<T>,
    begin: (item: T) => Promise<unknown> | undefined,
    priority?: Priority,
  ): Promise<Promise<unknown>[]> {
    const pending = new Set<Promise<unknown>>()
    const visit = (item: T) => {
      const task = begin(item)
      if (task === undefined) return
      const forget = () => pending.delete(task)
      pending.add(task)
      task.then(forget, forget)
    }
    await inSlices(visitAll([...items], UNIT_LIMITS.sliceEntities, visit), this.#ports.clock, priority)
    return [...pending]
  }

  /** Waits briefly for the promises. Resolves with false if some are still pending. */
  #waitBriefly(
    states: readonly Promise<unknown>[],
    limitMs: number = UNIT_LIMITS.entityTurnMs,
  ): Promise<boolean> {
    const { clock, intervalMs } = this.#ports
    const soonMs = Math.min(limitMs, intervalMs / UNIT_LIMITS.entityWaitShare)
    return new Promise((resolve) => {
      const timer = clock.schedule(soonMs, () => resolve(false))
      void Promise.allSettled(states).then(() => {
        timer.cancel()
        resolve(true)
      })
    })
  }

  async stop(): Promise<void> {
    this.#isPastFinalSave = true
    this.#idle?.end()
    const count = this.#residents.size
    const stops = await this.#beginAll(this.#residents.values(), (resident) =>
      resident.mailbox.turn(() => resident.instance?.stop()),
    )
    await this.stopping.stoppedOrAbandoned(Promise.allSettled(stops), count)
    this.#hasStopped = true
  }

  #answer(
    resident: Resident,
    turn: Turn,
    message: Uint8Array,
    refuseLate: RefuseLate,
    inPlace: RunningEntity['handle'] | undefined,
  ): NowOrLater<TurnResult> {
    const { id } = resident
    // The sender retries with the shard's next owner.
    if (this.#context.signal.aborted) throw new RequestDeclined()
    // A message ahead in the mailbox may have removed the alarm, or the entity.
    if (refuseLate.isAlarm && !this.#alarms?.isDue(id)) return undefined
    const handle = () => {
      if (this.#hasStopped) throw new RequestDeclined()
      this.#touched?.add(resident)
      if (!refuseLate.isAlarm)
        return this.#watch(id, message, resident.instance!.handle(turn, message, inPlace))
      const admit = () => this.#admitAlarm(id, refuseLate)
      return this.#watch(id, '(alarm)', resident.entity!.alarm?.(turn, admit))
    }
    const startAndHandle = async () => {
      if (resident.instance?.mustRestart) await resident.instance.endForRestart()
      if (resident.entity === undefined) await this.#createEntity(resident)
      if (!this.#hasStopped) refuseLate()
      return await handle()
    }
    const fail = (error: unknown): never => {
      if (error instanceof RequestDeclined) throw error
      turn.messages?.end(throwing(error))
      if (resident.entity === undefined) throw new DeliveryFailure(this.#topicOf(id), error, 'start')
      throw new HandlerFailure(this.#topicOf(id), error)
    }
    const pass = (answer: TurnResult) => {
      if (!this.#isPastFinalSave || (this.#ports.saveState === undefined && !this.#hasStopped))
        return answer ?? undefined
      if (answer instanceof HeldResponse) answer.saved.catch(() => {})
      const why = `${id} has moved to another node meanwhile, and what this message did is not saved`
      throw new DeliveryFailure(this.#topicOf(id), new Error(why), 'ownership')
    }
    return whenDone(resident.instance?.isReady ? handle : startAndHandle, pass, fail)
  }

  #topicOf(entity: string): string {
    return topicOf({ unit: this.#context.name, entity })
  }

  #watch<T>(id: string, activity: Activity, result: T): T {
    return this.#ports.faults?.watch(this.#context.name, id, activity, result) ?? result
  }

  #residentOf(id: string): Resident {
    const known = this.#residents.get(id)
    if (known !== undefined) {
      this.#idle?.delete(known)
      return known
    }
    const mailbox = new Mailbox(() => {
      if (this.busyMailboxes.size > 0) this.busyMailboxes.delete(resident.mailbox)
      if (resident.entity !== undefined) return this.#idle?.add(resident)
      this.#residents.delete(id)
      this.#clearStale(resident)
      this.#touched?.delete(resident)
    }, this.#ports.clock)
    const resident: Resident = new Resident(id, mailbox)
    this.#residents.set(id, resident)
    return resident
  }

  /** Creates the entity, within a mailbox turn. After a failure, the next message tries again. */
  async #createEntity(resident: Resident): Promise<void> {
    const { id, mailbox } = resident
    const instance = new EntityInstance(id, mailbox, this.stopping.signal, this.#instancePorts)
    const { clock, abandonAfterMs } = this.#ports
    const [factory, stored] = [this.#factory, this.#states.of(id)]
    try {
      const making: NowOrLater<RunningEntity> =
        typeof factory === 'function'
          ? factory(id, instance.context, copyOf(stored))
          : factory.start(instance, stored)
      const late = () => abandoned(id, `start within abandonAfterMs (${abandonAfterMs} ms)`)
      const made = await this.#watch(
        id,
        '(start)',
        abandonAfterMs === undefined
          ? making
          : withTimeout(Promise.resolve(making), clock, abandonAfterMs, late),
      )
      if (typeof made?.handle !== 'function')
        throw new InvalidOptionError('factory', made, `to return an entity for ${id}, with a method handle`)
      refuseGenerator(made.handle, 'handle')
      instance.started(made)
      this.#ports.faults?.recovered('load', this.#context.name, id)
      resident.instance = instance
      this.#touched?.add(resident)
    } catch (error) {
      void instance.stop()
      if (!instance.context.signal.aborted) this.#ports.faults?.failed('load', this.#context.name, id, error)
      throw error
    }
  }

  /**
   * Collects one entity's state. On failure its previous state remains, so the others are still saved. For
   * speed, an idle entity with a synchronous snapshot needs no promise or timer.
   */
  #collectState(resident: Resident, turnMs: number): Promise<void> | undefined {
    this.#touched?.delete(resident)
    if (!resident.mailbox.isIdle) return this.#collectInTurn(resident, turnMs)
    try {
      const pending = this.#takeSnapshot(resident)
      if (pending !== undefined) return this.#collectInTurn(resident, turnMs, pending)
    } catch (error) {
      this.#markStale(resident, error)
    }
    return undefined
  }

  /** Collects the state ahead of queued messages. `pending` is a snapshot that is already in progress. */
  async #collectInTurn(resident: Resident, turnMs: number, pending?: Promise<void>): Promise<void> {
    const { id, mailbox } = resident
    resident.isAwaited = true
    try {
      const late = () =>
        new SkeinError(
          'ERR_SKEIN_TIMEOUT',
          `${id} has handled one message for ${turnMs} ms; its state is not saved`,
        )
      const turn = mailbox.turn(() => pending ?? this.#takeSnapshot(resident), true)
      await withTimeout(turn, this.#ports.clock, turnMs, late)
    } catch (error) {
      this.#markStale(resident, error)
    } finally {
      resident.isAwaited = false
    }
  }

  #markStale(resident: Resident, error: unknown): void {
    this.#touched?.add(resident)
    // A handler that delays the snapshot is reported as hung. That is no failure if the entity's state is saved.
    const isSlow = isCode(error, 'ERR_SKEIN_TIMEOUT')
    if (isSlow && (this.#ports.snapshots === 'eachMessage' || resident.instance?.hasSaved)) return
    resident.isStale = true
    this.#ports.failed(resident.id, error)
    if (resident.entity !== undefined && !this.#context.signal.aborted && !isSlow)
      this.#ports.faults?.failed('save', this.#context.name, resident.id, error)
  }

  #clearStale(resident: Resident): void {
    if (resident.isStale) this.#ports.faults?.recovered('save', this.#context.name, resident.id)
    resident.isStale = false
  }

  /** Returns undefined if it was synchronous. An entity that changes without messages never counts as idle. */
  #takeSnapshot(resident: Resident): Promise<void> | undefined {
    const { instance } = resident
    const onCollected = () => {
      this.#clearStale(resident)
      if (instance?.entity && instance.state?.changesByItself && this.#ports.snapshotIdle !== false)
        this.#touched?.add(resident)
    }
    return andThen(instance?.collect(), onCollected) ?? undefined
  }

  #query(bytes: Uint8Array, refuseLate: RefuseLate): NowOrLater<Uint8Array> {
    this.#commands ??= new ShardCommands({
      ...this.#ports,
      isPersisted: this.#gate !== undefined,
      all: () => this.#all(),
      isRunning: (id) => this.#residents.get(id)?.entity !== undefined,
      running: () => [...this.#residents.keys()],
      peek: (id) => this.#states.of(id),
      refresh: (ids) => this.#refresh(ids),
      isStale: (id) => this.#residents.get(id)?.isStale === true,
      read: (id) => this.readStored(id),
      replace: (...change) => this.replaceStored(...change),
    })
    return this.#commands.answer(bytes, refuseLate) ?? answerQuery(bytes, this.#all(), this.#count)
  }

  get #count(): number {
    const running = [...this.#residents.values()].filter(({ entity }) => entity !== undefined).length
    return running + this.#notRecreated.length + this.#states.restingCount
  }

  /** Entities that ran before and could not be recreated. */
  get #notRecreated(): readonly string[] {
    return [...this.#states.running].filter((id) => this.#residents.get(id)?.entity === undefined)
  }

  *#all(): Generator<EntityInfo> {
    for (const { id, entity } of this.#residents.values())
      if (entity !== undefined) yield { id, isRunning: true }
    for (const id of this.#notRecreated) yield { id, isRunning: false }
    for (const id of this.#states.resting) yield { id, isRunning: false }
  }
}

function passivateIfIdle({ mailbox, instance }: Resident): void {
  if (mailbox.isIdle) void instance?.passivate()
}

function copyOf(state: Uint8Array | undefined): Uint8Array | undefined {
  return state && new Uint8Array(state)
}

/**
 * Tracks idle entities in the order in which they became idle, with one timer for all. A shard uses it for
 * `passivateAfterMs`. All entries have the same timeout, so the first in the map expires first.
 */
export class IdleTracker<T> {
  readonly #sinceMs = new Map<T, number>()
  #timer: { cancel(): void } | undefined
  #isOver = false

  /** An entry is removed and passed to `onExpired` after `afterMs`. */
  constructor(
    private readonly clock: ShellClock,
    private readonly afterMs: number,
    private readonly onExpired: (entry: T) => void,
  ) {}

  /** Adding an existing entry does not reset its idle time. */
  add(entry: T): void {
    if (this.#isOver || this.#sinceMs.has(entry)) return
    this.#sinceMs.set(entry, this.clock.nowMs())
    this.#timer ??= this.clock.schedule(this.afterMs, () => this.#expire())
  }

  delete(entry: T): void {
    this.#sinceMs.delete(entry)
  }

  end(): void {
    this.#isOver = true
    this.#timer?.cancel()
    this.#sinceMs.clear()
  }

  #expire(): void {
    this.#timer = undefined
    const nowMs = this.clock.nowMs()
    for (const [entry, sinceMs] of this.#sinceMs) {
      const leftMs = sinceMs + this.afterMs - nowMs
      if (leftMs > 0) {
        this.#timer = this.clock.schedule(leftMs, () => this.#expire())
        return
      }
      this.#sinceMs.delete(entry)
      this.onExpired(entry)
    }
  }
}

interface StopPorts {
  readonly clock: ShellClock
  readonly abandonAfterMs?: number | undefined
  isFenced?(): boolean
  failed(id: string, error: unknown): void
}

/** Tells the entities of a shard to stop, and bounds the wait for those that do not. */
class ShardStop {
  #control = sharedController()
  /** When the signal aborted for the handlers that still run. */
  #sinceMs: number | undefined
  /** An entity that is not busy has had a message refused, because this shard is stopping. */
  #blocksOthers = false
  #abandonIfDue: (() => void) | undefined
  readonly #limitMs: number

  /** A resident is removed when it has stopped. */
  constructor(
    private readonly shard: UnitContext,
    private readonly residents: ReadonlyMap<string, { readonly mailbox: Mailbox }>,
    private readonly ports: StopPorts,
  ) {
    this.#limitMs = ports.abandonAfterMs ?? UNIT_LIMITS.turnMs
    const follow = () => this.#control.abort(shard.signal.reason)
    if (shard.signal.aborted) follow()
    else whenAborted(shard.signal, follow)
  }

  /** The signal of the instances that start now. It aborts with the shard's, or earlier by `interrupt`. */
  get signal(): AbortSignal {
    return this.#control.signal
  }

  /** Aborts the signal of the present instances, although the shard still accepts messages. */
  interrupt(): Interrupted | undefined {
    const busy = [...this.residents.values()].filter(({ mailbox }) => !mailbox.isIdle)
    if (busy.length === 0) return undefined
    const finished = Promise.all(busy.map(({ mailbox }) => mailbox.turn(() => {}, true))).then(() => {
      if (!this.shard.signal.aborted) this.#sinceMs = undefined
    })
    const control = this.#control
    this.#control = sharedController()
    this.#sinceMs = this.ports.clock.nowMs()
    control.abort(new SkeinError('ERR_SKEIN_ABORTED', `${this.shard.name} must stop on this node: it moves`))
    return { finished, openMs: Math.floor(this.#limitMs / 2), limitMs: Math.floor(0.9 * this.#limitMs) }
  }

  /** How long the stopping shard may still wait. A hung handler can use up the limit, so others get a tenth more. */
  leftMs(): number {
    const nowMs = this.ports.clock.nowMs()
    this.#sinceMs ??= nowMs
    return Math.max(this.#limitMs / 10, Math.round(this.#limitMs - (nowMs - this.#sinceMs)))
  }

  /** The stopping shard has declined a message for this entity. */
  refused(id: string): void {
    this.#blocksOthers ||= this.residents.get(id)?.mailbox.isIdle !== false
    this.#abandonIfDue?.()
  }

  /** `count` residents have been told to stop. */
  stoppedOrAbandoned(stopped: Promise<unknown>, count: number): Promise<void> {
    const { clock, abandonAfterMs, failed } = this.ports
    return new Promise((resolve) => {
      const finish = () => {
        timer.cancel()
        this.#abandonIfDue = undefined
        resolve()
      }
      const timer = clock.schedule(this.leftMs(), () => {
        this.#abandonIfDue = () => {
          // By default, hung entities are abandoned only if others wait for the move: one has stopped, or has
          // had a message refused. A fenced shard moves anyway, and its senders wait for the answers.
          const isAwaited = this.#blocksOthers || this.residents.size !== count || this.ports.isFenced?.()
          if (abandonAfterMs === undefined && !isAwaited) return
          for (const [id, { mailbox }] of this.residents) {
            const error = abandoned(
              id,
              `stop within abandonAfterMs (${this.#limitMs} ms) while its shard moved`,
            )
            mailbox.abandon(error)
            failed(id, error)
          }
          finish()
        }
        this.#abandonIfDue()
      })
      void stopped.then(finish)
    })
  }
}

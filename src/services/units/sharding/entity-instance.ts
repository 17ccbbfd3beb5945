/**
 * One instance of an entity, from its start to its stop. It owns the context, so a context that outlives its
 * instance cannot act on the next one.
 */
import { SkeinError } from '../../../errors.js'
import { isBytes, isThenable, notBytes } from '../../../messaging/bytes.js'
import { NO_HEADERS } from '../../../messaging/headers.js'
import type { NowOrLater } from '../../../platform/now-or-later.js'
import { type Mailbox, showCertificate } from '../delivery/mailbox.js'
import { type IgnoredReason, NOT_STORED, withReceipt } from '../save.js'
import type { TurnResult } from '../state/held-response.js'
import type { LiveState, StateSlot } from '../state/live-state.js'
import type { SaveGate } from '../state/save-gate.js'
import type { UnitContext } from '../unit.js'
import type { Entity, EntityContext } from './entity.js'
import { type EntityStates, isSameState } from './entity-states.js'

/** The result of a factory, or an entity with a typed state. */
export interface RunningEntity extends Omit<Entity, 'handle'> {
  handle(bytes: Uint8Array): NowOrLater<TurnResult>
  /** `admit` resolves when the handler may start. */
  alarm?(admit: () => Promise<void>): NowOrLater<TurnResult>
}

/** What the instances of one shard share. */
export interface InstancePorts {
  readonly context: UnitContext
  readonly states: EntityStates
  /** Undefined unless the entities are persisted. */
  readonly gate: SaveGate | undefined
  readonly copies: () => readonly string[] | undefined
  hasShardStopped(): boolean
  failed(id: string, error: unknown): void
  saveIgnored(id: string, reason: IgnoredReason): void
}

export class EntityInstance implements StateSlot {
  readonly context: EntityContext
  /** Undefined for an entity with hand-written snapshots. */
  state: LiveState | undefined
  readonly #mailbox: Mailbox
  readonly #ports: InstancePorts
  #entity: RunningEntity | undefined
  /** The `stop` hook runs while the instance is `passivating`, or `stopping` with its shard. */
  #phase: 'starting' | 'running' | 'passivating' | 'stopping' | 'stopped' = 'starting'
  /** The numbers of the last requested and the last recorded snapshot, which may complete out of order. */
  #lastRequested = 0
  #lastRecorded = 0
  /** Its last snapshot was undefined. */
  #isStateless = false
  /** The record that this instance has left. */
  #finalRecord: Uint8Array | undefined

  constructor(
    readonly id: string,
    mailbox: Mailbox,
    ports: InstancePorts,
  ) {
    this.#mailbox = mailbox
    this.#ports = ports
    const { name, fence, signal, ready } = ports.context
    this.context = {
      name,
      fence,
      signal,
      headers: NO_HEADERS,
      ready,
      save: withReceipt(() => this.#save(), ports.copies),
      passivate: () => void this.passivate(),
      ...mailbox.contextFields(),
    }
    showCertificate(this.context)
  }

  /** Undefined unless it is running. */
  get entity(): RunningEntity | undefined {
    return this.#phase === 'running' ? this.#entity : undefined
  }

  get isStarting(): boolean {
    return this.#phase === 'starting'
  }

  started(entity: RunningEntity): void {
    const { gate, states } = this.#ports
    this.#entity = entity
    this.#phase = 'running'
    const isUntouched = this.state !== undefined && states.of(this.id) === undefined
    if (gate !== undefined && !isUntouched) states.wake(this.id)
  }

  put(record: Uint8Array | undefined): void {
    if (this.#phase === 'stopped') throw stoppedError(this.id)
    this.#ports.states.put(this.id, record, this.#phase === 'passivating')
  }

  whenSaved(): Promise<unknown> | undefined {
    return this.#ports.gate?.whenSaved(this.id)
  }

  /** Takes and records a snapshot. Returns undefined if that was synchronous. */
  collect(): Promise<void> | undefined {
    if (this.#phase !== 'running') return undefined
    return this.state === undefined ? this.#takeSnapshot() : (this.state.poll() ?? undefined)
  }

  /** Records a deletion or a new alarm after the current turn, in case no handler has made that change. */
  captureSoon(): void {
    const capture = () => (this.#phase === 'running' ? this.state?.captureMetadata() : undefined)
    if (this.#phase === 'stopped') this.#ports.failed(this.id, stoppedError(this.id))
    else this.#mailbox.turn(capture, true).catch((error) => this.#ports.failed(this.id, error))
  }

  /** Passivates the entity after its current message. Queued messages go to the next instance. */
  async passivate(isNext = true): Promise<void> {
    if (this.#phase === 'stopped') return
    const { id, state } = this
    const { gate, states, failed } = this.#ports
    const end = async () => {
      if (this.#phase !== 'running') return
      if (state !== undefined) {
        await state.capture()
        states.put(id, states.of(id), true)
      } else if (gate !== undefined) {
        const sequence = ++this.#lastRequested
        const snapshot = await this.#entity?.snapshot?.()
        // A newer state was saved meanwhile. Try again after the queued messages.
        if (sequence < this.#lastRequested) return void this.passivate(false)
        states.passivate(id, stateOf(id, snapshot))
        this.#lastRecorded = sequence
      }
      await this.stop('passivating')
    }
    await this.#mailbox.turn(end, isNext).catch((error) => failed(id, error))
  }

  /** Call it within a turn of the mailbox, also after a failed start. The `stop` hook may still save. */
  async stop(phase: 'passivating' | 'stopping' = 'stopping'): Promise<void> {
    const { entity, state } = this
    if (this.#phase === 'stopped') return
    this.#phase = phase
    try {
      if (entity === undefined) return
      await entity.stop?.()
      if (state?.hasNewMetadata) await this.#save()
    } finally {
      this.#phase = 'stopped'
      this.#finalRecord = this.#ports.states.of(this.id)
    }
  }

  /** Bypasses the mailbox, because the entity's handler may await the save. */
  async #save(): Promise<number | undefined | typeof NOT_STORED> {
    const { id, state } = this
    const { gate, states } = this.#ports
    if (gate === undefined) return this.#ignoreSave('notRemembered')
    if (this.isStarting && state === undefined) return this.#ignoreSave('starting')
    const hasStopped = this.#phase === 'stopped'
    // A stopped instance can only confirm the record that it has left. Recording another one throws.
    if (hasStopped && (this.#entity === undefined || state?.isDeleted || states.of(id) !== this.#finalRecord))
      throw stoppedError(id)
    // The next message could modify the snapshot before it is copied.
    this.#mailbox.deferNext()
    const write = () => {
      if (this.#ports.hasShardStopped()) throw stoppedError(id)
      // Even without a state, the write records that the entity runs.
      return gate.save(id)
    }
    if (state === undefined) await this.#takeSnapshot()
    const version = await (state === undefined ? write() : state.save(write))
    if (this.#isStateless) return this.#ignoreSave('noSnapshot')
    return hasStopped ? undefined : version
  }

  #ignoreSave(reason: IgnoredReason): typeof NOT_STORED {
    this.#ports.saveIgnored(this.id, reason)
    return NOT_STORED
  }

  #takeSnapshot(): Promise<void> | undefined {
    const sequence = ++this.#lastRequested
    const snapshot = this.#entity?.snapshot?.()
    if (isThenable(snapshot))
      return Promise.resolve(snapshot).then((late) => this.#recordSnapshot(sequence, late))
    this.#recordSnapshot(sequence, snapshot)
    return undefined
  }

  #recordSnapshot(sequence: number, snapshot: unknown): void {
    if (sequence < this.#lastRecorded) return
    const [{ id }, { states }] = [this, this.#ports]
    const bytes = stateOf(id, snapshot)
    this.#isStateless = snapshot === undefined
    if (this.#phase === 'stopped') {
      if (!isSameState(bytes, states.of(id))) throw stoppedError(id)
    } else if (snapshot === null || this.#phase === 'passivating') states.passivate(id, bytes)
    else states.record(id, bytes)
    if (snapshot === null) void this.passivate()
    this.#lastRecorded = sequence
  }
}

function stoppedError(id: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_FENCED',
    `this instance of ${id} has stopped on this node and can no longer save. The next instance starts from the last snapshot. End background work in stop, or send its result to the entity as a message`,
  )
}

function stateOf(id: string, snapshot: unknown): Uint8Array | undefined {
  if (snapshot === undefined || snapshot === null || isBytes(snapshot)) return snapshot ?? undefined
  throw notBytes(snapshot, `the snapshot of ${id}`)
}

/**
 * Makes the messages of one instance all or nothing, for a typed state and for a hand-written snapshot.
 *
 * - A message *commits* when its handler ends, or at its `save()`: the state goes into the instance's record, and
 *   the handler's messages leave when that record is written. The next message does not wait for the write.
 * - An *undo* puts an earlier record back, and discards the instance. The next instance loads that record.
 */
import { SkeinError } from '../../../base/errors.js'
import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { isThenable } from '../../../messaging/bytes.js'
import { runningTurn } from '../../../messaging/turns/running-turn.js'
import { HeldResponse, keptAnswer, type TurnResult, throwing } from '../state/held-response.js'
import type { UnitAnswer } from '../unit.js'
import type { Output, Turn, TurnState } from './turn.js'

/** The serialized state of an instance. It is undefined if none is stored. An unchanged one stays the same object. */
export type StateRecord = Uint8Array | undefined

/**
 * Lets other entries join a capture. The state calls it as it is serialized, and calls the result in the same step in
 * which it replaces its record, or finds it unchanged. So no write has only one of the two.
 */
export type Alongside = () => () => void

/** The state of an instance. A *capture* serializes it, and replaces the record if it has changed. */
export interface InstanceState<Value = unknown> {
  /** Returns what the next handler gets. */
  prepare(isReadOnly: boolean): NowOrLater<Value>
  /** `isExplicit`: user code has called `save()`. Throws or rejects if the state cannot be saved. */
  capture(isExplicit?: boolean, alongside?: Alongside): NowOrLater<void>
  /** Captures what a handler may have changed. After a read-only one, it ignores `alongside`. */
  captureTurn(isReadOnly: boolean, alongside?: Alongside): NowOrLater<void>
  /** Whether that would be anything. */
  differs(isReadOnly: boolean): NowOrLater<boolean>
}

/** The place of an instance in the snapshot of its unit. */
export interface InstanceSlot {
  readonly id: string
  record(): StateRecord
  /** Writes the record. */
  write(): Promise<number | undefined>
  /** See `SaveGate.whenSaved`. */
  whenSaved(): Promise<unknown> | undefined
  /** Runs a task after the current message, ahead of the next. */
  afterMessage<T>(task: () => T): Promise<T>
  /** Puts an earlier record back, refuses later ones, and replaces the instance after the current message. */
  discard(record: StateRecord): void
}

export interface CommitRules {
  readonly autoSave: boolean
  readonly undoOnError: boolean
  /** The hook that may change the state between messages. */
  readonly background?: 'start' | 'run' | undefined
  /** Whether a new instance runs user code, such as a factory or a hook. */
  readonly hasHooks: boolean
}

/** A message, from its start until it is saved or undone. */
interface Message {
  readonly turn: Turn
  readonly isReadOnly: boolean
  readonly beforeSave: (() => void) | undefined
  /** The record to which an undo returns. A successful `save()` of the handler replaces it. */
  record: StateRecord
  /** The same, without the changes that background work has not saved. */
  committed: StateRecord
  isAsync: boolean
  /** Resolves when the handler's calls of `save()` have settled. */
  saves?: Promise<unknown>
}

/** The outputs that wait for one write. */
interface Group {
  readonly saved: Promise<unknown>
  readonly done: Promise<void>
  readonly outputs: Output[]
  /** The first of their messages that has changed the record. */
  first: Message | undefined
}

export class Commits<Value = unknown> implements TurnState {
  isDiscarded = false
  #running: Message | undefined
  /** The writes in progress, the oldest first. */
  readonly #groups: Group[] = []
  /** Set once a failed write has discarded the instance. */
  #loss: { readonly error: unknown } | undefined
  /** Defined while a `save()` waits for an asynchronous capture. */
  #capturing: Promise<unknown> | undefined

  constructor(
    private readonly state: InstanceState<Value>,
    private readonly slot: InstanceSlot,
    private readonly rules: CommitRules,
  ) {}

  /** Settles when the finished messages are saved or undone. Undefined if they are. */
  get pending(): Promise<void> | undefined {
    return this.#groups.at(-1)?.done
  }

  /** The record without the changes of a running handler, which may still throw. */
  get settledRecord(): StateRecord {
    const message = this.#writer
    return message === undefined || this.isDiscarded ? this.slot.record() : message.record
  }

  /** Without `autoSave` and an undo, nothing can take back what a handler shows. */
  get #isAtomic(): boolean {
    return this.rules.autoSave || this.rules.undoOnError
  }

  /** The running message, unless it is read-only. */
  get #writer(): Message | undefined {
    return this.#running?.isReadOnly === false ? this.#running : undefined
  }

  /**
   * Runs a handler within a turn of the mailbox. Its answer or error is held until its commit is written.
   * `beforeSave` runs at each of its calls of `save()`.
   */
  respond(
    turn: Turn,
    borrowed: Uint8Array,
    isReadOnly: boolean,
    handler: (value: Value, bytes: Uint8Array) => NowOrLater<UnitAnswer>,
    beforeSave?: () => void,
  ): NowOrLater<TurnResult> {
    turn.admit(isReadOnly)
    const prepared = this.state.prepare(isReadOnly)
    const mayWait = prepared instanceof Promise || this.#capturing || this.rules.background
    const bytes = mayWait ? new Uint8Array(borrowed) : borrowed
    return andThen(prepared, (value) => {
      const record = this.slot.record()
      const message: Message = { turn, isReadOnly, beforeSave, record, committed: record, isAsync: false }
      const begin = () => {
        if (this.#loss !== undefined) throw this.#loss.error
        const result = turn.begin(() => handler(value, bytes), this.#isAtomic ? this : undefined, isReadOnly)
        message.isAsync = isThenable(result)
        return result
      }
      this.#running = message
      return whenDone(
        mayWait && !isReadOnly ? () => andThen(this.#captureBackground(message), begin) : begin,
        (answer) => {
          const kept = keptAnswer(answer)
          return this.#commit(message, () => kept, false)
        },
        (error) =>
          this.rules.undoOnError
            ? this.#undo(message, throwing(error))
            : this.#commit(message, throwing(error), true),
      )
    })
  }

  /** An undo must not take back what background work has done before the message. */
  #captureBackground(message: Message): NowOrLater<void> {
    return andThen(this.#capturing, () => {
      message.committed = message.record = this.slot.record()
      if (this.rules.background === undefined || !this.#isAtomic) return undefined
      return andThen(this.state.capture(), () => {
        message.record = this.slot.record()
      })
    })
  }

  #commit(message: Message, respond: () => UnitAnswer, hasThrown: boolean): NowOrLater<TurnResult> {
    const { turn, isReadOnly } = message
    turn.end()
    if (isReadOnly) message.record = this.slot.record()
    const alongside = turn.messages && this.#ending(message, respond)
    return whenDone(
      () => this.state.captureTurn(isReadOnly, alongside),
      () => {
        if (isReadOnly) turn.messages?.end(respond)
        return this.#hold(message, respond)
      },
      (error) =>
        this.#isAtomic
          ? this.#undo(message, hasThrown ? respond : throwing(error))
          : this.#hold(message, throwing(error)),
    )
  }

  /** Stores the entries of the turn with its capture. */
  #alongside({ turn }: Message, then?: (point: number) => void): Alongside {
    return () => {
      const store = turn.messages?.mark()
      return () => {
        const point = store?.(this.slot.record()) ?? -1
        then?.(point)
      }
    }
  }

  #ending(message: Message, respond: () => UnitAnswer): Alongside {
    const end = () => message.turn.messages!.end(respond, message.record !== this.slot.record())
    return this.#alongside(message, end)
  }

  /** Removes the entries of a message, and moves its undo to the last point that must stay. */
  #undoEntries(message: Message): void {
    const kept = message.turn.messages?.undo()
    if (kept !== undefined) message.committed = message.record = kept.record
  }

  async #undo(message: Message, respond: () => UnitAnswer): Promise<TurnResult> {
    const { turn, isReadOnly, isAsync } = message
    const { background, hasHooks } = this.rules
    turn.end()
    if (!isReadOnly) turn.undo()
    await message.saves
    if (isReadOnly) message.record = this.slot.record()
    // Safety: another branch of the handler, as in a `Promise.all`, may change the state later.
    let isChanged = isAsync && !isReadOnly && !hasHooks
    // A state that cannot be serialized has changed too.
    const differs = async () => this.state.differs(isReadOnly)
    isChanged ||= message.record !== this.slot.record() || (await differs().catch(() => true))
    this.#undoEntries(message)
    isChanged ||= message.record !== this.slot.record()
    // What `run` has done during the handler is lost. So it repeats all its unsaved work, as after a crash.
    const repeatsRun = background === 'run' && isAsync && !isReadOnly
    if (isChanged && !this.isDiscarded) this.#discard(repeatsRun ? message.committed : message.record)
    if (!isReadOnly) turn.dropHeld()
    turn.messages?.end(respond)
    return this.#hold(message, respond)
  }

  #discard(record: StateRecord): void {
    this.isDiscarded = true
    this.slot.discard(record)
  }

  /** An error waits too, because it can show the changes of earlier messages. */
  #hold(message: Message, respond: () => UnitAnswer): TurnResult {
    this.#running = undefined
    const isChanged =
      !this.isDiscarded && (message.record !== this.slot.record() || message.turn.messages?.hasEntries)
    const saved = this.whenSaved(message.turn, isChanged ? message : undefined)
    return saved === undefined ? respond() : new HeldResponse(saved, respond)
  }

  /** Implements `context.save()`. A call from outside a running handler must not store half of its changes. */
  save(): Promise<number | undefined> {
    const message = this.#writer
    if (message !== undefined && this.#isAtomic && runningTurn() !== message.turn)
      return this.slot.afterMessage(() => ({ saving: this.save() })).then(({ saving }) => saving)
    const saving = this.#save(message)
    if (message !== undefined) message.saves = Promise.allSettled([message.saves, saving])
    return saving
  }

  async #save(message: Message | undefined): Promise<number | undefined> {
    const { state, slot, pending } = this
    if (this.isDiscarded) throw this.#loss?.error ?? discardedError(slot.id)
    message?.beforeSave?.()
    const releaseMessages = message?.turn.messagesSoFar()
    let point = -1
    const alongside =
      message &&
      this.#alongside(message, (stored) => {
        point = stored
      })
    const captured = andThen(state.capture(true, alongside), () => slot.record())
    if (captured instanceof Promise) {
      const capturing = Promise.allSettled([this.#capturing, captured]).then(() => {
        if (this.#capturing === capturing) this.#capturing = undefined
      })
      this.#capturing = capturing
    }
    const record = await captured
    const version = await slot.write()
    // If the write of an earlier message fails, its undo takes this capture back too.
    if (pending !== undefined) await pending
    if (message !== undefined) message.committed = message.record = record
    message?.turn.messages?.keep(point)
    releaseMessages?.()
    return version
  }

  /** Resolves when the calls of `save()` that the running handler has made have settled. */
  get saves(): Promise<unknown> | undefined {
    return this.#running?.saves
  }

  captureSoFar(): NowOrLater<boolean> {
    const message = this.#running!
    const { turn, record, isReadOnly } = message
    if (!this.rules.autoSave || this.isDiscarded) return false
    const hasChanges = () =>
      !isReadOnly && (record !== this.slot.record() || turn.messages?.hasEntries === true)
    return andThen(this.state.captureTurn(isReadOnly, this.#alongside(message)), hasChanges)
  }

  whenSaved(output: Output, changedBy?: Message): Promise<void> | undefined {
    if (this.#loss !== undefined) {
      output.drop()
      return Promise.reject(this.#loss.error)
    }
    const saved = this.rules.autoSave ? this.slot.whenSaved() : undefined
    let group = this.#groups.at(-1)
    if (saved !== undefined && saved !== group?.saved) group = this.#addGroup(saved, group?.done)
    if (group === undefined) return void output.release()
    group.first ??= changedBy
    group.outputs.push(output)
    return group.done
  }

  /** Each message has seen the changes of the earlier ones. So if a write fails, all later ones fail too. */
  #addGroup(saved: Promise<unknown>, earlier: Promise<void> | undefined): Group {
    const onSaved = () => {
      this.#groups.shift()
      for (const output of group.outputs) output.release()
    }
    const onFailed = (error: unknown) => {
      const failed = this.#groups[0] === group ? this.#groups.splice(0) : []
      const first = failed.find((one) => one.first !== undefined)?.first
      // A failed write may have reached a disk, so the earlier record is written again.
      if (first !== undefined) {
        this.#loss = { error }
        this.#undoEntries(first)
        this.#running?.turn.messages?.undo()
        this.#discard(first.record)
      }
      // The entries of all these messages must leave the table before its next write.
      for (const { outputs } of failed) for (const output of outputs) output.drop()
      throw error
    }
    const done = (earlier?.then(() => saved) ?? saved).then(onSaved, onFailed)
    const group: Group = { saved, done, outputs: [], first: undefined }
    this.#groups.push(group)
    return group
  }
}

export function discardedError(id: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_FENCED',
    `this instance of ${id} was replaced to undo a message, and can no longer save. The next instance starts from the last commit. Begin background work in start or run, which run again`,
  )
}

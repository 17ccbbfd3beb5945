/**
 * The typed state of one running entity, singleton or job. User code modifies it in place. A *capture* encodes
 * it, and replaces the record only if the encoding differs from that of the last capture or of the load, or
 * if user code has assigned a value that is not stored yet.
 */

import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import type { Turn, TurnState } from '../turns/turn.js'
import { type Output, UnsavedTurns } from '../turns/unsaved-turns.js'
import type { UnitAnswer } from '../unit.js'
import { AssignmentWatch } from './assignments.js'
import { HeldResponse, keptAnswer, type TurnResult, throwing } from './held-response.js'
import { matchesOutline, type Outline, outlineOf } from './outline.js'
import type { LoadedState, StateType } from './state-type.js'
import { readRecord, type StoredRecord, writeRecord, writtenAs } from './stored-record.js'
import { UndoPoint } from './undo-point.js'
import { freeze, restoreInto } from './values.js'

/** The place of one record in the snapshot of a unit. */
export interface StateSlot {
  /** Takes over the bytes, for the next write. Undefined deletes the record. */
  put(record: Uint8Array | undefined): void
  /** See `SaveGate.whenSaved`. */
  whenSaved(): Promise<unknown> | undefined
}

/** Adds its own changes to each `context.save()`. */
export interface SaveParticipant {
  joinSave<T>(save: () => Promise<T>): Promise<T>
}

/** The fields of `LiveState` that a capture sets. */
interface Capture {
  readonly sequence: number
  readonly record: StoredRecord | undefined
  readonly body: Uint8Array
  readonly isPlain: boolean
  readonly isDeletionCaptured: boolean
}

/** Safety: a getter can start a capture within another, whose encoding is still in the scratch buffer. */
let captureDepth = 0

export class LiveState implements TurnState {
  alarmAtMs: number | undefined
  isDeleted = false
  /** True if `run` shares the state with the handlers. */
  hasRun = false
  /** True once the state was found changed without a message or a save. */
  changesByItself = false
  saveParticipant: SaveParticipant | undefined
  readonly #type: StateType
  readonly #owner: string
  readonly #slot: StateSlot
  #value: object
  /** What the slot has. */
  #record: StoredRecord | undefined
  /** The encoding at the last capture. Until the first change, it can differ from the record's. */
  #body: Uint8Array
  /** See `StateFormat.isPlain`. */
  #isPlain: boolean
  #isDeletionCaptured = false
  readonly #declared: LoadedState['declared']
  readonly #omitted: LoadedState['omitted']
  /** See `LoadedState`. They end with the first write. */
  #isVolatile: boolean
  #isFilledIn: boolean
  /** Undefined once the record has all of the state. */
  #assignments: AssignmentWatch | undefined
  /** Speed: the watch begins when user code first gets the state. Read-only handlers never do. */
  #awaitsWatch: boolean
  /** The handlers in a row that have left the state unchanged. From the second on, it has an outline. */
  #unchangedCount = 0
  #outline: Outline | undefined
  /** Counts the captures that have changed the slot. */
  #sequence = 0
  /** Defined from the start of a handler until its result is held. A read-only one has no point. */
  #turn: Turn | undefined
  #undoPoint: UndoPoint<Capture> | undefined
  readonly #unsaved = new UnsavedTurns<UndoPoint<Capture>>((point, error) => this.#lose(point, error))
  /** The latest failed save that has undone messages, and whether the object still has their changes. */
  #loss: { readonly error: unknown; isInValue: boolean } | undefined
  /** The loss that was the latest when the current handler got its state. */
  #lossAtPrepare: object | undefined
  /** Defined while such changes are being removed. */
  #recovering: Promise<void> | undefined
  /** A handler has run since the last capture, or that capture has failed. */
  #mayDiffer = false
  /** A frozen copy of the last capture, once a read-only handler has needed it. */
  #view: object | undefined
  /** A capture that waits for an asynchronous schema. */
  #capturing: Promise<void> | undefined

  /** `id` is for a `state` function, and `owner` for errors. */
  static async open(
    type: StateType,
    id: string,
    owner: string,
    slot: StateSlot,
    stored: Uint8Array | undefined,
  ) {
    const record = stored && readRecord(stored)
    if (record && !record.isInitial)
      return new LiveState(type, owner, slot, await type.load(record, id, owner), record)
    const state = new LiveState(type, owner, slot, await type.create(id, owner), undefined)
    // Refuse an invalid initial state before any handler runs.
    await type.format.check(state.#value, state.#body, state.#body, owner)
    return state
  }

  private constructor(
    type: StateType,
    owner: string,
    slot: StateSlot,
    { value, declared, omitted, isVolatile = false, isFilledIn = false }: LoadedState,
    record: StoredRecord | undefined,
  ) {
    this.#type = type
    this.#owner = owner
    this.#slot = slot
    this.#value = value
    this.alarmAtMs = record?.alarmAtMs
    this.#record = record
    this.#omitted = omitted
    this.#declared = declared
    this.#isVolatile = isVolatile
    this.#isFilledIn = isFilledIn
    const body = type.format.encode(value, owner, captureDepth === 0)
    this.#body = record !== undefined && isSame(body, record.body) ? record.body : new Uint8Array(body)
    this.#isPlain = type.format.isPlain(value)
    omitted?.follow(record!, this.#body, value)
    this.#awaitsWatch = record !== undefined || !type.isComputed
  }

  /** The object that user code modifies. */
  get value(): object {
    if (!this.#awaitsWatch) return this.#value
    this.#awaitsWatch = false
    const { template } = this.#type
    if (this.#record !== undefined || template === undefined) this.#watchAssignments()
    else {
      this.#assignments = new AssignmentWatch()
      this.#value = this.#assignments.watchCopyOf(template)
    }
    return this.#value
  }

  /** The bytes of the last capture. */
  get size(): number {
    return this.#body.length
  }

  /** True if a deletion or a change of the alarm is not captured yet. */
  get hasNewMetadata(): boolean {
    return this.isDeleted ? !this.#isDeletionCaptured : this.alarmAtMs !== this.#record?.alarmAtMs
  }

  /** A snapshot for a unit that must write (P1), although its initial state is untouched. */
  placeholder(): Uint8Array {
    const { version, format } = this.#type
    return writeRecord({ body: this.#body, version, isInitial: format.allowsTrailer || version > 0 })
  }

  /** Stores initial values and defaults before a handler sees them, because another node may declare others. */
  keepWhatIsShown(): void {
    this.#isVolatile ||= this.#isFilledIn
  }

  /** Captures the values that the next load might not repeat. A state that cannot be saved remains readable. */
  captureVolatile(): NowOrLater<void> {
    if (!this.#isVolatile) return undefined
    this.#isVolatile = false
    return whenDone(
      () => this.capture(true),
      () => {},
      () => {},
    )
  }

  /**
   * The state for the next handler. A read-only one gets a copy of the last capture: nothing is serialized after
   * it, so it must neither see nor make an unsaved change.
   */
  prepare(isReadOnly: boolean): NowOrLater<object> {
    const { autoSave, undoOnError, format } = this.#type
    if (this.#loss?.isInValue) return andThen(this.#recover(), () => this.prepare(isReadOnly))
    this.#lossAtPrepare = this.#loss
    if (this.#isVolatile) return andThen(this.captureVolatile(), () => this.prepare(isReadOnly))
    if (isReadOnly && autoSave) {
      const body = this.#body
      return (
        this.#view ??
        andThen(format.restore(body, this.#isPlain, this.#owner), (view) => {
          if (body === this.#body) this.#view = view
          return freeze(view)
        })
      )
    }
    // An undo must not discard what background work has done before this message.
    const capturesFirst = undoOnError && (this.hasRun || this.changesByItself)
    return capturesFirst ? andThen(this.#captureOrUndo(), () => this.value) : this.value
  }

  /** Runs a handler within a turn of the mailbox. Its answer or error is held until the state is saved. */
  respond(turn: Turn, handler: () => NowOrLater<UnitAnswer>, isReadOnly: boolean): NowOrLater<TurnResult> {
    const { autoSave, undoOnError, isComputed } = this.#type
    const point = isReadOnly ? undefined : new UndoPoint(this.#lastCapture())
    const finish = (respond: () => UnitAnswer, hasFailed: boolean) => {
      turn.end()
      const isUndone = hasFailed && undoOnError
      if (isUndone) turn.failRequests()
      this.#mayDiffer ||= !isReadOnly
      // The result of a `state` function is stored with the first handler that may write.
      const isNew = isComputed && !isReadOnly && this.#record === undefined
      const needsCapture = ((autoSave || undoOnError) && !isReadOnly) || isNew || this.hasNewMetadata
      if (!needsCapture && !isReadOnly) this.#type.copyForeignFields(this.#value)
      if (!needsCapture) return this.#hold(turn, respond, isUndone)
      return whenDone(
        () => (isUndone ? this.#undo(point) : this.#captureOrUndo(point, isNew)),
        () => this.#hold(turn, respond, isUndone),
        // The handler's own error is the more useful one, unless it shows a state that cannot be saved.
        (error) => this.#hold(turn, hasFailed && !this.#mayDiffer ? respond : throwing(error), true),
      )
    }
    const answered = (answer: UnitAnswer) => {
      const kept = keptAnswer(answer)
      return finish(() => kept, false)
    }
    this.#turn = turn
    this.#undoPoint = point
    // Without `autoSave` and an undo, nothing can take back what a message shows.
    const begin = () => turn.begin(handler, autoSave || undoOnError ? this : undefined)
    return whenDone(begin, answered, (error) =>
      andThen(undoOnError && !isReadOnly ? turn.abandonRequests() : undefined, () =>
        finish(throwing(error), true),
      ),
    )
  }

  /** Implements `context.save()`: captures the state, and then calls `write`. */
  async save<T>(write: () => Promise<T>): Promise<T> {
    const saving =
      this.saveParticipant?.joinSave(() => this.#captureAndWrite(write)) ?? this.#captureAndWrite(write)
    this.#undoPoint?.follow(saving)
    return (await saving).result
  }

  async #captureAndWrite<T>(write: () => Promise<T>) {
    const [earlier, messages] = [this.pending, this.#turn?.messagesSoFar()]
    const capture = await andThen(this.capture(true), () => this.#lastCapture())
    const result = await write()
    // If the save of an earlier message fails, its undo takes this capture back too.
    if (earlier !== undefined) await earlier
    messages?.release()
    return { capture, result }
  }

  /** See `UnsavedTurns.pending`. */
  get pending(): Promise<void> | undefined {
    return this.#unsaved.pending
  }

  /** The record to which a throw would return. `latest` may have the changes that a handler's request has saved. */
  settledRecord(latest: Uint8Array | undefined): Uint8Array | undefined {
    const capture = this.#undoPoint?.capture
    const isLatest = capture === undefined || capture.sequence === this.#sequence || this.#isTurnLost
    return isLatest ? latest : bytesOf(capture)
  }

  /** True if the running handler has seen changes that a failed save has undone since. */
  get #isTurnLost(): boolean {
    return this.#turn !== undefined && this.#loss !== this.#lossAtPrepare
  }

  isChanged(): boolean {
    const point = this.#undoPoint
    if (point === undefined) return this.hasNewMetadata
    return point.capture.sequence !== this.#sequence || this.#differs()
  }

  captureSoFar(): NowOrLater<void> {
    if (!this.#type.autoSave) return undefined
    if (this.#undoPoint === undefined) return this.captureMetadata()
    return this.capture(this.#type.isComputed && this.#record === undefined)
  }

  whenSaved(output?: Output, point?: UndoPoint<Capture>): Promise<unknown> | undefined {
    if (this.#isTurnLost) return Promise.reject(this.#loss!.error)
    return this.#unsaved.add(this.#type.autoSave ? this.#slot.whenSaved() : undefined, output, point)
  }

  /** Runs the `stop` hook. Returns true if the slot has changed, and must be written. */
  async stop(hook: (() => unknown) | undefined): Promise<boolean> {
    await this.#recover()
    const sequence = this.#sequence
    await hook?.()
    await (hook === undefined ? this.captureMetadata() : this.capture())
    return sequence !== this.#sequence
  }

  /** Captures the state between messages. */
  poll(): NowOrLater<void> {
    const body = this.#body
    const isExpected = this.#mayDiffer
    return andThen(this.capture(), () => {
      this.changesByItself ||= !isExpected && this.#body !== body
    })
  }

  /**
   * Puts a changed state into the slot. With `isExplicit`, user code has asked for it, so an initial or migrated
   * state counts as changed. Throws or rejects with `ERR_SKEIN_INVALID_STATE`.
   */
  capture(isExplicit = false): NowOrLater<void> {
    if (this.#isTurnLost) throw this.#loss!.error
    if (this.#loss?.isInValue) return andThen(this.#recover(), () => this.capture(isExplicit))
    if (this.#capturing !== undefined) {
      const again = () => this.capture(isExplicit)
      return this.#capturing.then(again, again)
    }
    if (this.isDeleted) return this.#captureDeletion()
    const isAssigned = this.#assignments?.isAssigned === true
    if (isExplicit || isAssigned || this.hasNewMetadata || !this.#matchesOutline()) {
      captureDepth += 1
      try {
        return this.#captureEncoded(isExplicit, isAssigned)
      } finally {
        captureDepth -= 1
      }
    }
    this.#mayDiffer = false
  }

  #matchesOutline(): boolean {
    return this.#isPlain && this.#outline !== undefined && matchesOutline(this.#value, this.#outline)
  }

  #captureEncoded(isExplicit: boolean, isAssigned: boolean): NowOrLater<void> {
    const type = this.#type
    const value = this.#value
    const record = this.#record
    const { alarmAtMs } = this
    const followsHandler = this.#mayDiffer
    this.#mayDiffer = true
    const body = type.format.encodeLive(value, this.#owner, captureDepth === 1)
    const isChanged =
      !isSame(body, this.#body) ||
      isAssigned ||
      (isExplicit && (record?.version !== type.version || !this.#isStored(body, record)))
    const deleted = type.deletedIn(value, record?.deleted)
    const replaces = isChanged ? this.#body : undefined
    const loss = this.#loss
    const omitted = isChanged ? this.#omitted : undefined
    const checked = omitted
      ? omitted.check(value, body, this.#body)
      : type.format.check(value, body, replaces, this.#owner)
    const captured = andThen(checked, (isPlain) => {
      if (loss !== this.#loss) throw this.#loss!.error
      const hasNewAlarm = alarmAtMs !== record?.alarmAtMs
      if (isChanged || (hasNewAlarm && record === undefined)) {
        this.#isVolatile = false
        this.#isFilledIn = false
        this.#view = undefined
        this.#endWatch()
        const stored = this.#put({
          body: omitted?.fullBody ?? body,
          version: type.version,
          alarmAtMs,
          deleted,
          declared: this.#declared,
        })
        this.#body = omitted ? new Uint8Array(body) : stored.body
        omitted?.follow(stored, this.#body, value)
      } else if (hasNewAlarm) this.#put({ ...record!, alarmAtMs })
      this.#isPlain = isPlain
      this.#mayDiffer = false
      // The check of such a state is synchronous, so `value` still equals `body`.
      if (!isChanged && isPlain && followsHandler && ++this.#unchangedCount > 1)
        this.#outline ??= outlineOf(value)
    })
    if (captured === undefined) return undefined
    this.#capturing = captured.finally(() => {
      this.#capturing = undefined
    })
    return this.#capturing
  }

  #isStored(body: Uint8Array, record: StoredRecord): boolean {
    return isSame(body, record.body) || this.#omitted?.isSubset === true
  }

  captureMetadata(): NowOrLater<void> {
    return this.hasNewMetadata ? this.capture() : undefined
  }

  /** A failed save of the deletion may have reached a disk, so the record is written again. */
  undelete(): void {
    this.isDeleted = false
    if (!this.#isDeletionCaptured) return
    this.#isDeletionCaptured = false
    if (this.#record !== undefined) this.#put(this.#record)
  }

  #captureDeletion(): void {
    if (this.#isDeletionCaptured) return
    this.#slot.put(undefined)
    this.#sequence += 1
    this.#isDeletionCaptured = true
  }

  #put(record: StoredRecord): StoredRecord {
    const bytes = writeRecord(record)
    this.#slot.put(bytes)
    this.#sequence += 1
    this.#record = writtenAs(record, bytes)
    return this.#record
  }

  #watchAssignments(): void {
    const record = this.#record
    if (record !== undefined && isSame(record.body, this.#body)) return
    const stored = record && this.#type.format.contentOf(record.body, this.#owner)
    this.#assignments = new AssignmentWatch()
    this.#assignments.watch(this.#value, stored)
  }

  /** Ends the watch and drops the outline, which both describe the last capture. */
  #endWatch(): void {
    this.#awaitsWatch = false
    this.#outline = undefined
    this.#unchangedCount = 0
    this.#assignments?.end()
    this.#assignments = undefined
  }

  /** A failed save returns to the turn's undo point, if the turn has changed the state. */
  #hold(turn: Turn, respond: () => UnitAnswer, isUndone: boolean): TurnResult {
    const point = this.#undoPoint
    const isChanged = !isUndone && point !== undefined && point.capture.sequence !== this.#sequence
    if (isUndone) {
      turn.failRequests()
      turn.dropMessages()
    }
    const saved = this.whenSaved(turn.messagesSoFar(), isChanged ? point : undefined)
    if (this.#isTurnLost) this.#loss!.isInValue = true
    this.#turn = undefined
    this.#undoPoint = undefined
    if (this.#loss?.isInValue) this.#recoverSoon()
    return saved === undefined ? respond() : new HeldResponse(saved, respond)
  }

  /** Without `undoOnError`, an invalid state stays if an undo could also discard the work of `run` or of earlier messages. */
  #captureOrUndo(point?: UndoPoint<Capture>, isExplicit = false): NowOrLater<void> {
    const { autoSave, undoOnError } = this.#type
    if (!undoOnError && (this.hasRun || !autoSave)) return this.capture(isExplicit)
    return whenDone(
      () => this.capture(isExplicit),
      () => {},
      (error) => this.#undo(point).then(throwing(error)),
    )
  }

  /** Returns to the last capture, and from there to `point`, unless a `save()` stores that capture. */
  async #undo(point: UndoPoint<Capture> | undefined): Promise<void> {
    while (this.#capturing !== undefined) await this.#capturing.catch(() => {})
    const sequence = this.#sequence
    // Speed: most handlers throw before they change anything.
    if (this.#differs()) await this.#restore()
    else this.#mayDiffer = false
    if (point === undefined) return
    await point.settled(sequence)
    // A failed save of an earlier message has gone back further.
    if (point.capture.sequence >= sequence || this.#isTurnLost) return
    this.#rollBack(point.capture)
    await this.#restore()
  }

  /** Whether the object or the metadata differ from the last capture. */
  #differs(): boolean {
    if (this.hasNewMetadata || this.#assignments?.isAssigned === true) return true
    if (this.#matchesOutline()) return false
    const { format } = this.#type
    try {
      const body = format.encodeLive(this.#value, this.#owner, false)
      return !isSame(body, this.#body) || format.isPlain(this.#value) !== this.#isPlain
    } catch {
      return true
    }
  }

  /** Undoes the messages of a failed save. A running handler keeps its object until it ends, and then fails. */
  #lose(point: UndoPoint<Capture>, error: unknown): void {
    this.#rollBack(point.capture)
    this.#loss = { error, isInValue: true }
    if (this.#turn === undefined) this.#recoverSoon()
  }

  /** After an error, the next message tries again and reports it. */
  #recoverSoon(): void {
    const ignore = () => {}
    whenDone(() => this.#recover(), ignore, ignore)
  }

  #recover(): NowOrLater<void> {
    const loss = this.#loss
    if (this.#recovering !== undefined || loss?.isInValue !== true) return this.#recovering
    const recovered = andThen(this.#restore(), () => {
      loss.isInValue = false
    })
    this.#recovering = recovered?.finally(() => {
      this.#recovering = undefined
    })
    return this.#recovering
  }

  #lastCapture(): Capture {
    return {
      sequence: this.#sequence,
      record: this.#record,
      body: this.#body,
      isPlain: this.#isPlain,
      isDeletionCaptured: this.#isDeletionCaptured,
    }
  }

  /** A failed save may have reached a disk, so the earlier record is written again. */
  #rollBack(capture: Capture): void {
    const { record, body, isPlain, isDeletionCaptured } = capture
    this.#slot.put(bytesOf(capture))
    this.#record = record
    this.#body = body
    this.#isPlain = isPlain
    this.#isDeletionCaptured = isDeletionCaptured
    this.#view = undefined
    this.#outline = undefined
    this.#sequence += 1
  }

  #restore(): NowOrLater<void> {
    const { format } = this.#type
    this.isDeleted = this.#isDeletionCaptured
    this.alarmAtMs = this.#record?.alarmAtMs
    return andThen(format.restore(this.#body, this.#isPlain, this.#owner), (restored) => {
      this.#endWatch()
      this.#value = restoreInto(this.#value, restored)
      // The schema may have reordered or transformed the fields, which is not a change by user code.
      const body = format.encode(this.#value, this.#owner)
      if (!isSame(body, this.#body)) this.#body = new Uint8Array(body)
      this.#omitted?.follow(this.#record!, this.#body, this.#value)
      this.#mayDiffer = false
      this.#watchAssignments()
    })
  }
}

function bytesOf({ record, isDeletionCaptured }: Capture): Uint8Array | undefined {
  return record === undefined || isDeletionCaptured ? undefined : writeRecord(record)
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && Buffer.compare(a, b) === 0
}

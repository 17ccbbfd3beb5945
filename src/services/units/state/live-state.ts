/**
 * The typed state of one running entity, singleton or job. User code modifies it in place. A *capture* encodes
 * it, and replaces the record only if the encoding differs from that of the last capture or of the load, or
 * if user code has assigned a value that is not stored yet.
 */

import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { isSameState } from '../sharding/entity-states.js'
import type { Alongside, InstanceState, StateRecord } from '../turns/commits.js'
import { AssignmentWatch } from './assignments.js'
import { matchesOutline, type Outline, outlineOf } from './outline.js'
import { freeze } from './shared-objects.js'
import type { LoadedState, StateType } from './state-type.js'
import { readRecord, type StoredRecord, writeRecord, writtenAs } from './stored-record.js'

/** The place of one record in the snapshot of a unit. */
export interface StateSlot {
  readonly id: string
  record(): StateRecord
  /** Takes over the bytes, for the next write. Undefined deletes the record. */
  put(record: StateRecord): void
}

/** Safety: a getter can start a capture within another, whose encoding is still in the scratch buffer. */
let captureDepth = 0

export class LiveState implements InstanceState<object> {
  alarmAtMs: number | undefined
  isDeleted = false
  /** True once the state was found changed without a message or a save. */
  changesByItself = false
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
    this.#body = record !== undefined && isSameState(body, record.body) ? record.body : new Uint8Array(body)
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
    const { autoSave, format } = this.#type
    if (this.#isVolatile) return andThen(this.captureVolatile(), () => this.prepare(isReadOnly))
    if (isReadOnly && autoSave) {
      const body = this.#body
      return (
        this.#view ??
        andThen(format.restore(body, this.#isPlain, this.#owner), (view) => {
          if (body === this.#body) this.#view = view
          return freeze(view, 'a handler with readOnly: true cannot modify the state. Remove that option')
        })
      )
    }
    return this.value
  }

  captureTurn(isReadOnly: boolean, alongside?: Alongside): NowOrLater<void> {
    if (isReadOnly) return this.captureMetadata()
    const { autoSave, undoOnError, isComputed } = this.#type
    this.#mayDiffer = true
    // The result of a `state` function is stored with the first handler that may write.
    const isNew = isComputed && this.#record === undefined
    if (autoSave || undoOnError || isNew || this.hasNewMetadata) return this.capture(isNew, alongside)
    this.#type.copyForeignFields(this.#value)
  }

  differs(isReadOnly: boolean): boolean {
    if (isReadOnly || this.hasNewMetadata) return this.hasNewMetadata
    if (this.#assignments?.isAssigned === true) return true
    if (this.#matchesOutline()) return false
    const { format } = this.#type
    const body = format.encodeLive(this.#value, this.#owner, false)
    return !isSameState(body, this.#body) || format.isPlain(this.#value) !== this.#isPlain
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
  capture(isExplicit = false, alongside?: Alongside): NowOrLater<void> {
    if (this.#capturing !== undefined) {
      const again = () => this.capture(isExplicit, alongside)
      return this.#capturing.then(again, again)
    }
    const onCaptured = alongside?.()
    if (this.isDeleted) {
      this.#captureDeletion()
      return onCaptured?.()
    }
    const isAssigned = this.#assignments?.isAssigned === true
    if (isExplicit || isAssigned || this.hasNewMetadata || !this.#matchesOutline()) {
      captureDepth += 1
      try {
        return this.#captureEncoded(isExplicit, isAssigned, onCaptured)
      } finally {
        captureDepth -= 1
      }
    }
    this.#mayDiffer = false
    onCaptured?.()
  }

  #matchesOutline(): boolean {
    return this.#isPlain && this.#outline !== undefined && matchesOutline(this.#value, this.#outline)
  }

  #captureEncoded(isExplicit: boolean, isAssigned: boolean, onCaptured?: () => void): NowOrLater<void> {
    const type = this.#type
    const value = this.#value
    const record = this.#record
    const { alarmAtMs } = this
    const followsHandler = this.#mayDiffer
    this.#mayDiffer = true
    const body = type.format.encodeLive(value, this.#owner, captureDepth === 1)
    const isChanged =
      !isSameState(body, this.#body) ||
      isAssigned ||
      (isExplicit && (record?.version !== type.version || !this.#isStored(body, record)))
    const deleted = type.deletedIn(value, record?.deleted)
    const replaces = isChanged ? this.#body : undefined
    const omitted = isChanged ? this.#omitted : undefined
    const checked = omitted
      ? omitted.check(value, body, this.#body)
      : type.format.check(value, body, replaces, this.#owner)
    const captured = andThen(checked, (isPlain) => {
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
      onCaptured?.()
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
    return isSameState(body, record.body) || this.#omitted?.isSubset === true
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
    this.#isDeletionCaptured = true
  }

  #put(record: StoredRecord): StoredRecord {
    const bytes = writeRecord(record)
    this.#slot.put(bytes)
    this.#record = writtenAs(record, bytes)
    return this.#record
  }

  #watchAssignments(): void {
    const record = this.#record
    if (record !== undefined && isSameState(record.body, this.#body)) return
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
}

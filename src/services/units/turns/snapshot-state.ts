/** Makes the messages of an entity or job with a hand-written `snapshot` all or nothing, as `LiveState` does. */
import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { HeldResponse, keptAnswer, type TurnResult, throwing } from '../state/held-response.js'
import { UndoPoint } from '../state/undo-point.js'
import type { UnitAnswer } from '../unit.js'
import type { Turn, TurnState } from './turn.js'
import { type Output, UnsavedTurns } from './unsaved-turns.js'

export interface SnapshotSlot {
  /** What the next write stores. The same bytes stay the same object. */
  record(): Uint8Array | undefined
  /** Takes a snapshot and records it. */
  collect(): NowOrLater<void>
  /** Takes a snapshot and compares it with the record. */
  differs(): NowOrLater<boolean>
  whenSaved(): Promise<unknown> | undefined
  /** Records earlier bytes again. Only a new instance can load them, so this one must record no more. */
  discard(record: Uint8Array | undefined, cause: unknown): void
}

interface Capture {
  readonly sequence: number
  readonly record: Uint8Array | undefined
}

export class SnapshotState implements TurnState {
  readonly #unsaved = new UnsavedTurns<UndoPoint<Capture>>((point, error) => {
    this.#loss = { error }
    this.slot.discard(point.capture.record, error)
  })
  /** Set once a failed save has discarded the instance. */
  #loss: { readonly error: unknown } | undefined
  /** The running turn. It has no point if its handler is read-only. */
  #turn: Turn | undefined
  #point: UndoPoint<Capture> | undefined
  #sequence = 0

  constructor(private readonly slot: SnapshotSlot) {}

  /** See `UnsavedTurns.pending`. */
  get pending(): Promise<void> | undefined {
    return this.#unsaved.pending
  }

  respond(turn: Turn, handler: () => NowOrLater<UnitAnswer>, isReadOnly: boolean): NowOrLater<TurnResult> {
    const point = isReadOnly ? undefined : new UndoPoint(this.#capture())
    this.#turn = turn
    this.#point = point
    const onFailed = async (error: unknown) => {
      turn.failRequests()
      if (point !== undefined) await this.#undo(point, error)
      turn.dropMessages()
      return this.#hold(turn, throwing(error))
    }
    const onAnswer = (answer: UnitAnswer) => {
      turn.end()
      const kept = keptAnswer(answer)
      const hold = () =>
        this.#hold(turn, () => kept, point?.capture.record === this.slot.record() ? undefined : point)
      return whenDone(() => this.captureSoFar(), hold, onFailed)
    }
    return whenDone(
      () => turn.begin(handler, this),
      onAnswer,
      (error) =>
        andThen(isReadOnly ? undefined : turn.abandonRequests(), () => {
          turn.end()
          return onFailed(error)
        }),
    )
  }

  /** Implements `context.save()`: takes a snapshot, and then calls `write`. */
  async save<T>(write: () => Promise<T>): Promise<T> {
    const [earlier, messages] = [this.pending, this.#turn?.messagesSoFar()]
    const saving = (async () => {
      const capture = await andThen(this.#collect(), () => this.#capture())
      const result = await write()
      if (earlier !== undefined) await earlier
      messages?.release()
      return { capture, result }
    })()
    this.#point?.follow(saving)
    return (await saving).result
  }

  /** See `LiveState.settledRecord`. */
  settledRecord(latest: Uint8Array | undefined): Uint8Array | undefined {
    return this.#point === undefined || this.#loss !== undefined ? latest : this.#point.capture.record
  }

  isChanged(): NowOrLater<boolean> {
    if (this.#loss !== undefined) return true
    return (
      this.#point !== undefined && (this.#point.capture.record !== this.slot.record() || this.slot.differs())
    )
  }

  captureSoFar(): NowOrLater<void> {
    return this.#point === undefined ? undefined : this.#collect()
  }

  whenSaved(output?: Output, point?: UndoPoint<Capture>): Promise<unknown> | undefined {
    if (this.#loss !== undefined) return Promise.reject(this.#loss.error)
    return this.#unsaved.add(this.slot.whenSaved(), output, point)
  }

  #collect(): NowOrLater<void> {
    if (this.#loss !== undefined) throw this.#loss.error
    return this.slot.collect()
  }

  #capture(): Capture {
    return { sequence: ++this.#sequence, record: this.slot.record() }
  }

  async #undo(point: UndoPoint<Capture>, cause: unknown): Promise<void> {
    await point.settled()
    const isChanged = await whenDone(
      () => this.isChanged(),
      (result) => result,
      () => true,
    )
    if (isChanged && this.#loss === undefined) this.slot.discard(point.capture.record, cause)
  }

  #hold(turn: Turn, respond: () => UnitAnswer, point?: UndoPoint<Capture>): TurnResult {
    this.#turn = undefined
    this.#point = undefined
    const saved = this.whenSaved(turn.messagesSoFar(), point)
    return saved === undefined ? respond() : new HeldResponse(saved, respond)
  }
}

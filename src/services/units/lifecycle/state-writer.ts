/**
 * Serializes the snapshot writes of one incarnation of a unit. Saves in the same event loop turn, or during
 * another write, are combined into one write.
 *
 * Safety: the first explicit save is written even if the state is unchanged. A failed save of an earlier
 * owner may be on a disk that is unavailable, and only a snapshot with this owner's fencing token outranks
 * it.
 */
import { whenDone } from '../../../base/platform/now-or-later.js'
import { systemClock } from '../../../base/time/clock.js'
import { Deferred } from '../../../base/time/deferred.js'
import { type Checkpoint, wholeCheckpoint } from '../../snapshots/changes/checkpoint.js'
import type { UnitClaim } from '../../snapshots/unit-claim.js'
import { type BeginWrite, WriteBatches } from './write-batches.js'

/** A state that is read when its write begins. */
export interface UnitState {
  /** Changes whenever the state does. */
  readonly revision: number
  checkpoint(): Checkpoint
}

/**
 * An `explicit` save is acknowledged to user code. So is a `shared` one, whose callers get one promise for each write.
 * An `automatic` one is periodic, or precedes a handoff.
 */
export type SaveKind = 'explicit' | 'shared' | 'automatic'

export interface WriteObserver {
  /** A periodic write queues behind a hung one, so only periodic writes need to be timed. */
  watch(automaticWrite: Promise<unknown>): void
  saved(): void
  failed(error: unknown): void
}

interface Write {
  state: UnitState
  /** The revision at the latest save request. */
  revision: number
  isExplicit: boolean
  readonly done: Deferred<number | undefined>
}

export class StateWriter {
  readonly #claim: UnitClaim
  /** The last state passed to `saveBytes`. */
  #lastBytes: { readonly revision: number; readonly bytes: Uint8Array } | undefined
  /** The revision that is persisted. */
  #savedRevision = 0
  #hasWritten = false
  #hasTried = false
  /** The queued write that has not started yet. */
  #queuedWrite: Write | undefined
  #runningWrite: Write | undefined

  /** The claim's snapshot is the revision 0. `stopping` aborts when the unit must stop. */
  constructor(
    claim: UnitClaim,
    private readonly batches = new WriteBatches(systemClock),
    private readonly stopping?: AbortSignal,
    private readonly observer?: WriteObserver,
  ) {
    this.#claim = claim
    if (claim.snapshot !== undefined) this.#lastBytes = { revision: 0, bytes: claim.snapshot.bytes }
  }

  /** Resolves when all requested writes have succeeded or failed. */
  get settled(): Promise<unknown> {
    return Promise.allSettled([(this.#queuedWrite ?? this.#runningWrite)?.done.promise])
  }

  /** Copies the bytes, because the unit may modify them afterwards. */
  saveBytes(bytes: Uint8Array, kind?: SaveKind): Promise<number | undefined> {
    const last = this.#lastBytes
    if (last !== undefined && Buffer.compare(last.bytes, bytes) === 0) return this.save(stateOf(last), kind)
    this.#lastBytes = { revision: (last?.revision ?? 0) + 1, bytes: new Uint8Array(bytes) }
    return this.save(stateOf(this.#lastBytes), kind)
  }

  /** Releases the restored snapshot, for a unit that never calls `saveBytes`. */
  forgetBytes(): void {
    this.#lastBytes = undefined
  }

  /** Repeats the last call of `saveBytes`. */
  async saveLastBytes(kind: SaveKind): Promise<number | undefined> {
    return this.#lastBytes && this.save(stateOf(this.#lastBytes), kind)
  }

  /**
   * Resolves when this state or a later one is persisted. The result is the version, or undefined if an
   * earlier call covers the same revision.
   */
  save(state: UnitState, kind: SaveKind = 'explicit'): Promise<number | undefined> {
    const next = this.#queuedWrite
    const saved = next === undefined ? this.#queueWrite(state, kind) : this.#joinWrite(next, state, kind)
    if (kind === 'automatic') this.observer?.watch(saved)
    return saved
  }

  #joinWrite(next: Write, state: UnitState, kind: SaveKind): Promise<number | undefined> {
    const { revision } = state
    const isNew = revision !== next.revision
    next.state = state
    next.revision = revision
    next.isExplicit ||= kind !== 'automatic'
    if (kind === 'shared') return next.done.promise
    // Each caller waits for the same number of steps, so they resume in order.
    return next.done.promise.then((version) => (isNew ? version : undefined))
  }

  #queueWrite(state: UnitState, kind: SaveKind): Promise<number | undefined> {
    const done = new Deferred<number | undefined>()
    this.#queuedWrite = { state, revision: state.revision, isExplicit: kind !== 'automatic', done }
    if (this.#runningWrite === undefined) this.batches.add(this.#begin)
    return done.promise
  }

  readonly #begin: BeginWrite = (onEnd) => {
    const { state, isExplicit, done } = this.#queuedWrite!
    this.#runningWrite = this.#queuedWrite
    this.#queuedWrite = undefined
    const { revision } = state
    const isChanged = revision !== this.#savedRevision
    // Periodic saves retry a failed first write, so that its report lasts exactly as long as the fault.
    const isWanted = isExplicit || (this.#hasTried && this.stopping?.aborted !== true)
    const isNeeded = isChanged || (isWanted && !this.#hasWritten)
    this.#hasTried ||= isNeeded
    const write = () => (isNeeded ? this.#claim.save(() => state.checkpoint()) : undefined)
    const onSaved = (version: number | undefined) => {
      this.observer?.saved()
      this.#savedRevision = revision
      this.#hasWritten ||= isNeeded
      this.#end(onEnd)
      done.resolve(isChanged ? version : undefined)
    }
    const writing = whenDone(write, onSaved, (error) => {
      this.#end(onEnd)
      done.reject(error)
      this.observer?.failed(error)
    })
    return writing !== undefined
  }

  #end(onEnd: () => void): void {
    onEnd()
    this.#runningWrite = undefined
    if (this.#queuedWrite !== undefined) this.batches.add(this.#begin)
  }
}

function stateOf({ revision, bytes }: { readonly revision: number; readonly bytes: Uint8Array }): UnitState {
  return { revision, checkpoint: () => wholeCheckpoint(bytes) }
}

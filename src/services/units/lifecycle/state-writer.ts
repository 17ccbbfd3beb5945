/**
 * Serializes the snapshot writes of one incarnation of a unit. Saves in the same event loop turn, or during
 * another write, are combined into one write.
 *
 * Safety: the first explicit save is written even if the state is unchanged. A failed save of an earlier
 * owner may be on a disk that is unavailable, and only a snapshot with this owner's fencing token outranks
 * it.
 */
import { inCleanContext } from '../../../platform/async-context.js'
import type { EventLoop } from '../../../time/clock.js'
import { type Checkpoint, wholeCheckpoint } from '../../snapshots/changes/checkpoint.js'
import { turnEnds } from '../../snapshots/changes/slices.js'
import type { UnitClaim } from '../../snapshots/unit-claim.js'

/** A state that is read when its write begins. */
export interface UnitState {
  /** Changes whenever the state does. */
  readonly revision: number
  checkpoint(): Checkpoint
}

/** An `explicit` save is acknowledged to user code. An `automatic` one is periodic, or precedes a handoff. */
export type SaveKind = 'explicit' | 'automatic'

interface Write {
  state: UnitState
  /** The revision at the latest save request. */
  revision: number
  isExplicit: boolean
  readonly done: Promise<number | undefined>
}

export class StateWriter {
  readonly #claim: UnitClaim
  readonly #loop: EventLoop | undefined
  /** The last state passed to `saveBytes`. */
  #lastBytes: { readonly revision: number; readonly bytes: Uint8Array } | undefined
  /** The revision that is persisted. */
  #savedRevision = 0
  #hasWritten = false
  #hasTried = false
  /** The queued write that has not started yet. */
  #queuedWrite: Write | undefined
  #lastWrite: Promise<unknown> = Promise.resolve()

  /** The claim's snapshot is the revision 0. `stopping` aborts when the unit must stop. */
  constructor(
    claim: UnitClaim,
    loop?: EventLoop,
    private readonly stopping?: AbortSignal,
  ) {
    this.#loop = loop
    this.#claim = claim
    if (claim.snapshot !== undefined) this.#lastBytes = { revision: 0, bytes: claim.snapshot.bytes }
  }

  /** Resolves when all requested writes have succeeded or failed. */
  get settled(): Promise<unknown> {
    return this.#lastWrite
  }

  /** Copies the bytes, because the unit may modify them afterwards. */
  saveBytes(bytes: Uint8Array, kind?: SaveKind): Promise<number | undefined> {
    const last = this.#lastBytes
    if (last !== undefined && Buffer.compare(last.bytes, bytes) === 0) return this.save(stateOf(last), kind)
    this.#lastBytes = { revision: (last?.revision ?? 0) + 1, bytes: new Uint8Array(bytes) }
    return this.save(stateOf(this.#lastBytes), kind)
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
    if (next === undefined) return this.#queueWrite(state, kind)
    const { revision } = state
    const isNew = revision !== next.revision
    next.state = state
    next.revision = revision
    next.isExplicit ||= kind === 'explicit'
    // Each caller waits for the same number of steps, so they resume in order.
    return next.done.then((version) => (isNew ? version : undefined))
  }

  #queueWrite(state: UnitState, kind: SaveKind): Promise<number | undefined> {
    // Wait for the end of the turn, so that a batch of messages shares one write.
    const done = this.#lastWrite
      .then(() => turnEnds(this.#loop))
      .then(() => {
        this.#queuedWrite = undefined
        // One write serves several callers, so the store must not see the async context of the first.
        return inCleanContext(() => this.#saveIfNeeded(next))
      })
    const next: Write = { state, revision: state.revision, isExplicit: kind === 'explicit', done }
    this.#queuedWrite = next
    this.#lastWrite = done.catch(() => {})
    return done
  }

  async #saveIfNeeded({ state, isExplicit }: Write): Promise<number | undefined> {
    const { revision } = state
    const isChanged = revision !== this.#savedRevision
    const requirement = this.#claim.requirement(this.stopping?.aborted === true)
    // Periodic saves retry a failed first write, so that its report lasts exactly as long as the fault.
    const isWanted = isExplicit || (this.#hasTried && this.stopping?.aborted !== true)
    if (!isChanged && (this.#hasWritten || !isWanted) && requirement !== 'rewrite') return undefined
    this.#hasTried = true
    const version = await this.#claim.save(() =>
      requirement === 'none' ? state.checkpoint() : { ...state.checkpoint(), change: undefined },
    )
    this.#savedRevision = revision
    this.#hasWritten = true
    return isChanged ? version : undefined
  }
}

function stateOf({ revision, bytes }: { readonly revision: number; readonly bytes: Uint8Array }): UnitState {
  return { revision, checkpoint: () => wholeCheckpoint(bytes) }
}

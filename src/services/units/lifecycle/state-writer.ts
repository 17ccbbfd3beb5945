/**
 * Serializes the snapshot writes of one incarnation of a unit. Saves in the same event loop turn, or during
 * another write, are combined into one write.
 */
import { inCleanContext } from '../../../platform/async-context.js'
import type { EventLoop } from '../../../time/clock.js'
import type { SnapshotClaim } from '../../snapshots/snapshot-store.js'

/** A state that is read when its write begins. */
export interface UnitState {
  /** Changes whenever the state does. */
  readonly revision: number
  bytes(): Uint8Array
}

interface Write {
  state: UnitState
  /** The revision at the latest save request. */
  revision: number
  readonly done: Promise<number | undefined>
}

export class StateWriter {
  readonly #claim: SnapshotClaim
  readonly #loop: EventLoop | undefined
  /** The last state passed to `saveBytes`. */
  #lastBytes: { readonly revision: number; readonly bytes: Uint8Array } | undefined
  /** The revision that is persisted. */
  #savedRevision = 0
  /** The queued write that has not started yet. */
  #next: Write | undefined
  #last: Promise<unknown> = Promise.resolve()

  /** The claim's snapshot is the revision 0. */
  constructor(claim: SnapshotClaim, loop?: EventLoop) {
    this.#loop = loop
    this.#claim = claim
    if (claim.snapshot !== undefined) this.#lastBytes = { revision: 0, bytes: claim.snapshot.bytes }
  }

  /** Resolves when all requested writes have succeeded or failed. */
  get settled(): Promise<unknown> {
    return this.#last
  }

  /** Copies the bytes, because the unit may modify them afterwards. */
  saveBytes(bytes: Uint8Array): Promise<number | undefined> {
    const last = this.#lastBytes
    if (last !== undefined && Buffer.compare(last.bytes, bytes) === 0) return this.save(stateOf(last))
    this.#lastBytes = { revision: (last?.revision ?? 0) + 1, bytes: new Uint8Array(bytes) }
    return this.save(stateOf(this.#lastBytes))
  }

  /**
   * Resolves when this state or a later one is persisted. The result is the version, or undefined if an
   * earlier call covers the same revision.
   */
  save(state: UnitState): Promise<number | undefined> {
    const next = this.#next
    if (next === undefined) return this.#begin(state)
    const { revision } = state
    const isNew = revision !== next.revision
    next.state = state
    next.revision = revision
    return isNew ? next.done : next.done.then(() => undefined)
  }

  #begin(state: UnitState): Promise<number | undefined> {
    // Wait for the end of the turn, so that a batch of messages shares one write.
    const done = this.#last
      .then(() => turnEnds(this.#loop))
      .then(() => {
        this.#next = undefined
        // One write serves several callers, so the store must not see the async context of the first.
        return inCleanContext(() => this.#saveIfChanged(next.state))
      })
    const next: Write = { state, revision: state.revision, done }
    this.#next = next
    this.#last = done.catch(() => {})
    return done
  }

  async #saveIfChanged(state: UnitState): Promise<number | undefined> {
    const { revision } = state
    if (revision === this.#savedRevision) return undefined
    const version = await this.#claim.save(state.bytes())
    this.#savedRevision = revision
    return version
  }
}

/** Resolves after the current event loop turn and its microtasks. */
export function turnEnds(loop: EventLoop | undefined): Promise<void> {
  return new Promise((resolve) => void (loop === undefined ? setImmediate(resolve) : loop.nextTurn(resolve)))
}

function stateOf({ revision, bytes }: { readonly revision: number; readonly bytes: Uint8Array }): UnitState {
  return { revision, bytes: () => bytes }
}

/** Writes the state of one incarnation of a unit: one after another, and what is asked for in one turn, or while another write lasts, at once. */
import { inCleanContext } from '../../../platform/async-context.js'
import type { EventLoop } from '../../../time/clock.js'
import type { SnapshotClaim } from '../../snapshots/snapshot-store.js'

/** Looked at when its write begins. */
export interface UnitState {
  /** Differs whenever the state does. */
  readonly revision: number
  bytes(): Uint8Array
}

interface Write {
  state: UnitState
  /** When it was asked for last. */
  revision: number
  readonly done: Promise<number | undefined>
}

export class StateWriter {
  readonly #claim: SnapshotClaim
  readonly #loop: EventLoop | undefined
  /** The last one that was given as bytes. */
  #given: { readonly revision: number; readonly bytes: Uint8Array } | undefined
  /** Of what is kept. */
  #kept = 0
  /** Has not begun yet. */
  #next: Write | undefined
  #last: Promise<unknown> = Promise.resolve()

  /** The claim's snapshot is the revision 0. */
  constructor(claim: SnapshotClaim, loop?: EventLoop) {
    this.#loop = loop
    this.#claim = claim
    if (claim.snapshot !== undefined) this.#given = { revision: 0, bytes: claim.snapshot.bytes }
  }

  /** Resolves when all that was asked for has been written, or has failed. */
  get settled(): Promise<unknown> {
    return this.#last
  }

  /** The bytes are the unit's own, which may go on to change them. */
  writeBytes(bytes: Uint8Array): Promise<number | undefined> {
    const last = this.#given
    if (last !== undefined && Buffer.compare(last.bytes, bytes) === 0) return this.write(stateOf(last))
    this.#given = { revision: (last?.revision ?? 0) + 1, bytes: new Uint8Array(bytes) }
    return this.write(stateOf(this.#given))
  }

  /** Resolves with the version when this state or a later one is kept; with undefined when it was already, or is by an earlier call. */
  write(state: UnitState): Promise<number | undefined> {
    const next = this.#next
    if (next === undefined) return this.#begin(state)
    const { revision } = state
    const isNew = revision !== next.revision
    next.state = state
    next.revision = revision
    return isNew ? next.done : next.done.then(() => undefined)
  }

  #begin(state: UnitState): Promise<number | undefined> {
    // Messages that have come together may each ask for it.
    const done = this.#last
      .then(() => turnEnds(this.#loop))
      .then(() => {
        this.#next = undefined
        // One write serves several callers, so the store must not see the async context of the first.
        return inCleanContext(() => this.#put(next.state))
      })
    const next: Write = { state, revision: state.revision, done }
    this.#next = next
    this.#last = done.catch(() => {})
    return done
  }

  async #put(state: UnitState): Promise<number | undefined> {
    const { revision } = state
    if (revision === this.#kept) return undefined
    const version = await this.#claim.save(state.bytes())
    this.#kept = revision
    return version
  }
}

/** What has come together is handled in one turn of the loop, promises included. */
export function turnEnds(loop: EventLoop | undefined): Promise<void> {
  return new Promise((resolve) => void (loop === undefined ? setImmediate(resolve) : loop.nextTurn(resolve)))
}

function stateOf({ revision, bytes }: { readonly revision: number; readonly bytes: Uint8Array }): UnitState {
  return { revision, bytes: () => bytes }
}

/**
 * The voting half of a member, as in Paxos: it promises terms and accepts records (A1), and reveals them only
 * once they are stored (A2). It moves to another history only if its own choice of coordinator lists its
 * history as a loser. It then takes a new voter id, so that it never counts in the old one again (A8). Rule
 * numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import type { Emit, VoterState } from './machine-io.js'
import type { Accept, Prepare } from './messages.js'
import { type AuthorityRecord, compareRecords, isStampOf, nextVoterId } from './record.js'
import { applyPatch } from './record-patch.js'

/** Histories that a voter or a record names as ended. The oldest are forgotten. */
export const ENDED_HISTORIES_MAX = 16

export class Acceptor {
  /** The latest state, which can be ahead of `#stored`, the state on disk. */
  #state: VoterState
  #stored: VoterState
  #writing: VoterState | undefined
  /** The last write failed. The next call of the coordinator triggers another attempt. */
  #hasWriteFailed = false

  constructor(
    state: VoterState,
    private readonly isDurable: boolean,
    private readonly emit: Emit,
  ) {
    this.#state = this.#stored = state
  }

  get record(): AuthorityRecord | undefined {
    return this.#state.record
  }

  get isWriting(): boolean {
    return this.#writing !== undefined
  }

  get hasWriteFailed(): boolean {
    return this.#hasWriteFailed
  }

  get isStored(): boolean {
    return this.#state === this.#stored
  }

  /** Safety (A2): a voter with a disk reveals only the votes that it has stored. */
  get votes(): VoterState {
    const { id } = this.#state
    return id === this.#stored.id ? this.#stored : { ...this.#stored, id, record: undefined }
  }

  /** For a call from this member's own choice of coordinator. */
  prepare(from: Uid, { term, patch }: Prepare): void {
    this.#hasWriteFailed = false
    // A member without a record keeps a copy, so that it never takes this cluster for a first start (A7a).
    if (patch !== undefined && this.record === undefined) this.#change({ record: applyPatch(patch) })
    if (term !== undefined && term > this.#state.promisedTerm)
      this.#change({ promisedTerm: term, promisedTo: from })
  }

  /** Returns true if this member now holds the caller's record. */
  accept(from: Uid, { stamp, patch, losers }: Accept, isOwnChoice: boolean): boolean {
    this.#hasWriteFailed = false
    const { id, promisedTerm, record: own } = this.#state
    if (stamp.term < promisedTerm) return false
    if (own !== undefined && isStampOf(stamp, own) && stamp.term === promisedTerm) return true
    const changesHistory = own !== undefined && own.history.id !== stamp.history
    if (changesHistory && !(isOwnChoice && losers.includes(own.history.id))) return false
    if (!changesHistory && own !== undefined && compareRecords(stamp, own) < 0) return false
    // A patch is based on the record that this member has reported, which is older while its disk is behind.
    const patched = () => patch && (applyPatch(patch, own) ?? applyPatch(patch, this.#stored.record))
    const record = own !== undefined && isStampOf(stamp, own) ? own : patched()
    if (record === undefined) return false
    const promise = { promisedTerm: stamp.term, promisedTo: from }
    // A history that has a coordinator has not ended, even if this voter has discarded it before.
    const discarded = this.#state.discarded.filter((history) => history !== stamp.history)
    this.#change({ ...promise, record, discarded, id: changesHistory ? nextVoterId(id) : id })
    return true
  }

  /** Starts the next write if one is needed. */
  flush(): void {
    if (this.isStored || this.isWriting || this.#hasWriteFailed) return
    this.#writing = this.#state
    this.emit({ type: 'store', state: this.#state })
  }

  stored(isWritten: boolean): void {
    if (isWritten) this.#stored = this.#writing ?? this.#stored
    this.#hasWriteFailed = !isWritten
    this.#writing = undefined
  }

  #change(change: Partial<VoterState>): void {
    this.#state = { ...this.#state, ...change }
    if (!this.isDurable) this.#stored = this.#state
  }
}

/** The voter remembers the history, so that a copy on a disk that was away does not revive it. */
export function withoutRecord(state: VoterState): VoterState {
  if (state.record === undefined) return state
  const discarded = [...state.discarded, state.record.history.id].slice(-ENDED_HISTORIES_MAX)
  return { ...state, id: nextVoterId(state.id), record: undefined, discarded }
}

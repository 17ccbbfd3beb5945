/**
 * Members that others miss, and at whose address connections are refused: in a cut there is silence, so that process has ended. Whoever ends
 * within its process closes its address too, and its units may take a moment to stop: so it counts once it has refused for a while.
 */
import { type Address, sameAddress, type Uid } from '../../../core/model/address.js'
import type { ClusterState, Member } from '../../../core/model/model.js'
import { WORK_LIMITS } from '../limits.js'
import type { Refusal } from './machine-io.js'

export class RefusedMembers {
  readonly #sinceMs = new Map<Uid, number>()

  /** A call at this address has come to nothing. True where that is news. */
  note(address: Address, isRefused: boolean, state: ClusterState | undefined, nowMs: number): boolean {
    const missed = state?.members.find((member) => isMissed(member) && sameAddress(member.address, address))
    if (missed === undefined || isRefused === this.#sinceMs.has(missed.uid)) return false
    if (isRefused) this.#sinceMs.set(missed.uid, nowMs)
    else this.#sinceMs.delete(missed.uid)
    return true
  }

  /** Forgets whoever is heard again, and who is neither a member nor `mourned` any more. True where there was somebody. */
  see({ members }: ClusterState, mourned: ReadonlyMap<Uid, unknown>): boolean {
    if (this.#sinceMs.size === 0) return false
    const missed = new Set(members.filter(isMissed).map(({ uid }) => uid))
    const known = [...this.#sinceMs.keys()].filter((uid) => !missed.has(uid) && !mourned.has(uid))
    for (const uid of known) this.#sinceMs.delete(uid)
    return known.length > 0
  }

  list(nowMs: number): readonly Refusal[] {
    const { mournedMax, mournedMsMax } = WORK_LIMITS
    const all = [...this.#sinceMs].slice(-mournedMax)
    return all.map(([uid, sinceMs]) => ({
      uid,
      forMs: Math.min(mournedMsMax, Math.max(0, Math.floor(nowMs - sinceMs))),
    }))
  }
}

function isMissed({ status, reachability }: Member): boolean {
  return reachability === 'unreachable' || status === 'down'
}

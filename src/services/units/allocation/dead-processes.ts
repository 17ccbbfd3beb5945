/**
 * Tracks unreachable members whose address refuses connections. A partition usually causes silence, so a
 * refusal suggests that the process has ended. This shortens the removal margin, but never a lease.
 */
import { type Address, sameAddress, type Uid } from '../../../core/model/address.js'
import type { ClusterState, Member } from '../../../core/model/model.js'
import { UNIT_LIMITS } from '../limits.js'
import type { Refusal } from './machine-io.js'

export class RefusedMembers {
  readonly #sinceMs = new Map<Uid, number>()

  /** Records a failed dial. Returns true if the list has changed. */
  note(address: Address, isRefused: boolean, state: ClusterState | undefined, nowMs: number): boolean {
    const missed = state?.members.find((member) => isMissed(member) && sameAddress(member.address, address))
    if (missed === undefined || isRefused === this.#sinceMs.has(missed.uid)) return false
    if (isRefused) this.#sinceMs.set(missed.uid, nowMs)
    else this.#sinceMs.delete(missed.uid)
    return true
  }

  /** Forgets members that are reachable again, or are gone and not in `downed`. Returns true on a change. */
  see({ members }: ClusterState, downed: ReadonlyMap<Uid, unknown>): boolean {
    if (this.#sinceMs.size === 0) return false
    const missed = new Set(members.filter(isMissed).map(({ uid }) => uid))
    const known = [...this.#sinceMs.keys()].filter((uid) => !missed.has(uid) && !downed.has(uid))
    for (const uid of known) this.#sinceMs.delete(uid)
    return known.length > 0
  }

  list(nowMs: number): readonly Refusal[] {
    const { downedMax, downedMsMax } = UNIT_LIMITS
    const all = [...this.#sinceMs].slice(-downedMax)
    return all.map(([uid, sinceMs]) => ({
      uid,
      forMs: Math.min(downedMsMax, Math.max(0, Math.floor(nowMs - sinceMs))),
    }))
  }
}

function isMissed({ status, reachability }: Member): boolean {
  return reachability === 'unreachable' || status === 'down'
}

/**
 * Tracks unreachable members whose address refuses connections. A partition usually causes silence, so a
 * refusal suggests that the process has ended. This shortens the removal margin, but never a lease.
 *
 * The allocation machine of each member keeps this list, and sends it to the coordinator in its reports.
 */
import { type Address, sameAddress, type Uid } from '../../../core/model/address.js'
import type { ClusterState, Member } from '../../../core/model/model.js'
import { UNIT_LIMITS } from '../limits.js'
import type { Refusal } from './machine-io.js'

export class RefusedMembers {
  readonly #refusedSinceMs = new Map<Uid, number>()

  /** Records a failed dial. Returns true if the list has changed. */
  note(address: Address, isRefused: boolean, state: ClusterState | undefined, nowMs: number): boolean {
    const unavailable = state?.members.find(
      (member) => isUnreachableOrDown(member) && sameAddress(member.address, address),
    )
    if (unavailable === undefined || isRefused === this.#refusedSinceMs.has(unavailable.uid)) return false
    if (isRefused) this.#refusedSinceMs.set(unavailable.uid, nowMs)
    else this.#refusedSinceMs.delete(unavailable.uid)
    return true
  }

  /** Forgets members that are reachable again, or are gone and not in `downed`. Returns true on a change. */
  see({ members }: ClusterState, downed: { has(uid: Uid): boolean }): boolean {
    if (this.#refusedSinceMs.size === 0) return false
    const unavailable = new Set(members.filter(isUnreachableOrDown).map(({ uid }) => uid))
    const obsolete = [...this.#refusedSinceMs.keys()].filter(
      (uid) => !unavailable.has(uid) && !downed.has(uid),
    )
    for (const uid of obsolete) this.#refusedSinceMs.delete(uid)
    return obsolete.length > 0
  }

  list(nowMs: number): readonly Refusal[] {
    const { downedMax, downedMsMax } = UNIT_LIMITS
    const all = [...this.#refusedSinceMs].slice(-downedMax)
    return all.map(([uid, sinceMs]) => ({
      uid,
      forMs: Math.min(downedMsMax, Math.max(0, Math.floor(nowMs - sinceMs))),
    }))
  }
}

function isUnreachableOrDown({ status, reachability }: Member): boolean {
  return reachability === 'unreachable' || status === 'down'
}

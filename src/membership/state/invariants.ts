/**
 * Invariants of the replicated state, checked after each rule evaluation in tests and simulations. Peer input
 * cannot break them, so a violation is a bug in skein and throws.
 */
import type { Uid } from '../../base/address.js'
import type { ReplicatedState } from './replicated-state.js'

export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation'
}

/** Builds the message only on failure, because the simulator checks millions of steps. */
function must(holds: boolean, of: string, uid: Uid, what: string): void {
  if (!holds) throw new InvariantViolation(`${of} ${uid}${what}`)
}

/** Checks the replicated state of one node. */
export function checkInvariants(state: ReplicatedState): void {
  for (const [uid, entry] of state.members) {
    must(uid === entry.uid, 'member', uid, ' is filed under another uid')
    must(
      (entry.status === 'removed') === (entry.cause !== 'none'),
      'member',
      uid,
      ': removed without a cause, or the reverse',
    )
    must(state.knows(entry.origin, entry.seq), 'member', uid, ': its stamp is not in the vector')
  }
  for (const [uid, entry] of state.rows) {
    must(state.currentMember(uid) !== undefined, 'rows of', uid, ', which is not a member')
    must((state.vector.get(uid) ?? 0) >= entry.seq, 'rows of', uid, ': the stamp is not in the vector')
    must(
      entry.rows.every((row) => row.subject !== uid),
      'observer',
      uid,
      ' suspects itself',
    )
  }
  for (const [uid, entry] of [...state.metadata, ...state.broadcasts]) {
    must(state.currentMember(uid) !== undefined, 'metadata or broadcasts of', uid, ', which is not a member')
    must(
      (state.vector.get(uid) ?? 0) >= entry.seq,
      'metadata or broadcasts of',
      uid,
      ': the stamp is not in the vector',
    )
  }
  for (const [uid, entry] of state.presences) {
    must(state.currentMember(uid) !== undefined, 'presence of', uid, ', which is not a member')
    must((state.vector.get(uid) ?? 0) >= entry.seq, 'presence of', uid, ': the stamp is not in the vector')
  }
}

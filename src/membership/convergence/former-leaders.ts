/**
 * The second exception to Q2 (`docs/internals/membership-protocol.md`). It lets a side survive that loses several
 * voters just after their promotion.
 *
 * Only a leader commits voters, and some member of every quorum has acknowledged the epoch in which it did. An
 * ack by gossip brings its sender's state. So the leader of a small cluster knows every former leader. If all of
 * them take part in its step, it also knows every commitment.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'

/** Whether every member that may have committed a voter `takesPart`, or has confirmed its exit. */
export function hasAllLeaders(context: ReadonlyContext, takesPart: (uid: Uid) => boolean): boolean {
  const { state, voters } = context
  // The count includes tombstones, because earlier steps of a larger cluster took their acks over the tree.
  if (state.members.size >= state.largeFromMembers) return false
  // A tombstone does not say whether its member has led.
  if (state.tombstones().some(({ cause, downReason }) => cause !== 'left' || downReason !== 'none'))
    return false
  const hasLed = (uid: Uid) => (state.presences.get(uid)?.cut ?? 0) > 0
  return context.currentMembers().every((m) => !hasLed(m.uid) || voters.isOver(m) || takesPart(m.uid))
}

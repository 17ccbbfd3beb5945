/**
 * Chooses this node's parent in the spanning tree of a large cluster (rules D1 and D2 in
 * `docs/internals/membership-protocol.md`).
 *
 * Members are ranked by their distance from the root in the observer graph, and then by uid. A parent always
 * ranks before its child, so there is no cycle. It is also one of the child's subjects. The child's own failure
 * detector therefore tells it when to choose another, and it needs no message from the tree to do so.
 */

import type { Uid } from '../../base/address.js'
import type { ReadonlyContext } from '../context/context.js'

/** Returns the root. This is normally the leader, which makes most changes and collects the epoch acks. */
export function rootOf(context: ReadonlyContext): Uid {
  const { lowestUp, uids } = context.memberCounts()
  const founder = context.state.lineage?.founder
  return lowestUp?.uid ?? (founder && context.state.currentMember(founder)?.uid) ?? (uids[0] as Uid)
}

/** Returns the subjects that rank before this node, best first. `current` goes first if it is good enough. */
export function parentCandidates(context: ReadonlyContext, current: Uid | undefined): readonly Uid[] {
  const { topology } = context.overlay
  const self = topology.slotOf(context.self)
  const root = topology.slotOf(rootOf(context))
  if (self === undefined || root === undefined) return []
  const depths = topology.distancesTo(root)
  const compare = (a: number, b: number): number => depths[a]! - depths[b]! || a - b
  const slots: number[] = []
  for (let ring = 0; ring < topology.degree; ring++) {
    const subject = topology.subjectOn(self, ring)
    if (compare(subject, self) < 0) slots.push(subject)
  }
  // Each change of parent costs a vector exchange. Most nodes would pay it at once when a partition heals.
  const isKept = (slot: number): number =>
    Number(topology.uids[slot] === current && (depths[slot]! < depths[self]! || context.state.rowCount > 0))
  return slots
    .sort((a, b) => isKept(b) - isKept(a) || compare(a, b))
    .map((slot) => topology.uids[slot] as Uid)
}

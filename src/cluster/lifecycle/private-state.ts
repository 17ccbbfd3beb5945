/**
 * The nodes of one process share their member lists. A program may sort a list in place, so it gets copies, and
 * only skein's own code reads the shared ones.
 */
import { memoized } from '../../membership/model/memoized.js'
import type { ClusterState, Member } from '../../membership/model/model.js'

/** Returns the copier of one node. A copy keeps its identity for as long as its original does. */
export function stateCopier(): (shared: ClusterState) => ClusterState {
  const copyOf = memoized((members: readonly Member[]) => members.slice())
  return memoized((shared) => ({
    ...shared,
    members: copyOf(shared.members),
    unreachable: copyOf(shared.unreachable),
    stalled: copyOf(shared.stalled),
  }))
}

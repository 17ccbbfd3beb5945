/** Looks up the members of other data centres, for messaging. */
import type { ClusterState, Member } from '../../membership/model/model.js'

/** Returns a memoized view of the state in which `members` are those of `dataCenter`. */
export function stateIn(dataCenter: string, state: () => ClusterState): () => ClusterState {
  let last: { readonly of: ClusterState; readonly seen: ClusterState } | undefined
  return () => {
    const of = state()
    if (of.self.dataCenter === dataCenter) return of
    if (last?.of !== of) {
      const members = of.dataCenters?.find(({ name }) => name === dataCenter)?.members ?? []
      last = { of, seen: { ...of, members } }
    }
    return last.seen
  }
}

/** Returns the members to search for `name`. A local node ID wins, because data centres may reuse IDs. */
export function membersFor(name: string, { members, dataCenters = [] }: ClusterState): readonly Member[] {
  if (dataCenters.length === 0 || members.length === 0 || members.some(({ nodeId }) => nodeId === name))
    return members
  return [...members, ...dataCenters.flatMap((center) => center.members)]
}

/** The members of other data centres, for whoever sends to them. */
import type { ClusterState, Member } from '../../core/model/model.js'

/** The state as if it were that of this centre, as far as members go; the same object until something changes. */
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

/** Those of the own centre alone where one of them has that name: centres may well name their nodes alike. */
export function membersFor(name: string, { members, dataCenters = [] }: ClusterState): readonly Member[] {
  if (dataCenters.length === 0 || members.length === 0 || members.some(({ nodeId }) => nodeId === name))
    return members
  return [...members, ...dataCenters.flatMap((center) => center.members)]
}

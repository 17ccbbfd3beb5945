/** The annotations shown next to a member's name. */
import type { Member } from '../../../../membership/model/model.js'
import type { ClusterView } from './cluster-view.js'

export function ranksOf(view: ClusterView, { uid }: Member): string[] {
  return [
    ...(uid === view.leader ? ['leader'] : []),
    ...(uid === view.oldest?.uid ? ['oldest'] : []),
    ...(uid === view.self ? ['this node'] : []),
  ]
}

/** Returns an abnormal reachability or status, followed by the labels of `ranksOf`. */
export function notesOf(view: ClusterView, member: Member): string[] {
  const { status, reachability } = member
  return [
    ...(reachability === 'reachable' ? [] : [reachability]),
    ...(status === 'up' ? [] : [status]),
    ...ranksOf(view, member),
  ]
}

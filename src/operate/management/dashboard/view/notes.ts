/** What there is to say of a member besides its name. */
import type { Member } from '../../../../core/model/model.js'
import type { ClusterView } from './cluster-view.js'

/** Its place among the others. */
export function ranksOf(view: ClusterView, { uid }: Member): string[] {
  return [
    ...(uid === view.leader ? ['leader'] : []),
    ...(uid === view.oldest?.uid ? ['oldest'] : []),
    ...(uid === view.self ? ['this node'] : []),
  ]
}

/** Also what is out of the ordinary with it. */
export function notesOf(view: ClusterView, member: Member): string[] {
  const { status, reachability } = member
  return [
    ...(reachability === 'reachable' ? [] : [reachability]),
    ...(status === 'up' ? [] : [status]),
    ...ranksOf(view, member),
  ]
}

/**
 * Coordinated shutdown of the whole cluster. Each member that learns of it sets a flag in its
 * `PresenceEntry`, and stops admitting and promoting members. Once all that are not down, exiting or
 * unreachable have set it, they can leave in any order.
 */
import type { Context, ReadonlyContext } from '../context/context.js'
import type { ClusterState } from '../model/model.js'

/** Sets this node's shutdown flag. */
export function prepareShutdown(context: Context): void {
  const own = context.state.ownPresence
  if (context.isMember && !own.shuttingDown) context.state.putPresence({ ...own, shuttingDown: true })
}

/** Sets this node's shutdown flag if any other member has set its own. */
export function followShutdown(context: Context): void {
  if (context.state.newest.shuttingDown) prepareShutdown(context)
}

export function shutdownPhase(context: ReadonlyContext): ClusterState['shutdown'] {
  const knows = (uid: string): boolean => context.state.presences.get(uid)?.shuttingDown ?? false
  if (!knows(context.self)) return 'none'
  const all = context
    .currentMembers()
    .every(
      (m) => m.status === 'down' || m.status === 'exiting' || knows(m.uid) || context.isUnreachable(m.uid),
    )
  return all ? 'ready' : 'preparing'
}

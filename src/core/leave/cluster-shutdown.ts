/**
 * Coordinated shutdown of the whole cluster. Each member that learns of it sets a flag in its presence, and
 * stops admitting and promoting members. Once all have set the flag, they can leave in any order without
 * units being moved between them.
 */
import type { Env } from '../context/context.js'
import type { ClusterState } from '../model/model.js'

/** Sets this node's shutdown flag. */
export function prepareShutdown(env: Env): void {
  const own = env.state.ownPresence
  if (env.isMember && !own.shuttingDown) env.state.putPresence({ ...own, shuttingDown: true })
}

/** Sets this node's shutdown flag if any other member has set its own. */
export function attendShutdown(env: Env): void {
  if (env.state.newest.shuttingDown) prepareShutdown(env)
}

export function shutdownPhase(env: Env): ClusterState['shutdown'] {
  const knows = (uid: string): boolean => env.state.presences.get(uid)?.shuttingDown ?? false
  if (!knows(env.self)) return 'none'
  const all = env
    .living()
    .every((m) => m.status === 'down' || m.status === 'exiting' || knows(m.uid) || env.isUnreachable(m.uid))
  return all ? 'ready' : 'preparing'
}

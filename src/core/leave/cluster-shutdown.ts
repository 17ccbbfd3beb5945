/**
 * Shutting down the whole cluster: whoever knows of it says so, and from then on nobody comes in or is promoted. When
 * everybody has said so, members may leave in any order without work being moved about.
 */
import type { Env } from '../context/context.js'
import type { ClusterState } from '../model/model.js'

/** An operator's word at this node. */
export function prepareShutdown(env: Env): void {
  const own = env.state.ownPresence
  if (env.isMember && !own.shuttingDown) env.state.putPresence({ ...own, shuttingDown: true })
}

/** Passes the word on. */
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

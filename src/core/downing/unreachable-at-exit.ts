/**
 * Reports how long each member had been unreachable when this node went down. Those members' own downing
 * timers were already running, so this node's next incarnation can wait less for them.
 */
import type { Env } from '../context/context.js'
import type { DowningTiming } from './stable-after.js'

/**
 * Returns the durations by nodeId, using the shorter one for two incarnations. Empty unless this node is
 * down.
 */
export function missedMembers(env: Env, timing: DowningTiming): ReadonlyMap<string, number> {
  const missed = new Map<string, number>()
  if (env.selfEntry?.status !== 'down') return missed
  for (const { uid, nodeId } of env.living()) {
    const isSilent = env.isUnreachable(uid) && !env.verdicts.confirmed.has(uid)
    const forMs = isSilent ? Math.floor(timing.absentForMs(uid, env.nowMs)) : 0
    missed.set(nodeId, Math.min(forMs, missed.get(nodeId) ?? forMs))
  }
  return missed
}

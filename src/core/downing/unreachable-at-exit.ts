/** Whom a node misses when it goes down. Their own quiet time has begun by then, so its next incarnation need not wait for all of it. */
import type { Env } from '../context/context.js'
import type { DowningTiming } from './stable-after.js'

/** For how long, by nodeId; of two incarnations the one that was heard last counts. Empty unless this node is marked as down. */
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

/** For how long things have been amiss: what `explain` says of it as well, without looking at every member's observers. */
import type { Env } from '../context/context.js'
import type { Member } from '../model/model.js'
import type { View } from './published-view.js'

/** Ages in milliseconds of what should pass; 0 where there is nothing amiss. */
export interface Troubles {
  /** Somebody stands in the way of convergence. */
  readonly blockedForMs: number
  /** Of the member that has been unreachable for longest. */
  readonly unreachableForMs: number
  /** Of the member that has been stalled for longest. */
  readonly stalledForMs: number
}

export function troublesOf(env: Env, view: View, nowMs: number): Troubles {
  const { unreachable, stalled } = view.state()
  const longest = (members: readonly Member[]): number => {
    const ages = members.map(({ uid }) => nowMs - env.chronicle.of(uid).reachabilitySinceMs)
    return Math.max(0, ...ages)
  }
  return {
    blockedForMs: Math.max(0, nowMs - (view.blockedSince() ?? nowMs)),
    unreachableForMs: longest(unreachable),
    stalledForMs: longest(stalled),
  }
}

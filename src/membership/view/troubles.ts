/**
 * A health summary for `operator.troubles()`. It is much cheaper than `explain`, which visits every member's
 * observers.
 */
import type { ReadonlyContext } from '../context/context.js'
import type { Member } from '../model/model.js'
import type { PublishedView } from './published-view.js'

/** How long each kind of problem has lasted, in milliseconds. 0 if there is no such problem. */
export interface Troubles {
  /** How long convergence has been blocked. */
  readonly blockedForMs: number
  /** The longest time that a currently unreachable member has been unreachable. */
  readonly unreachableForMs: number
  /** The longest time that a currently stalled member has been stalled. */
  readonly stalledForMs: number
}

export function troublesOf(context: ReadonlyContext, view: PublishedView, nowMs: number): Troubles {
  const { unreachable, stalled } = view.state()
  const longest = (members: readonly Member[]): number => {
    const ages = members.map(({ uid }) => nowMs - context.statusTimes.of(uid).reachabilitySinceMs)
    return Math.max(0, ...ages)
  }
  return {
    blockedForMs: Math.max(0, nowMs - (view.blockedSince() ?? nowMs)),
    unreachableForMs: longest(unreachable),
    stalledForMs: longest(stalled),
  }
}

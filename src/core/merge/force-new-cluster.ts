/**
 * An operator's word where too few are left to go on: those in reach go on without the others, however few they are. Nobody could agree to
 * that, so it makes a cluster of its own: with a new lineage, by which it finds out who gives way should the others be met again.
 */

import type { Context } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { nextGeneration } from '../state/lineage.js'

export function goOnWithout(context: Context): void {
  const { state, self } = context
  if (!context.isMember) return
  const lost = context
    .living()
    .filter((m) => m.uid !== self && (m.status === 'down' || context.isUnreachable(m.uid)))
  if (lost.length === 0) return
  const peak = context.living().length - lost.length
  state.lineage = nextGeneration(state.lineage, self, peak)
  for (const { uid } of lost)
    state.changeMember(uid, { status: 'removed', cause: 'downed', downReason: 'operator' })
}

/** What an operator's `down` takes, where those that can be reached are not enough for it; undefined where they are. */
export function whatItTakes(context: Context, nodeId: string): string | undefined {
  const { voters } = context
  const isReached = (uid: Uid): boolean => !context.isUnreachable(uid)
  if (voters.hasQuorum(isReached)) return undefined
  const { reached, counted } = voters.tally(isReached)
  return (
    `${nodeId} is marked as down, and that takes effect when enough members agree: ${reached} of ${counted} can be reached. ` +
    'Mend the network, or have those in reach go on without the others (goOnWithout)'
  )
}

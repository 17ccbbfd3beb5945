/**
 * The operator's override for a lost quorum: the reachable members continue without the others. They start a
 * new lineage, which decides which side yields if the others reappear.
 *
 * `commands.ts` calls this. A lineage is a cluster's identity and its rank in a merge (`state/lineage.ts`).
 */

import type { Uid } from '../../base/address.js'
import type { Context } from '../context/context.js'
import { nextGeneration } from '../state/lineage.js'

/** Removes all other members that are down or unreachable, at once and without a quorum. */
export function goOnWithout(context: Context): void {
  const { state, self } = context
  if (!context.isMember) return
  const lost = context
    .currentMembers()
    .filter((m) => m.uid !== self && (m.status === 'down' || context.isUnreachable(m.uid)))
  if (lost.length === 0) return
  const peak = context.currentMembers().length - lost.length
  state.lineage = nextGeneration(state.lineage, self, peak)
  for (const { uid } of lost)
    state.changeMember(uid, { status: 'removed', cause: 'downed', downReason: 'operator' })
}

/** The warning for a `down` command that lacks a quorum. Undefined if there is one. */
export function missingQuorumWarning(context: Context, nodeId: string): string | undefined {
  const { voters } = context
  const isReached = (uid: Uid): boolean => !context.isUnreachable(uid)
  if (voters.hasQuorum(isReached)) return undefined
  const { reached, counted } = voters.tally(isReached)
  return (
    `${nodeId} is marked as down, and that takes effect when enough members agree: ${reached} of ${counted} can be reached. ` +
    'Repair the network, or let the reachable members continue without the others (goOnWithout)'
  )
}

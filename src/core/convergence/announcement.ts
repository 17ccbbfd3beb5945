/**
 * Tells the other members that this node follows the rules for quorum steps (`quorum/step-rules.ts`).
 *
 * The announcement travels in the join request, and then in the member entry, so it costs no gossip. The
 * cluster takes only full steps while the settings of any member exclude quorum steps.
 */
import type { ReadonlyContext } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'

/** Returns the field for this node's join request or first entry. */
export function announcementOf({ voters }: ReadonlyContext): Pick<MemberEntry, 'knowsQuorumSteps'> {
  return voters.rules === 'quorum' ? { knowsQuorumSteps: true } : {}
}

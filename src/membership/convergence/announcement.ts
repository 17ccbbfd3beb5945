/**
 * Tells the other members that this node follows the rules for quorum steps (`quorum/step-rules.ts`), and
 * whether it has a disk (`quorum/disk-votes.ts`).
 *
 * The announcement travels in the join request, and then in the member entry, so it costs no gossip. The
 * cluster takes only full steps while the settings of any member exclude quorum steps.
 */
import type { ReadonlyContext } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'

/** Returns the fields for this node's join request or first entry. */
export function announcementOf({
  voters,
  settings: { hasDisk },
}: ReadonlyContext): Pick<MemberEntry, 'knowsQuorumSteps' | 'hasDisk'> {
  return {
    ...(voters.rules === 'quorum' && { knowsQuorumSteps: true }),
    ...(hasDisk !== undefined && { hasDisk }),
  }
}

/**
 * Explains why `skein found` does not apply to a member. On a member, that command is an override: it lets
 * units and locks resume without their quorum. The command line checks this before it prompts.
 */
import type { AuthorityFacts } from '../../cluster/diagnostics/authority-facts.js'
import type { Member } from '../../membership/model/model.js'

/** Returns undefined if the member is in a wait that `found` can end. */
export function overrideObstacle(
  authority: AuthorityFacts | undefined,
  members: readonly Pick<Member, 'reachability'>[],
): string | undefined {
  const hasUnreachable = members.some(({ reachability }) => reachability === 'unreachable')
  const reason = authority?.wait?.reason
  if (reason === 'arbiter' || reason === 'members' || reason === 'voterChange')
    return `this wait cannot be overridden: ${authority?.why}`
  if (hasUnreachable)
    return 'some members are unreachable. If they are lost for good, run `skein down-unreachable --force`'
  if (reason === undefined) return 'this node is a member of a cluster and is not waiting for a quorum'
  return undefined
}

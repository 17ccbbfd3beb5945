/** Whom an operator gives up, so that the rest may go on: checked first, since it cannot be taken back. */
import type { ClusterState } from '../core/model/model.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import { findMember, type NodeReference } from './messaging/member-lookup.js'
import { nodeText } from './text/events.js'

/**
 * Throws unless `nodes` are all members that cannot be reached: who has come back was not meant, and who has fallen silent since they were
 * listed was not thought of.
 */
export function checkGivenUp(
  { members, unreachable }: ClusterState,
  nodes: readonly NodeReference[],
  path: string,
): void {
  const named = new Set(nodes.map((node) => findMember(members, node).uid))
  const silent = new Set(unreachable.map(({ uid }) => uid))
  const changed = members.find(({ uid }) => named.has(uid) !== silent.has(uid))
  if (changed !== undefined)
    throw new InvalidOptionError(
      path,
      [...named],
      `all members that cannot be reached, and no others: ${nodeText(changed)} is ${changed.reachability}. Nothing changed`,
    )
  if (silent.size === 0)
    throw new InvalidOptionError(
      path,
      [],
      'somebody who cannot be reached, and everybody can be. Nothing changed',
    )
}

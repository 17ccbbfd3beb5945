/** Validates the argument of `goOnWithout`, which cannot be undone. */

import { InvalidOptionError } from '../base/options/invalid-option.js'
import type { ClusterState } from '../membership/model/model.js'
import { findMember, type NodeReference } from './messaging/member-lookup.js'
import { nodeText } from './text/events.js'

/**
 * Throws unless `nodes` are exactly the unreachable members. Safety: reachability may have changed since the
 * operator listed them.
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
      'at least one unreachable member, but all are reachable. Nothing changed',
    )
}

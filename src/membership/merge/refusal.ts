/**
 * Predicts from two cluster cards whether one cluster would refuse the members of the other. A cluster that
 * yielded to it would end instead of merging (F5 in `docs/internals/rules.md`).
 */

import { formatAddress, type UniqueAddress } from '../../base/address.js'
import type { Context } from '../context/context.js'
import { digestOf } from '../model/config-check.js'
import type { ClusterCard, MemberKey } from '../model/model.js'

/** The members that a joiner cannot replace. All releases must compute the same hashes. */
export function memberKeys(context: Context): readonly MemberKey[] {
  return context
    .currentMembers()
    .filter(({ uid, status }) => status !== 'down' && !context.isUnreachable(uid))
    .map(keyOf)
}

function keyOf({ nodeId, address }: UniqueAddress): MemberKey {
  const hash = (text: string) => digestOf([text]).low
  return { nodeId: hash(nodeId), address: hash(formatAddress(address)) }
}

/** Safety (F5): if most voters that have `moved` here still run in the other cluster, these disks are copies. */
export function refusalOfCopy(moved: readonly UniqueAddress[], { members }: ClusterCard): string | undefined {
  const addresses = new Map(members?.map(({ nodeId, address }) => [nodeId, address]))
  const running = moved.map(keyOf).filter(({ nodeId, address }) => addresses.get(nodeId) === address)
  if (running.length * 2 <= moved.length) return undefined
  return `this cluster runs on copies of ${running.length} of its members' folders: give each deployment its own name or secret, or stop one of the two`
}

/**
 * Why `target` would refuse most members of `yielding`, if it would. Safety: a sole member or a minority may be
 * duplicates, which must not keep two clusters of one deployment apart.
 */
export function refusalOf({ members: joiners = [] }: ClusterCard, target: ClusterCard): string | undefined {
  if (joiners.length < 2) return undefined
  if (target.isShuttingDown === true) return 'the higher-ranking cluster is shutting down, and admits no node'
  const addresses = new Map(target.members?.map(({ nodeId, address }) => [nodeId, address]))
  // A member at the joiner's own address is its predecessor.
  const taken = joiners.filter(({ nodeId, address }) => (addresses.get(nodeId) ?? address) !== address)
  if (taken.length * 2 <= joiners.length) return undefined
  return `${taken.length} nodeIds are in use in both clusters, so a merge would end those members: give each deployment its own name or secret, or stop one of the two`
}

/**
 * Recognises a stored member list that belongs to another node, such as one in a backup that is being tested.
 * The starting node ignores such a list, so that it does not join the original's cluster (F5 in
 * docs/internals/rules.md).
 */
import { type Address, formatAddress, sameAddress } from '../../base/address.js'
import type { StoredMember } from './last-members.js'

export interface StartingNode {
  /** Undefined if it is generated at each start. */
  readonly nodeId: string | undefined
  readonly listen: Address
  readonly advertise: Address
  readonly seeds: readonly Address[] | undefined
}

const LOOPBACK = /^(localhost$|127\.|::1$)/

/**
 * True if a node without discovery has no seed but itself, and is not the node that wrote `stored`. A nodeId
 * that is generated or follows the address changes with a move, so it counts only together with new seeds.
 */
export function isCopy(stored: readonly StoredMember[], node: StartingNode): boolean {
  const { nodeId, listen, seeds = [] } = node
  const own = { host: node.advertise.host, port: node.advertise.port || listen.port }
  const isOwn = (seed: Address) =>
    sameAddress(seed, own) ||
    (seed.port === listen.port && (seed.host === listen.host || LOOPBACK.test(seed.host)))
  const members = stored.filter((member) => member.nodeId !== '')
  if (members.length === 0 || !seeds.every(isOwn) || members.some((one) => one.nodeId === nodeId))
    return false
  const storedSeeds = stored.filter(({ isSeed }) => isSeed)
  const keepsSeed = storedSeeds.some(({ address }) => seeds.some((seed) => sameAddress(seed, address)))
  if (!keepsSeed && storedSeeds.length + seeds.length > 0) return true
  const hasExplicitId = nodeId !== undefined && nodeId !== formatAddress(own)
  return hasExplicitId && !members.some(({ address }) => sameAddress(address, own))
}

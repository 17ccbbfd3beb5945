/**
 * Tracks the addresses that each node knows: its seeds, its remembered members and every member it has seen
 * join or come up. Two groups that know no address of each other cannot merge, so the rules do not require
 * it.
 */
import { type Address, formatAddress } from '../../base/address.js'
import { membersOf } from './rules/lifecycle.js'
import type { Rule, Step } from './rules/rule.js'
import type { SimNode } from './sim-node.js'

export class KnownAddresses implements Rule {
  readonly name = 'knownAddresses'
  private readonly known = new Map<SimNode, Set<string>>()

  step({ node, events }: Step): void {
    for (const event of events)
      if (event.type === 'memberJoined' || event.type === 'memberUp')
        this.learn(
          node,
          membersOf(event).map(({ address }) => address),
        )
  }

  learn(node: SimNode, addresses: readonly Address[]): void {
    const known = this.known.get(node) ?? new Set<string>()
    this.known.set(node, known)
    for (const address of addresses) known.add(formatAddress(address))
  }

  /** Splits the nodes into groups that can find each other, directly or through other nodes. */
  groupsOf(nodes: readonly SimNode[]): readonly (readonly SimNode[])[] {
    return connectedGroups(nodes, (a, b) => this.knows(a, b))
  }

  private knows(a: SimNode, { address }: SimNode): boolean {
    return this.known.get(a)?.has(formatAddress(address)) ?? false
  }
}

/** Two nodes are in one group if either knows the other, directly or through other nodes. */
export function connectedGroups(
  nodes: readonly SimNode[],
  knows: (a: SimNode, b: SimNode) => boolean,
): SimNode[][] {
  let groups: SimNode[][] = []
  for (const node of nodes) {
    const found = groups.filter((group) => group.some((other) => knows(node, other) || knows(other, node)))
    groups = [...groups.filter((group) => !found.includes(group)), [...found.flat(), node]]
  }
  return groups
}

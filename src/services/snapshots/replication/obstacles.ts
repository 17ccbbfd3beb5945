/** Why an attempt to read or write the holder index has failed, and how an error explains that. */

export type Obstacle =
  /** Too few members are reachable, or have answered a read. */
  | { readonly cause: 'quorum' }
  /** A quorum is reachable, but has not stored the entry. */
  | { readonly cause: 'entryNotStored' }
  /** This node's directory has refused the entry. No retry can change that. */
  | { readonly cause: 'directoryFull' }
  /** These members may still store the second copy (P6), or bring a newer snapshot. */
  | { readonly cause: 'secondCopy' | 'formerMembers'; readonly nodeIds: readonly string[] }
  /** This node has just joined, and the members that know the earlier entries have yet to answer. */
  | { readonly cause: 'olderMembers' }

export const NO_QUORUM: Obstacle = { cause: 'quorum' }

export const isObstacle = (result: object): result is Obstacle => 'cause' in result

const NAMES_MAX = 5

/** `quorumText` says why the cluster lacks a quorum. */
export function explainObstacle(obstacle: Obstacle, quorumText: string): { why: string; remedy: string } {
  switch (obstacle.cause) {
    case 'quorum':
      return { why: quorumText, remedy: 'Try again when a quorum is reachable' }
    case 'entryNotStored':
      return {
        why: 'a quorum is reachable, but too few members have stored its index entry',
        remedy: 'Check the disks and the event loops of the members, and try again',
      }
    case 'directoryFull':
      return {
        why: 'the directory is full, and has no room for its index entry',
        remedy: 'Remove records from the directory, or use fewer units',
      }
    case 'secondCopy':
      return {
        why: `it has one copy, and no reply from ${listed(obstacle.nodeIds)}, which could store the second`,
        remedy: 'Check the disks, the event loops and the network there, and try again',
      }
    case 'formerMembers':
      return {
        why: `${listed(obstacle.nodeIds)} may have newer state from before this cluster formed`,
        remedy: 'Start those nodes, and try again',
      }
    case 'olderMembers':
      return {
        why: 'this node has just joined, and waits for the members that may know earlier saves',
        remedy: 'Try again when the older members answer',
      }
  }
}

function listed(nodeIds: readonly string[]): string {
  const rest = nodeIds.length - NAMES_MAX
  return nodeIds.slice(0, NAMES_MAX).join(', ') + (rest > 0 ? ` and ${rest} more` : '')
}

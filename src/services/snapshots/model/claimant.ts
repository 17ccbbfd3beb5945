/**
 * What a shared store needs to know of the node that claims a unit. It travels with the owner, so that it
 * passes through a store that the application has wrapped.
 */

import { processWide } from '../../../base/platform/process-wide.js'
import type { SnapshotOwner } from '../snapshot-store.js'

/** The prefix of the units with which members probe a store. They have no snapshot, and belong to no cluster. */
export const PROBE_PREFIX = 'skein:access:'

export interface Claimant {
  readonly cluster: string
  /** Where the cluster remembers the prefixes that it has used. */
  readonly directory: { get(key: string): unknown; put(key: string, value: string): void }
  /** The option `acceptOlderSnapshots`. */
  readonly acceptsOlder: boolean
  /** Reports the first warning of each kind. */
  warn(kind: 'unprefixedKeys' | 'twoStates' | 'replicaReads' | 'lostData', text: string): void
}

const CLAIMANTS = processWide('claimants', new WeakMap<SnapshotOwner, Claimant>())

export function withClaimant({ nodeId, uid }: SnapshotOwner, claimant: Claimant): SnapshotOwner {
  const owner = { nodeId, uid }
  CLAIMANTS.set(owner, claimant)
  return owner
}

/** The running nodes of this process, for an owner that the application has built or copied. */
const NODES = processWide('claimantNodes', new Map<Claimant, () => SnapshotOwner>())

/** Returns a function that removes the node. */
export function addClaimant(claimant: Claimant, self: () => SnapshotOwner): () => void {
  NODES.set(claimant, self)
  return () => void NODES.delete(claimant)
}

/** Undefined if the owner is no node of this process. */
export function claimantOf(owner: SnapshotOwner): Claimant | undefined {
  return CLAIMANTS.get(owner) ?? [...NODES].find(([, self]) => self().uid === owner.uid)?.[0]
}

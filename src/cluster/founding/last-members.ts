/**
 * Selects the members that a node remembers. After a restart it asks them for a cluster to join, and may form
 * one when most of them answer as non-members (F1 and F2 in docs/internals/rules.md).
 */
import type { ClusterEvent, ClusterState, Member } from '../../membership/model/model.js'
import type { LastMember } from '../../membership/model/settings.js'

/** At most this many joining members, and this many earlier ones, are remembered as `isFormer`. */
const FORMER_MAX = 15

const CHANGES = new Set(['memberJoined', 'memberWeaklyUp', 'memberUp', 'memberExited', 'memberRemoved'])

export function changesLastMembers({ type }: ClusterEvent): boolean {
  return CHANGES.has(type)
}

/** An entry without a nodeId is a configured seed, or else the address of a cluster to join. */
export type StoredMember = LastMember & { readonly isSeed?: boolean }

/** Stores the remembered members across processes. */
export interface LastMembersStore {
  /** Called once, before the first join. */
  read(): Promise<readonly StoredMember[]>
  /** Replaces what is stored. */
  write(members: readonly StoredMember[]): void
  /** Resolves when pending writes have succeeded or failed. A node waits for this before it closes. */
  settled?(): Promise<void>
}

/**
 * The members that have been up, including downed ones, which may still run behind a partition. Joining
 * members are added as `isFormer`. Undefined, to keep the previous list, if this node is down or no member.
 */
export function lastMembersOf(state: ClusterState, minMembers: number): readonly LastMember[] | undefined {
  const { self, members, formed } = state
  if (self.status === 'exiting') return othersOf(state)
  if (self.status === 'down' || !members.some(({ uid }) => uid === self.uid)) return undefined
  if (!formed) return members.length < minMembers ? undefined : members.map(identityOf)
  const joining = members.filter((m) => m.uid !== self.uid && ['joining', 'weaklyUp'].includes(m.status))
  return withFormer(newestOf(members), joining)
}

/** Appends the `known` nodes that are not among `members`. They are dialled, but do not count for F2. */
export function withFormer(
  members: readonly LastMember[],
  known: readonly LastMember[],
): readonly LastMember[] {
  if (members.length === 0) return members
  const present = new Set(members.map(({ nodeId }) => nodeId))
  const former = known
    .filter(({ nodeId }) => !present.has(nodeId) && present.add(nodeId))
    .slice(0, FORMER_MAX)
  return [...members, ...former.map((member) => ({ ...identityOf(member), isFormer: true }))]
}

/**
 * Gives this node's own entry its present nodeId, so that it does not wait for itself. A nodeId that is generated or
 * follows the address changes between two processes on one disk. `formerNodeIds` has the latest first.
 */
export function underNodeId(
  stored: readonly StoredMember[],
  nodeId: string,
  formerNodeIds: readonly string[],
): readonly StoredMember[] {
  const own = [nodeId, ...formerNodeIds].find((name) => stored.some((one) => one.nodeId === name))
  return stored.map((one) => (one.nodeId === own ? { ...one, nodeId } : one))
}

/** What a node remembers when it leaves. Undefined for the last member. */
export function othersOf({ self, members }: ClusterState): readonly LastMember[] | undefined {
  const others = newestOf(members.filter(({ nodeId }) => nodeId !== self.nodeId))
  return others.length === 0 ? undefined : others
}

/** The newest incarnation of each node that has been up and is not exiting. */
function newestOf(members: readonly Member[]): readonly LastMember[] {
  const counted = new Set(members.flatMap((m) => (m.upNumber > 0 && m.status !== 'exiting' ? m.nodeId : [])))
  const newest = new Map<string, Member>()
  for (const m of members)
    if (counted.has(m.nodeId) && m.uid > (newest.get(m.nodeId)?.uid ?? '')) newest.set(m.nodeId, m)
  return [...newest.values()].map(identityOf)
}

function identityOf({ nodeId, address, uid }: LastMember): LastMember {
  return { nodeId, address, ...(uid !== undefined && { uid }) }
}

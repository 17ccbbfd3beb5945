/** What a node remembers of the last cluster that it was in, so that it finds that one again before it founds another. */
import type { Uid } from '../../core/model/address.js'
import type { ClusterEvent, ClusterState, Member, MemberStatus } from '../../core/model/model.js'
import type { LastMember } from '../../core/model/settings.js'
import type { SignOfLife } from './referee-absence.js'

/** Of those that are asked without a vote: those of a large cluster are too many. */
const FORMER_MAX = 15

const CHANGES: ReadonlySet<ClusterEvent['type']> = new Set([
  'memberJoined',
  'memberWeaklyUp',
  // Of who comes up quickly, and of those that a newcomer finds, nothing earlier is told.
  'memberUp',
  'memberExited',
  'memberRemoved',
  // From then on all know who was removed.
  'convergenceReached',
  // Somebody may have been heard at a new address.
  'foundingWaits',
])

export function changesLastMembers({ type }: ClusterEvent): boolean {
  return CHANGES.has(type)
}

export interface LastMembersKeeper {
  /** Read once, before the first join. Empty where nothing is remembered. */
  read(): Promise<readonly LastMember[]>
  /** Called when the members have changed, not for each event. What was written last counts. */
  write(members: readonly LastMember[]): void
  /** Resolves when what was to be written is, or cannot be. A node waits for it before it is closed. */
  settled?(): Promise<void>
  readonly signOfLife?: SignOfLife
}

/**
 * All members that count, until they are removed and all others know: also those that are marked as down, who may go on on another side, and
 * those that are being replaced by their restart. So all that end together remember the same; and who was alone remembers that. A newcomer
 * remembers the others without itself: it may have come up without knowing. The first members remember each other as soon as they are as many
 * as come up together. Newcomers are to be asked, and have no vote: they may go on when this node does not. Undefined where this node is no
 * member, or marked as down. One that exits counts no more, whether or not its process lives to see the removal.
 */
export function lastMembersOf(
  state: ClusterState,
  minMembers: number,
  recentlyRemoved: readonly LastMember[] = [],
): readonly LastMember[] | undefined {
  const { self, members, formed } = state
  if (self.status === 'exiting') return othersOf(state)
  if (self.status === 'down' || !members.some(({ uid }) => uid === self.uid)) return undefined
  if (!formed)
    return members.length < minMembers
      ? undefined
      : members.map((member) => ({ ...identityOf(member), isJoining: true }))
  const present = newestOf(members)
  const gone = recentlyRemoved.filter(({ nodeId }) => !present.some((m) => m.nodeId === nodeId))
  const counted = [...present, ...gone]
  const here = new Set([self.nodeId, ...counted.map(({ nodeId }) => nodeId)])
  const newcomers = members.filter(({ nodeId, status }) => isOnItsWayIn(status) && !here.has(nodeId))
  return [...counted, ...newcomers.slice(0, FORMER_MAX).map((m) => ({ ...identityOf(m), isFormer: true }))]
}

/**
 * With those that were members before, the latest first. They are looked for as well: they may have been on their way to this cluster when it
 * ended, or have founded another one.
 */
export function withFormer(
  members: readonly LastMember[],
  known: readonly LastMember[],
): readonly LastMember[] {
  if (members.length === 0) return members
  const here = new Set(members.map(({ nodeId }) => nodeId))
  const former = known.filter(({ nodeId }) => !here.has(nodeId)).slice(0, FORMER_MAX)
  return [...members, ...former.map(({ nodeId, address }) => ({ nodeId, address, isFormer: true }))]
}

/** The cluster goes on without whoever leaves it, who founds no other one beside it. Undefined for the last one. */
export function othersOf({ self, members }: ClusterState): readonly LastMember[] | undefined {
  const others = newestOf(members.filter(({ nodeId }) => nodeId !== self.nodeId))
  return others.length === 0 ? undefined : others
}

/** Whoever was sent off with most others has no vote, like one that has left: the few that stay go on by their last words. */
export function stayersOf(few: readonly LastMember[]): readonly LastMember[] | undefined {
  return few.length === 0 ? undefined : few.map(({ nodeId, address }) => ({ nodeId, address }))
}

/** What a node that has gone down remembers, with how long it had `missed` each. Undefined where it has not. */
export function withMissed(
  known: readonly LastMember[],
  missed: ReadonlyMap<string, number> | undefined,
): readonly LastMember[] | undefined {
  if (missed === undefined || missed.size === 0) return undefined
  return known.map(({ missedForMs: _, ...member }) => {
    const missedForMs = missed.get(member.nodeId) ?? 0
    return missedForMs > 0 && member.isFormer !== true ? { ...member, missedForMs } : member
  })
}

/** Of each node that counts the newest incarnation. */
function newestOf(members: readonly Member[]): readonly LastMember[] {
  const counted = new Set(members.filter(hasCounted).map(({ nodeId }) => nodeId))
  const newest = new Map<string, Member>()
  for (const member of members) {
    const known = newest.get(member.nodeId)
    if (counted.has(member.nodeId) && isNewer(member.uid, known?.uid)) newest.set(member.nodeId, member)
  }
  return [...newest.values()].map(identityOf)
}

function isOnItsWayIn(status: MemberStatus): boolean {
  return status === 'joining' || status === 'weaklyUp'
}

function identityOf({ nodeId, address }: Member): LastMember {
  return { nodeId, address }
}

function hasCounted({ status, upNumber }: Member): boolean {
  return upNumber > 0 && status !== 'exiting'
}

function isNewer(uid: Uid, than: Uid | undefined): boolean {
  return than === undefined || uid > than
}

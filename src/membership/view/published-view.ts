/**
 * The cluster as users see it: an immutable snapshot, and the events that lead from one snapshot to the next.
 * Events have a fixed order: removals, other membership changes, reachability, leaders, shutdown, links,
 * zones, convergence.
 */
import type { Uid } from '../../base/address.js'
import { SlotMap } from '../collections/slot-map.js'
import { type Context, earliest, type ReadonlyContext } from '../context/context.js'
import { byAddress, memberView } from '../context/member-view.js'
import { shutdownPhase } from '../convergence/cluster-shutdown.js'
import type { Epochs } from '../convergence/epochs.js'
import type { SelfFence } from '../fencing/self-fence.js'
import type { ClusterMerge } from '../merge/cluster-merge.js'
import type { Blocker, ClusterEvent, ClusterState, Member, MemberStatus, RowStatus } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { DegradedLinks } from '../reachability/degraded-links.js'
import type { Quarantine } from '../reachability/quarantine.js'
import { ZonePartitions } from '../reachability/zone-partitions.js'
import { areSame, membersByRole, sortedByAddress } from '../state/member-counts.js'

/**
 * How long convergence must be blocked before `convergenceBlocked`, and the minimum interval between two such
 * events.
 */
const CONVERGENCE_BLOCKED_AFTER_MS = 1000

const OBSERVERS_NAMED = 5

const STATUS_EVENT = {
  joining: 'memberJoined',
  weaklyUp: 'memberWeaklyUp',
  up: 'memberUp',
  leaving: 'memberLeft',
  exiting: 'memberExited',
} as const satisfies Partial<Record<MemberStatus, ClusterEvent['type']>>

/** Assumed for a removed member whose tombstone is already pruned. */
const FORGOTTEN = { cause: 'downed', downReason: 'none' } as const

function removalMarginMs({ settings: { downing } }: ReadonlyContext): number {
  return downing.downRemovalMarginMs ?? downing.stableAfterMs
}

function sameMember(a: Member, b: Member): boolean {
  return (
    a.status === b.status &&
    a.upNumber === b.upNumber &&
    a.reachability === b.reachability &&
    a.metadataVersion === b.metadataVersion
  )
}

/** A member before and after a refresh. Undefined means that it is not a member. */
interface Change {
  readonly before: Member | undefined
  readonly after: Member | undefined
}

/** The cheap part of a snapshot. The member lists are built on demand. */
type Facts = Pick<
  ClusterState,
  'formed' | 'shutdown' | 'fenced' | 'converged' | 'quarantined' | 'otherClusters'
> & {
  readonly isBlocked: boolean
  readonly leader: Uid | undefined
  readonly roleLeaders: ReadonlyMap<string, Uid>
}

const NO_FACTS: Facts = {
  leader: undefined,
  roleLeaders: new Map(),
  formed: false,
  shutdown: 'none',
  fenced: false,
  converged: false,
  isBlocked: false,
  quarantined: [],
  otherClusters: [],
}

export class PublishedView {
  private readonly links: DegradedLinks
  readonly zonePartitions: ZonePartitions
  private readonly byUid: SlotMap<Member>
  private facts = NO_FACTS
  private lists: MemberLists | undefined
  private snapshot: ClusterState | undefined
  private builtVersion = -1
  private builtVerdicts: Context['verdicts'] | undefined
  private builtStatus: Context['publishedStatus'] = new Map()
  /** The position in the change log up to which `byUid` is current. */
  private cursor = 0
  private blockedSinceMs: number | undefined
  private publishedBlockers: readonly Blocker[] = []
  private blockersPublishedMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly context: Context,
    private readonly epochs: Epochs,
    private readonly quarantine: Quarantine,
    private readonly fence: SelfFence,
    private readonly clusterMerge: ClusterMerge,
    isInFlux: () => boolean,
    private readonly extraMarginMs: (uid: Uid) => number = () => 0,
  ) {
    this.byUid = new SlotMap(context.state.slots)
    this.links = new DegradedLinks(context, isInFlux)
    this.zonePartitions = new ZonePartitions(context, {
      members: () => this.state().members,
      badLinks: () => this.links.published(),
    })
  }

  /** Returns the snapshot; the same object until something changes. */
  state(): ClusterState {
    this.snapshot ??= this.build()
    return this.snapshot
  }

  /** Returns `state().self` without building the snapshot. A joining node reads it once per member event. */
  self(): Member {
    return this.snapshot?.self ?? this.byUid.get(this.context.self) ?? this.selfAsNonMember()
  }

  get memberCount(): number {
    return this.byUid.size
  }

  /** Returns a member as last published. */
  member(uid: Uid): Member | undefined {
    return this.byUid.get(uid)
  }

  /** Returns when convergence became blocked, if it is. */
  blockedSince(): number | undefined {
    return this.blockedSinceMs
  }

  /** Returns all links that are bad now, including those not yet published. */
  badLinks(): { observer: Uid; subject: Uid; sinceMs: number }[] {
    return this.links.current()
  }

  /** Updates the view and publishes an event for each change since the last call. */
  refresh(): void {
    const { state, verdicts, publishedStatus } = this.context
    const before = this.facts
    const same =
      state.version === this.builtVersion &&
      verdicts === this.builtVerdicts &&
      publishedStatus === this.builtStatus &&
      before.fenced === this.fence.isWorkSuspended &&
      before.quarantined === this.quarantine.all() &&
      before.otherClusters === this.clusterMerge.others()
    if (!same) this.publishChanges(before)
    this.builtVersion = state.version
    this.builtVerdicts = verdicts
    this.builtStatus = publishedStatus
    this.links.refresh((uid) => this.byUid.get(uid))
    this.zonePartitions.evaluate()
    this.publishConvergence(before)
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    const blocked =
      this.blockedSinceMs === undefined
        ? undefined
        : Math.max(this.blockedSinceMs, this.blockersPublishedMs) + this.blockedAfterMs()
    return earliest(
      this.links.nextDeadline(),
      this.zonePartitions.nextDeadline(),
      blocked !== undefined && blocked > nowMs ? blocked : undefined,
    )
  }

  /**
   * Returns the delay of `convergenceBlocked`. It grows with cluster size and, in a large cluster, with lag.
   */
  private blockedAfterMs(): number {
    const { context, byUid } = this
    return (
      CONVERGENCE_BLOCKED_AFTER_MS +
      (context.isLarge ? context.scaledDelayMs(PACE.ackMs) : byUid.size * PACE.ackMs)
    )
  }

  private publishChanges(before: Facts): void {
    this.snapshot = undefined
    const changes = this.takeChanges()
    if (changes.length > 0) this.lists = undefined
    this.facts = this.computeFacts()
    if (changes.length > 0) {
      this.publishMembership(changes)
      this.publishReachability(changes)
    }
    this.publishLeaders(before)
    const { shutdown } = this.facts
    if (shutdown === before.shutdown) return
    this.context.publish({ type: shutdown === 'ready' ? 'shutdownReady' : 'shutdownPreparing' })
  }

  /** Updates `byUid` and returns the members that changed, ordered by address. */
  private takeChanges(): Change[] {
    const { context, byUid } = this
    const changes: Change[] = []
    const { slots, members } = context.state
    for (const slot of this.presorted(this.changedSlots())) {
      const before = byUid.at(slot)
      const entry = members.at(slot)
      const after = entry === undefined || entry.status === 'removed' ? undefined : memberView(entry, context)
      if (after === undefined) byUid.delete(slots.uidIndex.uids[slot] as Uid)
      else if (before === undefined || !sameMember(before, after)) byUid.put(slot, after)
      else continue
      if (before !== undefined || after !== undefined) changes.push({ before, after })
    }
    return changes.sort((a, b) => byAddress((a.after ?? a.before) as Member, (b.after ?? b.before) as Member))
  }

  /** If much has changed, returns the slots of all entries by address, which makes sorting the changes linear. */
  private presorted(slots: readonly number[]): readonly number[] {
    const { state, isLarge } = this.context
    if (!isLarge || slots.length < state.members.size / 4) return slots
    return sortedByAddress(state.counted().entries).map(({ uid }) => state.slots.slotOf(uid) as number)
  }

  /** Returns the slots of the members that may have changed, possibly with duplicates. */
  private changedSlots(): readonly number[] {
    const { state, publishedStatus } = this.context
    const slots = state.changedSince(this.cursor)
    this.cursor = state.log.end
    if (publishedStatus === this.builtStatus) return slots
    const add = (uid: Uid): void => {
      const slot = state.slots.slotOf(uid)
      if (slot !== undefined) slots.push(slot)
    }
    for (const [uid, status] of publishedStatus) if (this.builtStatus.get(uid) !== status) add(uid)
    for (const uid of this.builtStatus.keys()) if (!publishedStatus.has(uid)) add(uid)
    return slots
  }

  private computeFacts(): Facts {
    const { context } = this
    const epoch = this.epochs.highest()
    const leader = this.epochs.leader()?.uid
    const isBlocked = context.isMember && !this.epochs.isUnblocked(epoch)
    const { formed } = context
    const shutdown = shutdownPhase(context)
    // Joiners that cannot be promoted yet do not prevent convergence.
    const mayWait = !formed || shutdown !== 'none'
    const steadyCount = mayWait ? context.count('up', 'joining') : context.count('up')
    const agreed = context.isMember && !isBlocked && epoch.leader === leader
    return {
      leader,
      roleLeaders: this.roleLeaders(),
      formed,
      shutdown,
      fenced: this.fence.isWorkSuspended,
      converged: agreed && steadyCount === context.currentMembers().length && context.voters.isSettled,
      isBlocked,
      quarantined: this.quarantine.all(),
      otherClusters: this.clusterMerge.others(),
    }
  }

  private build(): ClusterState {
    const { context, byUid, facts } = this
    const { leader, roleLeaders, isBlocked } = facts
    this.lists ??= memberListsOf(byUid.values())
    return {
      cluster: context.settings.cluster,
      self: byUid.get(context.self) ?? this.selfAsNonMember(),
      ...this.lists,
      leader: leader === undefined ? undefined : byUid.get(leader),
      roleLeaders: Object.fromEntries(
        [...roleLeaders].map(([role, uid]) => [role, byUid.get(uid) as Member]),
      ),
      blockers: isBlocked ? this.epochs.blockers(this.epochs.highest()) : [],
      formed: facts.formed,
      shutdown: facts.shutdown,
      fenced: facts.fenced,
      converged: facts.converged,
      quarantined: facts.quarantined,
      otherClusters: facts.otherClusters,
    }
  }

  private roleLeaders(): ReadonlyMap<string, Uid> {
    const { roles } = this.context.memberCounts()
    if (roles.length === 0) return NO_FACTS.roleLeaders
    const leaders = new Map<string, Uid>()
    for (const role of roles) {
      const leader = this.epochs.leaderAmong(membersByRole(this.context.currentMembers()).get(role) ?? [])
      if (leader !== undefined) leaders.set(role, leader.uid)
    }
    return leaders
  }

  /** Describes this node while it is not a member. */
  private selfAsNonMember(): Member {
    const { self, roles, appVersion, site, metadata } = this.context.settings
    const entry = this.context.selfEntry
    return {
      roles,
      ...self,
      appVersion,
      status: entry?.status ?? 'joining',
      upNumber: entry?.upNumber ?? 0,
      metadata: Object.fromEntries(metadata),
      metadataVersion: 0,
      reachability: 'reachable',
      ...site,
    }
  }

  private publishLeaders(before: Facts): void {
    const { context, byUid, facts } = this
    const viewOf = (uid: Uid | undefined): Member | undefined =>
      uid === undefined ? undefined : byUid.get(uid)
    if (before.leader !== facts.leader)
      context.publish({ type: 'leaderChanged', leader: viewOf(facts.leader) })
    if (before.roleLeaders.size === 0 && facts.roleLeaders.size === 0) return
    const roles = new Set([...before.roleLeaders.keys(), ...facts.roleLeaders.keys()])
    for (const role of [...roles].sort()) {
      const leader = facts.roleLeaders.get(role)
      if (before.roleLeaders.get(role) !== leader)
        context.publish({ type: 'roleLeaderChanged', role, leader: viewOf(leader) })
    }
  }

  private publishMembership(changes: readonly Change[]): void {
    const { context } = this
    for (const { before, after } of changes) {
      if (before === undefined || after !== undefined) continue
      const { cause, downReason: reason } = context.state.members.get(before.uid) ?? FORGOTTEN
      // A member that left has a `reason` only if it was removed without confirming its exit.
      const mayStillRun = cause === 'downed' || reason !== 'none'
      context.publish({
        type: 'memberRemoved',
        member: { ...before, status: 'removed' },
        cause,
        ...(cause === 'downed' && { reason }),
        ...(mayStillRun && {
          downRemovalMarginMs: removalMarginMs(context) + this.extraMarginMs(before.uid),
        }),
      })
    }
    for (const { before, after: member } of changes) {
      if (member === undefined) continue
      if (before !== undefined && before.metadataVersion !== member.metadataVersion)
        context.publish({ type: 'metadataChanged', member })
      if (before?.status === member.status) continue
      const { status } = member
      if (status === 'down') {
        const reason = context.state.members.get(member.uid)?.downReason ?? 'none'
        context.publish({ type: 'memberDowned', member, reason })
      } else if (status !== 'removed') context.publish({ type: STATUS_EVENT[status], member })
    }
  }

  private publishReachability(changes: readonly Change[]): void {
    const moved = changes.filter(
      ({ before, after }) =>
        after !== undefined && after.reachability !== (before?.reachability ?? 'reachable'),
    )
    if (moved.length === 0) return
    const publish = (
      type: 'unreachable' | 'reachable' | 'stalled' | 'recovered',
      applies: (was: RowStatus, is: RowStatus) => boolean,
    ): void => {
      const members: Member[] = []
      for (const { before, after } of moved)
        if (after !== undefined && applies(before?.reachability ?? 'reachable', after.reachability))
          members.push(after)
      if (members.length === 0) return
      this.context.publish({
        type,
        members,
        ...(type === 'unreachable' && { observers: this.observersOf(members) }),
      })
    }
    publish('unreachable', (_, is) => is === 'unreachable')
    publish('reachable', (was) => was === 'unreachable')
    publish('stalled', (_, is) => is === 'stalled')
    publish('recovered', (was, is) => was === 'stalled' && is === 'reachable')
  }

  private observersOf(members: readonly Member[]): string[] {
    const subjects = new Set(members.map(({ uid }) => uid))
    const observers: string[] = []
    for (const { uid, nodeId } of this.context.currentMembers()) {
      const { rows = [] } = this.context.state.rows.get(uid) ?? {}
      if (rows.some(({ subject, status }) => status === 'unreachable' && subjects.has(subject)))
        observers.push(nodeId)
      if (observers.length === OBSERVERS_NAMED) break
    }
    return observers
  }

  /** Publishes `convergenceReached`, and `convergenceBlocked` (rate-limited) whenever the blockers change. */
  private publishConvergence(before: Facts): void {
    const { nowMs } = this.context
    const { converged, isBlocked } = this.facts
    if (converged && !before.converged) this.context.publish({ type: 'convergenceReached' })
    if (!isBlocked) {
      this.blockedSinceMs = undefined
      this.publishedBlockers = []
      this.blockersPublishedMs = Number.NEGATIVE_INFINITY
      return
    }
    this.blockedSinceMs ??= nowMs
    if (nowMs < Math.max(this.blockedSinceMs, this.blockersPublishedMs) + this.blockedAfterMs()) return
    const blockers = this.epochs.blockers(this.epochs.highest())
    const last = this.publishedBlockers
    const hasChanged =
      blockers.length !== last.length ||
      blockers.some(({ uid, reason }, i) => uid !== last[i]?.uid || reason !== last[i].reason)
    // Listing hundreds of blockers costs more than the rest of a step, so a large cluster also rate-limits
    // the check.
    if (hasChanged || this.context.isLarge) this.blockersPublishedMs = nowMs
    if (!hasChanged) return
    this.publishedBlockers = [...blockers]
    this.context.publish({ type: 'convergenceBlocked', by: blockers })
  }
}

// The member lists of a snapshot. The nodes of a large cluster in one process share equal lists, and with them
// everything that services derive from a list.

type MemberLists = Pick<ClusterState, 'members' | 'unreachable' | 'stalled'>

/** Cache size. While changes spread, the nodes of one process see a few different lists. */
const RECENT_MAX = 16
/** Shorter lists are cheap to build. */
const UNSHARED_MEMBERS_MAX = 128

const recent: { readonly inUidOrder: readonly Member[]; readonly lists: MemberLists }[] = []

function memberListsOf(inUidOrder: readonly Member[]): MemberLists {
  const known = recent.find((other) => areSame(other.inUidOrder, inUidOrder))
  if (known !== undefined) return known.lists
  const members = inUidOrder.toSorted(byAddress)
  const lists = {
    members,
    unreachable: members.filter((m) => m.reachability === 'unreachable'),
    stalled: members.filter((m) => m.reachability === 'stalled'),
  }
  if (members.length <= UNSHARED_MEMBERS_MAX) return lists
  if (recent.unshift({ inUidOrder: [...inUidOrder], lists }) > RECENT_MAX) recent.pop()
  return lists
}

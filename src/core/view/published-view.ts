/**
 * The cluster as users see it: an immutable snapshot, and the events that lead from one snapshot to the next.
 * Events have a fixed order: removals, other membership changes, reachability, leaders, shutdown, links,
 * zones, convergence.
 */

import { PlaceMap } from '../collections/slot-map.js'
import { type Env, earliest } from '../context/context.js'
import type { Epochs } from '../convergence/epochs.js'
import type { Fence } from '../fencing/self-fence.js'
import { shutdownPhase } from '../leave/cluster-shutdown.js'
import type { Quarantine } from '../leave/quarantine.js'
import type { Meeting } from '../merge/cluster-merge.js'
import { compareAddress, type Uid } from '../model/address.js'
import type {
  Blocker,
  ClusterEvent,
  ClusterState,
  Member,
  MemberEntry,
  MemberStatus,
  RowStatus,
} from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { BadLinks } from '../reachability/degraded-links.js'
import { ZoneCuts } from '../reachability/zone-partitions.js'

/**
 * How long convergence must be blocked before `convergenceBlocked`, and the minimum interval between two such
 * events.
 */
const CONVERGENCE_BLOCKED_AFTER_MS = 1000

const STATUS_EVENT = {
  joining: 'memberJoined',
  weaklyUp: 'memberWeaklyUp',
  up: 'memberUp',
  leaving: 'memberLeft',
  exiting: 'memberExited',
} as const satisfies Partial<Record<MemberStatus, ClusterEvent['type']>>

/** Assumed for a removed member whose tombstone is already pruned. */
const FORGOTTEN = { cause: 'downed', downReason: 'none' } as const
const NO_METADATA: Member['metadata'] = Object.freeze({})

const sharedViews = new WeakMap<MemberEntry, Member>()

/**
 * Converts an entry to a public `Member`. Nodes in one process share the object if the member is reachable
 * and has no metadata.
 */
export function memberView(entry: MemberEntry, env: Env): Member {
  const { told, state } = env
  const isTold = told.size > 0 && told.has(entry.uid)
  if (isTold || (state.metadata.size > 0 && state.metadata.has(entry.uid))) return viewOf(entry, env)
  let member = sharedViews.get(entry)
  if (member === undefined) {
    member = viewOf(entry, env)
    sharedViews.set(entry, member)
  }
  return member
}

function viewOf(entry: MemberEntry, { state, told }: Env): Member {
  const words = state.metadata.get(entry.uid)
  return {
    uid: entry.uid,
    nodeId: entry.nodeId,
    address: entry.address,
    roles: entry.roles,
    appVersion: entry.appVersion,
    status: entry.status,
    upNumber: entry.upNumber,
    metadata: words === undefined ? NO_METADATA : Object.fromEntries(words.metadata),
    metadataVersion: words?.seq ?? 0,
    reachability: told.get(entry.uid) ?? 'reachable',
    ...entry.site,
  }
}

function removalMarginMs({ settings: { downing } }: Env): number {
  return downing.downRemovalMarginMs ?? downing.stableAfterMs
}

function byAddress(a: Member, b: Member): number {
  return compareAddress(a.address, b.address) || (a.uid < b.uid ? -1 : 1)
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

export class View {
  private readonly env: Env
  private readonly epochs: Epochs
  private readonly quarantine: Quarantine
  private readonly fence: Fence
  private readonly meeting: Meeting
  private readonly links: BadLinks
  readonly zoneCuts: ZoneCuts
  private readonly byUid: PlaceMap<Member>
  private facts = NO_FACTS
  private ordered: readonly Member[] | undefined
  private snapshot: ClusterState | undefined
  private builtVersion = -1
  private builtVerdicts: Env['verdicts'] | undefined
  private builtTold: Env['told'] = new Map()
  /** The position in the change log up to which `byUid` is current. */
  private cursor = 0
  private blockedSinceMs: number | undefined
  private blockedTold = ''
  private blockedToldMs = Number.NEGATIVE_INFINITY

  constructor(
    env: Env,
    epochs: Epochs,
    quarantine: Quarantine,
    fence: Fence,
    meeting: Meeting,
    isInFlux: () => boolean,
  ) {
    this.env = env
    this.epochs = epochs
    this.quarantine = quarantine
    this.fence = fence
    this.meeting = meeting
    this.byUid = new PlaceMap(env.state.seats)
    this.links = new BadLinks(env, isInFlux)
    this.zoneCuts = new ZoneCuts(env, {
      members: () => this.state().members,
      badLinks: () => this.links.told(),
    })
  }

  /** Returns the snapshot; the same object until something changes. */
  state(): ClusterState {
    this.snapshot ??= this.build()
    return this.snapshot
  }

  /** Returns `state().self` without building the snapshot. A joining node reads it once per member event. */
  self(): Member {
    return this.snapshot?.self ?? this.byUid.get(this.env.self) ?? this.outsider()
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
    const { state, verdicts, told } = this.env
    const before = this.facts
    const same =
      state.version === this.builtVersion &&
      verdicts === this.builtVerdicts &&
      told === this.builtTold &&
      before.fenced === this.fence.holdsWork &&
      before.quarantined === this.quarantine.all() &&
      before.otherClusters === this.meeting.others()
    if (!same) this.renew(before)
    this.builtVersion = state.version
    this.builtVerdicts = verdicts
    this.builtTold = told
    this.links.refresh((uid) => this.byUid.get(uid))
    this.zoneCuts.settle()
    this.publishConvergence(before)
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.env
    const blocked =
      this.blockedSinceMs === undefined
        ? undefined
        : Math.max(this.blockedSinceMs, this.blockedToldMs) + this.blockedAfterMs()
    return earliest(
      this.links.nextDeadline(),
      this.zoneCuts.nextDeadline(),
      blocked !== undefined && blocked > nowMs ? blocked : undefined,
    )
  }

  /**
   * Returns the delay of `convergenceBlocked`. It grows with cluster size and, in a large cluster, with lag.
   */
  private blockedAfterMs(): number {
    const { env, byUid } = this
    return (
      CONVERGENCE_BLOCKED_AFTER_MS + (env.isLarge ? env.pauseMs(PACE.blockedMs) : byUid.size * PACE.blockedMs)
    )
  }

  private renew(before: Facts): void {
    this.snapshot = undefined
    const changes = this.takeChanges()
    if (changes.length > 0) this.ordered = undefined
    this.facts = this.findFacts()
    if (changes.length > 0) {
      this.publishMembership(changes)
      this.publishReachability(changes)
    }
    this.publishLeaders(before)
    const { shutdown } = this.facts
    if (shutdown === before.shutdown) return
    this.env.publish({ type: shutdown === 'ready' ? 'shutdownReady' : 'shutdownPreparing' })
  }

  /** Updates `byUid` and returns the members that changed, ordered by address. */
  private takeChanges(): Change[] {
    const { env, byUid } = this
    const changes: Change[] = []
    const { seats, members } = env.state
    for (const place of this.newsOf()) {
      const before = byUid.at(place)
      const entry = members.at(place)
      const after = entry === undefined || entry.status === 'removed' ? undefined : memberView(entry, env)
      if (after === undefined) byUid.delete(seats.roster.uids[place] as Uid)
      else if (before === undefined || !sameMember(before, after)) byUid.put(place, after)
      else continue
      if (before !== undefined || after !== undefined) changes.push({ before, after })
    }
    return changes.sort((a, b) => byAddress((a.after ?? a.before) as Member, (b.after ?? b.before) as Member))
  }

  /** Returns the slots of the members that may have changed, possibly with duplicates. */
  private newsOf(): readonly number[] {
    const { state, told } = this.env
    const places = state.changedSince(this.cursor)
    this.cursor = state.log.end
    if (told === this.builtTold) return places
    const add = (uid: Uid): void => {
      const place = state.seats.placeOf(uid)
      if (place !== undefined) places.push(place)
    }
    for (const [uid, status] of told) if (this.builtTold.get(uid) !== status) add(uid)
    for (const uid of this.builtTold.keys()) if (!told.has(uid)) add(uid)
    return places
  }

  private findFacts(): Facts {
    const { env } = this
    const epoch = this.epochs.highest()
    const leader = this.epochs.leader()?.uid
    const isBlocked = env.isMember && !this.epochs.isClear(epoch)
    const { formed } = env
    const shutdown = shutdownPhase(env)
    // Joiners that cannot be promoted yet do not prevent convergence.
    const mayWait = !formed || shutdown !== 'none'
    const settled = mayWait ? env.count('up', 'joining') : env.count('up')
    const agreed = env.isMember && !isBlocked && epoch.leader === leader
    return {
      leader,
      roleLeaders: this.roleLeaders(),
      formed,
      shutdown,
      fenced: this.fence.holdsWork,
      converged: agreed && settled === env.living().length && env.agreement.isSettled,
      isBlocked,
      quarantined: this.quarantine.all(),
      otherClusters: this.meeting.others(),
    }
  }

  private build(): ClusterState {
    const { env, byUid, facts } = this
    const { leader, roleLeaders, isBlocked } = facts
    this.ordered ??= byUid.values().toSorted(byAddress)
    const members = this.ordered
    return {
      cluster: env.settings.cluster,
      self: byUid.get(env.self) ?? this.outsider(),
      members,
      unreachable: members.filter((m) => m.reachability === 'unreachable'),
      stalled: members.filter((m) => m.reachability === 'stalled'),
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
    const { roles } = this.env.census()
    if (roles.length === 0) return NO_FACTS.roleLeaders
    const leaders = new Map<string, Uid>()
    for (const role of roles) {
      const leader = this.epochs.leaderAmong((m) => m.roles.includes(role))
      if (leader !== undefined) leaders.set(role, leader.uid)
    }
    return leaders
  }

  /** Describes this node while it is not a member. */
  private outsider(): Member {
    const { self, roles, appVersion, site, metadata } = this.env.settings
    const entry = this.env.selfEntry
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
    const { env, byUid, facts } = this
    const viewOf = (uid: Uid | undefined): Member | undefined =>
      uid === undefined ? undefined : byUid.get(uid)
    if (before.leader !== facts.leader) env.publish({ type: 'leaderChanged', leader: viewOf(facts.leader) })
    if (before.roleLeaders.size === 0 && facts.roleLeaders.size === 0) return
    const roles = new Set([...before.roleLeaders.keys(), ...facts.roleLeaders.keys()])
    for (const role of [...roles].sort()) {
      const leader = facts.roleLeaders.get(role)
      if (before.roleLeaders.get(role) !== leader)
        env.publish({ type: 'roleLeaderChanged', role, leader: viewOf(leader) })
    }
  }

  private publishMembership(changes: readonly Change[]): void {
    const { env } = this
    for (const { before, after } of changes) {
      if (before === undefined || after !== undefined) continue
      const { cause, downReason: reason } = env.state.members.get(before.uid) ?? FORGOTTEN
      const mayRunOn = cause === 'downed' || reason !== 'none'
      env.publish({
        type: 'memberRemoved',
        member: { ...before, status: 'removed' },
        cause,
        ...(cause === 'downed' && { reason }),
        ...(mayRunOn && { downRemovalMarginMs: removalMarginMs(env) }),
      })
    }
    for (const { before, after: member } of changes) {
      if (member === undefined) continue
      if (before !== undefined && before.metadataVersion !== member.metadataVersion)
        env.publish({ type: 'metadataChanged', member })
      if (before?.status === member.status) continue
      const { status } = member
      if (status === 'down') {
        const reason = env.state.members.get(member.uid)?.downReason ?? 'none'
        env.publish({ type: 'memberDowned', member, reason })
      } else if (status !== 'removed') env.publish({ type: STATUS_EVENT[status], member })
    }
  }

  private publishReachability(changes: readonly Change[]): void {
    const moved = changes.filter(
      ({ before, after }) =>
        after !== undefined && after.reachability !== (before?.reachability ?? 'reachable'),
    )
    if (moved.length === 0) return
    const tell = (
      type: 'unreachable' | 'reachable' | 'stalled' | 'recovered',
      applies: (was: RowStatus, is: RowStatus) => boolean,
    ): void => {
      const members: Member[] = []
      for (const { before, after } of moved)
        if (after !== undefined && applies(before?.reachability ?? 'reachable', after.reachability))
          members.push(after)
      if (members.length > 0) this.env.publish({ type, members })
    }
    tell('unreachable', (_, is) => is === 'unreachable')
    tell('reachable', (was) => was === 'unreachable')
    tell('stalled', (_, is) => is === 'stalled')
    tell('recovered', (was, is) => was === 'stalled' && is === 'reachable')
  }

  /** Publishes `convergenceReached`, and `convergenceBlocked` (rate-limited) whenever the blockers change. */
  private publishConvergence(before: Facts): void {
    const { nowMs } = this.env
    const { converged, isBlocked } = this.facts
    if (converged && !before.converged) this.env.publish({ type: 'convergenceReached' })
    if (!isBlocked) {
      this.blockedSinceMs = undefined
      this.blockedTold = ''
      this.blockedToldMs = Number.NEGATIVE_INFINITY
      return
    }
    this.blockedSinceMs ??= nowMs
    if (nowMs < Math.max(this.blockedSinceMs, this.blockedToldMs) + this.blockedAfterMs()) return
    const blockers = this.epochs.blockers(this.epochs.highest())
    const told = blockers.map((b: Blocker) => `${b.uid}${b.reason}`).join()
    const isNews = told !== this.blockedTold
    // Listing hundreds of blockers costs more than the rest of a step, so a large cluster also rate-limits
    // the check.
    if (isNews || this.env.isLarge) this.blockedToldMs = nowMs
    if (!isNews) return
    this.blockedTold = told
    this.env.publish({ type: 'convergenceBlocked', by: blockers })
  }
}

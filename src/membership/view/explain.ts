/**
 * Collects the facts behind `cluster.explain()`: why the cluster is in its current state, as this node sees
 * it. The I/O layer turns them into text.
 */

import { compareAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import { earliest, type ReadonlyContext } from '../context/context.js'
import type { DowningDriver } from '../downing/driver.js'
import type { Admission } from '../join/admission.js'
import type {
  Blocker,
  ClusterState,
  Member,
  MemberStatus,
  QuarantineCause,
  QuarantinedNode,
  RowStatus,
} from '../model/model.js'
import type { ZonePair } from '../model/zones.js'
import type { LocalSuspicions, Sight } from '../reachability/local-suspicions.js'
import type { RollCall } from '../reachability/roll-call.js'
import type { PublishedView } from './published-view.js'

/** What a joining or departing member is waiting for. */
export type Awaited =
  /** All members must first acknowledge the leader's latest state. */
  | 'convergence'
  /** Nothing blocks it: the leader acts next. */
  | 'leader'
  /** It is down but still reachable. It terminates when it learns of that, and is then removed. */
  | 'itsEnd'
  /** It is exiting, and has not yet confirmed that its work is finished. */
  | 'itsConfirmation'
  /** The cluster has not formed, and waits for `minMembers` and `minMembersByRole`. */
  | 'firstMembers'
  /** The cluster is shutting down, so the member will not be promoted. */
  | 'shutdown'

/** One observer's suspicion of a member. */
export interface Accusation {
  readonly observer: Uid
  readonly status: Exclude<RowStatus, 'reachable'>
  /** Why the observer has quarantined the member, or `none`. */
  readonly quarantine: QuarantineCause | 'none'
}

export interface MemberFacts extends Member {
  /** How long this node has seen the member in its current status. */
  readonly statusForMs: number
  readonly reachabilityForMs: number
  /** The members assigned to monitor it. */
  readonly observers: readonly Uid[]
  /** The current suspicions of this member. */
  readonly accusers: readonly Accusation[]
  /**
   * Whether it has answered the latest roll call (a cluster-wide liveness probe). `unheard` means that it
   * timed out.
   */
  readonly rollCall: 'answered' | 'awaited' | 'unheard'
  /** True if it is known to be alive: it answered the roll call, or a confirmed observer hears it. */
  readonly confirmed: boolean
  /** Why this node suspects it. Undefined if this node does not suspect it or does not monitor it. */
  readonly seenHere: Sight | undefined
  /** What its next status change is waiting for. Undefined for a member that is up. */
  readonly waitsFor: Awaited | undefined
}

/** Conditions that hold up the whole cluster or this node. */
export interface PhaseFacts {
  /** False until the first member has come up. */
  readonly formed: boolean
  /** The number of members required to form the cluster, in total and per role. */
  readonly minMembers: number
  readonly minMembersByRole: Readonly<Record<string, number>>
  readonly shutdown: ClusterState['shutdown']
  /** True while this node has suspended its work because it may have been removed. */
  readonly fenced: boolean
}

export interface ConvergenceFacts {
  readonly converged: boolean
  /** How long convergence has been blocked. Undefined if it is not blocked. */
  readonly blockedForMs: number | undefined
  readonly blockers: readonly Blocker[]
}

export interface LeaderFacts {
  readonly leader: Uid | undefined
  /** The members that precede the leader by address, and why each does not lead. */
  readonly skipped: readonly {
    readonly uid: Uid
    readonly reason: 'unreachable' | 'stalled' | 'unconfirmed'
  }[]
}

export interface BadLinkFacts {
  readonly observer: Uid
  readonly subject: Uid
  readonly forMs: number
}

export interface QuarantineFacts extends QuarantinedNode {
  /** The uid of the incarnation with the same nodeId that has joined since, if any. */
  readonly returnedAs: Uid | undefined
}

/** A node that waits for admission here because existing members (`heldBy`) hold its nodeId or address. */
export interface AdmissionFacts extends UniqueAddress {
  readonly heldBy: readonly Uid[]
  readonly forMs: number
}

export interface DowningFacts {
  readonly strategy: string
  readonly stableAfterMs: number
  /** Unreachable members that have not been downed. */
  readonly undecided: readonly Uid[]
  /** Time until the strategy decides, if nothing changes. Undefined if no decision is pending. */
  readonly decidesInMs: number | undefined
  /**
   * Time until this side goes down if reachability stays unstable. Undefined if that timer is not running, or
   * if this side would survive it because it has a quorum.
   */
  readonly downsAllInMs: number | undefined
  /** True if this node's decision is waiting for the lease to be granted or refused. */
  readonly awaitsLease: boolean
  /** The member that applies the strategy's decision on this side. */
  readonly responsible: Uid | undefined
  /** Set if the reachable members are not a quorum, so that no member can be removed. */
  readonly notEnough?: { readonly reached: number; readonly counted: number } | undefined
}

/** The facts that explain the cluster's state. Uids refer to `members`; durations are as of the call. */
export interface ClusterFacts {
  readonly cluster: string
  readonly self: Uid
  readonly phase: PhaseFacts
  readonly convergence: ConvergenceFacts
  readonly leadership: LeaderFacts
  readonly downing: DowningFacts
  /** Ordered by address. */
  readonly members: readonly MemberFacts[]
  readonly badLinks: readonly BadLinkFacts[]
  readonly admissions: readonly AdmissionFacts[]
  readonly quarantined: readonly QuarantineFacts[]
  readonly otherClusters: ClusterState['otherClusters']
  readonly dataCenters?: ClusterState['dataCenters']
  /** Pairs of zones that cannot reach each other directly. */
  readonly zonesApart?: readonly ZonePair[]
}

/** The components that `explain` reads. */
export interface ExplainedComponents {
  readonly context: ReadonlyContext
  readonly view: PublishedView
  readonly localSuspicions: LocalSuspicions
  readonly rollCall: RollCall
  readonly admission: Admission
  readonly downing: DowningDriver
}

const FULL_MEMBER_STATUSES: ReadonlySet<MemberStatus> = new Set(['up', 'leaving'])

export function explain(components: ExplainedComponents, nowMs: number): ClusterFacts {
  const { context, view, admission, downing } = components
  const state = view.state()
  const { formed, shutdown, fenced } = state
  const { minMembers, minMembersByRole, downing: strategy } = context.settings
  const { decideAtMs, downAllAtMs, lease } = downing.waitsFor()
  const { isSpared, decidesByMs } = downing.outlook()
  const blockedSinceMs = view.blockedSince()
  const age = (sinceMs: number): number => Math.max(0, nowMs - sinceMs)
  const left = (atMs: number | undefined) => (atMs === undefined ? undefined : Math.max(0, atMs - nowMs))
  return {
    cluster: state.cluster,
    self: context.self,
    phase: { formed, minMembers, minMembersByRole, shutdown, fenced },
    convergence: {
      converged: state.converged,
      blockedForMs: blockedSinceMs === undefined ? undefined : age(blockedSinceMs),
      blockers: state.blockers,
    },
    leadership: { leader: state.leader?.uid, skipped: skippedLeaders(context, state) },
    downing: {
      strategy: strategy.name,
      stableAfterMs: strategy.stableAfterMs,
      undecided: state.unreachable.filter(isUndecided).map((m) => m.uid),
      decidesInMs: left(earliest(decideAtMs, decidesByMs)),
      downsAllInMs: left(isSpared ? undefined : downAllAtMs),
      awaitsLease: lease,
      responsible: state.leader?.uid,
      notEnough: notEnough(context),
    },
    members: memberFacts(components, state, age),
    badLinks: view.badLinks().map(({ sinceMs, ...link }) => ({ ...link, forMs: age(sinceMs) })),
    admissions: admission.waiting().map(({ peer, heldBy, sinceMs }) => {
      return { ...peer, heldBy, forMs: age(sinceMs) }
    }),
    quarantined: quarantineFacts(state),
    otherClusters: state.otherClusters,
    zonesApart: view.zonePartitions.degradedPairs,
  }
}

function notEnough({ voters, settings, state, verdicts }: ReadonlyContext): DowningFacts['notEnough'] {
  if (settings.downing.decidesByLease === true) return undefined
  const isReached = (uid: Uid): boolean =>
    state.members.get(uid)?.status !== 'down' && verdicts.status.get(uid) !== 'unreachable'
  return voters.hasQuorum(isReached) ? undefined : voters.tally(isReached)
}

/**
 * A node that only this node has quarantined is still a member, and must not be listed as its own successor.
 */
function quarantineFacts({ quarantined, members }: ClusterState): QuarantineFacts[] {
  const holders = new Map(members.map((m) => [m.nodeId, m.uid]))
  return quarantined.map((node) => {
    const holder = holders.get(node.nodeId)
    return { ...node, returnedAs: holder === node.uid ? undefined : holder }
  })
}

function isUndecided({ status }: Member): boolean {
  return status !== 'down' && status !== 'exiting'
}

/** Returns the up or leaving members that were passed over as leader, with the reason. */
function skippedLeaders(context: ReadonlyContext, { members, leader }: ClusterState): LeaderFacts['skipped'] {
  const { confirmed, status } = context.verdicts
  const before = members.filter(
    (m) =>
      FULL_MEMBER_STATUSES.has(m.status) &&
      (leader === undefined ||
        !FULL_MEMBER_STATUSES.has(leader.status) ||
        compareAddress(m.address, leader.address) < 0),
  )
  return before.flatMap(({ uid }) => {
    const reason = status.get(uid) ?? (confirmed.has(uid) ? undefined : 'unconfirmed')
    return reason === undefined ? [] : [{ uid, reason }]
  })
}

function memberFacts(
  { context, localSuspicions, rollCall }: ExplainedComponents,
  state: ClusterState,
  age: (sinceMs: number) => number,
): MemberFacts[] {
  const suspicions = suspicionsBySubject(context)
  const newest = context.state.newest.rollCall
  const timedOut = rollCall.timedOut()
  return state.members.map((member) => {
    const { uid } = member
    const presence = context.state.presences.get(uid)
    const since = context.statusTimes.of(uid)
    return {
      ...member,
      statusForMs: age(since.statusSinceMs),
      reachabilityForMs: age(since.reachabilitySinceMs),
      observers: [
        ...new Set([
          ...context.overlay.observersOf(uid),
          ...(context.zoneObservers()?.observersOf(uid) ?? []),
        ]),
      ],
      accusers: suspicions.get(uid) ?? [],
      rollCall:
        context.state.answeredBy(uid) >= newest ? 'answered' : timedOut.has(uid) ? 'unheard' : 'awaited',
      confirmed: context.verdicts.confirmed.has(uid),
      seenHere: localSuspicions.suspicionOf(uid),
      waitsFor: awaited(member, presence?.exitConfirmed ?? false, state),
    }
  })
}

/** Mirrors the conditions in `convergence/leader-actions.ts`. */
function awaited(
  { status, reachability }: Member,
  exitConfirmed: boolean,
  { formed, shutdown, blockers }: ClusterState,
): Awaited | undefined {
  if (status === 'up') return undefined
  if (status === 'joining' || status === 'weaklyUp') {
    if (shutdown !== 'none') return 'shutdown'
    if (!formed) return 'firstMembers'
  }
  if (reachability !== 'unreachable') {
    if (status === 'down') return 'itsEnd'
    if (status === 'exiting' && !exitConfirmed) return 'itsConfirmation'
  }
  return blockers.length > 0 ? 'convergence' : 'leader'
}

function suspicionsBySubject(context: ReadonlyContext): ReadonlyMap<Uid, readonly Accusation[]> {
  const bySubject = new Map<Uid, Accusation[]>()
  for (const { uid: observer } of context.currentMembers()) {
    for (const { subject, status, quarantine } of context.state.rows.get(observer)?.rows ?? []) {
      const known = bySubject.get(subject)
      if (known === undefined) bySubject.set(subject, [{ observer, status, quarantine }])
      else known.push({ observer, status, quarantine })
    }
  }
  return bySubject
}

/**
 * Why the cluster is as it is, as one node sees it: a pure reading of the machine's parts. Facts only; the sentences are
 * the shell's.
 */

import type { Env } from '../context/context.js'
import type { DowningDriver } from '../downing/driver.js'
import type { Admission } from '../join/admission.js'
import { compareAddress, type Uid, type UniqueAddress } from '../model/address.js'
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
import type { Observation, Sight } from '../reachability/local-suspicions.js'
import type { RollCall } from '../reachability/roll-call.js'
import type { View } from './published-view.js'

/** What a member that is on its way in or out waits for. */
export type Awaited =
  /** All members must know the leader's newest state first. */
  | 'convergence'
  /** Nothing stands in the way: the leader acts next. */
  | 'leader'
  /** Down and still reachable: it ends as soon as it learns of it, and is removed then. */
  | 'itsEnd'
  /** Exiting: it says itself when it has finished. */
  | 'itsConfirmation'
  /** Joining a cluster that has not formed: as many as the first members are to be must be there. */
  | 'firstMembers'
  /** Joining a cluster that is being shut down: it never comes up. */
  | 'shutdown'

export interface Accusation {
  readonly observer: Uid
  readonly status: Exclude<RowStatus, 'reachable'>
  /** Why the observer never listens to it again; `none` while it would. */
  readonly quarantine: QuarantineCause | 'none'
}

export interface MemberFacts extends Member {
  /** How long this node has known it in this status. */
  readonly statusForMs: number
  readonly reachabilityForMs: number
  /** Who watches it, by the overlay. */
  readonly observers: readonly Uid[]
  /** Who says something against it, and what. */
  readonly accusers: readonly Accusation[]
  /** Whether it has answered the newest roll call; `unheard` after the whole time of one. */
  readonly rollCall: 'answered' | 'awaited' | 'unheard'
  /** True while fresh evidence says that it lives: its own answer, or somebody confirmed who hears it. */
  readonly confirmed: boolean
  /** What this node itself holds against it, if it watches it. */
  readonly seenHere: Sight | undefined
  /** Undefined for a member that is up. */
  readonly waitsFor: Awaited | undefined
}

/** What holds the whole cluster, or this node, up. */
export interface PhaseFacts {
  /** False until the first member has come up. */
  readonly formed: boolean
  /** How many the first members are to be, in all and of each role. */
  readonly minMembers: number
  readonly minMembersByRole: Readonly<Record<string, number>>
  readonly shutdown: ClusterState['shutdown']
  /** This process stood still, and holds its work until others have confirmed its membership. */
  readonly fenced: boolean
}

export interface ConvergenceFacts {
  readonly converged: boolean
  /** How long somebody has stood in the way; undefined when nobody does. */
  readonly blockedForMs: number | undefined
  readonly blockers: readonly Blocker[]
}

export interface LeaderFacts {
  readonly leader: Uid | undefined
  /** Who would lead by address, and why it does not. */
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
  /** The incarnation under which its nodeId is a member again. */
  readonly returnedAs: Uid | undefined
}

/** A newcomer that asked this node for admission while an older incarnation, or another node, holds its place. */
export interface AdmissionFacts extends UniqueAddress {
  readonly heldBy: readonly Uid[]
  readonly forMs: number
}

export interface DowningFacts {
  readonly strategy: string
  readonly stableAfterMs: number
  /** Unreachable members that nobody has declared down. */
  readonly undecided: readonly Uid[]
  /** Until the strategy may decide, if nothing changes; undefined when it has nothing to decide, or never does. */
  readonly decidesInMs: number | undefined
  /** Until everybody goes down, if by then somebody is still away and nobody was downed; undefined when that is not to happen. */
  readonly downsAllInMs: number | undefined
  /** This node has decided, and acts as soon as the lease is granted or refused. */
  readonly awaitsLease: boolean
  /** Who asks the strategy on this side. */
  readonly responsible: Uid | undefined
  /** Why nobody is removed, where those that can be reached are too few for it; undefined where they are enough, or nobody is missing. */
  readonly notEnough?: { readonly reached: number; readonly counted: number } | undefined
}

/** Uids refer to `members`. Ages are those of the moment of asking. */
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
  /** Pairs of zones that do not hear each other. */
  readonly zonesApart?: readonly ZonePair[]
}

/** What the facts are read from. */
export interface ExplainedParts {
  readonly env: Env
  readonly view: View
  readonly observation: Observation
  readonly rollCall: RollCall
  readonly admission: Admission
  readonly downing: DowningDriver
}

const SETTLED: ReadonlySet<MemberStatus> = new Set(['up', 'leaving'])

export function explain(parts: ExplainedParts, nowMs: number): ClusterFacts {
  const { env, view, admission, downing } = parts
  const state = view.state()
  const { formed, shutdown, fenced } = state
  const { minMembers, minMembersByRole, downing: strategy } = env.settings
  const { decideAtMs, downAllAtMs, lease } = downing.waitsFor()
  const blockedSinceMs = view.blockedSince()
  const age = (sinceMs: number): number => Math.max(0, nowMs - sinceMs)
  const left = (atMs: number | undefined) => (atMs === undefined ? undefined : Math.max(0, atMs - nowMs))
  return {
    cluster: state.cluster,
    self: env.self,
    phase: { formed, minMembers, minMembersByRole, shutdown, fenced },
    convergence: {
      converged: state.converged,
      blockedForMs: blockedSinceMs === undefined ? undefined : age(blockedSinceMs),
      blockers: state.blockers,
    },
    leadership: { leader: state.leader?.uid, skipped: skippedLeaders(env, state) },
    downing: {
      strategy: strategy.name,
      stableAfterMs: strategy.stableAfterMs,
      undecided: state.unreachable.filter(isUndecided).map((m) => m.uid),
      decidesInMs: left(decideAtMs),
      downsAllInMs: left(downAllAtMs),
      awaitsLease: lease,
      responsible: state.leader?.uid,
      notEnough: notEnough(env),
    },
    members: memberFacts(parts, state, age),
    badLinks: view.badLinks().map(({ sinceMs, ...link }) => ({ ...link, forMs: age(sinceMs) })),
    admissions: admission.waiting().map(({ peer, heldBy, sinceMs }) => {
      return { ...peer, heldBy, forMs: age(sinceMs) }
    }),
    quarantined: quarantineFacts(state),
    otherClusters: state.otherClusters,
    zonesApart: view.zoneCuts.pairsApart,
  }
}

function notEnough({ agreement, settings, state, verdicts }: Env): DowningFacts['notEnough'] {
  if (settings.downing.decidesByLease === true) return undefined
  const isReached = (uid: Uid): boolean =>
    state.members.get(uid)?.status !== 'down' && verdicts.status.get(uid) !== 'unreachable'
  return agreement.isEnough(isReached) ? undefined : agreement.tally(isReached)
}

/** One that is quarantined by this node alone is still a member, and no successor of itself. */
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

/** Settled members with a lower address than the leader's; all of them where a newcomer has to lead. */
function skippedLeaders(env: Env, { members, leader }: ClusterState): LeaderFacts['skipped'] {
  const { confirmed, status } = env.verdicts
  const before = members.filter(
    (m) =>
      SETTLED.has(m.status) &&
      (leader === undefined || !SETTLED.has(leader.status) || compareAddress(m.address, leader.address) < 0),
  )
  return before.flatMap(({ uid }) => {
    const reason = status.get(uid) ?? (confirmed.has(uid) ? undefined : 'unconfirmed')
    return reason === undefined ? [] : [{ uid, reason }]
  })
}

function memberFacts(
  { env, observation, rollCall }: ExplainedParts,
  state: ClusterState,
  age: (sinceMs: number) => number,
): MemberFacts[] {
  const accusations = accusationsBySubject(env)
  const newest = env.state.newest.rollCall
  const unheard = rollCall.unheard()
  return state.members.map((member) => {
    const { uid } = member
    const presence = env.state.presences.get(uid)
    const since = env.chronicle.of(uid)
    return {
      ...member,
      statusForMs: age(since.statusSinceMs),
      reachabilityForMs: age(since.reachabilitySinceMs),
      observers: [
        ...new Set([...env.overlay.observersOf(uid), ...(env.zoneObservers()?.observersOf(uid) ?? [])]),
      ],
      accusers: accusations.get(uid) ?? [],
      rollCall: (presence?.rollCall ?? 0) >= newest ? 'answered' : unheard.has(uid) ? 'unheard' : 'awaited',
      confirmed: env.verdicts.confirmed.has(uid),
      seenHere: observation.sees(uid),
      waitsFor: awaited(member, presence?.exitConfirmed ?? false, state),
    }
  })
}

/** As the leader's own rules have it. */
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

function accusationsBySubject(env: Env): ReadonlyMap<Uid, readonly Accusation[]> {
  const bySubject = new Map<Uid, Accusation[]>()
  for (const { uid: observer } of env.living()) {
    for (const { subject, status, quarantine } of env.state.rows.get(observer)?.rows ?? []) {
      const known = bySubject.get(subject)
      if (known === undefined) bySubject.set(subject, [{ observer, status, quarantine }])
      else known.push({ observer, status, quarantine })
    }
  }
  return bySubject
}

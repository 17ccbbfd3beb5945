/** The result of `cluster.explain()`: the core's diagnostic data, with a description of each item. */

import type { Uid } from '../../base/address.js'
import type { OtherCluster } from '../../membership/model/model.js'
import type {
  AdmissionFacts,
  BadLinkFacts,
  ClusterFacts,
  ConvergenceFacts,
  DowningFacts,
  LeaderFacts,
  MemberFacts,
  PhaseFacts,
  QuarantineFacts,
} from '../../membership/view/explain.js'
import type { DetectionReport } from '../detection/report.js'
import { type DataCenterFacts, dataCenterFacts } from '../text/data-centers.js'
import { ExplainText } from '../text/explain.js'
import { type ZoneFacts, zoneFacts } from '../text/zones.js'
import type { AuthorityFacts } from './authority-facts.js'
import type { FailingCalls } from './failing-calls.js'
import type { LaneFacts } from './lane-facts.js'
import type { UnitFault } from './unit-faults.js'
import type { BadDisk, WorkWaits } from './work-waits.js'

/** Adds a human-readable description to `T`. */
export type Explained<T> = T & {
  /** A human-readable explanation. */
  readonly why: string
}

/** The state of snapshot storage and replication on this node. */
export interface SnapshotFacts {
  /** Why snapshots cannot be written to the local disk or the configured store, if they cannot. */
  readonly fault: string | undefined
  /** The number of local units whose latest snapshot is stored only on other nodes. */
  readonly elsewhere: number
  /** The number of units whose latest snapshot is stored only on this node. */
  readonly uncopied: number
  /** The number of members whose slow or failing disk this node's saves avoid. Absent if there are none. */
  readonly avoided?: number
}

/** A resource that is low or exhausted. */
export interface Shortage {
  /** The disk under its `dataDir`, or the file descriptors of its process. */
  readonly resource: 'disk' | 'descriptors'
  /** False if the resource is low, but no operation fails yet. */
  readonly isExhausted: boolean
  /** Describes the failure and the remedy. */
  readonly why: string
}

/** A snapshot for diagnosis. Uids refer to `members`. Times are durations in milliseconds. */
export interface ClusterExplanation {
  readonly cluster: string
  /** The uid of the reporting node. */
  readonly self: Uid
  /** Whether the cluster has formed, is being shut down, or this node is fenced. */
  readonly phase: Explained<PhaseFacts>
  /** The members that block convergence. */
  readonly convergence: Explained<ConvergenceFacts>
  /** The leader, and the members that were skipped as ineligible. */
  readonly leadership: Explained<LeaderFacts>
  /** What the downing strategy waits for. */
  readonly downing: Explained<DowningFacts>
  /** The settings and measured quality of failure detection. */
  readonly detection: DetectionReport
  /** Each member's status, reachability, observers and suspicions, ordered by address. */
  readonly members: readonly Explained<MemberFacts>[]
  /** Ordered by name. Absent if no member has a zone. */
  readonly zones?: readonly ZoneFacts[]
  /** The other data centres. Absent if this node has no `dataCenter`. */
  readonly dataCenters?: readonly DataCenterFacts[]
  /** Failed links between reachable members. */
  readonly badLinks: readonly Explained<BadLinkFacts>[]
  /** The open data connections by kind. Absent if there are none. */
  readonly lanes?: Explained<LaneFacts>
  /** Nodes whose join request to this node waits for the removal of an older incarnation. */
  readonly admissions: readonly Explained<AdmissionFacts>[]
  /** Permanently refused incarnations. */
  readonly quarantined: readonly Explained<QuarantineFacts>[]
  /** The lease for units, locks and elections, and what it waits for. Absent if leases are not in use. */
  readonly authority?: AuthorityFacts
  /** The units and locks that wait, on any reachable member. Absent if there are none. */
  readonly waits?: WorkWaits
  /** Hung handlers, blocked sessions, and failing units, entities, alarms and saves: up to 100 entries, this node's first. Absent if there are none. */
  readonly faults?: readonly UnitFault[]
  /** Up to 100 message types of which over 5% of the calls fail, on any reachable member. Absent if there are none. */
  readonly failingCalls?: readonly FailingCalls[]
  /** The first 16 reachable members whose disk fails. Absent if there are none. */
  readonly badDisks?: readonly BadDisk[]
  /** The first 16 reachable members whose wall clock is over 2 s from the cluster's date. Absent if there are none. */
  readonly wrongClocks?: readonly Explained<{ readonly nodeId: string }>[]
  /** The state of snapshot storage. Absent without `dataDir` or `snapshots`. */
  readonly snapshots?: Explained<SnapshotFacts>
  /** Current or recent resource shortages. Absent if there are none. */
  readonly shortages?: readonly Shortage[]
  /** Other clusters with the same name that this node has contacted, and which cluster yields. */
  readonly otherClusters: readonly OtherCluster[]
}

export function explanationOf(facts: ClusterFacts): Omit<ClusterExplanation, 'detection'> {
  const text = new ExplainText(facts)
  const { cluster, self, phase, convergence, leadership, downing } = facts
  const zones = zoneFacts(facts.members, self, facts.zonesApart ?? [])
  return {
    cluster,
    self,
    phase: { ...phase, why: text.phase(phase) },
    convergence: { ...convergence, why: text.convergence(convergence) },
    leadership: { ...leadership, why: text.leadership(leadership) },
    downing: { ...downing, why: text.downing(downing) },
    members: facts.members.map((member) => ({ ...member, why: text.member(member) })),
    ...(zones.length > 0 && { zones }),
    ...(facts.dataCenters && { dataCenters: facts.dataCenters.map(dataCenterFacts) }),
    badLinks: facts.badLinks.map((link) => ({ ...link, why: text.badLink(link) })),
    admissions: facts.admissions.map((joiner) => ({ ...joiner, why: text.admission(joiner) })),
    quarantined: facts.quarantined.map((node) => ({ ...node, why: text.quarantined(node) })),
    otherClusters: facts.otherClusters,
  }
}

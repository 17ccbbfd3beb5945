/** What `cluster.explain()` returns: the facts of the core, each with its sentence. */

import type { OtherCluster } from '../../core/model/model.js'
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
} from '../../core/view/explain.js'
import type { DetectionReport } from '../detection/report.js'
import { type DataCenterFacts, dataCenterFacts } from '../text/data-centers.js'
import { ExplainText } from '../text/explain.js'
import { type ZoneFacts, zoneFacts } from '../text/zones.js'
import type { LaneFacts } from './lane-facts.js'

/** A fact and what it means, in one sentence. */
export type Explained<T> = T & { readonly why: string }

/** Of the disk of this node, and of the copies that others have. */
export interface SnapshotFacts {
  /** Why the disk of this node, or the store that it was given, takes no snapshots now; undefined while it does. */
  readonly fault: string | undefined
  /** Units of this node whose last snapshot only others have. */
  readonly elsewhere: number
  /** Units whose last snapshot is on the disk of this node and on no other. */
  readonly uncopied: number
}

/** Something that this node has too little of. */
export interface Shortage {
  /** The disk under its `dataDir`, or the file descriptors of its process. */
  readonly resource: 'disk' | 'descriptors'
  /** False while a little is left, and nothing fails yet. */
  readonly isExhausted: boolean
  /** What fails, and what to do. */
  readonly why: string
}

/** Plain data, valid for the moment of asking. Uids refer to `members`; times are ages in milliseconds. */
export interface ClusterExplanation {
  readonly cluster: string
  /** The uid of the node that says so. */
  readonly self: string
  /** Whether the cluster has formed, is being shut down, or this node is fenced. */
  readonly phase: Explained<PhaseFacts>
  /** Who stands in the way of convergence. */
  readonly convergence: Explained<ConvergenceFacts>
  /** Who leads, and who was passed over. */
  readonly leadership: Explained<LeaderFacts>
  /** What the downing strategy waits for. */
  readonly downing: Explained<DowningFacts>
  /** How crashes are detected, and what that achieves. */
  readonly detection: DetectionReport
  /** Ordered by address: status, reachability, who watches it and who accuses it. */
  readonly members: readonly Explained<MemberFacts>[]
  /** Ordered by name; left out where no member has a zone. */
  readonly zones?: readonly ZoneFacts[]
  /** The other data centres; left out where this node is in none. */
  readonly dataCenters?: readonly DataCenterFacts[]
  /** Links that are bad though both ends are reachable. */
  readonly badLinks: readonly Explained<BadLinkFacts>[]
  /** What carries the messages of this node; left out while no data lane is open. */
  readonly lanes?: Explained<LaneFacts>
  /** Newcomers that asked this node, and wait for an older incarnation to go. */
  readonly admissions: readonly Explained<AdmissionFacts>[]
  /** Incarnations that are refused for ever, and the way out. */
  readonly quarantined: readonly Explained<QuarantineFacts>[]
  /** Where the state of units stands; left out without a `dataDir` or `snapshots`. */
  readonly snapshots?: Explained<SnapshotFacts>
  /** What this node has too little of, or had until a moment ago; left out where that is nothing. */
  readonly shortages?: readonly Shortage[]
  /** Other clusters of this name that this node is in contact with, and which of the two gives way. */
  readonly otherClusters: readonly Explained<OtherCluster>[]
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
    admissions: facts.admissions.map((newcomer) => ({ ...newcomer, why: text.admission(newcomer) })),
    quarantined: facts.quarantined.map((node) => ({ ...node, why: text.quarantined(node) })),
    otherClusters: facts.otherClusters,
  }
}

/** What a machine is told once, at its start. The shell validates and fills it; the simulator writes it by hand. */

import type { DowningStrategy } from '../downing/strategy.js'
import type { Address, Uid, UniqueAddress } from './address.js'
import type { IdentityProof, Metadata } from './model.js'
import type { Site } from './site.js'

/** How observers' rows become one verdict. `quorum`: more than half of those whose word counts; `any`: one suffices. */
export type AggregationPolicy = 'quorum' | 'any'

/** A number in [0, 1); seeded, so that a run can be repeated. */
export type Random = () => number

/** `unknown`: this node has not heard yet which nodeIds are bound to a key. It is asked again soon. */
export type IdentityVerdict = 'owner' | 'impostor' | 'unknown'

/** How nodeIds are bound to keys. */
export interface IdentityRules {
  /** Shown by this node wherever it asks to be let in. */
  readonly proof?: IdentityProof | undefined
  /** Whether a newcomer may have its nodeId. Default: everybody. */
  readonly identify?: ((peer: UniqueAddress, proof: IdentityProof | undefined) => IdentityVerdict) | undefined
}

export interface LastMember {
  readonly nodeId: string
  readonly address: Address
  /** F5: the incarnation that was a member. Files of 0.2.0 have none. */
  readonly uid?: Uid
  /** It was still joining, or a member earlier: it is dialled, but is no contact (F2). */
  readonly isFormer?: boolean
}

export interface MachineSettings extends IdentityRules {
  readonly cluster: string
  readonly self: UniqueAddress
  readonly roles: readonly string[]
  readonly appVersion: string
  readonly site?: Site | undefined
  /** Where nodes of other data centres may be. */
  readonly dataCenterContacts?: readonly Address[] | undefined
  readonly metadata: Metadata
  /** `key=value` of all that members must share, in order. */
  readonly configuration: readonly string[]
  /** False: this node wants in even where it differs, and says so. */
  readonly enforceConfiguration: boolean
  /** So many members must be there before the first ones come up; and so many of each role. */
  readonly minMembers: number
  readonly minMembersByRole: Readonly<Record<string, number>>
  /** Where to ask for admission; may contain this node's own address. The first of the list may found a cluster. */
  readonly seeds: readonly Address[]
  /**
   * The members of the last cluster that this node was in, itself included; empty where it remembers none. It looks for them first, and founds
   * another cluster only with more than half of them all. Without them the seeds decide.
   */
  readonly lastMembers: readonly LastMember[]
  /** F5: none of the seeds that were stored with `lastMembers` is configured any more. */
  readonly hasNewSeeds?: boolean
  /** Where there was a cluster a moment ago, by the word of an earlier incarnation: it was sent there, or refused there. It may be on the list of seeds, too. */
  readonly clusterAt: readonly Address[]
  /** Other hosts may have known an earlier process at this address, and call there: it is not on loopback, and its port was not drawn. */
  readonly mayBeSought: boolean
  /** How long a node that hears too few of those that decide with it waits before it founds a cluster without them; 0: for ever. */
  readonly foundAloneAfterMs: number
  /** The user set `foundAloneAfterMs`, which makes it an override (A7c). */
  readonly isFoundAloneExplicit?: boolean
  /** Set if, and only if, the node uses discovery instead of seeds. */
  readonly requiredContactPoints?: number | undefined
  /** False: where this cluster meets another of its name it only tells, and never gives way. */
  readonly yieldsToOthers: boolean
  readonly downing: DowningStrategy
  readonly aggregation: AggregationPolicy
  /** K: rings of the overlay, and members each node watches once the cluster has more than K + 1. */
  readonly observersMax: number
  /** False: a peer counts as reachable whenever it is heard, however often it has come and gone. */
  readonly dampsFlapping: boolean
  /** A member whose loop has not turned for this long is reported unreachable. */
  readonly maxLoopStallMs: number
  /** How long the address of a seed must refuse connections before the seed is left out of the founding. */
  readonly seedNodeTimeoutMs: number
  /** Pause between two attempts to be admitted. */
  readonly joinRetryMs: number
  /** Membership must be granted within this time. */
  readonly joinTimeoutMs: number
  /** How long newcomers wait for convergence before they are weakly up; 0: for ever. */
  readonly weaklyUpAfterMs: number
  /** A pause of this process from this length on fences it. */
  readonly fenceAfterMs: number
  /** How long removed incarnations are remembered one by one. Longer than any node may take to join. */
  readonly tombstoneKeepMs: number
  /** How long a broadcast is kept for those whom it has not reached. */
  readonly broadcastKeepMs: number
  /** Pause before an unacknowledged system message is sent again. */
  readonly systemResendMs: number
  /** The shell says when this node has finished its work and may exit (`exitReady`); else it may at once. */
  readonly holdExit?: boolean
  /** How long a roll call waits before the silent count as unreachable. */
  readonly rollCallTimeoutMs: number
  /** Pushes on one link are at least this far apart; what happens between goes out together. */
  readonly pushIntervalMinMs: number
  /** Pause between two comparisons of digests with a neighbour. */
  readonly digestIntervalMs: number
  readonly random: Random
  /** Check the invariants after every step: for tests and simulations, O(members) a step. */
  readonly assertInvariants?: boolean
}

/** Defaults of all that has one; times in milliseconds. */
export const MACHINE_DEFAULTS = {
  appVersion: '',
  metadata: [],
  configuration: [],
  enforceConfiguration: true,
  minMembers: 1,
  minMembersByRole: {},
  weaklyUpAfterMs: 7000,
  fenceAfterMs: 5000,
  tombstoneKeepMs: 2 * 3_600_000,
  broadcastKeepMs: 10_000,
  systemResendMs: 1000,
  aggregation: 'quorum',
  observersMax: 10,
  dampsFlapping: true,
  maxLoopStallMs: 30_000,
  lastMembers: [],
  clusterAt: [],
  mayBeSought: false,
  foundAloneAfterMs: 120_000,
  yieldsToOthers: true,
  seedNodeTimeoutMs: 5000,
  joinRetryMs: 500,
  joinTimeoutMs: 30_000,
  rollCallTimeoutMs: 1000,
  pushIntervalMinMs: 5,
  digestIntervalMs: 1000,
} as const

/**
 * The machine's fixed settings. The I/O layer validates the user's options and fills in the defaults.
 * Rule numbers such as F5 refer to `docs/internals/rules.md`.
 */

import type { Address, Uid, UniqueAddress } from '../../base/address.js'
import type { DowningStrategy } from './downing-strategy.js'
import type { IdentityProof, Metadata, RowStatus } from './model.js'
import type { Site } from './site.js'
import type { SizeThresholds } from './size-thresholds.js'

/**
 * How suspicions become a verdict. `quorum` needs more than half of a member's counted observers; `any` needs
 * one.
 */
export type AggregationPolicy = 'quorum' | 'any'

/** Returns a number in [0, 1). It is seeded, so that runs are reproducible. */
export type Random = () => number

/**
 * `unknown` means that this node has not yet learned which nodeIds are bound to keys. The check is repeated.
 */
export type IdentityVerdict = 'owner' | 'impostor' | 'unknown'

/** How nodeIds are bound to keys. */
export interface IdentityRules {
  /** The proof that this node sends with its join requests. */
  readonly proof?: IdentityProof | undefined
  /** Checks whether a joiner owns its nodeId. By default, every joiner does. */
  readonly identify?: ((peer: UniqueAddress, proof: IdentityProof | undefined) => IdentityVerdict) | undefined
}

export interface LastMember {
  readonly nodeId: string
  readonly address: Address
  /** F5: the incarnation that was a member. Files of 0.2.0 have none. */
  readonly uid?: Uid
  /** It was still joining, or a member earlier: it is dialled, but does not count as a contact (F2). */
  readonly isFormer?: boolean
  /** The incarnation that wrote the list. */
  readonly isSelf?: boolean
}

export interface MachineSettings extends IdentityRules {
  readonly cluster: string
  readonly self: UniqueAddress
  readonly roles: readonly string[]
  readonly appVersion: string
  readonly site?: Site | undefined
  /** Whether this node has a `dataDir`. Undefined: it does not announce that, and all members count (Q8). */
  readonly hasDisk?: boolean | undefined
  /** Addresses at which to look for other data centres. */
  readonly dataCenterContacts?: readonly Address[] | undefined
  readonly metadata: Metadata
  /** The settings that all members must share, as ordered `key=value` lines. */
  readonly configuration: readonly string[]
  /** If false, this node joins despite a different configuration, and publishes the difference. */
  readonly enforceConfiguration: boolean
  /** The number of members required before the first ones come up, in total and per role. */
  readonly minMembers: number
  readonly minMembersByRole: Readonly<Record<string, number>>
  /** The addresses to join through, possibly including this node's. Any seed may form a cluster (F2). */
  readonly seeds: readonly Address[]
  /**
   * The members of this node's previous cluster, including itself. It contacts them before it forms a new
   * cluster (`founding/contacts.ts`). Empty if it remembers none.
   */
  readonly lastMembers: readonly LastMember[]
  /** F5: none of the seeds that were stored with `lastMembers` is configured any more. */
  readonly hasNewSeeds?: boolean
  /**
   * Addresses of a cluster to which the previous incarnation was redirected, or that refused it. They may be
   * seeds too.
   */
  readonly clusterAt: readonly Address[]
  /**
   * Other hosts may be dialling an earlier process at this address: it is not loopback, and its port is
   * fixed.
   */
  readonly mayBeSought: boolean
  /** The operating system chose this node's port, so no earlier cluster has this address as a seed. */
  readonly hasEphemeralPort?: boolean
  /** How long to wait for missing contacts before forming a cluster without them. 0 means forever. */
  readonly foundAloneAfterMs: number
  /** Set if, and only if, the node uses discovery instead of seeds. */
  readonly requiredContactPoints?: number | undefined
  /** If false, this cluster reports another cluster of its name but never yields to it. */
  readonly yieldsToOthers: boolean
  readonly downing: DowningStrategy
  readonly aggregation: AggregationPolicy
  /** K: the number of overlay rings, and of members that each node watches in a cluster larger than K + 1. */
  readonly observersMax: number
  /** If false, a suspicion is withdrawn as soon as the peer is heard, however often it flaps. */
  readonly dampsFlapping: boolean
  /** A member whose event loop is blocked for this long is reported unreachable. */
  readonly maxLoopStallMs: number
  /** How long a seed must refuse connections before a cluster is formed without it. */
  readonly seedNodeTimeoutMs: number
  /** Interval between join attempts. */
  readonly joinRetryMs: number
  /** Timeout for being admitted. */
  readonly joinTimeoutMs: number
  /** How long joiners wait for convergence before they become weakly up. 0 means forever. */
  readonly weaklyUpAfterMs: number
  /** The user set `weaklyUpAfterMs`, so it applies beside an unreachable voter too (J1). */
  readonly isWeaklyUpExplicit?: boolean
  /** A process pause of at least this length makes the node fence itself. */
  readonly fenceAfterMs: number
  /** How long tombstones are kept. Must be longer than any node takes to join. */
  readonly tombstoneKeepMs: number
  /** How long a broadcast stays available to members that have not received it. */
  readonly broadcastKeepMs: number
  /** Interval between resends of an unacknowledged system message. */
  readonly systemResendMs: number
  /** If true, an exiting node waits for the `exitReady` input before it confirms its exit. */
  readonly holdExit?: boolean
  /** Base timeout for roll call answers, after which a silent member counts as unreachable. */
  readonly rollCallTimeoutMs: number
  /** Minimum interval between pushes on one link. Changes in between are batched. */
  readonly pushIntervalMinMs: number
  /** Interval between anti-entropy digests. */
  readonly digestIntervalMs: number
  readonly random: Random
  /** Only the simulator sets them. */
  readonly sizes?: SizeThresholds | undefined
  /** Receives the verdicts on which each round of the rules acts. Only the simulator sets it. */
  readonly onVerdicts?: (verdicts: ReadonlyMap<Uid, RowStatus>) => void
  /** Check the invariants after every evaluation, at O(members) each. For tests and simulations. */
  readonly assertInvariants?: boolean
}

/** Default settings. Times are in milliseconds. */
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

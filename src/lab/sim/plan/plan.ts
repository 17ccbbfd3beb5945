/**
 * A simulated run as data: what a seed draws, what a failure is shrunk to, and what a regression test keeps of it. A plan and its seed
 * decide everything that happens.
 */
import type { DowningName } from '../../../core/downing/by-name.js'
import type { AggregationPolicy } from '../../../core/model/settings.js'
import type { EngineKind } from '../../../transport/memory/memory-network.js'

export interface Plan {
  /** Decides what is not written here: latencies, back-offs, uids, lost packets. */
  readonly seed: number
  /** Nodes that start at the beginning: number 1 to this. */
  readonly nodes: number
  readonly settings: PlanSettings
  readonly faults: readonly Fault[]
  /** How long there are faults. Then everything heals, and the cluster must come to rest. */
  readonly faultsMs: number
}

/** What a user may set up differently. Times in milliseconds. */
export interface PlanSettings {
  readonly engine: EngineKind
  /** A static quorum is more than half of the first nodes; the referee is number 1. */
  readonly strategy: DowningName
  readonly stableAfterMs: number
  /** 0: never. */
  readonly downAllWhenUnstableMs: number
  readonly aggregation: AggregationPolicy
  readonly observersMax: number
  readonly latencyMinMs: number
  readonly latencyMaxMs: number
  /** Clocks run off the true time by up to so many parts in a million. */
  readonly driftPpmMax: number
  readonly minMembers: number
  readonly weaklyUpAfterMs: number
  readonly maxLoopStallMs: number
  readonly joinTimeoutMs: number
  /** Longer than `joinTimeoutMs`. */
  readonly tombstoneKeepMs: number
  /** Whoever ends against its will is started again after so long; 0: never. */
  readonly restartAfterMs: number
  /** Whoever is downed or quarantined comes back by itself, in the same process. Whoever has yielded always does. */
  readonly rejoin: boolean
  /** The nodes take their addresses for those of one laptop: the only seed founds a cluster without listening first. */
  readonly loopback: boolean
  /** So many of the first nodes are the seeds of all. */
  readonly seeds: number
  readonly seedOrder: SeedOrder
  /** `kept`: a process that is started again remembers the members that it last saw. `lost`: each start is the first one. */
  readonly dataDir: 'kept' | 'lost'
  /** How long a node that hears too few of those that decide with it waits before it founds a cluster without them; 0: for ever. */
  readonly foundAloneAfterMs: number
  /** Treats `foundAloneAfterMs` as set by the user, so that it may also start a new history (A7c). */
  readonly explicitFoundAlone: boolean
  /** Keeps the authority record in an external store that every node can reach (A9). */
  readonly arbiter: boolean
  /** The wall clock of each host is wrong by up to so much, either way. */
  readonly clockErrorMaxMs: number
  /** All nodes offer units: a singleton, so many shards, and two that have a home. 0: none. */
  readonly shards: number
  /** Nodes are in so many zones, by turns. 0: in none. */
  readonly zones: number
  /** So many more data centres stand beside that of the plan's nodes, with three nodes each and faults of their own. */
  readonly otherCenters: number
  /** What the way between zones, and between centres, takes longer. */
  readonly distanceMs: number
}

/** How nodes have the list of seeds: all the same, each seed with itself first, or each node in an order of its own. */
export const SEED_ORDERS = ['same', 'ownFirst', 'shuffled'] as const
export type SeedOrder = (typeof SEED_ORDERS)[number]

/** What happens to nodes, and between two groups of them (`nodes` and `others`, everybody else where there are none). */
export const FAULT_KINDS = {
  // Of a process. `forMs` 0: for good.
  crash: 'killed, started again at the same address after forMs',
  move: 'killed, started again at another address after forMs',
  diskLoss: 'killed, started again with an empty dataDir after forMs',
  crashBeforeSync: 'killed during its next disk write, started again after forMs',
  pause: 'stopped (SIGSTOP) for forMs',
  block: 'its JavaScript loop does not turn for forMs',
  clockJump: 'its clock jumps ahead by forMs',
  dateAhead: 'the date of its host is set ahead by forMs',
  dateBack: 'the date of its host is set back by forMs',
  // Of the network between two groups.
  cut: 'no bytes pass between nodes and others for forMs',
  deaf: 'nothing passes from others to nodes for forMs',
  loss: 'a third of what travels is lost for forMs',
  lossIn: 'a third of what travels from others to nodes is lost for forMs',
  slow: 'everything takes up to 400 ms longer for forMs',
  flap: 'cut and healed by turns for forMs',
  clog: 'connects pass, bytes wait, for forMs',
  reset: 'every open connection between nodes and others is reset',
  // Not faults, but what people do meanwhile.
  join: 'a new node starts',
  copy: 'a second node starts with the nodeId of a living one',
  leave: 'leaves',
  restart: 'leaves, and is started again after forMs: killed first, if it is still there',
  down: 'an operator marks it as down at the first of others, else at any other member',
} as const
export type FaultKind = keyof typeof FAULT_KINDS

export interface Fault {
  readonly kind: FaultKind
  /** Since the beginning. */
  readonly atMs: number
  /** Waits, from then on, until somebody publishes an event of this type, and strikes in that instant. */
  readonly on?: TriggerEvent
  readonly forMs: number
  readonly nodes: readonly number[]
  readonly others: readonly number[]
}

/** Moments at which something has just changed hands: what is lost now is missed. */
export const TRIGGER_EVENTS = [
  'memberJoined',
  'memberUp',
  'memberLeft',
  'memberExited',
  'memberDowned',
  'memberRemoved',
  'unreachable',
  'reachable',
  'leaderChanged',
] as const
export type TriggerEvent = (typeof TRIGGER_EVENTS)[number]

export const PLAN_LIMITS = {
  nodesMax: 10_000,
  seedsMax: 5,
  otherCentersMax: 8,
  /** More than a swarm draws for the longest time. */
  faultsMax: 20_000,
  /** Six hours of virtual time. */
  faultsMsMax: 21_600_000,
} as const

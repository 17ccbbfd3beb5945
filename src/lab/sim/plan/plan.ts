/**
 * A plan describes a simulated run as data, and determines it completely. Scenarios generate plans, shrinking
 * minimises them, and regression tests store them. For rule numbers such as A9 and G4, see
 * docs/internals/rules.md.
 */
import type { DowningName } from '../../../membership/downing/by-name.js'
import type { AggregationPolicy } from '../../../membership/model/settings.js'
import { SIZE_THRESHOLDS, type SizeThresholds } from '../../../membership/model/size-thresholds.js'
import type { EngineKind } from '../../../transport/memory/memory-network.js'

export interface Plan {
  /** Determines everything else: latencies, back-offs, uids and packet loss. */
  readonly seed: number
  /** The number of initial nodes. They are numbered from 1. */
  readonly nodes: number
  readonly settings: PlanSettings
  readonly faults: readonly Fault[]
  /** The length of the fault phase. Then the faults in progress end, and the cluster must converge. */
  readonly faultsMs: number
}

/** The configuration of the nodes and their environment. */
export interface PlanSettings extends SizeThresholds {
  readonly engine: EngineKind
  /** A static quorum is more than half of the first nodes; the referee is number 1. */
  readonly strategy: DowningName
  readonly stableAfterMs: number
  /** 0: never. */
  readonly downAllWhenUnstableMs: number
  /**
   * False, as in a node by default: the strategy derives that time instead, and a side with a quorum survives
   * the deadline. Quorum steps need that.
   */
  readonly explicitDownAll: boolean
  /**
   * The hosts that set the deadline even without `explicitDownAll`, and so take only full steps. Each bit is a
   * host: 1 is host 1, and 4 is host 3. The bits repeat after 16 hosts.
   */
  readonly explicitDownAllHosts: number
  readonly aggregation: AggregationPolicy
  readonly observersMax: number
  readonly latencyMinMs: number
  readonly latencyMaxMs: number
  /** Maximum clock drift, in parts per million. */
  readonly driftPpmMax: number
  readonly minMembers: number
  readonly weaklyUpAfterMs: number
  readonly maxLoopStallMs: number
  readonly joinTimeoutMs: number
  /** Longer than `joinTimeoutMs`. */
  readonly tombstoneKeepMs: number
  /** A supervisor restarts a terminated node after this delay, unless it left. 0: never. */
  readonly restartAfterMs: number
  /**
   * A downed or quarantined node rejoins in the same process. A node that yields to another cluster always
   * does.
   */
  readonly rejoin: boolean
  /** Nodes behave as on loopback: a sole seed founds a cluster without listening first. */
  readonly loopback: boolean
  /** How many of the first nodes are seeds. */
  readonly seeds: number
  readonly seedOrder: SeedOrder
  /**
   * `kept`: disks survive restarts. `lost`: every process starts with an empty one. `none`: nodes have no disk,
   * so voters are volatile and units save nothing.
   */
  readonly dataDir: 'kept' | 'lost' | 'none'
  /** Every host whose number is a multiple of this has no disk, unless it is a seed. 0: there are no gateways. */
  readonly gatewayEvery: number
  /** How long a node waits for silent contacts before it founds a cluster. 0: forever. */
  readonly foundAloneAfterMs: number
  /** Keeps the authority record in an external store (A9). */
  readonly arbiter: boolean
  /** Keeps the snapshots in an object store that all nodes share. */
  readonly sharedStore: boolean
  /** The option of that name. 0: not set. */
  readonly failoverAfterMs: number
  /** The maximum error of each host's wall clock. */
  readonly clockErrorMaxMs: number
  /** All nodes declare this many shards, a singleton and two units with a home. 0: no units. */
  readonly shards: number
  /** With `shards`: all nodes also take locks. */
  readonly locks: boolean
  /** With `shards`: some owners save unchanged state, and one discards snapshots. */
  readonly discards: boolean
  /** With `shards`: a process that is to crash exits instead (R8), unless it is paused or blocked. */
  readonly exits: boolean
  /**
   * With `shards`: checks that one member's failure delays only its own work (G4),
   * and the rules of `successive-histories.ts`. Units, disks and messages then fail only as the plan says.
   */
  readonly isolation: boolean
  /** Nodes are assigned round-robin to this many zones. 0: no zones. */
  readonly zones: number
  /** Additional data centres, each with three nodes and its own faults. */
  readonly otherCenters: number
  /** Extra latency between zones and between data centres. */
  readonly distanceMs: number
}

/**
 * The settings that a plan omits, and towards which failing plans are shrunk. Saved plans depend on these values,
 * so they never change. Some differ from the defaults of `joinCluster`: see docs/lab/simulator.md.
 */
export const PLAN_DEFAULTS: PlanSettings = {
  engine: 'typescript',
  strategy: 'keepMajority',
  stableAfterMs: 5000,
  downAllWhenUnstableMs: 4000,
  explicitDownAll: true,
  explicitDownAllHosts: 0,
  aggregation: 'quorum',
  observersMax: 10,
  latencyMinMs: 0.1,
  latencyMaxMs: 5,
  driftPpmMax: 0,
  minMembers: 1,
  weaklyUpAfterMs: 7000,
  maxLoopStallMs: 30_000,
  joinTimeoutMs: 30_000,
  tombstoneKeepMs: 7_200_000,
  restartAfterMs: 3000,
  rejoin: false,
  loopback: false,
  seeds: 3,
  seedOrder: 'same',
  dataDir: 'kept',
  gatewayEvery: 0,
  foundAloneAfterMs: 120_000,
  arbiter: false,
  failoverAfterMs: 0,
  clockErrorMaxMs: 0,
  shards: 0,
  locks: false,
  discards: false,
  exits: false,
  isolation: false,
  sharedStore: false,
  zones: 0,
  otherCenters: 0,
  distanceMs: 0,
  ...SIZE_THRESHOLDS,
}

/** The order of the seed list: the same everywhere, each seed with itself first, or shuffled per node. */
export const SEED_ORDERS = ['same', 'ownFirst', 'shuffled'] as const
export type SeedOrder = (typeof SEED_ORDERS)[number]

/** Faults of nodes, and of the links between `nodes` and `others` (by default, all other nodes). */
export const FAULT_KINDS = {
  // Process faults. With `forMs` 0, a killed node is never restarted.
  crash: 'killed, started again at the same address after forMs',
  move: 'killed, started again at another address after forMs',
  diskLoss: 'killed, started again with an empty dataDir after forMs',
  replace: 'killed, started again at another address with an empty dataDir after forMs',
  crashBeforeSync: 'killed during its next disk write, started again after forMs',
  pause: 'stopped (SIGSTOP) for forMs',
  block: 'its event loop is blocked for forMs',
  clockJump: 'its clock jumps ahead by forMs',
  dateAhead: 'the date of its host is set ahead by forMs',
  dateBack: 'the date of its host is set back by forMs',
  // Disk faults. They outlast a restart.
  diskFull: 'its disk refuses all writes but those of preallocated files for forMs',
  diskHang: 'its disk finishes no write for forMs',
  // Access faults. They outlast a restart.
  arbiterRefuses: 'its requests to the arbiter fail at once for forMs',
  arbiterSilent: 'its requests to the arbiter time out for forMs',
  storeRefuses: 'its requests to the shared snapshot store fail at once for forMs',
  storeSilent: 'its requests to the shared snapshot store time out for forMs',
  // Network faults.
  cut: 'no bytes pass between nodes and others for forMs',
  deaf: 'nothing passes from others to nodes for forMs',
  loss: 'a third of the traffic is lost for forMs',
  lossIn: 'a third of the traffic from others to nodes is lost for forMs',
  slow: 'everything takes up to 400 ms longer for forMs',
  flap: 'alternately partitioned and healed for forMs',
  clog: 'connects pass, bytes wait, for forMs',
  reset: 'every open connection between nodes and others is reset',
  // Operator actions.
  join: 'a new node starts',
  copy: 'a second node starts with the nodeId of a running node',
  leave: 'leaves',
  restart: 'leaves, and is started again after forMs: killed first, if it is still there',
  deploy: 'one after another, the nodes leave, and are started again forMs after they have ended',
  deployElsewhere: 'the same, but nodes that are no seeds get another address',
  down: 'an operator marks it as down at the first of others, else at any other member',
} as const
export type FaultKind = keyof typeof FAULT_KINDS

export interface Fault {
  readonly kind: FaultKind
  /** Time since the start of the run. */
  readonly atMs: number
  /** Delays the fault until any node publishes this event after `atMs`. */
  readonly on?: TriggerEvent
  readonly forMs: number
  readonly nodes: readonly number[]
  readonly others: readonly number[]
}

/** Events that can trigger a fault. Each marks a state change that has yet to spread. */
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

/** Whether all hosts always agree on the date. */
export function hasOneClock({ settings, faults }: Plan): boolean {
  const isSet = faults.some(({ kind }) => kind === 'dateAhead' || kind === 'dateBack' || kind === 'clockJump')
  return settings.clockErrorMaxMs === 0 && settings.driftPpmMax === 0 && !isSet
}

export const PLAN_LIMITS = {
  nodesMax: 10_000,
  seedsMax: 5,
  otherCentersMax: 8,
  /** More than a swarm generates for the longest duration. */
  faultsMax: 20_000,
  /** Six hours of virtual time. */
  faultsMsMax: 21_600_000,
} as const

/** Host N has the nodeId `nN`. */
export function hasDisk(
  { dataDir, gatewayEvery, seeds }: PlanSettings,
  { nodeId }: { readonly nodeId: string },
): boolean {
  const host = Number(nodeId.slice(1))
  return dataDir !== 'none' && !(host > seeds && host % gatewayEvery === 0)
}

/** Q8 and V1 in docs/internals: those of these voters that count. */
export function countedOf<T extends { readonly nodeId: string }>(
  settings: PlanSettings,
  voters: readonly T[],
): readonly T[] {
  const countsAll = settings.strategy === 'staticQuorum' || settings.strategy === 'keepReferee'
  const disks = countsAll ? [] : voters.filter((voter) => hasDisk(settings, voter))
  return disks.length === 0 ? voters : disks
}

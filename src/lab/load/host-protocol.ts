/** The commands and replies between a load test and its node processes. Times use the coordinator's clock. */
import type { Uid } from '../../base/address.js'
import type { WorkCounters } from '../../membership/work-counts.js'
import type { Expectation, Observed } from './observer.js'
import type { NodeCpu, SustainedCpu } from './result.js'
import type { NodeSetup, SetupFacts } from './setup/node-setup.js'
import type { NamedSum } from './sums.js'
import type { Notes } from './work/journal.js'

export interface NodePlace {
  readonly nodeId: string
  /** `host:port` */
  readonly listen: string
}

export interface ProcessConfig {
  readonly cluster: string
  readonly seeds: readonly string[]
  /** A random secret for nodes beyond loopback whose options have neither `secret` nor `tls`. */
  readonly secret?: string | undefined
  /** The initial cluster size. */
  readonly nodes: number
  /** The size after all `add` scenarios. */
  readonly nodesMax: number
  /** The highest factor of `--dilate`. If it is set, the process measures the CPU time of each node. */
  readonly dilation?: number | undefined
  readonly setup: NodeSetup
  /** The index of this process's machine. */
  readonly host: number
  /** A process number that is unique within the test. */
  readonly process: number
}

export type HostCommand =
  /** Loads and validates the user's modules. Sent to a process that does nothing else. */
  | { readonly cmd: 'describe'; readonly terms: ProcessConfig }
  /** Loads the user's modules. Must precede all commands below. */
  | {
      readonly cmd: 'prepare'
      readonly nodes: readonly NodePlace[]
      readonly terms: ProcessConfig
      readonly stalledAfterMs: number
    }
  /** Starts nodes. Replies with their incarnations once they listen, without waiting for them to join. */
  | { readonly cmd: 'start'; readonly nodes: readonly NodePlace[] }
  /** Resets the measurements. `offsetMs` is the test clock minus this machine's clock. */
  | { readonly cmd: 'begin'; readonly offsetMs: number }
  | { readonly cmd: 'expect'; readonly expectation: Expectation }
  /** Adds fault targets, whose unreachability is not a false positive. */
  | { readonly cmd: 'excuse'; readonly uids: readonly Uid[] }
  /** Reads the timeouts that the running nodes use. */
  | { readonly cmd: 'timeouts' }
  /** Starts graceful leaves and replies immediately. */
  | { readonly cmd: 'leave'; readonly uids: readonly Uid[] }
  /** Replaces a node with a new incarnation at the same address. Replies once that listens. */
  | { readonly cmd: 'replace'; readonly uid: Uid; readonly end: 'leave' | 'close' }
  /** Makes each node send messages to its partners in round-robin order. */
  | {
      readonly cmd: 'traffic'
      readonly perNodeSecond: number
      readonly partners: Readonly<Record<Uid, readonly Uid[]>>
    }
  /** Starts generating this share of every flow's calls. */
  | { readonly cmd: 'call'; readonly share: number }
  /**
   * Drains the journal (`work/journal.ts`). With `isLast`, the process then blocks for up to 30 s while it
   * waits to be killed or stopped, so no event goes unrecorded.
   */
  | { readonly cmd: 'notes'; readonly offsetMs: number; readonly isLast: boolean }
  /** Returns the current incarnations. */
  | { readonly cmd: 'roster' }
  /** Replies once every local node has the expected view. */
  | { readonly cmd: 'agree' }
  /** Returns the measurements since `begin`. */
  | { readonly cmd: 'collect' }
  /** Replies at once, which shows the event loop lag. */
  | { readonly cmd: 'ping' }
  /** Returns a sample for the progress line. */
  | { readonly cmd: 'pulse' }

export interface HostAnswer {
  readonly started?: Started
  readonly collected?: Collected
  readonly pulse?: Pulse
  readonly facts?: SetupFacts
  readonly prepared?: Prepared
  readonly notes?: Notes
  readonly roster?: Roster
  /** With the roster: when the view of a node last changed. */
  readonly viewChangedMs?: number
  readonly timeouts?: Timeouts
}

/** Each is 0 if no node of the process has one. */
export interface Timeouts {
  /** The longest time in which a node would suspect a silent peer. */
  readonly detectionMs: number
  readonly leaseMs: number
}

export interface Prepared {
  readonly digest: string
  /** The data directories to remove when the test ends. */
  readonly folders: readonly string[]
  /** The roles of each node of the command. */
  readonly roles: readonly (readonly string[])[]
}

export interface Roster {
  /** The last incarnation of each node, in the order of their first start. */
  readonly uids: readonly Uid[]
  /** False while any node is waiting to restart. */
  readonly isWhole: boolean
}

export interface Started {
  readonly uids: readonly Uid[]
  /** When the last node was started. */
  readonly startedMs: number
}

export interface Collected {
  readonly observed: Observed
  readonly costs: HostCosts
}

/** The resource use of one process since `begin`. */
export interface HostCosts {
  readonly elapsedMs: number
  readonly cpuMs: number
  readonly rssKiB: number
  /** Memory before any node started. */
  readonly ownRssKiB: number
  readonly descriptors: number
  readonly descriptorsMax: number
  readonly loopLagP99Ms: number
  /** The traffic of each local node. */
  readonly nodes: readonly NodeTraffic[]
  readonly messageBytes: MessageBytes
  /** The total membership work of those nodes. */
  readonly work: WorkCounters
  readonly busiestNode?: NodeCpu | undefined
  readonly sustained?: SustainedCpu | undefined
}

/** The bytes that the nodes of one process have sent on data lanes. */
export interface MessageBytes {
  readonly byType: readonly NamedSum[]
  /** A message counts for its sender and for its receiver, which may be in another process. */
  readonly byNode: readonly NamedSum[]
}

export interface NodeTraffic {
  readonly nodeId: string
  readonly bytes: number
  readonly messages: number
  readonly beats: number
  readonly gossip: number
  /** Application messages. */
  readonly sent: number
  readonly received: number
}

export interface Pulse {
  readonly nodes: number
  readonly agreeing: number
  readonly cpuMs: number
  readonly rssKiB: number
  readonly messages: number
  readonly loopLagP99Ms: number
}

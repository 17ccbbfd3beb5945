/** What a process with nodes of a load test is asked, and what it answers. Times are milliseconds of the clock of whoever runs the test. */
import type { Uid } from '../../core/model/address.js'
import type { Expectation, Observed } from './observer.js'
import type { NodeSetup, SetupFacts } from './setup/node-setup.js'
import type { Notes } from './work/journal.js'

export interface NodePlace {
  readonly nodeId: string
  /** `host:port` */
  readonly listen: string
}

export interface JoinTerms {
  readonly cluster: string
  readonly seeds: readonly string[]
  /** Of the cluster as it is formed. */
  readonly nodes: number
  readonly setup: NodeSetup
  /** The machine of this process, from 0. */
  readonly host: number
  /** No other process of the test has had this number. */
  readonly process: number
}

export type HostCommand =
  /** Loads what the user has brought, and checks it. Nothing else is asked of this process. */
  | { readonly cmd: 'describe'; readonly terms: JoinTerms }
  /** Loads it, for these nodes. Before all that follows. */
  | { readonly cmd: 'prepare'; readonly nodes: readonly NodePlace[]; readonly terms: JoinTerms }
  /** Answered when all of them listen, with their incarnations. They join by themselves. */
  | { readonly cmd: 'start'; readonly nodes: readonly NodePlace[] }
  /** Everything is counted afresh. `offsetMs`: how far the clock of the test is ahead of this machine's. */
  | { readonly cmd: 'begin'; readonly offsetMs: number }
  | { readonly cmd: 'expect'; readonly expectation: Expectation }
  /** Something is about to be done to these, too. */
  | { readonly cmd: 'excuse'; readonly uids: readonly Uid[] }
  /** Answered at once; they close when they have left. */
  | { readonly cmd: 'leave'; readonly uids: readonly Uid[] }
  /** Ends a node and starts another under its name and address; answered when that one listens. */
  | { readonly cmd: 'replace'; readonly uid: Uid; readonly end: 'leave' | 'close' }
  /** From now on each node sends so many messages a second, in turn to those named. */
  | {
      readonly cmd: 'traffic'
      readonly perNodeSecond: number
      readonly partners: Readonly<Record<Uid, readonly Uid[]>>
    }
  /** From now on this share of the calls of all flows begins here. */
  | { readonly cmd: 'call'; readonly share: number }
  /** What was noted since the last time. `isLast`: the process is about to be ended, and does nothing more, so that nothing goes unnoted. */
  | { readonly cmd: 'notes'; readonly offsetMs: number; readonly isLast: boolean }
  /** Who is here now. */
  | { readonly cmd: 'roster' }
  /** Answered as soon as every node here sees what is expected. */
  | { readonly cmd: 'agree' }
  /** What has been counted since `begin`. */
  | { readonly cmd: 'collect' }
  /** How it goes, for whoever watches. */
  | { readonly cmd: 'pulse' }

export interface HostAnswer {
  readonly started?: Started
  readonly collected?: Collected
  readonly pulse?: Pulse
  readonly facts?: SetupFacts
  /** `folders`: those that its nodes will write to, and that go when the test ends. */
  readonly prepared?: { readonly digest: string; readonly folders: readonly string[] }
  readonly notes?: Notes
  readonly roster?: Roster
}

export interface Roster {
  /** The last incarnation of each node, in the order of their first start. */
  readonly uids: readonly Uid[]
  /** None of them has ended, and waits for its restart. */
  readonly isWhole: boolean
}

export interface Started {
  readonly uids: readonly Uid[]
  /** The last of them was started then. */
  readonly startedMs: number
}

export interface Collected {
  readonly observed: Observed
  readonly costs: HostCosts
}

/** Of one process since `begin`. */
export interface HostCosts {
  readonly elapsedMs: number
  readonly cpuMs: number
  readonly rssKiB: number
  /** Before it had any node. */
  readonly ownRssKiB: number
  readonly descriptors: number
  readonly descriptorsMax: number
  readonly loopLagP99Ms: number
  /** For each node here, what it has sent. */
  readonly nodes: readonly NodeTraffic[]
}

export interface NodeTraffic {
  readonly bytes: number
  readonly messages: number
  readonly beats: number
  readonly gossip: number
  /** Of the application, sent and arrived. */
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

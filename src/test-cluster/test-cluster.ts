/** What `testCluster` takes, and what it resolves with. */
import type { JoinOptions } from '../node/join-cluster.js'
import type { Cluster } from '../node/skein-node.js'
import type { LatencyRange, WayOptions } from '../transport/memory/ways.js'
import type { TestNetwork } from './test-network.js'

/** Options that mean sockets. */
export type OfSockets = 'listen' | 'advertise' | 'transport' | 'tls' | 'management' | 'bootstrap'

/**
 * The options of `joinCluster`, but for those that mean sockets. Other defaults: `name` is `test`, `nodeId` is `node-0` and so on, `seeds` are
 * the nodes that run, `downing` is `keepMajority()`, and `snapshots` is a store in memory that all nodes share.
 */
export interface TestNodeOptions extends Omit<JoinOptions, OfSockets | 'name' | 'dataDir' | 'setup'> {
  /** The cluster's name. Default `test`. */
  readonly name?: string | undefined
  /** Gives the node a disk of its own, in memory, which `restart` keeps: for durable sessions. No folder is made. */
  readonly dataDir?: string | undefined
  /** As that of `joinCluster`, for each start of a node. It is given the test cluster too, which `testCluster` may not have returned yet. */
  readonly setup?: ((node: Cluster, test: TestCluster) => unknown) | undefined
}

/** The options of all nodes, and those of the network. */
export interface TestClusterOptions extends TestNodeOptions {
  /** Options of single nodes, by their index from 0, over those of all. */
  readonly each?: ((index: number) => TestNodeOptions | undefined) | undefined
  /** One way. Default 0.1 to 0.5 ms. */
  readonly latency?: LatencyRange | undefined
  /** Decides the latencies and losses that the network draws. Default 1. */
  readonly seed?: number | undefined
}

/** At least `Count` nodes, so that `const [a, b, c] = test.nodes` has none that may be undefined. */
export type TestNodes<Count extends number, Found extends readonly Cluster[] = []> = number extends Count
  ? readonly Cluster[]
  : Found['length'] extends Count
    ? readonly [...Found, ...Cluster[]]
    : TestNodes<Count, [...Found, Cluster]>

/** One end of a cut: a node, or several. */
export type TestSide = Cluster | readonly Cluster[]

/** How long `advanceUntil` tries. */
export interface AdvanceOptions {
  /** In virtual time. Default 120_000. */
  readonly timeoutMs?: number | undefined
}

/**
 * Real nodes on a network in memory, in virtual time. That races while it is advanced, and else goes no faster than real time. Methods throw
 * `ERR_SKEIN_INVALID_OPTION` for a node of another cluster, and those that take time reject with `ERR_SKEIN_CLOSED` once it is closed.
 */
export interface TestCluster<Count extends number = number> extends AsyncDisposable {
  /** In the order in which they were started first, so the oldest first. Those that have ended stay; `restart` puts the new one in their place. */
  readonly nodes: TestNodes<Count>
  /** Those of `nodes` that have neither crashed nor closed. */
  readonly running: readonly Cluster[]
  /** For finer faults, by addresses: loss, latency, bandwidth, flapping. */
  readonly network: TestNetwork
  /** Whole virtual milliseconds since the start. */
  readonly nowMs: number
  /** Lets so much virtual time pass, as fast as can be. Promises settle between any two timers. */
  advance(ms: number): Promise<void>
  /**
   * Lets virtual time pass until `condition` holds. It is asked after each timer; where it answers by a promise, 100 ms after each answer.
   * Rejects with what it throws, or with `ERR_SKEIN_TIMEOUT`.
   */
  advanceUntil(condition: () => unknown, options?: AdvanceOptions): Promise<void>
  /** Lets virtual time pass until `promise` has settled, and settles like it. Rejects with `ERR_SKEIN_TIMEOUT`. */
  advanceUntil<T>(promise: PromiseLike<T>, options?: AdvanceOptions): Promise<T>
  /** Resolves when so much virtual time has passed, 1 ms at least, and does not advance it: for the code under test, whose own `setTimeout` stays real. */
  sleep(ms: number): Promise<void>
  /** Nothing passes between `a` and `b` until it is healed. Without `b`: between `a` and all others that there are now. */
  cut(a: TestSide, b?: TestSide, options?: WayOptions): void
  /** Ends the faults of the network between `a` and `b`, between `a` and all others, or everywhere. What has waited is delivered. */
  heal(a?: TestSide, b?: TestSide): void
  /** As SIGKILL: its connections end, and it says and saves nothing more. Its units are told to stop. */
  crash(node: Cluster): void
  /** As SIGSTOP: its timers and what is sent to it wait for `resume`. */
  pause(node: Cluster): void
  /** As SIGCONT. */
  resume(node: Cluster): void
  /**
   * Crashes the node, unless it has ended, and starts another one with its nodeId, address, disk and options; `options` go over those. Advances
   * until that has been a member for a second, and resolves with it. Rejects like `joinCluster`.
   */
  restart(node: Cluster, options?: TestNodeOptions): Promise<Cluster>
  /** Starts one more node, on a machine of its own. Advances until it has been a member for a second. Rejects like `joinCluster`. */
  add(options?: TestNodeOptions): Promise<Cluster>
  /** Closes all nodes, and stops the time. `await using` calls it. */
  close(): Promise<void>
}

/** The public types of `testCluster`. */

import type { LatencyRange, WayOptions } from '../../transport/memory/link-faults.js'
import type { JoinOptions } from '../join-cluster.js'
import type { Cluster } from '../skein-node.js'
import type { TestNetwork } from './test-network.js'

/** The options that need real sockets. */
export type OfSockets = 'listen' | 'advertise' | 'transport' | 'tls' | 'management' | 'bootstrap'

/**
 * The options of `joinCluster`, except those that need real sockets. The defaults are the same, but
 * `nodeId` is `node-<index>`, `seeds` are the running nodes, and each node has a disk.
 */
export interface TestNodeOptions
  extends Omit<JoinOptions, OfSockets | 'name' | 'dataDir' | 'snapshots' | 'setup'> {
  /** The cluster's name. Default `test`. */
  readonly name?: string | undefined
  /**
   * Each node has an in-memory disk that survives `restart`, so no directory is created. `false` gives it no
   * disk. Once `each` has returned a `dataDir`, later nodes have a disk only if they get one too.
   */
  readonly dataDir?: string | false | undefined
  /** `'replicated'` names the default, which keeps snapshots on the nodes' disks. */
  readonly snapshots?: JoinOptions['snapshots'] | 'replicated'
  /**
   * Like `setup` of `joinCluster`, on each start. It can run before `testCluster` resolves, so it gets
   * `test`.
   */
  readonly setup?: ((node: Cluster, test: TestCluster) => unknown) | undefined
}

/** The options of all nodes, and those of the network. */
export interface TestClusterOptions extends TestNodeOptions {
  /** Returns per-node overrides, by zero-based index. */
  readonly each?: ((index: number) => TestNodeOptions | undefined) | undefined
  /** The one-way latency. Default: 0.1 to 0.5 ms. */
  readonly latency?: LatencyRange | undefined
  /** The random seed for latency and loss, and with `startDateMs` for the nodes too. Default: 1. */
  readonly seed?: number | undefined
  /**
   * Makes the run repeatable. Uids and fencing tokens follow a virtual date that starts here, and the nodes'
   * random choices follow `seed`. In Unix milliseconds, from the year 2000 to 2100. Default: the real date,
   * so runs differ in detail.
   */
  readonly startDateMs?: number | undefined
}

/** A tuple of at least `Count` nodes, so that `const [a, b, c] = test.nodes` type-checks. */
export type TestNodes<Count extends number, Found extends readonly Cluster[] = []> = number extends Count
  ? readonly Cluster[]
  : Found['length'] extends Count
    ? readonly [...Found, ...Cluster[]]
    : TestNodes<Count, [...Found, Cluster]>

/** One side of a partition. */
export type TestSide = Cluster | readonly Cluster[]

/** A `full` disk refuses writes. A `hung` disk completes no call until it is repaired. */
export type DiskFault = 'full' | 'hung'

/** How long `advanceUntil` tries. */
export interface AdvanceOptions {
  /** In virtual time. Default 120_000. */
  readonly timeoutMs?: number | undefined
}

/**
 * Real nodes on an in-memory network, in virtual time. Time fast-forwards while a test advances it, and
 * otherwise runs no faster than real time. Methods throw `ERR_SKEIN_INVALID_OPTION` for a node of another
 * cluster. Methods that advance time reject with `ERR_SKEIN_CLOSED` after `close`.
 */
export interface TestCluster<Count extends number = number> extends AsyncDisposable {
  /** All nodes in start order, including stopped ones. `restart` replaces a node at its index. */
  readonly nodes: TestNodes<Count>
  /** The nodes that have neither crashed nor closed. */
  readonly running: readonly Cluster[]
  /** Injects faults by address: loss, latency, bandwidth limits and flapping. */
  readonly network: TestNetwork
  /** Whole virtual milliseconds since the start. */
  readonly nowMs: number
  /** Fast-forwards virtual time by `ms`. Promises settle between timers. */
  advance(ms: number): Promise<void>
  /**
   * Sets the wall clock of all nodes forward by `ms` in one step, so that `context.now()` jumps and due alarms
   * fire. Resolves a virtual second later. Timeouts, heartbeats, `sleep` and `nowMs` see only that second.
   */
  advanceDate(ms: number): Promise<void>
  /**
   * Advances until `condition` returns true. It is evaluated after each timer or, if async, 100 ms after its
   * previous result. Rejects with the condition's error or `ERR_SKEIN_TIMEOUT`.
   */
  advanceUntil(condition: () => unknown, options?: AdvanceOptions): Promise<void>
  /** Advances until `promise` settles, and returns its result. Rejects with `ERR_SKEIN_TIMEOUT`. */
  advanceUntil<T>(promise: PromiseLike<T>, options?: AdvanceOptions): Promise<T>
  /**
   * Waits for `ms` (at least 1) of virtual time without advancing it. Use it instead of the real
   * `setTimeout`.
   */
  sleep(ms: number): Promise<void>
  /** Partitions `a` from `b`, or from all other current nodes, until `heal`. */
  cut(a: TestSide, b?: TestSide, options?: WayOptions): void
  /** Removes network faults between `a` and `b`, around `a`, or everywhere. Delayed traffic is delivered. */
  heal(a?: TestSide, b?: TestSide): void
  /** Like SIGKILL: connections close, and the node sends and saves nothing more. Its units are stopped. */
  crash(node: Cluster): void
  /** Like SIGSTOP: the node's timers and inbound traffic wait for `resume`. */
  pause(node: Cluster): void
  /** Like SIGCONT. */
  resume(node: Cluster): void
  /** Breaks the disk of the node's machine until `repairDisk`, also across a `restart`. */
  failDisk(node: Cluster, fault: DiskFault): void
  /** Ends the fault. The disk keeps its data, and hung calls complete. */
  repairDisk(node: Cluster): void
  /**
   * Crashes the node if it is running, and starts a new one with the same ID, address, disk and options,
   * overridden by `options`. Resolves a virtual second after it has joined. Rejects like `joinCluster`.
   */
  restart(node: Cluster, options?: TestNodeOptions): Promise<Cluster>
  /**
   * Starts a node on a new machine. Resolves a virtual second after it has joined. Rejects like
   * `joinCluster`.
   */
  add(options?: TestNodeOptions): Promise<Cluster>
  /** Closes all nodes, and stops the time. `await using` calls it. */
  close(): Promise<void>
}

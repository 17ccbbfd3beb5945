/**
 * The complete node: a cluster member with its services (directory, sessions, units, locks and snapshots).
 * `Cluster` is the public interface. `SkeinNode`, which `joinCluster` creates, implements it by delegating to
 * those services.
 */

import { refuseOptions } from '../base/options/argument.js'
import { callable, isLoopback, oneOf } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { contextNeutral } from '../base/platform/async-context.js'
import { type AtExit, atProcessExit } from '../base/platform/process-exit.js'
import { assignCounters } from '../cluster/diagnostics/counter-sums.js'
import type { ClusterExplanation } from '../cluster/diagnostics/explanation.js'
import type { Gauges } from '../cluster/diagnostics/os-resources.js'
import { ResourceMonitor } from '../cluster/diagnostics/resource-monitor.js'
import type { NamingOperator } from '../cluster/entity-operator.js'
import type { Closed } from '../cluster/events/events.js'
import type { LastMembersStore } from '../cluster/founding/last-members.js'
import type { Arbiter } from '../cluster/lease/arbiter.js'
import type { NodeIdentity } from '../cluster/lifecycle/incarnation.js'
import type { NodeParts, ServiceHooks } from '../cluster/lifecycle/supervisor.js'
import { MemberNode } from '../cluster/member-node.js'
import type { Membership } from '../cluster/membership.js'
import type { NodeReference } from '../cluster/messaging/member-lookup.js'
import type { MemberRuntime } from '../cluster/node-runtime.js'
import type { Operator } from '../cluster/operator.js'
import type { ResolvedOptions } from '../cluster/options/member-options.js'
import { identifyDirectClaims } from '../services/assembly/claimant.js'
import { createServices, type ServiceDisk, type Services } from '../services/assembly/services.js'
import { CLUSTER_DATE, ClusterDate } from '../services/date/cluster-date.js'
import type { Directory } from '../services/directory/directory.js'
import type { KnownNode } from '../services/directory/known-node.js'
import type { LiveDirectory } from '../services/directory/live-directory.js'
import { NodeRegistry } from '../services/directory/node-registry.js'
import type { HeldLock } from '../services/locks/held-lock.js'
import type { Election, ElectionOptions, Lock, LockOptions } from '../services/locks/lock.js'
import { Waits } from '../services/ownership/waits.js'
import { sessionsOn } from '../services/sessions/live-sessions.js'
import type { SessionOptions } from '../services/sessions/options.js'
import type { ResumeAfter } from '../services/sessions/receiver.js'
import type { Session } from '../services/sessions/session.js'
import type { Sessions, SessionTarget } from '../services/sessions/sessions.js'
import { diskBackendIn } from '../services/snapshots/disk/disk-backend.js'
import type { SnapshotStore } from '../services/snapshots/snapshot-store.js'
import type { StorageFault } from '../services/storage/faults.js'
import { STORAGE_LIMITS } from '../services/storage/limits.js'
import type { Storage } from '../services/storage/storage.js'
import type { ServiceRegistry } from '../services/topics/registry.js'
import type { TopicSource } from '../services/topics/topic.js'
import type { Unit } from '../services/units/delivery/unit.js'
import { type HostedUnit, type HostOptions, host } from '../services/units/host.js'
import { exportAll, LiveEntityOperator } from '../services/units/operator/live-entity-operator.js'
import { storedNamesOf } from '../services/units/operator/stored-names.js'
import type { ShardedOptions } from '../services/units/sharding/ports.js'
import { openProxy, type ShardedProxy, type ShardedProxyOptions } from '../services/units/sharding/proxy.js'
import { recordedShardCount } from '../services/units/sharding/shard-count.js'
import { type Sharded, sharded } from '../services/units/sharding/sharded.js'
import {
  type SingletonDefinition,
  type SingletonHandle,
  type SingletonHandler,
  singleton,
} from '../services/units/singleton.js'
import type {
  ClockedEntityContext,
  StatefulHostOptions,
  StatefulShardedOptions,
  StatefulSingletonOptions,
  WithSchema,
} from '../services/units/state/options.js'
import { hasState, unitWithState } from '../services/units/state/stateful.js'
import type { CertificateOptions } from '../transport/transport.js'
import { LazyServices } from './lazy-services.js'

/** Sends messages to a declared unit, wherever it runs, like `cluster.unit(name)`. */
export type UnitCalls = Pick<Unit, 'request' | 'send'>

/** A running cluster member, as returned by `joinCluster`. */
export interface Cluster extends TopicSource, Membership {
  /**
   * Replaces the certificates for new connections. Existing connections stay open. With `management.tls:
   * true` the management server uses them too; `of: 'management'` changes only that server. Throws
   * `ERR_SKEIN_INVALID_OPTION`, and changes nothing, if they are invalid or TLS is off.
   */
  setTls(tls: CertificateOptions, of?: 'node' | 'management'): void
  /** An eventually consistent key-value store that is replicated to all members. */
  readonly directory: Directory
  /** Lists the current members, and former members that had a `dataDir` or a `nodeSecret`. */
  knownNodes(): readonly KnownNode[]
  /**
   * Opens a reliable session to a nodeId. Messages arrive once and in order, across disconnects, at the same
   * handlers as plain messages. A restarted receiver gets unacknowledged messages again; see
   * `resumeSessions`. Only a `durable` session survives a restart of the sender. Rejects with
   * `ERR_SKEIN_INVALID_OPTION`, `_STORAGE` or `_CLOSED`.
   */
  session(to: SessionTarget, options?: SessionOptions): Promise<Session>
  /**
   * Sets where incoming sessions resume if this incarnation has not seen them before. `after` returns the
   * number of the last processed message, or 0. Use it if the receiver stores that number together with its
   * results. Call it before `handle`.
   */
  resumeSessions(after: ResumeAfter): void
  /** Registers services and finds the members that provide them. */
  readonly registry: ServiceRegistry
  /**
   * Returns a proxy that sends messages to the named unit, wherever it runs. Messages are buffered while the
   * unit has no owner. Throws `ERR_SKEIN_INVALID_OPTION`.
   */
  unit(name: string): Unit
  /** Runs a job whose persistent `state` has the type of its `schema`. */
  host<State extends object>(
    name: string,
    options: WithSchema<State, NoInfer<StatefulHostOptions<State>>>,
  ): HostedUnit & UnitCalls
  /** Runs a job with a persistent, typed `state` on this node. Otherwise like the overload with `snapshot`. */
  host<State extends object>(name: string, options: StatefulHostOptions<State>): HostedUnit & UnitCalls
  /**
   * Runs a named, persisted unit on this node, from its last snapshot if there is one. By default a backup
   * owner hands it back when this node returns. Throws `ERR_SKEIN_INVALID_OPTION` or `_CLOSED`.
   */
  host<State>(name: string, options: HostOptions<State>): HostedUnit & UnitCalls
  /** Accepts either form. The compiler reports a mistake against the last overload. */
  host<State>(
    name: string,
    options: StatefulHostOptions<State & object> | HostOptions<State>,
  ): HostedUnit & UnitCalls
  /** Runs one instance in the cluster, whose persistent `state` has the type of its `schema`. */
  singleton<State extends object>(
    name: string,
    options: WithSchema<State, NoInfer<StatefulSingletonOptions<State>>>,
  ): HostedUnit & UnitCalls
  /** Runs one instance in the cluster, with a persistent, typed `state`. Throws like `host`. */
  singleton<State extends object>(
    name: string,
    options: StatefulSingletonOptions<State>,
  ): HostedUnit & UnitCalls
  /** Runs one instance in the cluster, on the oldest member that declares this name. Throws like `host`. */
  singleton(name: string, definition: SingletonDefinition | SingletonHandler): SingletonHandle & UnitCalls
  /** Accepts either form. The compiler reports a mistake against the last overload. */
  singleton<State extends object>(
    name: string,
    definition: StatefulSingletonOptions<State> | SingletonDefinition | SingletonHandler,
  ): SingletonHandle & UnitCalls
  /** Distributes entities whose persistent `state` has the type of their `schema`. */
  sharded<State extends object>(
    name: string,
    options: WithSchema<State, NoInfer<StatefulShardedOptions<State, ClockedEntityContext>>>,
  ): Sharded
  /** Not callable: this overload only gives advice if the options are missing. */
  sharded<State extends object>(
    name: 'pass options to host entities, or use await shardedProxy(name) to call them',
    // Empty in a call. It accepts any parameters when an implementation is compared with this interface.
    ...none: unknown extends State ? never[] : []
  ): Sharded
  /**
   * Distributes entities over the nodes that declare this name, one instance per id. Give them a persistent,
   * typed `state`, or a `factory`. Throws like `host`.
   *
   * ```ts
   * const carts = cluster.sharded('carts', {
   *   state: { items: [] as string[] },
   *   handle: dispatch(on(add, (item, cart) => cart.items.push(item))),
   * })
   * await carts.entity('anna').request(add, 'pear')
   * ```
   */
  sharded<State extends object>(
    name: string,
    options:
      | (StatefulShardedOptions<State, ClockedEntityContext> & { factory?: never; remember?: never })
      | (ShardedOptions & { state?: never }),
  ): Sharded
  /**
   * Addresses the entities of `sharded(name)` without hosting any. Resolves once their number of shards is
   * known. Rejects with `ERR_SKEIN_TIMEOUT`, `_INVALID_OPTION` or `_CLOSED`.
   */
  shardedProxy(name: string, options?: ShardedProxyOptions): Promise<ShardedProxy>
  /**
   * Acquires a cluster-wide exclusive lock. Waiting callers get it in order of arrival. The node renews its
   * lease automatically, so the lock is held until you release it. If the lease expires or the node leaves,
   * `lock.signal` aborts. Rejects with `ERR_SKEIN_TIMEOUT`, `_ABORTED`, `_BUSY`, `_FENCED`, `_CLOSED` or
   * `_INVALID_OPTION`.
   *
   * ```ts
   * await using lock = await cluster.lock('order:42')
   * await db.write(order, { fence: lock.fence })
   * ```
   */
  lock(name: string, options?: LockOptions): Promise<Lock>
  /**
   * Acquires the lock, runs `task`, and releases the lock when the task has settled. Resolves with the task's
   * result. Rejects with its error, or like `lock`. The task should stop when `lock.signal` aborts. If the lock
   * was lost before the task ended, rejects with `ERR_SKEIN_FENCED`, whose `result` is the task's result.
   */
  withLock<T>(name: string, task: (lock: Lock) => T | PromiseLike<T>, options?: LockOptions): Promise<T>
  /** Like `lock`, but resolves with undefined if the lock is already held. */
  tryLock(name: string, options?: LockOptions): Promise<Lock | undefined>
  /**
   * Makes this node a candidate in the named election. One candidate leads until it steps down, loses its
   * lease or leaves the cluster. Throws like `host`.
   */
  election(name: string, options?: ElectionOptions): Election
  /** The snapshot store, for inspection. Undefined if none is configured. */
  readonly snapshots: SnapshotStore | undefined
}

/** The storage and other resources that outlive the node's incarnations. */
export interface NodeResources {
  /** The store in `dataDir`. It stays open until the node has closed. */
  readonly storage?: Storage | undefined
  /** The option `dataDir: false`. */
  readonly mayForget?: boolean
  /** Replaces the snapshot files in `dataDir`. */
  readonly openSnapshots?: ServiceDisk['openSnapshots']
  /** An external snapshot store. By default, snapshots go to the `dataDir` of this and other members. */
  readonly snapshots?: SnapshotStore | undefined
  /** Lets a unit start from an older snapshot if all holders of its latest one are missing. */
  readonly acceptOlderSnapshots?: boolean
  readonly arbiter?: Arbiter | undefined
  readonly failoverAfterMs?: number | undefined
  /** Persists the last known members. Without it they are remembered in memory only. */
  readonly lastMembers?: LastMembersStore | undefined
  /** Resource gauges of the host. A simulated node has none. */
  readonly gauges?: Gauges | undefined
  /** Registers what the node does when its process exits. */
  readonly atExit?: AtExit | undefined
  /** The management server, for replacing its certificates. */
  readonly server?:
    | { followTls(tls: CertificateOptions): void; setTls(tls: CertificateOptions): void }
    | undefined
}

export class SkeinNode extends MemberNode implements Cluster {
  readonly directory: LiveDirectory
  readonly snapshots: SnapshotStore | undefined
  readonly [CLUSTER_DATE]: ClusterDate
  readonly #runtime: MemberRuntime
  readonly #registry: NodeRegistry
  readonly #sessions: Sessions
  readonly #lazyServices: LazyServices
  readonly #services: Services
  readonly #waits: Waits
  readonly #storage: Storage | undefined
  readonly #shortages: ResourceMonitor | undefined
  readonly #server: NodeResources['server']
  readonly #allClosed: Promise<Closed>

  constructor(resources: NodeResources, options: ResolvedOptions, identity: NodeIdentity, parts: NodeParts) {
    super(options, identity, parts)
    const { storage, openSnapshots, snapshots, gauges, arbiter, failoverAfterMs } = resources
    const { atExit = atProcessExit, acceptOlderSnapshots = false, mayForget = false } = resources
    this.#storage = storage
    this.#server = resources.server
    const runtime = this.attachServices(this.#hooks())
    this.#runtime = runtime
    const { name: cluster, nodeSecret, downing } = options
    const { messageBytesMax } = options.messaging
    const date = new ClusterDate(runtime)
    this[CLUSTER_DATE] = date
    this.#services = createServices(runtime, {
      date,
      identity,
      clusterName: cluster,
      downing,
      detectionMs: runtime.silenceMs,
      disk: storage && {
        storage,
        openSnapshots: openSnapshots ?? ((onFault) => diskBackendIn(storage.dataDir, onFault)),
      },
      // No partition separates the nodes of one host. A custom transport's addresses do not identify hosts.
      mayForget: mayForget || typeof options.transport === 'function' || isLoopback(options.advertise.host),
      snapshots,
      acceptOlderSnapshots,
      arbiter,
      failoverAfterMs,
      maxLoopStallMs: options.maxLoopStallMs,
      messageBytesMax,
    })
    const { directory, coordination, units, locks } = this.#services
    this.directory = directory
    this.snapshots = snapshots ?? this.#services.snapshots
    if (snapshots !== undefined)
      identifyDirectClaims(runtime, { directory, acceptsOlder: acceptOlderSnapshots })
    this.#waits = new Waits(
      { runtime, directory, coordination, units, locks, date },
      () => this.#services.diskFault,
    )
    this.directory.onChange(contextNeutral(() => runtime.changed()))
    const disk = { isDurable: storage !== undefined, formerNodeIds: () => this.#services.formerNodeIds }
    this.#registry = new NodeRegistry(runtime, this.directory, { cluster, nodeSecret, ...disk })
    const topicOf = (name: string) => this.topics.ofMessages(name)
    this.#sessions = sessionsOn({
      runtime,
      topicOf,
      storage,
      messageBytesMax,
      rejoins: options.rejoin,
      faults: units.faults,
    })
    this.#lazyServices = new LazyServices(
      runtime,
      this.directory,
      () => this.#services.hindrance,
      (unit) => this.#waits.callExpired(unit),
    )
    units.connect(() => this.#lazyServices.messages)
    this.#services.coordination.onRefusal = (why) => this.#lazyServices.refuseUnitCalls(why)
    this.#shortages = gauges && this.#watchShortages(gauges)
    this.#allClosed = this.#closeAll()
    this.#releaseAtExit(atExit, parts)
    Object.assign(this.operator, this.#serviceOperator())
  }

  #hooks(): ServiceHooks {
    return {
      formerNodeIds: () => this.#services.formerNodeIds,
      identityRules: (self) => this.#registry.rules(self),
      catchUp: (proceed) => this.directory.whenWhole(proceed),
      fault: () => this.#services.workFault,
      leaveDelayMs: () => this.#services.leaveDelayMs,
      stop: () => this.#services.stop(),
    }
  }

  #serviceOperator(): Partial<Operator> & NamingOperator {
    return {
      authority: () => this.#services.authority.facts(),
      waits: () => this.#waits.list(),
      faults: () => this.#waits.faults(),
      ownership: async (options = {}) => {
        this.#runtime.throwIfClosed()
        return this.#services.ownership.query(options)
      },
      entities: (name) => {
        this.#runtime.throwIfClosed()
        return new LiveEntityOperator(name, this.#lazyServices, this.#services)
      },
      entityLoads: () => this.#services.units.loads.list(this.#services.units.tables),
      survey: async (query) => {
        this.#runtime.throwIfClosed()
        return this.#services.ownership.entities(query)
      },
      storedNames: async () => {
        this.#runtime.throwIfClosed()
        return storedNamesOf(this.#services)
      },
      exportAll: (onStale) => exportAll(this.#lazyServices, this.#services, onStale),
    }
  }

  #releaseAtExit(atExit: AtExit, { clock }: NodeParts): void {
    const exitAndClose = () => {
      // A process can survive its `exit` event, if the application emits it or catches a listener's exception.
      clock.schedule(0, () => void this.close())
      this.#services.exit()
    }
    this.once('closed', atExit(exitAndClose))
  }

  /** Resolves when the member and all its services have closed. */
  override get closed(): Promise<Closed> {
    return this.#allClosed
  }

  get registry(): ServiceRegistry {
    return this.#lazyServices.registry
  }

  topic<T>(name: string | object, shape?: object, extra?: unknown): T {
    refuseOptions(extra)
    return this.#lazyServices.topic(name, shape)
  }

  unit(name: string, extra?: unknown): Unit {
    refuseOptions(extra)
    return this.#lazyServices.unit(name)
  }

  override async join(fallbackReason?: string): Promise<void> {
    try {
      await this.#services.load()
    } catch (error) {
      await this.close()
      throw error
    }
    await super.join(fallbackReason)
  }

  knownNodes(): readonly KnownNode[] {
    return this.#registry.known()
  }

  session(to: SessionTarget, options?: SessionOptions): Promise<Session> {
    return this.#sessions.open(to, options)
  }

  resumeSessions(after: ResumeAfter): void {
    this.#sessions.resume(after)
  }

  host(name: string, given: object): HostedUnit & UnitCalls {
    this.#runtime.throwIfClosed()
    const { units } = this.#services
    if (hasState(given)) return this.#withCalls(unitWithState(units, 'host', name, given))
    return this.#withCalls(host(units, name, given as HostOptions<unknown>))
  }

  singleton(name: string, given: object): HostedUnit & UnitCalls {
    this.#runtime.throwIfClosed()
    const { units } = this.#services
    if (hasState(given)) return this.#withCalls(unitWithState(units, 'singleton', name, given))
    return this.#withCalls(singleton(units, name, given as SingletonDefinition) as HostedUnit)
  }

  #withCalls(handle: HostedUnit): HostedUnit & UnitCalls {
    const forward =
      (method: keyof UnitCalls) =>
      (...args: unknown[]) => {
        const unit = this.unit(handle.name)
        return Reflect.apply(unit[method], unit, args)
      }
    return Object.assign(handle, { request: forward('request'), send: forward('send') })
  }

  sharded(name: string, given?: object): Sharded {
    this.#runtime.throwIfClosed()
    const options = given as ShardedOptions | StatefulShardedOptions<object>
    const { directory, snapshots } = this.#services
    const stored = {
      directory,
      snapshots,
      isExternal: this.#services.hasExternalSnapshots,
      self: () => this.self,
    }
    return sharded(this.#services.units, this.#lazyServices, name, options, stored)
  }

  shardedProxy(name: string, options: ShardedProxyOptions = {}): Promise<ShardedProxy> {
    const hostedShards = async () => {
      this.#runtime.throwIfClosed()
      return recordedShardCount(this.directory, name)
    }
    return openProxy(name, options, {
      post: this.#lazyServices,
      clock: this.#services.units.clock,
      hostedShards,
      hindrance: () => this.#services.hindrance,
    })
  }

  lock(name: string, options: LockOptions = {}, task?: unknown): Promise<Lock> {
    return this.#takeLock(name, options, false, task) as Promise<Lock>
  }

  async withLock<T>(
    name: string,
    task: (lock: Lock) => T | PromiseLike<T>,
    options?: LockOptions,
  ): Promise<T> {
    callable()(task, 'task')
    return ((await this.lock(name, options)) as HeldLock).run(task)
  }

  tryLock(name: string, options: LockOptions = {}, task?: unknown): Promise<Lock | undefined> {
    return this.#takeLock(name, options, true, task)
  }

  election(name: string, options?: ElectionOptions): Election {
    this.#runtime.throwIfClosed()
    return this.#services.election(name, options)
  }

  async #takeLock(
    name: string,
    options: LockOptions,
    isTry: boolean,
    task: unknown,
  ): Promise<Lock | undefined> {
    this.#runtime.throwIfClosed()
    this.#waits.watch()
    return this.#services.locks.take(name, options, isTry, task)
  }

  override found(): boolean {
    return super.found() || this.#services.authority.force()
  }

  override goOnWithout(nodes: readonly NodeReference[]): void {
    super.goOnWithout(nodes)
    this.#services.authority.allowOverride()
  }

  override setTls(tls: CertificateOptions, of: 'node' | 'management' = 'node'): void {
    if (oneOf(['node', 'management'])(of, 'of') === 'node') {
      super.setTls(tls)
      this.#server?.followTls(tls)
    } else if (this.#server !== undefined) this.#server.setTls(tls)
    else throw new InvalidOptionError('of', of, "'node': this one was started without management")
  }

  override counters(): Readonly<Record<string, number>> {
    const own = {
      ...this.#services.counters(),
      ...this.#sessions.allCounters(),
      ...this.#lazyServices.counters(),
    }
    return assignCounters(super.counters(), own)
  }

  override explain(): ClusterExplanation {
    const explanation = super.explain()
    const snapshots = this.#services.snapshotFacts()
    const shortages = this.#shortages?.facts() ?? []
    const authority = this.#services.authority.facts()
    const [waits, faults, badDisks] = [this.#waits.list(), this.#waits.faults(), this.#waits.badDisks()]
    const [failingCalls, wrongClocks] = [this.#waits.failingCalls(), this.#waits.wrongClocks()]
    return {
      ...explanation,
      ...(authority && { authority }),
      ...(waits.listed.length > 0 && { waits }),
      ...(faults.length > 0 && { faults }),
      ...(failingCalls.length > 0 && { failingCalls }),
      ...(badDisks.length > 0 && { badDisks }),
      ...(wrongClocks.length > 0 && { wrongClocks }),
      ...(snapshots && { snapshots }),
      ...(shortages.length > 0 && { shortages }),
    }
  }

  reportStorageFault(fault: StorageFault): void {
    this.#runtime.publish({ type: 'storageFault', ...fault })
  }

  #watchShortages(gauges: Gauges): ResourceMonitor {
    const { clock, publish } = this.#runtime
    const storage = this.#storage
    const freeBytesMin = STORAGE_LIMITS.reopenBytesMin
    const disk = storage && { path: storage.dataDir, freeBytesMin, fault: () => storage.fault }
    const watch = new ResourceMonitor({ gauges, clock, disk, publish })
    this.on('listening', () => watch.start())
    for (const symptom of ['gated', 'connectionRejected', 'storageFault'] as const)
      this.on(symptom, () => watch.look())
    return watch
  }

  async #closeAll(): Promise<Closed> {
    const closed = await super.closed
    this.#shortages?.stop()
    await this.#services.closeOnDisk(this.#sessions.close())
    await this.#services.close()
    if (this.#storage !== undefined) await this.#services.closeOnDisk(this.#storage.close())
    return closed
  }
}

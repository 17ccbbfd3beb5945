/** A member with all that stands on it. */

import type { AuthorityFacts } from '../cluster/diagnostics/authority-facts.js'
import type { ClusterExplanation } from '../cluster/diagnostics/explanation.js'
import type { Gauges } from '../cluster/diagnostics/os-resources.js'
import type { Ownership, OwnershipOptions } from '../cluster/diagnostics/ownership.js'
import { ShortageWatch } from '../cluster/diagnostics/resource-monitor.js'
import type { Closed } from '../cluster/events/events.js'
import type { LastMembersKeeper } from '../cluster/founding/last-members.js'
import type { Arbiter } from '../cluster/lease/arbiter.js'
import type { NodeIdentity } from '../cluster/lifecycle/incarnation.js'
import type { NodeParts } from '../cluster/lifecycle/supervisor.js'
import { MemberNode } from '../cluster/member-node.js'
import type { Membership } from '../cluster/membership.js'
import type { NodeReference } from '../cluster/messaging/member-lookup.js'
import type { ResolvedOptions } from '../cluster/options/member-options.js'
import type { UniqueAddress } from '../core/model/address.js'
import { oneOf } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import { Authority } from '../services/authority/authority.js'
import type { Directory } from '../services/directory/directory.js'
import type { KnownNode } from '../services/directory/known-node.js'
import { LiveDirectory } from '../services/directory/live-directory.js'
import { Registry } from '../services/directory/node-registry.js'
import { LiveElection } from '../services/locks/election.js'
import type { LockRuntime } from '../services/locks/live-table.js'
import type { Election, Lock, LockOptions } from '../services/locks/lock.js'
import { Locks } from '../services/locks/locks.js'
import { localInventory } from '../services/ownership/inventory.js'
import { OwnershipService } from '../services/ownership/ownership-service.js'
import { sessionsOn } from '../services/sessions/live-sessions.js'
import type { SessionOptions } from '../services/sessions/options.js'
import type { ResumeAfter } from '../services/sessions/receiver.js'
import type { Session } from '../services/sessions/session.js'
import type { Sessions, SessionTarget } from '../services/sessions/sessions.js'
import { shelfIn } from '../services/snapshots/disk/disk-backend.js'
import {
  copiedSnapshots,
  type LeavingStore,
  witnessSnapshots,
} from '../services/snapshots/replication/replicated-snapshots.js'
import type { SnapshotStore } from '../services/snapshots/snapshot-store.js'
import { StoreWatch } from '../services/snapshots/store-monitor.js'
import type { StorageFault } from '../services/storage/faults.js'
import { STORAGE_LIMITS } from '../services/storage/limits.js'
import type { Storage } from '../services/storage/storage.js'
import { Tools } from '../services/topics/lazy-services.js'
import type { ServiceRegistry } from '../services/topics/registry.js'
import type { TopicSource } from '../services/topics/topic.js'
import { recordFailures } from '../services/units/delivery/failures.js'
import type { Unit } from '../services/units/delivery/unit-proxy.js'
import { type HostedUnit, type HostOptions, host } from '../services/units/host.js'
import { marginsOf } from '../services/units/lease-view.js'
import { openProxy, type ShardedProxy, type ShardedProxyOptions } from '../services/units/sharding/proxy.js'
import { recordedShardCount } from '../services/units/sharding/shard-count.js'
import { serveShardLocations } from '../services/units/sharding/shard-locations.js'
import { type Sharded, type ShardedOptions, sharded } from '../services/units/sharding/sharded.js'
import { type SingletonDefinition, type SingletonHandle, singleton } from '../services/units/singleton.js'
import { LiveWork } from '../services/units/unit-service.js'
import type { CertificateOptions } from '../transport/transport.js'

/** What `joinCluster` resolves with. */
export interface Cluster extends TopicSource, Membership {
  /**
   * New certificates for connections from now on; those that stand stay. With `management.tls: true` the management server shows them too;
   * `of: 'management'` gives them to it alone. Throws `ERR_SKEIN_INVALID_OPTION`, also without `tls`, and then nothing has changed.
   */
  setTls(tls: CertificateOptions, of?: 'node' | 'management'): void
  /** What the cluster knows beside its members. */
  readonly directory: Directory
  /** Every nodeId that is a member, or was one and is remembered: with a `dataDir` or a `nodeSecret`. */
  knownNodes(): readonly KnownNode[]
  /**
   * Opens a reliable session to a nodeId, whoever has it: messages arrive once, in order, across disconnects and restarts. They go to the
   * handlers that plain messages go to. Rejects with `ERR_SKEIN_INVALID_OPTION`, `_STORAGE`, `_CLOSED`.
   */
  session(to: SessionTarget, options?: SessionOptions): Promise<Session>
  /**
   * Says where sessions go on that this incarnation has not seen before: after the message that `after` returns or resolves with, 0 for none. For
   * receivers that keep what they have done together with how far they have come. Call it before `handle`.
   */
  resumeSessions(after: ResumeAfter): void
  /** Who offers which service. */
  readonly registry: ServiceRegistry
  /** Sends and asks whoever runs the unit of this name, as soon as somebody does. Throws `ERR_SKEIN_INVALID_OPTION`. */
  unit(name: string): Unit
  /**
   * Runs a named unit here: from its last snapshot, wherever that was made, or from the beginning. It stays this node's while that cannot be reached, and is
   * given back when the same nodeId returns. Throws `ERR_SKEIN_INVALID_OPTION`, `_CLOSED`.
   */
  host<State>(name: string, options: HostOptions<State>): HostedUnit
  /** Runs one of it in the whole cluster: on the oldest member that offers this name. Throws like `host`. */
  singleton(name: string, definition: SingletonDefinition): SingletonHandle
  /** Runs entities on all nodes that offer this name, each once. Throws like `host`. */
  sharded(name: string, options: ShardedOptions): Sharded
  /**
   * Addresses the entities of `sharded(name)` without hosting any. Resolves once their number of shards is
   * known. Rejects with `ERR_SKEIN_TIMEOUT`, `_INVALID_OPTION` or `_CLOSED`.
   */
  shardedProxy(name: string, options?: ShardedProxyOptions): Promise<ShardedProxy>
  /**
   * Resolves once this node alone holds the lock of this name; those who wait get it in turn. It has no expiry: it is held until it is released, or this
   * node is gone. Rejects with `ERR_SKEIN_TIMEOUT`, `_ABORTED`, `_BUSY`, `_FENCED`, `_CLOSED`, `_INVALID_OPTION`.
   *
   * ```ts
   * await using lock = await cluster.lock('order:42')
   * await db.write(order, { fence: lock.fence })
   * ```
   */
  lock(name: string, options?: LockOptions): Promise<Lock>
  /** The same, but resolves with undefined where somebody holds it. */
  tryLock(name: string, options?: LockOptions): Promise<Lock | undefined>
  /** Stands for leader under this name: of all that do, one leads, and goes on leading until it steps down or is gone. Throws like `host`. */
  election(name: string): Election
  /** What is kept of units, for inspection; undefined without `dataDir` and `snapshots`. */
  readonly snapshots: SnapshotStore | undefined
}

/** Where a node keeps things. */
export interface Keeping {
  /** Of its `dataDir`. Open until the node has closed. */
  readonly storage?: Storage | undefined
  /** Of units; else on the disk of the `dataDir`, and on those of other members. */
  readonly snapshots?: SnapshotStore | undefined
  /** Units go on from older snapshots where those are away that have the last one. */
  readonly acceptOlderSnapshots?: boolean
  readonly arbiter?: Arbiter | undefined
  /** Of the last cluster; else only what this process has seen is remembered. */
  readonly lastMembers?: LastMembersKeeper | undefined
  /** Of the machine; a simulated node has none. */
  readonly gauges?: Gauges | undefined
  /** The management server, as far as certificates concern it. */
  readonly server?:
    | { followTls(tls: CertificateOptions): void; setTls(tls: CertificateOptions): void }
    | undefined
}

export class SkeinNode extends MemberNode implements Cluster {
  readonly directory: LiveDirectory
  readonly snapshots: SnapshotStore | undefined
  readonly #registry: Registry
  readonly #sessions: Sessions
  readonly #tools: Tools
  readonly #authority: Authority
  readonly #ownership: OwnershipService
  readonly #work: LiveWork
  readonly #storage: Storage | undefined
  /** Closed with this node. */
  readonly #ownSnapshots: LeavingStore | undefined
  readonly #watch: StoreWatch | undefined
  readonly #shortages: ShortageWatch | undefined
  readonly #server: Keeping['server']
  readonly #allClosed: Promise<Closed>
  #locks: Locks | undefined

  constructor(
    { storage, snapshots, gauges, server, arbiter, acceptOlderSnapshots: acceptOlder = false }: Keeping,
    options: ResolvedOptions,
    identity: NodeIdentity,
    parts: NodeParts,
  ) {
    super(options, identity, parts)
    this.#storage = storage
    this.#server = server
    const runtime = this.runtime()
    this.directory = new LiveDirectory(runtime, identity, storage)
    this.directory.onChange(() => this.changed())
    const { name: cluster, nodeSecret } = options
    const isDurable = storage !== undefined
    this.#registry = new Registry(runtime, this.directory, { cluster, nodeSecret, isDurable })
    const { messageBytesMax } = options.messaging
    const topicOf = (name: string) => this.topics.ofMessages(name)
    this.#sessions = sessionsOn({ runtime, topicOf, storage, messageBytesMax, comesBack: options.rejoin })
    const [{ directory }, { downing }] = [this, options]
    const detectionMs = () => this.detection().set.silenceMs
    const authority = new Authority({
      runtime,
      directory,
      clusterName: cluster,
      downing,
      storage,
      arbiter,
      detectionMs,
    })
    this.#authority = authority
    this.#tools = new Tools(runtime, directory, () => authority.waitText)
    // Safety: an arbiter grants leases without a quorum of members, so their disks could all be stale.
    this.#ownSnapshots =
      storage && snapshots === undefined && arbiter === undefined
        ? copiedSnapshots(runtime, this.directory, {
            disk: shelfIn(storage.dataDir, (fault) => this.tellOf(fault)),
            storage,
            downing,
            authority,
            acceptOlder,
          })
        : undefined
    if (this.#ownSnapshots === undefined) witnessSnapshots(runtime, directory, authority)
    this.snapshots = snapshots ?? this.#ownSnapshots
    const own = this.#ownSnapshots
    // The own disk tells of its faults itself.
    const onFault = own === undefined ? (fault: StorageFault) => this.tellOf(fault) : () => {}
    this.#watch = this.snapshots && new StoreWatch(this.snapshots, onFault)
    if (this.#watch !== undefined) this.on('unitStopped', ({ unit }) => this.#watch?.forget(unit))
    this.#work = new LiveWork(
      {
        runtime,
        directory,
        disk: storage?.part('units'),
        snapshots: this.#watch?.watched,
        isKeptAt: own?.isKeptAt,
        authority,
        ...marginsOf(downing),
      },
      identity,
    )
    this.#ownership = this.#serveOwnership()
    recordFailures(runtime, directory, (unit) => this.#work.life(unit) !== undefined)
    serveShardLocations(this, directory)
    this.#shortages = gauges && this.#watchShortages(gauges)
    this.#allClosed = this.#closeAll()
  }

  /** What stands on the node has ended too. */
  override get closed(): Promise<Closed> {
    return this.#allClosed
  }

  get registry(): ServiceRegistry {
    return this.#tools.registry
  }

  topic<T>(name: string | object, shape?: object): T {
    return this.#tools.topic(name, shape)
  }

  unit(name: string): Unit {
    return this.#tools.unit(name)
  }

  override async join(fallbackReason?: string): Promise<void> {
    try {
      await this.directory.load()
      await this.#authority.load()
      await this.#work.load()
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

  host<State>(name: string, options: HostOptions<State>): HostedUnit {
    this.refuseIfEnded()
    return host(this.#work, name, options)
  }

  singleton(name: string, definition: SingletonDefinition): SingletonHandle {
    this.refuseIfEnded()
    return singleton(this.#work, name, definition)
  }

  sharded(name: string, options: ShardedOptions): Sharded {
    this.refuseIfEnded()
    const { directory, snapshots } = this
    const stored = {
      directory,
      snapshots,
      isExternal: snapshots !== this.#ownSnapshots,
      self: () => this.self,
    }
    return sharded(this.#work, this.#tools, name, options, stored)
  }

  shardedProxy(name: string, options: ShardedProxyOptions = {}): Promise<ShardedProxy> {
    const hostedShards = async () => {
      this.refuseIfEnded()
      return recordedShardCount(this.directory, name)
    }
    return openProxy(name, options, { post: this.#tools, clock: this.#work.clock, hostedShards })
  }

  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.#takeLock(name, options, false) as Promise<Lock>
  }

  tryLock(name: string, options: LockOptions = {}): Promise<Lock | undefined> {
    return this.#takeLock(name, options, true)
  }

  election(name: string): Election {
    this.refuseIfEnded()
    return new LiveElection(name, this.#lockRuntime(), this.#work)
  }

  async #takeLock(name: string, options: LockOptions, isTry: boolean): Promise<Lock | undefined> {
    this.refuseIfEnded()
    this.#locks ??= new Locks(this.#lockRuntime(), this.#work)
    return this.#locks.take(name, options, isTry)
  }

  #serveOwnership(): OwnershipService {
    return new OwnershipService({
      runtime: this.runtime(),
      directory: this.directory,
      inventory: (prefix) => localInventory(this.#work, this.#locks, prefix),
      waitText: () => this.#authority.waitText,
    })
  }

  protected override queryOwnership(options: OwnershipOptions): Promise<Ownership> {
    return this.#ownership.query(options)
  }

  protected override authorityFacts(): AuthorityFacts | undefined {
    return this.#authority.facts()
  }

  #lockRuntime(): LockRuntime {
    return { runtime: this.runtime(), directory: this.directory, tenancy: this.#work.tenancy }
  }

  protected override identityRules(self: UniqueAddress): ReturnType<Registry['rules']> {
    return this.#registry.rules(self)
  }

  /** Another node may have its units as soon as this one is missed. */
  protected override stopWork(): void {
    void this.#work.stop()
    this.#authority.stop()
  }

  override found(): boolean {
    return super.found() || this.#authority.force()
  }

  override goOnWithout(nodes: readonly NodeReference[]): void {
    super.goOnWithout(nodes)
    this.#authority.allowOverride()
  }

  override setTls(tls: CertificateOptions, of: 'node' | 'management' = 'node'): void {
    if (oneOf(['node', 'management'])(of, 'of') === 'node') {
      super.setTls(tls)
      this.#server?.followTls(tls)
    } else if (this.#server !== undefined) this.#server.setTls(tls)
    else throw new InvalidOptionError('of', of, "'node': this one was started without management")
  }

  override counters(): Readonly<Record<string, number>> {
    const own = { ...this.directory.counters(), ...this.#sessions.allCounters(), ...this.#tools.counters() }
    return { ...super.counters(), ...own, ...this.#ownSnapshots?.counters(), ...this.#watch?.counters() }
  }

  override explain(): ClusterExplanation {
    const explanation = super.explain()
    const snapshots = (this.#ownSnapshots ?? this.#watch)?.facts()
    const shortages = this.#shortages?.facts() ?? []
    const authority = this.#authority.facts()
    return {
      ...explanation,
      ...(authority && { authority }),
      ...(snapshots && { snapshots }),
      ...(shortages.length > 0 && { shortages }),
    }
  }

  tellOf(fault: StorageFault): void {
    this.runtime().publish({ type: 'storageFault', ...fault })
  }

  #watchShortages(gauges: Gauges): ShortageWatch {
    const { clock, publish } = this.runtime()
    const storage = this.#storage
    const freeBytesMin = STORAGE_LIMITS.reopenBytesMin
    const disk = storage && { path: storage.dataDir, freeBytesMin, fault: () => storage.fault }
    const watch = new ShortageWatch({ gauges, clock, disk, publish })
    this.on('listening', () => watch.start())
    for (const symptom of ['gated', 'connectionRejected', 'storageFault'] as const)
      this.on(symptom, () => watch.look())
    return watch
  }

  async #closeAll(): Promise<Closed> {
    const closed = await super.closed
    this.#shortages?.stop()
    await this.#sessions.close()
    await this.#work.close()
    await this.#authority.close()
    await this.directory.close()
    await this.#ownSnapshots?.close()
    await this.#storage?.close()
    return closed
  }
}

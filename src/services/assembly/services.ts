/**
 * Assembles the services for exclusive work: units, locks and elections. Live nodes and the simulator both
 * use it.
 */

import type { Explained, SnapshotFacts } from '../../cluster/diagnostics/explanation.js'
import type { Arbiter } from '../../cluster/lease/arbiter.js'
import type { NodeIdentity } from '../../cluster/lifecycle/incarnation.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'
import { JOIN_CHECK_TOPIC } from '../../wire/previous-release.js'
import { ArbiterAccess } from '../access/arbiter-access.js'
import { StoreAccess, serveWithoutStore } from '../access/store-access.js'
import { Authority } from '../authority/authority.js'
import type { AuthorityRecord } from '../authority/protocol/record.js'
import { Coordination } from '../coordination/coordination.js'
import type { ClusterDate } from '../date/cluster-date.js'
import { LiveDirectory } from '../directory/live-directory.js'
import { LiveElection } from '../locks/election.js'
import type { Election, ElectionOptions } from '../locks/lock.js'
import { Locks } from '../locks/locks.js'
import type { LockRuntime } from '../locks/table-server.js'
import { localInventory } from '../ownership/inventory.js'
import { OwnershipService } from '../ownership/ownership-service.js'
import { LoggedBackend } from '../snapshots/changes/logged-backend.js'
import { watchedBackend } from '../snapshots/disk/watched-backend.js'
import type { FileStore } from '../snapshots/model/backend.js'
import {
  type ReplicatedStore,
  replicatedSnapshots,
  witnessSnapshots,
} from '../snapshots/replication/replicated-snapshots.js'
import type { SnapshotStore } from '../snapshots/snapshot-store.js'
import { StoreMonitor } from '../snapshots/store-monitor.js'
import { DiskWatchdog, watchedStorage } from '../storage/disk-watchdog.js'
import type { OnFault } from '../storage/faults.js'
import { formerNames } from '../storage/former-node-ids.js'
import type { Storage } from '../storage/storage.js'
import type { Hindrance } from '../units/delivery/errors.js'
import { recordFailures } from '../units/delivery/failures.js'
import { UNIT_PREFIX } from '../units/delivery/locate.js'
import { serveCuts } from '../units/operator/export.js'
import { serveSingleUnits } from '../units/operator/single-units.js'
import { serveStoredNames } from '../units/operator/stored-names.js'
import { SHARD_COUNT_PREFIX } from '../units/sharding/shard-count.js'
import { serveShardLocations } from '../units/sharding/shard-locations.js'
import { STATE_VERSION_PREFIX } from '../units/state-versions.js'
import { UnitService } from '../units/unit-service.js'
import { identifiedStore } from './claimant.js'

/** The time for the first assignment of units, once they may start. */
const FIRST_ASSIGNMENT_MS = 200

/** A node's `dataDir`. */
export interface ServiceDisk {
  /** The caller closes it, after the services. */
  readonly storage: Storage
  /** Called only if the node keeps snapshots on its disk. */
  openSnapshots(onFault: OnFault): FileStore
}

export interface ServiceResources {
  readonly identity: NodeIdentity
  readonly clusterName: string
  readonly downing: DowningStrategy
  /** After how long a silent member is suspected. */
  detectionMs(): number
  /** Undefined: the node keeps its votes only in memory, and holds no snapshots. */
  readonly disk: ServiceDisk | undefined
  /** D4: without a `disk`, this seed may start a history that it forgets in a restart. Default: true. */
  readonly mayForget?: boolean | undefined
  /** An external snapshot store. Undefined: snapshots go to the members' disks. */
  readonly snapshots: SnapshotStore | undefined
  readonly acceptOlderSnapshots: boolean
  readonly arbiter: Arbiter | undefined
  /** The simulator has none, because it runs no alarms. */
  readonly date?: ClusterDate
  /** The lease time of fast failover. Undefined: work moves only after its member is downed. */
  readonly failoverAfterMs?: number | undefined
  readonly maxLoopStallMs: number
  /** Undefined: the default of that option. */
  readonly messageBytesMax?: number
  /** The simulator compacts changes early, because its states are small. */
  readonly compactBytesMin?: number
  /** Called on the coordinator for each committed record. */
  readonly onCommitted?: (record: AuthorityRecord) => void
}

/** Creates the services, and registers their handlers. Call `load` before the node joins. */
export function createServices(runtime: ServiceRuntime, resources: ServiceResources): Services {
  return new Services(runtime, resources)
}

export class Services {
  readonly directory: LiveDirectory
  readonly authority: Authority
  /** Undefined without an external store, if the node has no `dataDir` or uses an arbiter. */
  readonly snapshots: SnapshotStore | undefined
  readonly coordination: Coordination
  readonly units: UnitService
  readonly locks: Locks
  readonly ownership: OwnershipService
  readonly #runtime: ServiceRuntime
  readonly #storage: Storage | undefined
  readonly #watchdog: DiskWatchdog | undefined
  /** The store on the members' disks. Unlike an external store, it closes with the services. */
  readonly #replicated: ReplicatedStore | undefined
  readonly #monitor: StoreMonitor | undefined
  readonly #arbiterAccess: ArbiterAccess | undefined
  readonly #storeAccess: StoreAccess | undefined
  readonly #nodeId: string
  #snapshotDisk: LoggedBackend | undefined
  /** The nodeIds under which the disk was used before. Undefined if it has recorded none. */
  #formerNodeIds: readonly string[] | undefined

  constructor(runtime: ServiceRuntime, given: ServiceResources) {
    const watchdog =
      given.disk && new DiskWatchdog(runtime.clock, given.disk.storage.dataDir, this.#reportFault)
    const disk = given.disk && watchdog && watchedDisk(given.disk, watchdog, runtime.clock)
    const resources = { ...given, disk }
    const { identity, arbiter } = resources
    const storage = disk?.storage
    this.#storage = storage
    this.#nodeId = identity.nodeId
    this.#watchdog = watchdog
    const directory = new LiveDirectory(runtime, identity, storage)
    this.#arbiterAccess = arbiter && this.#watchArbiter(runtime, directory, arbiter)
    const authority = new Authority({
      ...resources,
      runtime,
      directory,
      storage,
      formerNodeIds: () => this.#formerNodeIds,
      mayForget: resources.mayForget ?? true,
      arbiterObserver: this.#arbiterAccess,
    })
    // The coordinator has just assigned the unit, and has a lane to every member for their leases.
    directory.hubOf = (key) =>
      [UNIT_PREFIX, SHARD_COUNT_PREFIX, STATE_VERSION_PREFIX].some((prefix) => key.startsWith(prefix))
        ? authority.coordinator
        : undefined
    this.#runtime = runtime
    this.directory = directory
    this.authority = authority
    this.#replicated = this.#createReplicatedStore(resources)
    // A node that holds no snapshots still counts in the quorum of the index of their holders.
    if (this.#replicated === undefined) witnessSnapshots(runtime, directory, authority)
    const { snapshots, acceptOlderSnapshots: acceptsOlder } = resources
    this.snapshots = snapshots
      ? identifiedStore(snapshots, runtime, { directory, acceptsOlder })
      : this.#replicated
    runtime.cluster.handle(JOIN_CHECK_TOPIC, () => {})
    this.#storeAccess = snapshots && new StoreAccess(runtime, snapshots)
    if (this.#storeAccess === undefined) serveWithoutStore(runtime)
    this.#monitor = this.snapshots && this.#monitorStore(this.snapshots, acceptsOlder)
    this.coordination = new Coordination(runtime, authority, identity.uid)
    this.units = new UnitService(
      {
        runtime,
        directory,
        disk: storage?.part('units'),
        snapshots: this.#monitor?.watched,
        storeAccess: this.#storeAccess,
        hasSnapshotAt: this.#replicated?.hasSnapshotAt,
        coordination: this.coordination,
        date: resources.date,
        messageBytesMax: resources.messageBytesMax,
      },
      identity,
    )
    serveSingleUnits(this)
    serveStoredNames(this)
    serveCuts(this)
    this.locks = new Locks(this.#lockRuntime(), resources.messageBytesMax)
    this.ownership = this.#createOwnership()
    // A singleton that backs off after crashes keeps running, so no start would end its record.
    const mayFail = (unit: string) =>
      this.units.supervisor(unit) !== undefined && !this.units.faults.has('crash', unit, undefined)
    recordFailures(runtime, directory, mayFail)
    serveShardLocations(runtime.cluster, directory)
  }

  #createOwnership(): OwnershipService {
    const { directory, authority } = this
    return new OwnershipService({
      runtime: this.#runtime,
      directory,
      inventory: (prefix) => localInventory(this.units, this.locks, prefix),
      coordinator: () => authority.coordinator,
      waitText: () => authority.waitText,
    })
  }

  get hasExternalSnapshots(): boolean {
    return this.snapshots !== this.#replicated
  }

  /** The nodeIds under which the `dataDir` was used before. Known after `load`. */
  get formerNodeIds(): readonly string[] {
    return this.#formerNodeIds ?? []
  }

  election(name: string, options?: ElectionOptions): Election {
    return new LiveElection(name, this.#lockRuntime(), this.units, options)
  }

  /** Reads what the services have stored. Rejects with `ERR_SKEIN_STORAGE`. */
  async load(): Promise<void> {
    await this.#snapshotDisk?.load()
    await this.directory.load()
    const indexed = this.#replicated?.knownNodeIds() ?? new Set()
    this.#formerNodeIds =
      this.#storage && (await formerNames(this.#storage.part('snapshots'), this.#nodeId, indexed))
    await this.authority.load()
    await this.units.load()
  }

  /** Safety: call it when an incarnation ends, because another node may then take over its work. */
  stop(): void {
    void this.coordination.stop()
    this.directory.stopWaiting()
    this.authority.stop()
  }

  /** R8: gives up the lease when the process exits. */
  exit(): void {
    // The lease ends first, so that no abort listener finds it valid.
    this.authority.stop()
    this.stop()
    this.authority.announceExit()
  }

  /** Call it after the node has closed. Resolves when all pending writes have finished. */
  async close(): Promise<void> {
    await this.coordination.stop()
    await this.units.close()
    await this.authority.close()
    await this.directory.close()
    await this.#replicated?.close()
  }

  /** Waits for a closing step that uses the `dataDir`, unless its disk hangs. */
  closeOnDisk(closing: Promise<unknown>): Promise<unknown> {
    return this.#watchdog?.close(closing) ?? closing
  }

  counters(): Readonly<Record<string, number>> {
    return { ...this.directory.counters(), ...this.#replicated?.counters(), ...this.#monitor?.counters() }
  }

  /** For the errors of calls that have waited for a unit. */
  get hindrance(): Hindrance {
    const { waitText, waitsForLeases, refusal, seedWaitMs } = this.authority
    if (waitsForLeases) return { wait: waitText, refusal }
    const full =
      'the directory is full, so members cannot record the units that they start. Remove records from it'
    return { note: this.directory.isFull ? full : waitText, extraMs: seedWaitMs }
  }

  /** Why the `dataDir` accepts no writes, if it does not. */
  get diskFault(): string | undefined {
    return this.#storage?.fault ?? this.#snapshotDisk?.fault
  }

  /** Why this node cannot do work that other members can. It is not ready then. */
  get workFault(): string | undefined {
    return this.units.fault ?? this.#arbiterAccess?.fault ?? this.#storeAccess?.fault
  }

  /** A leaving node gets no units. So it stays while they wait to start (F6), or messages to them would be lost. */
  get leaveDelayMs(): number {
    const [offer] = this.units.declared
    const waitMs = offer === undefined ? 0 : this.authority.seedWaitMs
    return waitMs > 0 ? waitMs + FIRST_ASSIGNMENT_MS : 0
  }

  snapshotFacts(): Explained<SnapshotFacts> | undefined {
    return (this.#replicated ?? this.#monitor)?.facts()
  }

  readonly #reportFault: OnFault = (fault) => this.#runtime.publish({ type: 'storageFault', ...fault })

  #createReplicatedStore(resources: ServiceResources): ReplicatedStore | undefined {
    const { disk, snapshots, arbiter, downing, acceptOlderSnapshots } = resources
    // Safety: an arbiter grants leases without a quorum of members, so their disks could all be stale.
    if (disk === undefined || snapshots !== undefined || arbiter !== undefined) return undefined
    this.#snapshotDisk = new LoggedBackend({
      files: disk.openSnapshots(this.#reportFault),
      storage: disk.storage,
      clock: this.#runtime.clock,
      onFault: this.#reportFault,
      compactBytesMin: resources.compactBytesMin,
    })
    return replicatedSnapshots(this.#runtime, this.directory, {
      disk: this.#snapshotDisk,
      formerNodeIds: () => this.formerNodeIds,
      downing,
      authority: this.authority,
      acceptOlder: acceptOlderSnapshots,
    })
  }

  #monitorStore(store: SnapshotStore, acceptOlder: boolean): StoreMonitor {
    // The local disk reports its own faults.
    const monitor = new StoreMonitor(
      store,
      this.hasExternalSnapshots ? this.#reportFault : () => {},
      this.#storeAccess,
      acceptOlder,
    )
    this.#runtime.cluster.on('unitStopped', ({ unit }) => monitor.forget(unit))
    return monitor
  }

  #watchArbiter(runtime: ServiceRuntime, directory: LiveDirectory, arbiter: Arbiter): ArbiterAccess {
    const leaseMs = () => this.authority.leaseMs
    return new ArbiterAccess({ runtime, directory, arbiter, leaseMs })
  }

  #lockRuntime(): LockRuntime {
    return { runtime: this.#runtime, directory: this.directory, coordination: this.coordination }
  }
}

function watchedDisk(disk: ServiceDisk, watchdog: DiskWatchdog, clock: ServiceRuntime['clock']): ServiceDisk {
  return {
    storage: watchedStorage(disk.storage, watchdog),
    openSnapshots: (onFault) => watchedBackend(disk.openSnapshots(onFault), watchdog, clock),
  }
}

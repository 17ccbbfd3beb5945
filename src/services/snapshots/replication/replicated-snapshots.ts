/** Assembles the replicated snapshot store of a node that has a `dataDir`. */
import type { Explained, SnapshotFacts } from '../../../cluster/diagnostics/explanation.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { DowningStrategy } from '../../../membership/model/downing-strategy.js'
import type { Member } from '../../../membership/model/model.js'
import type { Authority } from '../../authority/authority.js'
import type { Directory, SyncedDirectory } from '../../directory/directory.js'
import { FencedStore, type OnMissing } from '../fenced-store.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { LoggedDisk, SnapshotMeta, SnapshotPosition } from '../model/backend.js'
import type { AffiliationOf } from '../model/foreign-snapshots.js'
import type { Snapshot, SnapshotStore } from '../snapshot-store.js'
import { AvoidedDisks } from './avoided-disks.js'
import { HolderChanges } from './holder-changes.js'
import { HolderIndex, holdingsIn } from './holder-index.js'
import { IndexRelay } from './index-relay.js'
import { ReplicaRepair } from './repair.js'
import { ReplicaClient } from './replica-client.js'
import { serveIndex, serveReplicas, summarizeDisk } from './replica-server.js'
import { type CopyCounts, ReplicatedBackend } from './replicated-backend.js'
import { StandIns } from './stand-ins.js'
import { Witnesses } from './witnesses.js'

/** A snapshot store on the members' disks. */
export interface ReplicatedStore extends SnapshotStore {
  /** Like `history`, without the older snapshots: any member may have those, so they are slow to find. */
  newest(unit: string): Promise<readonly Snapshot[]>
  /** Replicates all local snapshots to other members. Call it after the last write, before leaving. */
  handOver(signal?: AbortSignal): Promise<void>
  /**
   * Whether the member has a snapshot of the unit that is not discarded. False if it does not answer. With
   * `after`, the snapshot must continue from that one, which must come from an earlier cluster.
   */
  hasSnapshotAt(unit: string, member: Member, after?: SnapshotPosition): Promise<boolean>
  /** The owners and holders that the index names. */
  knownNodeIds(): ReadonlySet<string>
  facts(): Explained<SnapshotFacts>
  /** `snapshotsElsewhere` were saved only on other members, and `snapshotsUncopied` only on this disk. */
  counters(): Readonly<Record<string, number>>
}

export interface ReplicatedOptions {
  readonly disk: LoggedDisk
  /** The nodeIds under which this disk was used before. */
  readonly formerNodeIds: () => readonly string[]
  /** Defines the quorum. */
  readonly downing: DowningStrategy
  /** The option `acceptOlderSnapshots`. */
  readonly acceptOlder: boolean
  readonly copies?: number
  readonly authority: Authority
}

/** Creates the store, and starts accepting replicas from other members. Files are created on first use. */
export function replicatedSnapshots(
  runtime: ServiceRuntime,
  directory: SyncedDirectory,
  options: ReplicatedOptions,
): ReplicatedStore {
  const { disk, acceptOlder, authority, copies = SNAPSHOT_LIMITS.copies } = options
  const { cluster, publish } = runtime
  cluster.once('listening', () => void disk.prepare())
  const peers = new ReplicaClient(runtime)
  const holders = holdersIn(runtime, directory, authority)
  const changes = new HolderChanges(cluster)
  const standIns = new StandIns(cluster, holders)
  const summarize = summarizerOf(disk, (unit) => witnesses.awaitedNodeIds(unit))
  const relay = new IndexRelay({ runtime, peers, holders, authority, summarize })
  const shared = { peers, holders, standIns }
  const witnesses: Witnesses = new Witnesses({ ...shared, ...options, runtime, relay, changes })
  const affiliationOf = affiliationsIn(runtime)
  serveReplicas(cluster, {
    backend: disk,
    clock: runtime.clock,
    holders,
    standIns,
    authority,
    affiliationOf,
    witnessReport: (unit) => witnesses.witnessReport(unit),
  })
  const avoided = new AvoidedDisks(runtime)
  const replicated = new ReplicatedBackend({
    ...shared,
    avoided,
    clock: runtime.clock,
    local: disk,
    witnesses,
    copies,
    affiliationOf,
    self: () => cluster.self,
    history: () => authority.history,
    refused: () => repair.refused(),
    noteReply: (member, seals) => changes.noteReply(member, seals),
  })
  const repair: ReplicaRepair = new ReplicaRepair({ ...shared, disk, replicated, witnesses, runtime, copies })
  runtime.shutdown.add('replicateState', (signal) => repair.handOver(signal))
  runtime.shutdown.reportRisks(() => repair.unreplicated)
  const store = new FencedStore(replicated, publish, reportMissing(runtime, acceptOlder))
  return {
    claim: (unit, owner, fence) => store.claim(unit, owner, fence),
    history: (unit) => store.history(unit),
    newest: (unit) => store.history(unit, undefined, 1),
    holders: (unit) => holders.of(unit)?.at,
    hasSnapshotAt: (unit, member, after) => replicated.hasSnapshotAt(unit, member, after),
    handOver: (signal) => repair.handOver(signal),
    knownNodeIds: () => holders.knownNodeIds(),
    facts: () => snapshotHealth(directory, cluster.self.nodeId, disk.fault, avoided.confirmed),
    counters: () => countersOf(replicated.counts),
    close: async () => {
      await repair.close()
      await store.close()
    },
  }
}

/** Lets a node without local snapshots take part in the quorum of the index. */
export function witnessSnapshots(
  runtime: ServiceRuntime,
  directory: SyncedDirectory,
  authority: Authority,
): void {
  const holders = holdersIn(runtime, directory, authority)
  serveIndex(runtime.cluster, holders, authority)
  // The constructor registers the handler with which this node answers as a voter or as the coordinator.
  new IndexRelay({ runtime, peers: new ReplicaClient(runtime), holders, authority })
}

function countersOf({ elsewhere, uncopied }: CopyCounts): Readonly<Record<string, number>> {
  return { snapshotsElsewhere: elsewhere, snapshotsUncopied: uncopied }
}

function reportMissing({ publish }: ServiceRuntime, acceptOlder: boolean): OnMissing {
  return (unit, found, { fence, version, at }) => {
    const last = { fence, version }
    publish({
      type: 'snapshotMissing',
      unit,
      last,
      at,
      found: found && positionOf(found),
      isAccepted: acceptOlder,
    })
    return acceptOlder
  }
}

function affiliationsIn(runtime: ServiceRuntime): AffiliationOf {
  return (uid) => runtime.affiliationOf(uid)
}

function holdersIn(runtime: ServiceRuntime, directory: SyncedDirectory, authority: Authority): HolderIndex {
  const { cluster, logger } = runtime
  const holders = new HolderIndex(
    directory,
    affiliationsIn(runtime),
    (err) => logger.warn({ err }, 'cannot record the holders of a snapshot in the directory'),
    () => runtime.dateMs(),
    () => authority.history,
  )
  cluster.once('listening', () => holders.rememberLoaded())
  cluster.on('memberUp', ({ member }) => {
    if (member.uid === cluster.self.uid) holders.rememberOwn()
  })
  cluster.on('rejoining', () => holders.forgetOwn())
  return holders
}

function positionOf({ fence, version }: SnapshotMeta): { readonly fence: number; readonly version: number } {
  return { fence, version }
}

/** Returns a function that summarises this disk's copies of units, with the members that each unit waits for. */
function summarizerOf(disk: ReplicatedOptions['disk'], awaitedNodeIds: Witnesses['awaitedNodeIds']) {
  return async (units: readonly string[]) => {
    const summaries = await summarizeDisk(disk, units)
    return summaries.map((one, i) => ({ ...one, awaits: awaitedNodeIds(units[i]!) }))
  }
}

const NAMES_MAX = 5

/** Summarises the health of this node's snapshots for `explain()`. */
export function snapshotHealth(
  directory: Directory,
  nodeId: string,
  fault: string | undefined,
  avoided: readonly string[] = [],
): Explained<SnapshotFacts> {
  const holdings = [...holdingsIn(directory)]
  const elsewhere = holdings.filter(([, { owner, at }]) => owner.nodeId === nodeId && !at.includes(nodeId))
  const uncopied = holdings.filter(([, { at }]) => at.length === 1 && at[0] === nodeId)
  const sentences = [
    fault === undefined
      ? 'the disk of this node accepts snapshots'
      : `the disk of this node cannot save snapshots: ${fault}`,
    ...(elsewhere.length === 0 ? [] : [`other members hold the state of ${namesOf(elsewhere)} instead`]),
    ...(uncopied.length === 0
      ? []
      : [`no other member has a copy of ${namesOf(uncopied)}: add a member with a dataDir`]),
    ...(avoided.length === 0
      ? []
      : [`saves avoid the slow or failing disk of ${namesOf(avoided.map((name) => [name]))} if they can`]),
  ]
  const counts = { elsewhere: elsewhere.length, uncopied: uncopied.length }
  return {
    fault,
    ...counts,
    ...(avoided.length > 0 && { avoided: avoided.length }),
    why: sentences.join('; '),
  }
}

function namesOf(holdings: readonly (readonly [name: string, unknown?])[]): string {
  const names = holdings.slice(0, NAMES_MAX).map(([name]) => name)
  const others = holdings.length - names.length
  return names.join(', ') + (others === 0 ? '' : ` and ${others} more`)
}

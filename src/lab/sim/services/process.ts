/**
 * A simulated process. It runs the production services (units, locks, leases and snapshots) on a simulated
 * member and disk, and reports what they do to the rules. `processes.ts` creates the processes of a plan.
 */
import { silenceOf } from '../../../cluster/detection/targets.js'
import type { EventOf } from '../../../cluster/events/events.js'
import type { Arbiter } from '../../../cluster/lease/arbiter.js'
import { WitnessLinks } from '../../../cluster/lifecycle/witness-links.js'
import { RUNTIME_LIMITS } from '../../../cluster/limits.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { formationFacts } from '../../../membership/founding/formation-facts.js'
import { memoized } from '../../../membership/model/memoized.js'
import { TopicTable } from '../../../messaging/dispatch/topics.js'
import { DISTANCE, type Reach } from '../../../messaging/peers/local-reachability.js'
import { ShutdownSequence } from '../../../messaging/shutdown/shutdown-sequence.js'
import { createServices, type Services } from '../../../services/assembly/services.js'
import type { Authority } from '../../../services/authority/authority.js'
import type { LiveDirectory } from '../../../services/directory/live-directory.js'
import type { DiskFaults, WriteKind } from '../../../services/snapshots/disk/memory-backend.js'
import { FencedStore } from '../../../services/snapshots/fenced-store.js'
import { SNAPSHOT_LIMITS } from '../../../services/snapshots/limits.js'
import { ObjectBackend } from '../../../services/snapshots/object/object-backend.js'
import type { ObjectStore } from '../../../services/snapshots/object/object-store.js'
import type { SnapshotStore } from '../../../services/snapshots/snapshot-store.js'
import { UNIT_LIMITS } from '../../../services/units/limits.js'
import { HEARTBEAT_DEFAULTS } from '../../../transport/defaults.js'
import { hasDisk } from '../plan/plan.js'
import type { Step } from '../rules/rule.js'
import type { SimNode } from '../simulation.js'
import type { SimulatedDisk } from './disk.js'
import { LockUser } from './lock-user.js'
import { SimulatedMember } from './member.js'
import type { SimProcesses } from './processes.js'
import { UnitRun } from './unit-run.js'

const START_MS = 50
const SYNC_MS = 10
/** About two change records, so that faults meet compactions. */
const COMPACT_BYTES = 600
/** The share of writes that make the disk nearly full, and the longest time that it stays so. */
const FULL = { share: 0.001, forMs: 15_000 }

/** These units save no state, so no disk records their fencing tokens. */
const STATELESS: ReadonlySet<string> = new Set(['singleton', 'home-n2'])

/** Relays are not simulated. */
const DIRECT: Reach = { version: 0, isClear: true, distanceOf: () => DISTANCE.direct }

const ignore = () => {}
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

export class SimProcess {
  readonly member: SimulatedMember
  readonly directory: LiveDirectory
  /** The latest `snapshotMissing` event of each unit. */
  readonly missingSnapshots = new Map<string, EventOf<'snapshotMissing'>>()
  readonly authority: Authority
  readonly services: Services
  readonly locks = new LockUser(this)
  private readonly shutdown: ShutdownSequence
  private fullUntilMs = 0
  /** The writes that wait for a hung disk. */
  private readonly hungWrites: (() => void)[] = []

  constructor(
    readonly all: SimProcesses,
    node: SimNode,
    readonly disk: SimulatedDisk,
  ) {
    const { sim } = all
    const member = new SimulatedMember(node, sim, all.network, (uid) => all.byUid.get(uid)?.member)
    this.shutdown = new ShutdownSequence(member.clock, logger)
    const runtime = this.runtimeOf(member)
    this.member = member
    const faults: DiskFaults = { read: async () => {}, sync: (kind) => this.sync(kind) }
    this.services = createServices(runtime, {
      identity: { nodeId: node.nodeId, uid: node.uid },
      clusterName: 'simulation',
      downing: sim.downing,
      detectionMs: () => silenceOf(HEARTBEAT_DEFAULTS),
      disk: hasDisk(all.plan.settings, node) ? disk.mount(faults, 'simulated', ignore) : undefined,
      snapshots: connectStore(this),
      acceptOlderSnapshots: false,
      compactBytesMin: COMPACT_BYTES,
      arbiter: connectArbiter(this),
      failoverAfterMs: all.plan.settings.failoverAfterMs || undefined,
      maxLoopStallMs: all.plan.settings.maxLoopStallMs,
      onCommitted: (record) => all.notify((rule) => rule.committed?.(this, record)),
    })
    this.directory = this.services.directory
    this.authority = this.services.authority
    sim.runner.notePromises()
    void this.services.load().then(() => this.declareUnits())
  }

  get isDiskFull(): boolean {
    return this.all.sim.nowMs < this.fullUntilMs
  }

  diskChanged(): void {
    if (this.hungWrites.length === 0 || this.all.diskFaultOf(this.member.node) === 'diskHang') return
    for (const resume of this.hungWrites.splice(0)) this.member.clock.schedule(0, resume)
  }

  /** Passes a step of the membership machine on to the services. */
  step({ node, inputs, effects, events }: Step): void {
    const { member } = this
    if (this.all.has('exits')) node.atExit ??= () => this.runExitEvent(node)
    for (const input of inputs) {
      if (input.type !== 'dialFailed') continue
      const reason = input.isRefused ? 'refused' : 'timeout'
      member.soon(() =>
        member.emit({ type: 'gated', address: input.address, reason, attempts: 1, retryInMs: 0 }),
      )
    }
    for (const event of events) {
      member.soon(() => member.deliver(event))
      if (event.type === 'memberExited' && event.member.uid === node.uid) member.soon(() => this.exit(node))
    }
    if (!effects.some(({ type }) => type === 'terminate')) return
    member.soon(() => {
      this.services.stop()
      this.shutdown.cancel()
      const { fleet } = this.all
      const reason = node.ended
      const isExpelled = reason === 'downed' || reason === 'quarantined'
      if (reason === 'left' || (isExpelled && !fleet.rejoining.has(node)))
        member.emit({ type: 'closed', reason, detail: '' })
      // A closing process finishes its pending writes.
      if (!fleet.returning.has(node))
        member.clock.schedule(SYNC_MS, () => {
          member.isOver = true
        })
    })
  }

  /** Sleeps for a random time of up to `maxMs`. */
  sleep(maxMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted === true) return resolve()
      const wake = () => {
        timer.cancel()
        signal?.removeEventListener('abort', wake)
        resolve()
      }
      const timer = this.member.clock.schedule(this.all.random() * maxMs, wake)
      signal?.addEventListener('abort', wake)
    })
  }

  private runtimeOf(member: SimulatedMember): ServiceRuntime {
    const { sim, random } = this.all
    // Each incarnation of the process has its own transport.
    const witnessLinksOf = memoized((node: SimNode) =>
      WitnessLinks.of(node.transport, node.links, member.clock),
    )
    return {
      cluster: member,
      reach: DIRECT,
      sizes: this.all.plan.settings,
      clock: member.clock,
      random,
      logger,
      shutdown: this.shutdown,
      formation: formationFacts({
        tracker: () => member.node.machine.formation,
        submit: (input) => sim.command(member.node, input),
        nowMs: () => member.node.clock.nowMs(),
      }),
      affiliationOf: (uid) => member.node.machine.affiliationOf(uid),
      sendAtExit: (topic, bytes) => {
        for (const to of member.state.members) if (to.uid !== member.node.uid) member.send(to, topic, bytes)
      },
      witnessLinks: () => witnessLinksOf(member.node),
      reportedDate: () => member.node.machine.reportedDate(),
      dateMs: () => this.all.fleet.dateOf(member.node),
      flow: new TopicTable().flow,
      setSubscribers: ignore,
      publish: (event) => {
        this.reportToRules(event)
        member.emit(event)
      },
    }
  }

  private reportToRules(event: Parameters<ServiceRuntime['publish']>[0]): void {
    const { all } = this
    if (event.type === 'snapshotMissing') this.missingSnapshots.set(event.unit, event)
    if (event.type === 'unitFailed' && event.error instanceof TypeError) all.sim.runner.fail(event.error)
    if (event.type === 'unitStopped' && event.reason === 'fenced')
      all.notify((rule) => rule.aborted?.(this.member.node, event.unit))
    if (event.type !== 'leaseExpired') return
    for (const run of all.runs) if (run.process === this) run.isRevoked = true
    if (event.cause === 'expired') all.notify((rule) => rule.leaseExpired?.(this))
  }

  private declareUnits(): void {
    const { nodeId, uid, address } = this.member.node
    this.member.emit({ type: 'listening', self: { nodeId, uid, address }, transport: 'memory' })
    const offers = this.all.offersUnits({ nodeId }) ? this.all.offersOf({ nodeId }) : []
    for (const offer of offers)
      this.services.units.offer(offer, {
        isPersisted: this.services.snapshots !== undefined && !STATELESS.has(offer.group),
        intervalMs: UNIT_LIMITS.snapshotIntervalMs,
        start: async (context, snapshot, keep) => {
          const run = new UnitRun(this, context, snapshot, keep)
          await this.sleep(START_MS)
          return run.begin()
        },
      })
    if (this.all.has('locks')) this.locks.start()
  }

  /**
   * Simulates one disk sync, under the plan's disk faults and random periods in which the disk is nearly
   * full, and refuses only snapshots. A process that is killed first never wakes, so its write is lost. Synced
   * data is never damaged.
   */
  private async sync(kind: WriteKind): Promise<string | undefined> {
    const { sim, plan, random, diskFaultOf } = this.all
    const { node } = this.member
    if (this.all.chance(FULL.share))
      this.fullUntilMs = Math.min(plan.faultsMs, sim.nowMs + random() * FULL.forMs)
    const isNearlyFull = this.isDiskFull
    node.beforeSync?.()
    await this.sleep(SYNC_MS)
    while (diskFaultOf(node) === 'diskHang')
      await new Promise<void>((resume) => void this.hungWrites.push(resume))
    const isFull = diskFaultOf(node) === 'diskFull' || (isNearlyFull && kind === 'snapshot')
    return isFull ? 'the disk is full' : undefined
  }

  private runExitEvent({ frozen, ended }: SimNode): void {
    if (frozen || ended !== undefined) return
    this.services.exit()
    this.all.sim.runner.notePromises()
  }

  private exit(node: SimNode): void {
    void this.shutdown.run(RUNTIME_LIMITS.shutdownTimeoutMs).then(() =>
      this.member.soon(() => {
        if (node.ended === undefined) this.all.sim.command(node, { type: 'exitReady' })
      }),
    )
  }
}

// Connects a simulated process to the arbiter and the shared snapshot store, under the plan's access faults.

function connectArbiter(process: SimProcess): Arbiter | undefined {
  return process.all.arbiter?.connect(roundTripsTo(process, 'arbiter'))
}

function connectStore(process: SimProcess): SnapshotStore | undefined {
  const { plan, objects } = process.all
  if (!plan.settings.sharedStore) return undefined
  const roundTrip = roundTripsTo(process, 'store')
  const store: ObjectStore = {
    get: (key) => roundTrip(() => objects.get(key)),
    put: (key, bytes, { ifMatch, ifNoneMatch }) =>
      roundTrip(() => {
        const etag = objects.get(key)?.etag
        if ((ifMatch ?? ifNoneMatch) !== undefined && ifMatch !== etag) return false
        objects.set(key, { bytes, etag: `${Number(etag ?? 0) + 1}` })
        return true
      }),
    delete: (key) => roundTrip(() => void objects.delete(key)),
  }
  return new FencedStore(new ObjectBackend(store, ''), () => {})
}

function roundTripsTo(process: SimProcess, server: 'arbiter' | 'store') {
  return async <T>(operation: () => T): Promise<T> => {
    await travel(process, server)
    const result = operation()
    await travel(process, server)
    return result
  }
}

/** Carries a request or a response, so a write can take effect although it fails. */
async function travel(process: SimProcess, to: 'arbiter' | 'store'): Promise<void> {
  const { all, member } = process
  await process.sleep(all.plan.settings.latencyMaxMs)
  const faults = all.accessFaultsOf(member.node)
  if (faults.includes(`${to}Refuses`)) throw new Error('connection refused')
  if (!faults.includes(`${to}Silent`)) return
  await new Promise<void>((resolve) => member.clock.schedule(SNAPSHOT_LIMITS.storeTimeoutMs, resolve))
  throw new Error('timed out')
}

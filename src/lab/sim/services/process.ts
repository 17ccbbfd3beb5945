/** Units on simulated nodes. Each process has the directory, the snapshots and the units of a live node, put together as there. */

import type { EventOf } from '../../../cluster/events/events.js'
import { ExitTasks } from '../../../cluster/lifecycle/exit-tasks.js'
import { SHELL_LIMITS } from '../../../cluster/limits.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { formationFacts } from '../../../core/founding/formation-facts.js'
import type { Uid } from '../../../core/model/address.js'
import { Authority } from '../../../services/authority/authority.js'
import { LiveDirectory } from '../../../services/directory/live-directory.js'
import { copiedSnapshots } from '../../../services/snapshots/copied-snapshots.js'
import type { Offer } from '../../../services/units/allocation/offer.js'
import { marginsOf } from '../../../services/units/lease-view.js'
import { WORK_LIMITS } from '../../../services/units/limits.js'
import { LiveWork } from '../../../services/units/unit-service.js'
import { createRandom, type Random } from '../../../time/random.js'
import type { SimulatedFleet } from '../fleet.js'
import type { Plan } from '../plan/plan.js'
import type { Step } from '../rules/rule.js'
import type { SimNode, Simulation } from '../simulation.js'
import { OpenDisk, SimulatedDisk } from './disk.js'
import { SimulatedMember } from './member.js'
import { type FaultOf, SimulatedPost } from './network.js'
import { Shift } from './unit-run.js'

/** So that units draw nothing of what the rest of the run draws. */
const SALT = 0x0117
const START_MS = 50
const SYNC_MS = 10
/** After so many of its writes a disk is full, for up to so long. */
const FULL = { share: 0.001, forMs: 15_000 }

/** No disk knows their fences. */
const UNKEPT: ReadonlySet<string> = new Set(['singleton', 'home-n2'])

const ignore = () => {}
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** What they throw ends the run. */
export interface ShiftWatcher {
  begins(shift: Shift): void
  /** It was told that its state is kept. */
  keeps(shift: Shift): void
}

/** One process. */
export class Workshop {
  readonly member: SimulatedMember
  readonly directory: LiveDirectory
  /** What it has said last of each unit whose snapshot was missing. */
  readonly missed = new Map<string, EventOf<'snapshotMissing'>>()
  readonly authority: Authority
  private readonly work: LiveWork
  private readonly open: OpenDisk
  private fullUntilMs = 0

  constructor(
    readonly all: Workshops,
    node: SimNode,
    readonly disk: SimulatedDisk,
  ) {
    const { sim, random } = all
    const member = new SimulatedMember(node, sim, all.post, (uid) => all.byUid.get(uid)?.member)
    const runtime: ServiceRuntime = {
      // As much of it as these services use.
      cluster: member as unknown as ServiceRuntime['cluster'],
      clock: member.clock,
      random,
      logger,
      formation: formationFacts({
        tracker: () => member.node.machine.formation,
        submit: (input) => sim.command(member.node, input),
        nowMs: () => member.node.clock.nowMs(),
        explicitFoundAloneAfterMs: node.machine.formation.explicitFoundAloneAfterMs,
      }),
      affiliationOf: (uid) => member.node.machine.affiliationOf(uid),
      toldDate: () => member.node.machine.toldDate(),
      publish: (event) => {
        if (event.type === 'snapshotMissing') this.missed.set(event.unit, event)
        if (event.type === 'unitFailed' && event.error instanceof TypeError) sim.pace.fail(event.error)
      },
    }
    const { downing } = sim
    const self = { cluster: 'simulation', nodeId: node.nodeId, uid: node.uid }
    this.member = member
    this.open = new OpenDisk(disk, () => this.sync())
    const directory = new LiveDirectory(runtime, self, this.open)
    const storage = all.plan.settings.dataDir === 'kept' ? this.open : undefined
    const detectionMs = () => 3500
    const authority = new Authority({
      runtime,
      directory,
      clusterName: self.cluster,
      downing,
      storage,
      detectionMs,
    })
    this.authority = authority
    const snapshots = copiedSnapshots(runtime, directory, {
      disk: this.open,
      storage: this.open,
      downing,
      authority,
      acceptOlder: false,
    })
    const { handOver, isKeptAt } = snapshots
    this.directory = directory
    this.work = new LiveWork(
      {
        runtime,
        directory,
        disk: this.open.part('units'),
        snapshots,
        handOver,
        isKeptAt,
        authority,
        ...marginsOf(downing),
      },
      self,
    )
    sim.pace.notePromises()
    void directory
      .load()
      .then(() => Promise.all([authority.load(), this.work.load()]))
      .then(() => this.offer())
  }

  tell({ node, inputs, effects, events }: Step): void {
    const { member } = this
    for (const input of inputs) {
      if (input.type !== 'dialFailed') continue
      const reason = input.isRefused ? 'refused' : 'timeout'
      member.soon(() => member.emit({ type: 'gated', address: input.address, reason }))
    }
    for (const event of events) {
      member.soon(() => member.hear(event))
      if (event.type === 'memberExited' && event.member.uid === node.uid) member.soon(() => this.exit(node))
    }
    if (!effects.some(({ type }) => type === 'terminate')) return
    member.soon(() => {
      void this.work.stop()
      this.authority.stop()
      member.isOver = !this.all.fleet().returning.has(node)
    })
  }

  /** For some time up to this. */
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

  private offer(): void {
    this.member.emit({ type: 'listening' })
    for (const offer of this.all.offersOf(this.member.node))
      this.work.offer(offer, {
        isKept: !UNKEPT.has(offer.group),
        intervalMs: WORK_LIMITS.snapshotIntervalMs,
        start: async (context, snapshot, keep) => {
          const shift = new Shift(this, context, snapshot, keep)
          await this.sleep(START_MS)
          return shift.begin()
        },
      })
  }

  private sync(): Promise<void> {
    const { sim, plan, random } = this.all
    if (this.all.strikes(FULL.share))
      this.fullUntilMs = Math.min(plan.faultsMs, sim.nowMs + random() * FULL.forMs)
    this.open.fault = sim.nowMs < this.fullUntilMs ? 'the disk is full' : undefined
    return this.sleep(SYNC_MS)
  }

  private exit(node: SimNode): void {
    const tasks = new ExitTasks(this.member.clock, logger)
    for (const task of this.member.exitTasks) tasks.add(task)
    tasks.run(SHELL_LIMITS.exitTasksTimeoutMs, () =>
      this.member.soon(() => {
        if (node.ended === undefined) this.all.sim.command(node, { type: 'exitReady' })
      }),
    )
  }
}

export class Workshops {
  /** By each incarnation that they have had. */
  readonly byUid = new Map<Uid, Workshop>()
  readonly shifts: Shift[] = []
  /** All that compute, also while they are being stopped. */
  readonly running = new Set<Shift>()
  readonly watchers: ShiftWatcher[] = []
  readonly random: Random
  readonly post: SimulatedPost

  constructor(
    readonly sim: Simulation,
    readonly plan: Plan,
    readonly fleet: () => SimulatedFleet,
    faultOf: FaultOf,
  ) {
    this.random = createRandom(plan.seed ^ SALT)
    this.post = new SimulatedPost(sim, plan.settings, faultOf, this.random)
  }

  /** One singleton, the shards of one group, and a unit of each of the first nodes, for which all others stand by. */
  offersOf({ nodeId }: SimNode): readonly Offer[] {
    const { shards } = this.plan.settings
    const homes = ['n1', 'n2'].map((home): Offer => {
      const standBy = home === nodeId ? undefined : { afterMs: 1000, handsBack: true }
      return { group: `home-${home}`, placement: 'home', shards: 0, standBy }
    })
    return [
      { group: 'singleton', placement: 'oldest', shards: 0, standBy: undefined },
      { group: 'shards', placement: 'spread', shards, standBy: undefined },
      ...homes,
    ]
  }

  step(step: Step): void {
    const { node } = step
    const known = this.byUid.get(node.uid)
    if (known !== undefined) return known.tell(step)
    // Its host knows it when it has been started.
    this.sim.clock.schedule(0, () => {
      const shop = this.byUid.get(node.uid) ?? this.shopFor(node)
      this.byUid.set(node.uid, shop)
      shop.tell(step)
    })
  }

  /** Those of the members that a node sees. */
  around({ state }: SimNode): readonly Workshop[] {
    return state.members.flatMap(({ uid }) => this.byUid.get(uid) ?? [])
  }

  /** So often, as long as there are faults. */
  strikes(share: number): boolean {
    return this.random() < share && this.sim.nowMs < this.plan.faultsMs
  }

  tell(what: keyof ShiftWatcher, shift: Shift): void {
    try {
      for (const watcher of this.watchers) watcher[what](shift)
    } catch (error) {
      this.sim.pace.fail(error)
    }
  }

  private shopFor(node: SimNode): Workshop {
    const fleet = this.fleet()
    const lives = fleet.posts.find((post) => post.lives.includes(node))?.lives ?? []
    const last = this.byUid.get(lives[lives.indexOf(node) - 1]?.uid ?? '')
    if (last === undefined) return new Workshop(this, node, new SimulatedDisk())
    if (fleet.startOf(node)?.isComeback === true) {
      last.member.moveTo(node)
      return last
    }
    last.member.isOver = true
    return new Workshop(this, node, this.plan.settings.dataDir === 'kept' ? last.disk : new SimulatedDisk())
  }
}

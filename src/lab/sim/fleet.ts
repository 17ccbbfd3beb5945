/**
 * Simulates the hosts of a plan. Each has a disk, a wall clock and a process manager that restarts its node.
 * Within a process, the live node's `NodeLifecycle` decides what is remembered and whether the node rejoins.
 */

import { type Address, makeUid, startOf, type Uid } from '../../base/address.js'
import { createRandom, type Random, randomInteger } from '../../base/time/random.js'
import type { StoredMember } from '../../cluster/founding/last-members.js'
import { NodeLifecycle } from '../../cluster/lifecycle/node-lifecycle.js'
import type { Rejoin } from '../../cluster/lifecycle/rejoin-policy.js'
import type { Effect } from '../../membership/model/machine-io.js'
import { KnownAddresses } from './known-addresses.js'
import { hasDisk, type Plan } from './plan/plan.js'
import { EPOCH_MS, FAREWELL_MS, type SimNode, type Simulation } from './simulation.js'

/** The host of nodes that restart at a new address, and of duplicates. */
const OTHER_HOST = '10.0.0.2'
const MOVED_PORT = 8000
const FIRST_PORT = 7000
/** Gives the hosts a random stream of their own. */
const SALT = 0x0457
/** Spreads the uids of nodes that must exceed the same uid. */
const SPREAD_MS = 65_535
/** The time in which a process closes the sockets of its previous incarnation. */
const CLOSED_MS = FAREWELL_MS + 10

export type Ending = Extract<Effect, { readonly type: 'terminate' }>

interface Host {
  readonly nodeId: string
  readonly seeds: readonly Address[]
  /** How far its wall clock is ahead. */
  aheadMs: number
  /** All incarnations of its node, the newest last. */
  readonly lives: SimNode[]
  /** The contents of `last-members.json`. */
  stored: readonly StoredMember[]
  /** Belongs to the current process. */
  lifecycle?: NodeLifecycle
}

/** The current state of one node of the plan. */
export interface Post {
  /** The newest incarnation. */
  readonly node: SimNode
  readonly lives: readonly SimNode[]
  /** It runs, or is about to be started again. */
  readonly isPresent: boolean
}

/** How an incarnation began. */
export interface Start {
  readonly startedMs: number
  /** It rejoined within the same process. */
  readonly isComeback: boolean
}

export class SimulatedFleet {
  private readonly hosts = new Map<number, Host>()
  private readonly random: Random
  private addressesAssigned = 0
  private readonly starts = new Map<SimNode, Start>()
  /** The start in progress. A sole seed founds its cluster before it is entered in `starts`. */
  private startInProgress: Start | undefined
  readonly knownAddresses = new KnownAddresses()
  /** Ended, and about to be started again. */
  readonly returning = new Set<SimNode>()
  /** Ended incarnations whose process stays open, because it rejoins. */
  readonly rejoining = new WeakSet<SimNode>()

  constructor(
    private readonly sim: Simulation,
    private readonly plan: Plan,
    /** Called after each start. */
    private readonly started: () => void,
  ) {
    this.random = createRandom(plan.seed ^ SALT)
  }

  get posts(): readonly Post[] {
    return [...this.hosts.values()].flatMap(({ lives }) => {
      const node = lives.at(-1)
      if (node === undefined) return []
      return [{ node, lives, isPresent: node.ended === undefined || this.returning.has(node) }]
    })
  }

  startOf(node: SimNode): Start | undefined {
    return this.starts.get(node) ?? this.startInProgress
  }

  /**
   * Whether the node may form a cluster. Only a seed or a former member may (F2 in docs/internals/rules.md).
   */
  mayFound(node: SimNode): boolean {
    const host = this.hostOf(node)
    if (host === undefined) return false
    return host.stored.some(({ nodeId }) => nodeId !== '') || this.sim.isSeed(node)
  }

  /** The newest incarnation of each of these. */
  newest(numbers: readonly number[]): readonly SimNode[] {
    return numbers.flatMap((number) => this.hosts.get(number)?.lives.at(-1) ?? [])
  }

  /** All incarnations. */
  livesOf(numbers: readonly number[]): readonly SimNode[] {
    return numbers.flatMap((number) => this.hosts.get(number)?.lives ?? [])
  }

  /** The first start of a node of the plan. */
  start(number: number): void {
    if (this.hosts.has(number)) return
    const nodeId = `n${number}`
    const address = { host: this.sim.seeds[0]?.host ?? '', port: FIRST_PORT + number - 1 }
    const errorMs = this.plan.settings.clockErrorMaxMs
    const host: Host = {
      nodeId,
      seeds: this.seedsOf(address),
      aheadMs: errorMs === 0 ? 0 : randomInteger(this.random, -errorMs, errorMs),
      stored: [],
      lives: [],
    }
    this.hosts.set(number, host)
    this.startIncarnation(host, address)
  }

  /** Starts a second process with an existing nodeId. It is never restarted. */
  startCopy(nodeId: string): void {
    const uid = makeUid(Math.floor(EPOCH_MS + this.sim.nowMs), randomInteger(this.random, 0, 2 ** 22 - 1))
    this.knownAddresses.learn(this.sim.start({ nodeId, ...this.nextAddress(), uid }), this.sim.seeds)
    this.started()
  }

  /** Cancels a pending restart or rejoin. */
  killed(node: SimNode): void {
    this.returning.delete(node)
  }

  /** Starts a new process on the node's host. */
  startAgain(node: SimNode, isElsewhere: boolean, losesDisk = false): void {
    const host = this.hostOf(node)
    // It has been restarted already, or was a duplicate.
    if (host?.lives.at(-1) !== node) return
    if (losesDisk || this.plan.settings.dataDir !== 'kept' || !hasDisk(this.plan.settings, host))
      host.stored = []
    this.startIncarnation(host, isElsewhere ? this.nextAddress() : node.address)
  }

  /** The wall clock of the node's host. */
  dateOf(node: SimNode): number {
    return Math.floor(EPOCH_MS + this.sim.nowMs + (this.hostOf(node)?.aheadMs ?? 0))
  }

  /** Shifts the wall clock of the node's host. */
  setDate(node: SimNode, byMs: number): void {
    const host = this.hostOf(node)
    if (host !== undefined) host.aheadMs += byMs
  }

  /** An incarnation ends in the current step. Schedules its rejoin or process restart, if any. */
  ending(node: SimNode, ending: Ending): void {
    const host = this.hostOf(node)
    const rejoinPlan = host?.lifecycle?.ended(ending)
    if (host === undefined || ending.reason === 'left') return
    const { restartAfterMs } = this.plan.settings
    if (rejoinPlan === undefined && restartAfterMs === 0) return
    this.returning.add(node)
    if (rejoinPlan !== undefined) this.rejoining.add(node)
    const delayMs = rejoinPlan === undefined ? restartAfterMs : CLOSED_MS + rejoinPlan.delayMs
    this.sim.clock.schedule(delayMs, () => {
      if (!this.returning.delete(node)) return
      // A duplicate holds the nodeId, so retrying is pointless.
      if (ending.reason === 'joinRefused' && this.isHeldByDuplicate(host)) return
      if (rejoinPlan === undefined) return this.startAgain(node, false)
      if (host.lives.at(-1) !== node) return
      this.startIncarnation(host, node.address, rejoinPlan)
    })
  }

  private startProcess(host: Host): NodeLifecycle {
    const { minMembers, rejoin } = this.plan.settings
    const write = (stored: readonly StoredMember[]) => {
      // A write that was still pending is lost with its process.
      if (host.lifecycle === lifecycle && host.lives.at(-1)?.ended !== 'crashed') host.stored = stored
    }
    const lifecycle = new NodeLifecycle(
      { seeds: host.seeds, minMembers, rejoin },
      { clock: this.sim.clock, random: this.random, store: { write }, state: () => host.lives.at(-1)?.state },
    )
    lifecycle.memory.restore(host.stored)
    return lifecycle
  }

  private startIncarnation(host: Host, address: Address, rejoinPlan?: Rejoin): void {
    if (rejoinPlan === undefined || host.lifecycle === undefined) host.lifecycle = this.startProcess(host)
    const { nodeId } = host
    const { inherited } = host.lifecycle
    const settings = { ...inherited, seeds: [...inherited.clusterAt, ...host.seeds] }
    const uid = this.drawUid(host, rejoinPlan)
    const contactAddresses = [...settings.seeds, ...inherited.lastMembers.map(({ address }) => address)]
    this.startInProgress = { startedMs: this.sim.nowMs, isComeback: rejoinPlan !== undefined }
    const node = this.sim.start({ nodeId, ...address, uid, settings })
    this.knownAddresses.learn(node, contactAddresses)
    this.starts.set(node, this.startInProgress)
    host.lives.push(node)
    this.noteMembers(node)
    this.started()
  }

  /**
   * Like a live node: from the wall clock, and on a rejoin also above the previous uid and any uid named in a
   * refusal.
   */
  private drawUid({ aheadMs, lives }: Host, rejoinPlan: Rejoin | undefined): Uid {
    const clockMs = Math.floor(EPOCH_MS + this.sim.nowMs + aheadMs)
    const above = rejoinPlan?.above
    const earliestMs = above === undefined ? 0 : startOf(above) + 1 + randomInteger(this.random, 0, SPREAD_MS)
    const last = rejoinPlan === undefined ? undefined : lives.at(-1)?.uid
    return makeUid(Math.max(clockMs, earliestMs), randomInteger(this.random, 0, 2 ** 22 - 1), last)
  }

  /** Call this when the node's view of the members has changed. */
  noteMembers(node: SimNode): void {
    const host = this.hostOf(node)
    if (host?.lives.at(-1) !== node) return
    host.lifecycle?.membersChanged()
    if (node.state.self.status !== 'joining') host.lifecycle?.entered()
  }

  private isHeldByDuplicate({ nodeId, lives }: Host): boolean {
    return this.sim.running.some((node) => node.nodeId === nodeId && !lives.includes(node))
  }

  private hostOf(node: SimNode): Host | undefined {
    return [...this.hosts.values()].find(({ lives }) => lives.includes(node))
  }

  private seedsOf(self: Address): readonly Address[] {
    const { seeds } = this.sim
    const { seedOrder } = this.plan.settings
    if (seedOrder === 'same') return seeds
    if (seedOrder === 'ownFirst')
      return seeds.toSorted((a, b) => Number(b.port === self.port) - Number(a.port === self.port))
    return seeds
      .map((seed) => ({ seed, place: this.random() }))
      .sort((a, b) => a.place - b.place)
      .map(({ seed }) => seed)
  }

  private nextAddress(): Address {
    this.addressesAssigned += 1
    return { host: OTHER_HOST, port: MOVED_PORT + this.addressesAssigned }
  }
}

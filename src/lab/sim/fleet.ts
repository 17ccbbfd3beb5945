/**
 * The nodes of a plan as processes on hosts. A host has a disk, a wall clock, and a supervisor that starts again what has ended; what a
 * node does by itself when its membership is over it does as the live shell.
 */

import type { StoredMember } from '../../cluster/founding/last-members.js'
import { NodeLifecycle } from '../../cluster/lifecycle/node-lifecycle.js'
import type { Comeback } from '../../cluster/lifecycle/rejoin-policy.js'
import { type Address, makeUid, sameAddress, startOf, type Uid } from '../../core/model/address.js'
import type { Effect } from '../../core/model/machine-io.js'
import { createRandom, type Random, randomInteger } from '../../time/random.js'
import { Acquaintance } from './known-addresses.js'
import type { Plan } from './plan/plan.js'
import { EPOCH_MS, FAREWELL_MS, type SimNode, type Simulation } from './simulation.js'

/** Of nodes that come back elsewhere, and of copies. */
const OTHER_HOST = '10.0.0.2'
const MOVED_PORT = 8000
const FIRST_PORT = 7000
/** So that hosts draw nothing of what the rest of the run draws. */
const SALT = 0x0457
/** Two that are told the same uid to be above do not often draw the same start. */
const SPREAD_MS = 65_535
/** A process that takes up a new incarnation has closed the sockets of the last one. */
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

/** One node of the plan, as it stands. */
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
  /** In the process of the one before. */
  readonly isComeback: boolean
}

export class SimulatedFleet {
  private readonly hosts = new Map<number, Host>()
  private readonly random: Random
  private moved = 0
  private readonly starts = new Map<SimNode, Start>()
  /** Of whoever is being started: a node that has nobody to ask founds a cluster before that is over. */
  private latest: Start | undefined
  readonly acquaintance = new Acquaintance()
  /** Ended, and about to be started again. */
  readonly returning = new Set<SimNode>()

  constructor(
    private readonly sim: Simulation,
    private readonly plan: Plan,
    /** Somebody has been started. */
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
    return this.starts.get(node) ?? this.latest
  }

  /** It founds a cluster if there is none: a seed, or somebody who remembers one. */
  mayFound(node: SimNode): boolean {
    const host = this.hostOf(node)
    if (host === undefined) return false
    return (
      host.stored.some(({ nodeId }) => nodeId !== '') ||
      this.sim.seeds.some((seed) => sameAddress(seed, node.address))
    )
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
    this.run(host, address)
  }

  /** Somebody starts a second process with the nodeId of another. No supervisor looks after it. */
  startCopy(nodeId: string): void {
    const uid = makeUid(Math.floor(EPOCH_MS + this.sim.nowMs), randomInteger(this.random, 0, 2 ** 22 - 1))
    this.acquaintance.learn(this.sim.start({ nodeId, ...this.nextAddress(), uid }), this.sim.seeds)
    this.started()
  }

  /** It stays down until it is started again, also where it was about to come back. */
  killed(node: SimNode): void {
    this.returning.delete(node)
  }

  /** After a crash, by whoever looks after it. */
  startAgain(node: SimNode, isElsewhere: boolean, losesDisk = false): void {
    const host = this.hostOf(node)
    // Somebody else has started it again already, or it was a copy that nobody is to have.
    if (host?.lives.at(-1) !== node) return
    if (losesDisk || this.plan.settings.dataDir === 'lost') host.stored = []
    this.run(host, isElsewhere ? this.nextAddress() : node.address)
  }

  /** The date of its host is set. */
  setDate(node: SimNode, byMs: number): void {
    const host = this.hostOf(node)
    if (host !== undefined) host.aheadMs += byMs
  }

  /** A membership ends with the step under way: its process goes on as another incarnation, or ends and is started again. */
  ending(node: SimNode, ending: Ending): void {
    const host = this.hostOf(node)
    const comeback = host?.lifecycle?.ended(ending)
    if (host === undefined || ending.reason === 'left') return
    const { restartAfterMs } = this.plan.settings
    if (comeback === undefined && restartAfterMs === 0) return
    this.returning.add(node)
    const delayMs = comeback === undefined ? restartAfterMs : CLOSED_MS + comeback.delayMs
    this.sim.clock.schedule(delayMs, () => {
      if (!this.returning.delete(node)) return
      // Two processes have its nodeId, and the other one its place: nobody goes on trying.
      if (ending.reason === 'joinRefused' && this.isHeldByCopy(host)) return
      if (comeback === undefined) return this.startAgain(node, false)
      if (host.lives.at(-1) !== node) return
      this.run(host, node.address, comeback)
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

  private run(host: Host, address: Address, comeback?: Comeback): void {
    if (comeback === undefined || host.lifecycle === undefined) host.lifecycle = this.startProcess(host)
    const { nodeId } = host
    const { inherited } = host.lifecycle
    const settings = { ...inherited, seeds: [...inherited.clusterAt, ...host.seeds] }
    const uid = this.drawUid(host, comeback)
    const asks = [...settings.seeds, ...inherited.lastMembers.map(({ address }) => address)]
    this.latest = { startedMs: this.sim.nowMs, isComeback: comeback !== undefined }
    const node = this.sim.start({ nodeId, ...address, uid, settings })
    this.acquaintance.learn(node, asks)
    this.starts.set(node, this.latest)
    host.lives.push(node)
    this.noteMembers(node)
    this.started()
  }

  /** As the live shell draws it: by the wall clock, and above what it was refused for, and its last one. */
  private drawUid({ aheadMs, lives }: Host, comeback: Comeback | undefined): Uid {
    const clockMs = Math.floor(EPOCH_MS + this.sim.nowMs + aheadMs + (comeback?.aheadMs ?? 0))
    const above = comeback?.above
    const toldMs = above === undefined ? 0 : startOf(above) + 1 + randomInteger(this.random, 0, SPREAD_MS)
    const last = comeback === undefined ? undefined : lives.at(-1)?.uid
    return makeUid(Math.max(clockMs, toldMs), randomInteger(this.random, 0, 2 ** 22 - 1), last)
  }

  /** The members that it sees have changed: it writes them down while it is one of them. */
  noteMembers(node: SimNode): void {
    const host = this.hostOf(node)
    if (host?.lives.at(-1) !== node) return
    host.lifecycle?.membersChanged()
    if (node.state.self.status !== 'joining') host.lifecycle?.entered()
  }

  private isHeldByCopy({ nodeId, lives }: Host): boolean {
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
    this.moved += 1
    return { host: OTHER_HOST, port: MOVED_PORT + this.moved }
  }
}

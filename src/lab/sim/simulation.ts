/**
 * A deterministic cluster: production machines, codec and driver over the memory transport, on one virtual clock.
 * One seed decides everything. Faults are injected between events; every event of every node is checked.
 */

import { Driver, type MessageCodec } from '../../cluster/lifecycle/driver.js'
import { keepMajority } from '../../core/downing/strategies/keep-majority.js'
import type { DowningStrategy } from '../../core/downing/strategy.js'
import { type Address, makeUid, type Uid } from '../../core/model/address.js'
import type { Input, LeaseAnswer } from '../../core/model/machine-io.js'
import type { ClusterEvent } from '../../core/model/model.js'
import { MACHINE_DEFAULTS, type MachineSettings } from '../../core/model/settings.js'
import type { ShellClock } from '../../time/clock.js'
import { createRandom, forkRandom, type Random } from '../../time/random.js'
import { VirtualClock } from '../../time/virtual-clock.js'
import { DIAL_DEFAULTS, HEARTBEAT_DEFAULTS } from '../../transport/defaults.js'
import { type EngineKind, MemoryNetwork } from '../../transport/memory/memory-network.js'
import type { End, FlapTimes, LatencyRange, WayOptions } from '../../transport/memory/ways.js'
import { nativeAvailable } from '../../transport/native/load.js'
import type { HeartbeatOptions } from '../../transport/transport.js'
import { decodeMessage, encodeMessage } from '../../wire/messages.js'
import { PlayedFormation } from './formed.js'
import { SimulatedLease, type SimulatedLeaseOptions } from './lease.js'
import { NodeClock } from './node-clock.js'
import { Pace } from './pace.js'
import { References } from './references.js'
import { EventsTellAll } from './rules/events.js'
import { OneHolder, QuarantineHolds, RemovedStaysOut, StatusOnlyRises } from './rules/lifecycle.js'
import type { Rule } from './rules/rule.js'
import { SimNode } from './sim-node.js'
import { WatchedMachine, type Watcher } from './watched-machine.js'
import { addWork, noWork, type WorkCounts } from './work-counts.js'

export { SimNode }

export interface SimulationOptions {
  readonly seed: number
  /** What runs the nodes' control links. Default 'native', the live node's own C++, where the addon loads, else 'typescript'. */
  readonly engine?: EngineKind
  readonly latency?: LatencyRange
  /** Each node's clock runs off the true time by up to so many parts in a million, either way. Default 0. */
  readonly driftPpmMax?: number
  readonly downing?: DowningStrategy
  readonly settings?: Partial<MachineSettings>
  /** Of each node; before those of the simulation. */
  readonly settingsOf?: (nodeId: string) => Partial<MachineSettings>
  /** It shares clock and network with that one, and has its nodes on another `host`. */
  readonly beside?: Simulation
  readonly host?: string
  /** So many of the first ports are asked for admission. Default 3. */
  readonly seeds?: number
  /** Besides the defaults. */
  readonly heartbeat?: Partial<HeartbeatOptions>
  readonly lease?: SimulatedLeaseOptions
  /** What wall clocks show when virtual time begins; uids tell of it. Default: a moment of 2023, so that runs repeat themselves. */
  readonly epochMs?: number
  /** False: no rule is asked, no invariant checked and no step counted, which takes a look at all members each time. Default true. */
  readonly watched?: boolean
  /** False: messages are handed over without being encoded, which tells the network nothing of their size. Default true. */
  readonly encoded?: boolean
  /** Told of every event; `SimNode.events` then stays empty, which would take more memory than all else in a large cluster. */
  readonly listener?: (node: SimNode, event: ClusterEvent) => void
}

export interface NodeOptions {
  readonly nodeId?: string
  readonly host?: string
  /** Default: 7000 + the number of nodes started so far. */
  readonly port?: number
  /** Default: by a clock that is right, and above all others. */
  readonly uid?: Uid
  readonly roles?: readonly string[]
  /** Of this node only; before those of the simulation. */
  readonly settings?: Partial<MachineSettings>
  /** Default: the simulation's. Both engines speak one protocol. */
  readonly engine?: EngineKind
  /** How much faster than the true time its clock runs, in parts in a million. Default: drawn within `driftPpmMax`. */
  readonly driftPpm?: number
}

/** One end of a link; `any` stands for every node. */
export type SimEnd = SimNode | 'any'

export const EPOCH_MS = 1_700_000_000_000
const HOST = '10.0.0.1'
const FIRST_PORT = 7000
/** Who founds the cluster. */
export const FIRST_SEED: Address = { host: HOST, port: FIRST_PORT }
/** As in the live node: what was said last may still leave. */
export const FAREWELL_MS = 300

export class Simulation {
  /** Part of a run's name: a seed repeats itself on the same engine only. */
  readonly engine: EngineKind
  readonly clock: VirtualClock
  readonly pace: Pace
  readonly network: MemoryNetwork
  readonly nodes: SimNode[] = []
  /** Where nodes ask for admission. */
  readonly seeds: readonly Address[]
  /** Asked after every step of every machine. More may be added before the first node starts. */
  readonly rules: Rule[] = [
    new StatusOnlyRises(),
    new RemovedStaysOut(),
    new QuarantineHolds(),
    new OneHolder(),
    new EventsTellAll(),
  ]
  /** Steps of all machines so far. */
  steps = 0
  readonly lease: SimulatedLease
  readonly random: Random
  private readonly options: SimulationOptions
  private readonly codec: MessageCodec
  private lastUid: Uid | undefined

  constructor(options: SimulationOptions) {
    this.options = options
    this.clock = options.beside?.clock ?? new VirtualClock()
    this.pace = new Pace(this.clock)
    const { seeds = 3, host = HOST } = options
    this.seeds = Array.from({ length: seeds }, (_, i) => ({ host, port: FIRST_PORT + i }))
    this.engine = options.engine ?? (nativeAvailable() ? 'native' : 'typescript')
    this.codec =
      options.encoded === false ? new References() : { encode: encodeMessage, decode: decodeMessage }
    this.random = createRandom(options.seed)
    this.lease = new SimulatedLease(options.lease)
    this.network =
      options.beside?.network ??
      new MemoryNetwork({
        clock: this.clock,
        seed: options.seed,
        engine: this.engine,
        ...(options.latency === undefined ? {} : { latency: options.latency }),
      })
  }

  get downing(): DowningStrategy {
    return this.options.downing ?? keepMajority({ stableAfterMs: 5000 })
  }

  get nowMs(): number {
    return this.clock.nowMs()
  }

  /** The total over all incarnations. */
  get work(): WorkCounts {
    return this.nodes.reduce((sum, { machine }) => addWork(sum, machine.work), noWork())
  }

  /** Nodes whose membership has not ended. */
  get running(): SimNode[] {
    return this.nodes.filter((n) => n.ended === undefined)
  }

  /** Starts a node; the first ports are the seeds. */
  start(options: NodeOptions = {}): SimNode {
    const node = this.create(options)
    this.command(node, { type: 'join' })
    return node
  }

  /**
   * Starts at least three nodes that are a cluster already. It takes some virtual time, 2 ms a node; links open afterwards, and what the
   * nodes have told until then is not among their events.
   */
  startFormed(count: number): SimNode[] {
    const nodes = Array.from({ length: count }, () => this.create({}))
    const actors = nodes.map((node) => ({ self: node, machine: node.machine, roles: [] }))
    const formation = new PlayedFormation(actors, this.nowMs)
    // Clocks that run slow must have got there, too.
    this.runFor(formation.endMs - this.nowMs + 1)
    for (const node of nodes) {
      for (const [uid, address] of formation.watchesOf(node.uid)) node.transport.watch(uid, address)
      this.command(node, { type: 'deadline' })
    }
    return nodes
  }

  /** A node that listens, and has not been told to join. */
  private create(options: NodeOptions): SimNode {
    const port = options.port ?? FIRST_PORT + this.nodes.length
    const address = { host: options.host ?? this.options.host ?? HOST, port }
    const nodeId = options.nodeId ?? `n${this.nodes.length + 1}`
    const { epochMs = EPOCH_MS } = this.options
    const startedMs = epochMs + Math.floor(this.nowMs)
    const uid = options.uid ?? makeUid(startedMs, Math.floor(this.random() * 2 ** 22), this.lastUid)
    this.lastUid = uid
    const cluster = 'simulation'
    const clock = new NodeClock(this.clock, 1 + (options.driftPpm ?? this.drawDriftPpm()) / 1e6)
    const transport = this.network.createTransport(
      {
        identity: { cluster, nodeId, uid },
        listen: address,
        heartbeat: { ...HEARTBEAT_DEFAULTS, ...this.options.heartbeat },
        dial: DIAL_DEFAULTS,
      },
      { clock, engine: options.engine ?? this.engine },
    )
    const { watched = true } = this.options
    const machine = new WatchedMachine({
      ...MACHINE_DEFAULTS,
      cluster,
      self: { uid, nodeId, address },
      roles: options.roles ?? [],
      seeds: this.seeds,
      downing: this.downing,
      assertInvariants: watched,
      random: forkRandom(this.random),
      ...this.options.settings,
      ...this.options.settingsOf?.(nodeId),
      ...options.settings,
    })
    const node = new SimNode(nodeId, uid, address, machine, transport, clock)
    if (watched) machine.watcher = (...step) => this.note(node, step)
    this.nodes.push(node)
    this.run(node)
    return node
  }

  /** Starts `count` nodes and lets them form; throws if they do not within `maxMs`. */
  form(count: number, maxMs = 20_000): SimNode[] {
    for (let i = 0; i < count; i++) this.start()
    const isFormed = () => this.agree(count) && this.running.every((node) => node.state.converged)
    this.runUntil(isFormed, maxMs, `${count} nodes up everywhere, and known to be`)
    return this.running
  }

  /** True when every running node sees exactly `count` members, all up and reachable. */
  agree(count: number): boolean {
    return this.running.every(
      ({ state }) =>
        state.members.length === count &&
        state.members.every((m) => m.status === 'up' && m.reachability === 'reachable'),
    )
  }

  runFor(ms: number): void {
    this.clock.runFor(ms)
  }

  runUntil(condition: () => boolean, maxMs: number, what: string): void {
    if (this.clock.runUntil(condition, maxMs)) return
    throw new Error(
      `seed ${this.options.seed}, ${this.engine} engine: not within ${maxMs} ms: ${what}\n${this.describe()}`,
    )
  }

  crash(node: SimNode): void {
    node.ended = 'crashed'
    this.network.crash(node.address)
  }

  /** SIGSTOP. */
  pause(node: SimNode): void {
    node.frozen = true
    this.network.pause(node.address)
  }

  /** SIGCONT: what the kernel kept is delivered first, then late timers fire. */
  resume(node: SimNode): void {
    node.frozen = false
    this.network.resume(node.address)
    this.catchUp(node)
  }

  blockLoop(node: SimNode): void {
    node.frozen = true
    this.network.blockLoop(node.address)
  }

  unblockLoop(node: SimNode): void {
    node.frozen = false
    this.network.unblockLoop(node.address)
    this.catchUp(node)
  }

  partition(a: readonly SimNode[], b: readonly SimNode[]): void {
    this.network.partition(
      a.map((n) => n.address),
      b.map((n) => n.address),
    )
  }

  /** Faults of links, as `transport/memory/ways.ts` describes them; `heal` ends them all. */
  cut(a: SimEnd, b: SimEnd, options?: WayOptions): void {
    this.network.cut(endOf(a), endOf(b), options)
  }

  flap(a: SimEnd, b: SimEnd, times: FlapTimes): void {
    this.network.flap(endOf(a), endOf(b), times)
  }

  clog(a: SimEnd, b: SimEnd, forMs: number, options?: WayOptions): void {
    this.network.clog(endOf(a), endOf(b), forMs, options)
  }

  loss(a: SimEnd, b: SimEnd, probability: number, options?: WayOptions): void {
    this.network.loss(endOf(a), endOf(b), probability, options)
  }

  reorder(a: SimEnd, b: SimEnd, probability: number, upToMs: number, options?: WayOptions): void {
    this.network.reorder(endOf(a), endOf(b), probability, upToMs, options)
  }

  duplicate(a: SimEnd, b: SimEnd, probability: number, options?: WayOptions): void {
    this.network.duplicate(endOf(a), endOf(b), probability, options)
  }

  limit(a: SimEnd, b: SimEnd, bytesPerSecond: number, options?: WayOptions): void {
    this.network.limit(endOf(a), endOf(b), bytesPerSecond, options)
  }

  heal(a: SimEnd, b: SimEnd): void {
    this.network.heal(endOf(a), endOf(b))
  }

  /** Delay and jitter of a link, until they are set anew. */
  latency(a: SimEnd, b: SimEnd, latency: LatencyRange, options?: WayOptions): void {
    this.network.setLatency(endOf(a), endOf(b), latency, options)
  }

  /** Resets every living stream between the two, once. */
  reset(a: SimEnd, b: SimEnd): void {
    this.network.reset(endOf(a), endOf(b))
  }

  /** The node's clock goes ahead at once, as on a machine that was suspended. */
  jumpClock(node: SimNode, ms: number): void {
    node.clock.jump(ms)
  }

  /** An operator's word at one node. */
  command(node: SimNode, input: Input): void {
    node.driver?.submit([input])
  }

  describe(): string {
    return this.nodes
      .map((n) => {
        const { members, leader, converged, blockers } = n.state
        const list = members
          .map((m) => `${m.nodeId}/${m.uid.slice(-4)}:${m.status}:${m.reachability}`)
          .join(' ')
        const by = blockers.map((b) => `${b.nodeId}:${b.reason}`).join()
        return `${n.nodeId}/${n.uid.slice(-4)} ${n.ended ?? (n.frozen ? 'frozen' : 'running')} leader=${leader?.nodeId} converged=${converged} by=${by} [${list}]`
      })
      .join('\n')
  }

  private drawDriftPpm(): number {
    const { driftPpmMax = 0 } = this.options
    return driftPpmMax === 0 ? 0 : (2 * this.random() - 1) * driftPpmMax
  }

  private run(node: SimNode): void {
    const time = this.clockOf(node)
    const driver = new Driver(node.machine, node.transport, node.transport, this.codec, time, {
      batch: (apply) => apply(),
      publish: (event) => {
        if (this.options.listener !== undefined) this.options.listener(node, event)
        else node.events.push({ atMs: this.nowMs, event })
      },
      terminated: (reason) => {
        node.ended = reason
        this.clock.schedule(FAREWELL_MS, () => void node.transport.close())
      },
      lease: (request, removed) => {
        const answered = (answer: LeaseAnswer) => driver.submit([{ type: 'lease', answer }])
        if (request === 'note') this.lease.note(node, removed, time, answered)
        else this.lease.request(node, request, time, answered)
      },
      sendFault: (error) => {
        throw error
      },
      crashed: (error) => {
        throw error
      },
      malformed: (from, detail) => {
        throw new Error(`${node.nodeId} could not decode what ${from} sent: ${detail}`)
      },
    })
    node.driver = driver
    // Resolves in its first turn; nothing in a simulation waits for a promise.
    void node.transport.start((batch) => driver.receive(batch))
  }

  private note(node: SimNode, [inputs, effects, before]: Parameters<Watcher>): void {
    this.steps += 1
    const events: ClusterEvent[] = []
    for (const effect of effects) if (effect.type === 'publish') events.push(effect.event)
    const step = { node, inputs, effects, events, before, after: node.state }
    for (const rule of this.rules) rule.step?.(step)
  }

  /** Timers of a process that stands still wait for it. */
  private clockOf(node: SimNode): ShellClock {
    return {
      nowMs: () => node.clock.nowMs(),
      schedule: (delayMs, task) => {
        let cancelled = false
        const fire = (): void => {
          if (cancelled || node.ended === 'crashed') return
          if (node.frozen) node.deferred.push(fire)
          else task()
        }
        const timer = node.clock.schedule(delayMs, fire)
        return {
          cancel: () => {
            cancelled = true
            timer.cancel()
          },
        }
      },
    }
  }

  private catchUp(node: SimNode): void {
    for (const task of node.deferred.splice(0)) task()
  }
}

function endOf(end: SimEnd): End {
  return end === 'any' ? end : end.address
}

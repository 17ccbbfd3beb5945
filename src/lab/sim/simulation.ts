/**
 * A deterministic cluster: the production machine, codec and driver over the memory transport, on one virtual
 * clock. The seed determines the run. By default, rules check every step of every node.
 */
import { type Address, makeUid, sameAddress, type Uid } from '../../base/address.js'
import type { ShellClock } from '../../base/time/clock.js'
import { createRandom, forkRandom, type Random } from '../../base/time/random.js'
import { VirtualClock } from '../../base/time/virtual-clock.js'
import { Driver, type MessageCodec } from '../../cluster/lifecycle/driver.js'
import { keepMajority } from '../../membership/downing/strategies/keep-majority.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'
import type { Input, LeaseAnswer } from '../../membership/model/machine-io.js'
import type { Message } from '../../membership/model/messages.js'
import type { ClusterEvent } from '../../membership/model/model.js'
import { MACHINE_DEFAULTS, type MachineSettings } from '../../membership/model/settings.js'
import type { WorkCounters } from '../../membership/work-counts.js'
import { DIAL_DEFAULTS, HEARTBEAT_DEFAULTS } from '../../transport/defaults.js'
import type { End, FlapTimes, LatencyRange, WayOptions } from '../../transport/memory/link-faults.js'
import { type EngineKind, MemoryNetwork } from '../../transport/memory/memory-network.js'
import { nativeAvailable } from '../../transport/native/load.js'
import type { HeartbeatOptions } from '../../transport/transport.js'
import { decodeMessage, encodeMessage } from '../../wire/messages.js'
import { sumWork } from '../report/work-per-node.js'
import { ScriptedFormation } from './formed.js'
import { SimulatedLease, type SimulatedLeaseOptions } from './lease.js'
import { NodeClock } from './node-clock.js'
import { EventsTellAll } from './rules/events.js'
import { OneHolder, QuarantineHolds, RemovedStaysOut, StatusOnlyRises } from './rules/lifecycle.js'
import type { Rule } from './rules/rule.js'
import { SimNode } from './sim-node.js'
import { WatchedMachine, type Watcher } from './watched-machine.js'

export { SimNode }

export interface SimulationOptions {
  readonly seed: number
  /** The control-plane implementation. Default: 'native' if the addon loads, else 'typescript'. */
  readonly engine?: EngineKind
  readonly latency?: LatencyRange
  /** Maximum drift of each node's clock, in parts per million. Default 0. */
  readonly driftPpmMax?: number
  readonly downing?: DowningStrategy
  readonly settings?: Partial<MachineSettings>
  /** Per-node settings, which override `settings`. */
  readonly settingsOf?: (nodeId: string) => Partial<MachineSettings>
  /** Shares the clock and network of that simulation. Requires a different `host`. */
  readonly beside?: Simulation
  readonly host?: string
  /** How many of the first nodes are seeds. Default 3. */
  readonly seeds?: number
  /** Overrides of the heartbeat defaults. */
  readonly heartbeat?: Partial<HeartbeatOptions>
  readonly lease?: SimulatedLeaseOptions
  /** Wall-clock time at the start, from which uids derive. Default: a fixed time in 2023. */
  readonly epochMs?: number
  /** False skips rules and invariants, which scan all members in each step. Default true. */
  readonly watched?: boolean
  /** False passes messages by reference, so the network does not see their size. Default true. */
  readonly encoded?: boolean
  /** Receives all events in place of `SimNode.events`, which is too large for a big cluster. */
  readonly listener?: (node: SimNode, event: ClusterEvent) => void
}

export interface NodeOptions {
  readonly nodeId?: string
  readonly host?: string
  /** Default: 7000 + the number of nodes started so far. */
  readonly port?: number
  /** Default: derived from simulation time, and higher than all earlier uids. */
  readonly uid?: Uid
  readonly roles?: readonly string[]
  /** Overrides the simulation's settings for this node. */
  readonly settings?: Partial<MachineSettings>
  /** Default: the simulation's. Both engines speak one protocol. */
  readonly engine?: EngineKind
  /** Clock drift in parts per million. Default: random within `driftPpmMax`. */
  readonly driftPpm?: number
}

/** One end of a link; `any` stands for every node. */
export type SimEnd = SimNode | 'any'

export const EPOCH_MS = 1_700_000_000_000
const HOST = '10.0.0.1'
const FIRST_PORT = 7000
/** The lowest address, which normally founds the cluster. */
export const FIRST_SEED: Address = { host: HOST, port: FIRST_PORT }
/** As in a live node, the transport stays open this long after termination to flush its messages. */
export const FAREWELL_MS = 300

export class Simulation {
  /** A seed reproduces its run only on the same engine. */
  readonly engine: EngineKind
  readonly clock: VirtualClock
  readonly runner: AsyncRunner
  readonly network: MemoryNetwork
  readonly nodes: SimNode[] = []
  readonly seeds: readonly Address[]
  /** Checked after every step of every machine. More may be added before the first node starts. */
  readonly rules: Rule[] = [
    new StatusOnlyRises(),
    new RemovedStaysOut(),
    new QuarantineHolds(),
    new OneHolder(),
    new EventsTellAll(),
  ]
  /** Steps of all machines so far. Stays 0 with `watched: false`. */
  steps = 0
  readonly lease: SimulatedLease
  readonly random: Random
  private readonly codec: MessageCodec
  private lastUid: Uid | undefined

  constructor(private readonly options: SimulationOptions) {
    this.clock = options.beside?.clock ?? new VirtualClock()
    this.runner = new AsyncRunner(this.clock)
    const { seeds = 3, host = HOST } = options
    this.seeds = Array.from({ length: seeds }, (_, i) => ({ host, port: FIRST_PORT + i }))
    this.engine = options.engine ?? (nativeAvailable() ? 'native' : 'typescript')
    this.codec =
      options.encoded === false ? new ReferenceCodec() : { encode: encodeMessage, decode: decodeMessage }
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
  get work(): WorkCounters {
    return sumWork(this.nodes.map(({ machine }) => machine.work.counters()))
  }

  /** Nodes whose membership has not ended. */
  get running(): SimNode[] {
    return this.nodes.filter((n) => n.ended === undefined)
  }

  isSeed({ address }: Pick<SimNode, 'address'>): boolean {
    return this.seeds.some((seed) => sameAddress(seed, address))
  }

  /** Starts a node; the first ports are the seeds. */
  start(options: NodeOptions = {}): SimNode {
    const node = this.create(options)
    this.command(node, { type: 'join' })
    return node
  }

  /**
   * Starts at least three nodes as an already formed cluster, in 2 ms of virtual time per node. Links open
   * afterwards, and the events of the formation are not recorded.
   */
  startFormed(count: number): SimNode[] {
    const nodes = Array.from({ length: count }, () => this.create({}))
    const actors = nodes.map((node) => ({
      self: node,
      machine: node.machine,
      roles: [],
      announces: node.machine.stepRules === 'quorum',
    }))
    const formation = new ScriptedFormation(actors, this.nowMs)
    // The extra millisecond lets slow clocks reach `endMs` too.
    this.runFor(formation.endMs - this.nowMs + 1)
    for (const node of nodes) {
      for (const [uid, address] of formation.watchesOf(node.uid)) node.transport.watch(uid, address)
      this.command(node, { type: 'deadline' })
    }
    return nodes
  }

  /** Creates a node that listens but does not join yet. */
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
    const settings: MachineSettings = {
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
    }
    const machine = new WatchedMachine(settings)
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
    this.runUntil(isFormed, maxMs, `${count} nodes up and converged`)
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

  /** SIGCONT: buffered data is delivered first, then overdue timers fire. */
  resume(node: SimNode): void {
    node.frozen = false
    this.network.resume(node.address)
    this.fireDeferredTimers(node)
  }

  blockLoop(node: SimNode): void {
    node.frozen = true
    this.network.blockLoop(node.address)
  }

  unblockLoop(node: SimNode): void {
    node.frozen = false
    this.network.unblockLoop(node.address)
    this.fireDeferredTimers(node)
  }

  partition(a: readonly SimNode[], b: readonly SimNode[]): void {
    this.network.partition(
      a.map((n) => n.address),
      b.map((n) => n.address),
    )
  }

  /** This and the following methods inject the memory network's link faults; `heal` ends them. */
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

  heal(a: SimEnd, b: SimEnd): void {
    this.network.heal(endOf(a), endOf(b))
  }

  /** Sets the delay and jitter of a link. `heal` does not reset them. */
  latency(a: SimEnd, b: SimEnd, latency: LatencyRange, options?: WayOptions): void {
    this.network.setLatency(endOf(a), endOf(b), latency, options)
  }

  /** Resets every open connection between the two, once. */
  reset(a: SimEnd, b: SimEnd): void {
    this.network.reset(endOf(a), endOf(b))
  }

  /** Makes the node's clock jump ahead, as after a suspend. */
  jumpClock(node: SimNode, ms: number): void {
    node.clock.jump(ms)
  }

  /** Submits a command to one node. */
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
    const { codec } = this
    const time = this.clockOf(node)
    const driver = new Driver(node.machine, node.transport, node.links.layer(), codec, time, {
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
    // The memory transport starts synchronously, so the promise can be ignored.
    void node.transport.start((batch) => driver.receive(batch))
  }

  private note(node: SimNode, [inputs, effects, before]: Parameters<Watcher>): void {
    this.steps += 1
    const events: ClusterEvent[] = []
    for (const effect of effects) if (effect.type === 'publish') events.push(effect.event)
    const step = { node, inputs, effects, events, before, after: node.state }
    for (const rule of this.rules) rule.step?.(step)
  }

  /** A clock whose timers wait while the node is paused or blocked. */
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

  private fireDeferredTimers(node: SimNode): void {
    for (const task of node.deferred.splice(0)) task()
  }
}

function endOf(end: SimEnd): End {
  return end === 'any' ? end : end.address
}

/**
 * Runs the virtual clock for code that uses promises. After an event that called `notePromises`, it drains
 * the microtasks before it runs the next event.
 */
class AsyncRunner {
  private needsMicrotaskDrain = false

  constructor(private readonly clock: VirtualClock) {}

  /** Notes that the current event may have settled a promise. */
  notePromises(): void {
    this.needsMicrotaskDrain = true
  }

  /** Fails the run from inside a promise, where the code under test would catch an exception. */
  fail(error: unknown): void {
    this.clock.schedule(0, () => {
      throw error
    })
  }

  async runFor(ms: number): Promise<void> {
    await this.runUntil(() => false, ms)
  }

  /** Like `VirtualClock.runUntil`. */
  async runUntil(predicate: () => boolean, maxMs: number): Promise<boolean> {
    const { clock } = this
    const untilMs = clock.nowMs() + maxMs
    for (;;) {
      const holds = clock.runUntil(() => this.needsMicrotaskDrain || predicate(), untilMs - clock.nowMs())
      if (!this.needsMicrotaskDrain) return holds
      await new Promise((resolve) => void setImmediate(resolve))
      this.needsMicrotaskDrain = false
    }
  }
}

const NUMBER_BYTES = 4

/**
 * A codec that sends a number in place of each message. In very large runs, encoding would take a quarter of
 * the time, and a copy of each entry per node most of the memory.
 */
class ReferenceCodec implements MessageCodec {
  /** Messages in flight. Lost ones stay until the run ends. */
  private readonly messages = new Map<number, Message>()
  private last = 0

  encode(message: Message): Uint8Array {
    this.last += 1
    this.messages.set(this.last, message)
    const bytes = Buffer.alloc(NUMBER_BYTES)
    bytes.writeUInt32LE(this.last)
    return bytes
  }

  decode(bytes: Uint8Array): ReturnType<MessageCodec['decode']> {
    const number = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).readUInt32LE()
    const message = this.messages.get(number)
    this.messages.delete(number)
    return message === undefined
      ? { ok: false, reason: 'malformed', detail: `message ${number} has arrived before` }
      : { ok: true, message }
  }
}

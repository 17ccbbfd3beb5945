/**
 * A seeded network in virtual time for the models of other protocols. Computation takes no time.
 *
 * A frozen process runs nothing. On resuming, it fires overdue timers and then reads queued messages, like
 * the event loops of libuv and Go. A blocked process runs its timers but cannot send or receive. A lost
 * message is dropped, unless `runtime.usesTcp` is set.
 */

import { createRandom, forkRandom, type Random } from '../../../base/time/random.js'
import { type Timer, VirtualClock } from '../../../base/time/virtual-clock.js'
import type { LatencyRange } from '../../../transport/memory/link-faults.js'
import { NodeClock } from '../../sim/node-clock.js'
import { Meter } from './meter.js'
import { TcpEnd, type TcpNetwork } from './tcp.js'
import { ALL, type Runtime, type Testbed, type TestbedOptions, type Traffic, ZONE_DELAY } from './testbed.js'

/** A protocol node: a state machine driven by messages and timers. */
export interface Process<M> {
  start(): void
  receive(from: number, message: M): void
  /** Returns the nodes that this one currently monitors. */
  subjects(): readonly number[]
}

/** The environment available to a protocol node. */
export interface Port<M> {
  readonly self: number
  /** The cluster size, including this node. */
  readonly size: number
  readonly random: Random
  nowMs(): number
  send(to: number, message: M, bytes: number): void
  after(delayMs: number, run: () => void): Timer
  /** Runs `run` now, or when messages are unblocked. Models code that follows a blocking send. */
  whenFree(run: () => void): void
  /** Reports a change of suspicion to the meter. */
  suspects(subject: number, on: boolean): void
  /** Reports to the meter whether this node's protocol now declares the subject failed. */
  misses(subject: number, on: boolean): void
}

export class DatagramWorld<M> implements Testbed {
  readonly size: number
  readonly clock = new VirtualClock()
  readonly meter: Meter
  private readonly hosts: Host<M>[]
  private readonly random: Random
  /** Loss probability from `i` to `j` at index `i * size + j`. Undefined while no link is lossy. */
  private losses: Float64Array | undefined
  /** The sending end of each TCP connection, indexed like `losses`. */
  private readonly ends = new Map<number, TcpEnd>()
  private readonly tcp: TcpNetwork = { clock: this.clock, packets: 0 }
  private readonly runtime: Runtime
  private latency = ZONE_DELAY
  private messages = 0
  private bytes = 0

  constructor(
    { size, seed, runtime = {} }: Omit<TestbedOptions, 'removes'>,
    private readonly create: (port: Port<M>) => Process<M>,
  ) {
    this.size = size
    this.runtime = runtime
    this.random = createRandom(seed)
    this.meter = new Meter(size, () => this.clock.nowMs())
    this.hosts = Array.from(
      { length: size },
      (_, self) => new Host(this, self, forkRandom(this.random), create),
    )
    for (const host of this.hosts) host.process.start()
  }

  traffic(): Traffic {
    const { messages, bytes } = this
    return { messages, packets: this.runtime.usesTcp === true ? this.tcp.packets : messages, bytes }
  }

  subjectsOf(observer: number): readonly number[] {
    return this.hosts[observer]!.process.subjects()
  }

  freeze(node: number, forMs: number): void {
    this.hosts[node]!.frozen = true
    this.clock.schedule(forMs, () => this.hosts[node]!.thaw())
  }

  /** The models open no connections. In their favour, the hypervisor is assumed to queue all packets. */
  pauseMachine(node: number, forMs: number): void {
    this.freeze(node, forMs)
  }

  block(node: number, forMs: number): void {
    this.hosts[node]!.blocked = true
    this.clock.schedule(forMs, () => this.hosts[node]!.unblock())
  }

  /** Blocks the application. That stops the protocol too, unless it runs on threads of its own. */
  blockLoop(node: number, forMs: number): void {
    if (this.runtime.hasOwnThreads !== true) this.freeze(node, forMs)
  }

  crash(node: number): void {
    this.hosts[node]!.crash()
    this.meter.markFailed(node)
  }

  restart(node: number): void {
    this.meter.replace(node)
    this.hosts[node] = new Host(this, node, forkRandom(this.random), this.create)
    this.hosts[node].process.start()
  }

  jumpClock(node: number, ms: number): void {
    this.hosts[node]!.clock.jump(ms)
  }

  stopReading(node: number): void {
    this.cut(ALL, node)
  }

  delay(range: LatencyRange): void {
    this.latency = range
  }

  cut(from: number, to: number): void {
    this.lose(from, to, 1)
  }

  lose(from: number, to: number, probability: number): void {
    this.losses ??= new Float64Array(this.size * this.size)
    const [fromFirst, fromLast] = from === ALL ? [0, this.size - 1] : [from, from]
    const [toFirst, toLast] = to === ALL ? [0, this.size - 1] : [to, to]
    for (let i = fromFirst; i <= fromLast; i++)
      for (let j = toFirst; j <= toLast; j++) this.losses[i * this.size + j] = probability
  }

  heal(from: number, to: number): void {
    if (from === ALL && to === ALL) this.losses = undefined
    else if (this.losses !== undefined) this.lose(from, to, 0)
  }

  /** Counts a message and schedules its delivery, unless it is lost. */
  send(from: number, to: number, message: M, bytes: number): void {
    this.messages += 1
    this.bytes += bytes
    if (this.runtime.usesTcp === true) this.endOf(from, to).send(() => this.deliver(from, to, message, 0.5))
    else if (!this.isLost(from, to)) this.deliver(from, to, message, this.random())
  }

  /** `quantile` selects the delay from its range. A constant one keeps messages in order. */
  private deliver(from: number, to: number, message: M, quantile: number): void {
    const { minMs, maxMs } = this.latency
    this.clock.schedule(minMs + quantile * (maxMs - minMs), () => this.hosts[to]!.deliver(from, message))
  }

  private isLost(from: number, to: number): boolean {
    const loss = this.losses?.[from * this.size + to] ?? 0
    return loss > 0 && this.random() < loss
  }

  private endOf(from: number, to: number): TcpEnd {
    const known = this.ends.get(from * this.size + to)
    if (known !== undefined) return known
    const lossOf = (a: number, b: number) => () =>
      this.hosts[a]!.crashed || this.hosts[b]!.crashed || this.isLost(a, b)
    const [near, far] = TcpEnd.pair(this.tcp, lossOf(from, to), lossOf(to, from))
    this.ends.set(from * this.size + to, near).set(to * this.size + from, far)
    return near
  }
}

class Host<M> implements Port<M> {
  frozen = false
  blocked = false
  crashed = false
  readonly size: number
  readonly clock: NodeClock
  readonly process: Process<M>
  private overdueTimers: (() => void)[] = []
  private outbox: (() => void)[] = []
  private inbox: (() => void)[] = []

  constructor(
    private readonly world: DatagramWorld<M>,
    readonly self: number,
    readonly random: Random,
    create: (port: Port<M>) => Process<M>,
  ) {
    this.size = world.size
    this.clock = new NodeClock(world.clock)
    this.process = create(this)
  }

  nowMs(): number {
    return this.clock.nowMs()
  }

  send(to: number, message: M, bytes: number): void {
    this.whenFree(() => this.world.send(this.self, to, message, bytes))
  }

  whenFree(run: () => void): void {
    if (this.blocked) this.outbox.push(run)
    else run()
  }

  after(delayMs: number, run: () => void): Timer {
    let cancelled = false
    const fire = (): void => {
      if (cancelled || this.crashed) return
      if (this.frozen) this.overdueTimers.push(fire)
      else run()
    }
    const timer = this.clock.schedule(delayMs, fire)
    return {
      cancel: () => {
        cancelled = true
        timer.cancel()
      },
    }
  }

  suspects(subject: number, on: boolean): void {
    this.world.meter.suspects(this.self, subject, on)
  }

  misses(subject: number, on: boolean): void {
    this.world.meter.misses(this.self, subject, on)
  }

  deliver(from: number, message: M): void {
    if (this.crashed) return
    if (this.frozen || this.blocked) this.inbox.push(() => this.process.receive(from, message))
    else this.process.receive(from, message)
  }

  thaw(): void {
    this.frozen = false
    for (const waiting of [this.overdueTimers, this.inbox]) for (const run of waiting.splice(0)) run()
  }

  unblock(): void {
    this.blocked = false
    for (const waiting of [this.outbox, this.inbox]) for (const run of waiting.splice(0)) run()
  }

  crash(): void {
    this.crashed = true
    this.overdueTimers = []
    this.outbox = []
    this.inbox = []
  }
}

/**
 * Lists the protocols that engine B (simulation) compares. A shorter probe interval buys speed with traffic,
 * so each protocol runs at its published interval and at a common message budget. At the budget it also runs
 * with the tunings that its authors suggest.
 */
import { Reader } from '../../../base/options/reader.js'
import { ACCEPTABLE_PAUSE_MIN_MS } from '../../../transport/defaults.js'
import { readHeartbeat } from '../../../transport/network-options.js'
import type { DetectionPart, HeartbeatOptions } from '../../../transport/transport.js'
import { type AkkaMessage, AkkaNode } from './akka/akka-node.js'
import { DatagramWorld, type Port, type Process } from './datagram-world.js'
import { Configuration } from './rapid/configuration.js'
import { type RapidMessage, RapidNode } from './rapid/rapid-node.js'
import { SkeinTestbed } from './skein-testbed.js'
import { LIFEGUARD, MEMBERLIST, SWIM, type SwimSettings } from './swim/settings.js'
import { type SwimMessage, SwimNode } from './swim/swim-node.js'
import type { Runtime, Testbed, TestbedOptions } from './testbed.js'

const TIMEOUT_MS = 5000
const HEARTBEAT_BYTES = 20

/**
 * Models the detector that an application would write for itself. Every node sends heartbeats to every other,
 * and considers a peer failed after a fixed silence. Nodes do not exchange their opinions.
 */
class TimeoutNode implements Process<'heartbeat'> {
  /** Has an entry for each peer that is considered alive. */
  private readonly deadlinesMs = new Map<number, number>()
  private readonly peers: readonly number[]

  constructor(
    private readonly port: Port<'heartbeat'>,
    private readonly intervalMs: number,
    private readonly timeoutMs = TIMEOUT_MS,
  ) {
    this.peers = Array.from({ length: port.size }, (_, node) => node).filter((node) => node !== port.self)
  }

  start(): void {
    for (const peer of this.peers) this.receive(peer)
    this.port.after(this.port.random() * this.intervalMs, () => this.sendHeartbeats())
  }

  receive(from: number): void {
    const wasAlive = this.deadlinesMs.has(from)
    this.deadlinesMs.set(from, this.port.nowMs() + this.timeoutMs)
    if (!wasAlive) this.check(from)
  }

  subjects(): readonly number[] {
    return this.peers
  }

  private sendHeartbeats(): void {
    for (const peer of this.peers) this.port.send(peer, 'heartbeat', HEARTBEAT_BYTES)
    this.port.after(this.intervalMs, () => this.sendHeartbeats())
  }

  private check(peer: number): void {
    const remainingMs = Math.round(this.deadlinesMs.get(peer)! - this.port.nowMs())
    const hasFailed = remainingMs <= 0
    this.port.suspects(peer, hasFailed)
    this.port.misses(peer, hasFailed)
    if (hasFailed) this.deadlinesMs.delete(peer)
    else this.port.after(remainingMs, () => this.check(peer))
  }
}

/** The tuning goal: speed in scenarios with failures, accuracy in those without. */
export type Aim = 'fast' | 'accurate'

/** Overrides of a protocol's default settings. */
export type Tuning = Readonly<Record<string, number>>

export interface Protocol {
  readonly name: string
  /** The published probe interval. */
  readonly intervalMs: number
  /**
   * The interval at which an idle node sends 12 messages per second, like skein (ten heartbeats, a reply and
   * a digest).
   */
  readonly budgetIntervalMs: number
  /** Tunings for the budget interval. Absent if the authors suggest nothing better than the defaults. */
  readonly tunings: Readonly<Partial<Record<Aim, Tuning>>>
  create(options: TestbedOptions, intervalMs: number, tuning?: Tuning): Testbed
}

export const SKEIN: Protocol = {
  name: 'skein',
  intervalMs: 1000,
  budgetIntervalMs: 1000,
  tunings: { fast: { acceptablePauseMs: ACCEPTABLE_PAUSE_MIN_MS } },
  create: (options, intervalMs, { observersMax, ...heartbeat } = {}) =>
    new SkeinTestbed(options, heartbeatOf({ ...heartbeat, intervalMs }), observersMax),
}

export const PROTOCOLS: readonly Protocol[] = [
  SKEIN,
  // The smallest alpha in the Lifeguard paper.
  swim('swim', SWIM, { suspicion: 2 }),
  swim('swim-lifeguard', LIFEGUARD, { suspicion: 2 }),
  // From memberlist's `DefaultLocalConfig`.
  swim('memberlist', MEMBERLIST, { suspicion: 3, confirmations: 1, relays: 1, retransmit: 2 }),
  {
    name: 'akka',
    intervalMs: 1000,
    // Nine probes and nine replies per interval, plus one gossip message per second.
    budgetIntervalMs: 1636,
    // `fast` matches skein's pause and deviation. `accurate` follows Akka's advice for clouds.
    tunings: {
      fast: { acceptablePauseMs: ACCEPTABLE_PAUSE_MIN_MS, minStdDeviationMs: 20 },
      accurate: { phiThreshold: 12 },
    },
    create: (options, intervalMs, { tickMs, ...phi } = {}) =>
      new DatagramWorld<AkkaMessage>(
        options,
        (port) => new AkkaNode(port, { intervalMs, removes: options.removes, tickMs, phi }),
      ),
  },
  {
    name: 'rapid',
    intervalMs: 1000,
    budgetIntervalMs: 1667,
    // The constants in Rapid's source code. The paper's constants are faster.
    tunings: { accurate: { failedMax: 10, low: 4 } },
    create: (options, intervalMs, tuning) => {
      const first = new Configuration(
        0,
        Array.from({ length: options.size }, (_, node) => node),
      )
      return new DatagramWorld<RapidMessage>(
        options,
        (port) => new RapidNode(port, intervalMs, first, tuning),
      )
    },
  },
]

/** The systems with the defaults, transport and threads of their implementations. They share no budget. */
export const SHIPPED_SYSTEMS: readonly Protocol[] = [
  asShipped('skein', { usesTcp: true }),
  asShipped('akka', { usesTcp: true, hasOwnThreads: true }),
  asShipped('memberlist', { hasOwnThreads: true }),
  // Rapid's `PingPongFailureDetector` counts to ten failures and never forgets one. `Cluster` sets L.
  asShipped('rapid', { usesTcp: true, hasOwnThreads: true }, { failedMax: 10, probes: Infinity, low: 4 }),
  {
    name: 'fixed',
    intervalMs: 1000,
    budgetIntervalMs: Number.NaN,
    tunings: {},
    create: (options, intervalMs, { timeoutMs } = {}) =>
      new DatagramWorld<'heartbeat'>(
        { ...options, runtime: { usesTcp: true } },
        (port) => new TimeoutNode(port, intervalMs, timeoutMs),
      ),
  },
]

/**
 * The settings with which each shipped system detects a power loss as fast as skein's defaults do.
 * skein's own entry has fewer observers instead, and tolerates freezes.
 */
export const AT_EQUAL_TIME: Readonly<
  Record<string, { readonly intervalMs: number; readonly tuning?: Tuning }>
> = {
  skein: { intervalMs: 1000, tuning: { observersMax: 3, freezeToleranceMs: 10_000 } },
  akka: { intervalMs: 1000, tuning: { acceptablePauseMs: 1500, tickMs: 200 } },
  memberlist: { intervalMs: 360 },
  rapid: { intervalMs: 920, tuning: { failedMax: 2 } },
  fixed: { intervalMs: 1000, tuning: { timeoutMs: 3200 } },
}

/** The settings with which skein sends few packets, and detects a power loss as fast as memberlist's defaults. */
export const QUIET_SKEIN = {
  protocol: SHIPPED_SYSTEMS[0]!,
  intervalMs: 3000,
  tuning: { ...AT_EQUAL_TIME['skein']!.tuning, acceptablePauseMs: 4000, minStdDeviationMs: 20 },
} as const

function asShipped(name: string, runtime: Runtime, constants?: Tuning): Protocol {
  const protocol = PROTOCOLS.find((one) => one.name === name)!
  return {
    ...protocol,
    budgetIntervalMs: Number.NaN,
    create: (options, intervalMs, tuning) =>
      protocol.create({ ...options, runtime }, intervalMs, { ...constants, ...tuning }),
  }
}

/** Returns skein with one detection feature disabled. */
export function skeinWithout(part: DetectionPart): Protocol {
  return {
    ...SKEIN,
    create: (options, intervalMs) => new SkeinTestbed(options, heartbeatOf({ intervalMs, without: [part] })),
  }
}

/** Applies the same defaults as a live node. */
function heartbeatOf(heartbeat: Partial<HeartbeatOptions>): HeartbeatOptions {
  return readHeartbeat(new Reader({ heartbeat }, '', ['heartbeat'], new Map()), false)
}

/**
 * A period costs one ping and one ack. The `accurate` tuning keeps the published suspicion timeout in seconds.
 */
function swim(name: string, settings: SwimSettings, fast: Partial<SwimSettings> & Tuning): Protocol {
  const budgetIntervalMs = 167
  const suspicion = Math.round((settings.suspicion * settings.periodMs) / budgetIntervalMs)
  return {
    name,
    intervalMs: settings.periodMs,
    budgetIntervalMs,
    tunings: { fast, accurate: { suspicion } },
    create: (options, periodMs, tuning) => {
      const answerWithinMs = settings.answerWithinMs * (periodMs / settings.periodMs)
      const paced = { ...settings, ...tuning, periodMs, answerWithinMs }
      return new DatagramWorld<SwimMessage>(options, (port) => new SwimNode(port, paced))
    },
  }
}

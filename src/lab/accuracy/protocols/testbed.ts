/**
 * The protocol-independent interface through which scenarios inject faults into a simulated cluster. Nodes
 * are numbered from 0, and times are virtual milliseconds.
 */
import type { VirtualClock } from '../../../base/time/virtual-clock.js'
import type { LatencyRange } from '../../../transport/memory/link-faults.js'
import type { Meter } from './meter.js'

/** One-way delay within a cloud zone (p5 to p95). */
export const ZONE_DELAY: LatencyRange = { minMs: 0.1, maxMs: 0.2 }

/** Selects every node as one end of a link. */
export const ALL = -1

export interface Traffic {
  readonly messages: number
  /** Includes TCP's acknowledgements and retransmissions. Undefined for skein without `usesTcp`. */
  readonly packets: number | undefined
  /** Payload bytes, without IP, UDP and TCP headers. */
  readonly bytes: number
}

/** How an implementation runs its protocol. By default it sends datagrams from the application's event loop. */
export interface Runtime {
  /** Runs on the model in `tcp.ts`. Without it, skein runs on the simulator's simpler TCP. */
  readonly usesTcp?: boolean
  /** The protocol keeps running while the application is blocked. */
  readonly hasOwnThreads?: boolean
}

export interface TestbedOptions {
  readonly size: number
  readonly seed: number
  /**
   * If true, a member counts as detected when it is removed, otherwise when it is unreachable. This makes no
   * difference for protocols that remove members immediately.
   */
  readonly removes: boolean
  readonly runtime?: Runtime
}

export interface Testbed {
  readonly size: number
  readonly clock: VirtualClock
  readonly meter: Meter
  /** Sent by all nodes since the start. */
  traffic(): Traffic
  /** Returns the nodes that `observer` currently monitors. */
  subjectsOf(observer: number): readonly number[]
  /** Pauses the whole process. Messages and timers queue up until it resumes. */
  freeze(node: number, forMs: number): void
  /** Like `freeze`, but the kernel stops too, so it accepts no connection. */
  pauseMachine(node: number, forMs: number): void
  /** Blocks only the application. Equals `freeze` for protocols without a separate thread. */
  blockLoop(node: number, forMs: number): void
  /** Blocks sending and receiving while timers keep running, as in the Lifeguard paper's experiments. */
  block(node: number, forMs: number): void
  /**
   * With `killed`, the kernel closes and refuses connections. With `silent`, the machine stops responding.
   */
  crash(node: number, how: 'killed' | 'silent'): void
  /** Starts a new process at the address of a crashed node. */
  restart(node: number): void
  /** Advances the node's monotonic clock by `ms`. */
  jumpClock(node: number, ms: number): void
  /** Stops the node from reading. Its connections stay open and it keeps sending. */
  stopReading(node: number): void
  /** Sets a uniformly distributed delay on all links. The initial value is `ZONE_DELAY`. */
  delay(range: LatencyRange): void
  /** Drops all packets in one direction. */
  cut(from: number, to: number): void
  /** Drops packets in one direction with the given probability. */
  lose(from: number, to: number, probability: number): void
  /** Undoes `cut` or `lose` for this direction. `SkeinTestbed` heals the opposite direction too. */
  heal(from: number, to: number): void
}

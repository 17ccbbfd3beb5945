/**
 * Models how Linux TCP carries small, infrequent messages. It counts packets, and can lose acknowledgements as
 * well as data. The caller adds the latency, which is far below the timeouts here.
 *
 * A sender without an acknowledgement first sends a tail loss probe (RFC 8985). It then retransmits with
 * exponential backoff, and sends no new data. A late acknowledgement also lengthens later timeouts (RFC 6298).
 */
import type { Clock, Timer } from '../../../base/time/virtual-clock.js'

const TIMEOUT_MS = { min: 200, max: 120_000 }
/** Data that leaves within this time carries the acknowledgement, which saves a packet. */
const DELAYED_ACK_MS = 40

/** What all connections of a network share. */
export interface TcpNetwork {
  readonly clock: Clock
  /** Data, acknowledgements and retransmissions so far. */
  packets: number
}

export class TcpEnd {
  private peer: TcpEnd = this
  /** The deliveries of the messages that were sent but have not arrived. */
  private readonly missing: (() => void)[] = []
  /** The deliveries of the messages that wait for the end of a backoff. */
  private readonly unsent: (() => void)[] = []
  /** When the data arrived that still lacks an acknowledgement. */
  private arrivedMs: number | undefined
  private ackSentMs = Number.NEGATIVE_INFINITY
  private timer: Timer | undefined
  private timeouts = 0
  private roundTripMs = 0
  private deviationMs = 0

  private constructor(
    private readonly network: TcpNetwork,
    private readonly isLost: () => boolean,
  ) {}

  /** Returns the ends of a connection. Each function draws whether a packet from its end is lost. */
  static pair(network: TcpNetwork, isLost: () => boolean, isLostBack: () => boolean): [TcpEnd, TcpEnd] {
    const [near, far] = [new TcpEnd(network, isLost), new TcpEnd(network, isLostBack)]
    near.peer = far
    far.peer = near
    return [near, far]
  }

  /** Calls `deliver` when the message gets through, which may be at once. Messages keep their order. */
  send(deliver: () => void): void {
    if (this.timeouts > 1) return void this.unsent.push(deliver)
    if (this.network.clock.nowMs() - this.ackSentMs <= DELAYED_ACK_MS) this.network.packets -= 1
    this.ackSentMs = Number.NEGATIVE_INFINITY
    this.missing.push(deliver)
    this.transmit()
  }

  private transmit(): void {
    const { network, peer } = this
    network.packets += 1
    if (this.isLost()) return this.startTimer()
    this.arrivedMs ??= network.clock.nowMs()
    while (this.missing.length > 0) this.missing.shift()!()
    network.packets += 1
    peer.ackSentMs = network.clock.nowMs()
    if (peer.isLost()) this.startTimer()
    else this.onAck()
    // A data packet also acknowledges the opposite direction.
    peer.onAck()
  }

  private startTimer(): void {
    const timeoutMs = this.roundTripMs + Math.max(TIMEOUT_MS.min, 4 * this.deviationMs)
    const backoff = 2 ** Math.max(0, this.timeouts - 1)
    this.timer ??= this.network.clock.schedule(Math.min(backoff * timeoutMs, TIMEOUT_MS.max), () => {
      this.timer = undefined
      this.timeouts += 1
      this.transmit()
    })
  }

  private onAck(): void {
    if (this.arrivedMs === undefined) return
    const errorMs = this.network.clock.nowMs() - this.arrivedMs - this.roundTripMs
    this.deviationMs += (Math.abs(errorMs) - this.deviationMs) / 4
    this.roundTripMs += errorMs / 8
    this.arrivedMs = undefined
    if (this.timer === undefined && this.timeouts === 0) return
    this.timer?.cancel()
    this.timer = undefined
    this.timeouts = 0
    this.missing.push(...this.unsent.splice(0))
    if (this.missing.length > 0) this.transmit()
  }
}

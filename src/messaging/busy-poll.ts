/**
 * Implements `messaging.busyPollMicros`, a latency optimization. After traffic, it keeps the event loop awake
 * for a short window, so that the next frame is read without a kernel wake-up. The addon polls the sockets
 * if it can, and otherwise the loop keeps iterating. Timers and other I/O run as usual.
 *
 * A window that ends without a read was wasted. That is the rule when traffic is sparse, or when the peer needs
 * the core that this process spins on. Repeated misses therefore suspend polling, with exponential backoff.
 */
import type { LaneSocket } from '../transport/lane-socket.js'
import { MESSAGING_LIMITS } from './limits.js'

export interface BusyPollPorts {
  nowMicros(): number
  /** Runs `task` after a non-blocking poll for I/O. */
  nextTurn(task: () => void): void
}

export class BusyPoll {
  private isPolling = false
  /** The end of the window. Undefined until the handlers have run, so that their time does not shorten it. */
  private untilMicros: number | undefined
  /** Rises with each missed window and falls with each hit. */
  private penalty = 0
  /** Reads and writes to let pass before polling again. */
  private skips = 0
  /** The socket of the last read, where the next frame is most likely to arrive. */
  private socket: Pick<LaneSocket, 'spin'> | undefined

  constructor(
    private readonly windowMicros: number,
    private readonly ports: BusyPollPorts,
  ) {}

  readonly onRead = (socket?: Pick<LaneSocket, 'spin'>): void => {
    this.socket = socket
    if (this.untilMicros !== undefined) {
      // A read after the window means that this process lost its core while it was polling.
      if (this.ports.nowMicros() > this.untilMicros) return
      if (this.penalty > 0) this.penalty -= 1
      this.untilMicros = undefined
    }
    this.onWrite()
  }

  /** Starts a window. Only reads extend one, so one-way traffic cannot keep the loop spinning. */
  readonly onWrite = (): void => {
    if (this.isPolling) return
    if (this.skips > 0) {
      this.skips -= 1
      return
    }
    this.isPolling = true
    this.pollWithin(0)
  }

  private pollWithin(micros: number): void {
    if (this.socket?.spin?.(micros, this.poll) !== true) this.ports.nextTurn(this.poll)
  }

  private readonly poll = (): void => {
    const nowMicros = this.ports.nowMicros()
    this.untilMicros ??= nowMicros + this.windowMicros
    if (nowMicros < this.untilMicros) return this.pollWithin(this.untilMicros - nowMicros)
    this.isPolling = false
    this.untilMicros = undefined
    // Every exchange ends with one miss, so the first one costs nothing.
    this.skips = 2 ** this.penalty - 1
    this.penalty = Math.min(this.penalty + 1, MESSAGING_LIMITS.busyPollPenaltyMax)
  }
}

/**
 * Adapts the connect timeout to each address, like `native/core/dial_timeouts.h`. It starts at
 * `connectTimeoutMs`, doubles after a timeout, and follows the duration of the last handshake.
 */
import { CONTROL_LINK_LIMITS, TRANSPORT_LIMITS } from '../limits.js'
import type { DialProgress } from './io.js'

const { dialGrowthMax, dialTimeoutMaxMs, dialMargin, unansweredConnectMaxMs } = CONTROL_LINK_LIMITS

export class DialTimeouts {
  /** Only timeouts above the configured one are stored. They outlive the targets of on-demand dials. */
  private readonly raisedTimeouts = new Map<string, number>()

  constructor(private readonly baseMs: number) {}

  /**
   * Returns the time that a dial may take, including its lookup. `progress` is undefined on simulated
   * sockets, which do not retransmit a SYN and so gain nothing from a longer connect.
   */
  allowedMs(address: string, isOpen: boolean, progress: DialProgress | undefined): number {
    const timeoutMs = this.raisedTimeouts.get(address) ?? this.baseMs
    if (progress === undefined) return isOpen ? timeoutMs : this.baseMs
    const { lookupMs, connectMs, queuedMs = 0 } = progress
    if (connectMs === undefined) return lookupMs + Math.min(timeoutMs, this.unansweredMaxMs)
    return lookupMs + queuedMs + Math.max(timeoutMs, this.bounded(dialMargin * connectMs))
  }

  onTimeout(address: string, isOpen: boolean, progress: DialProgress | undefined): void {
    const timeoutMs = this.raisedTimeouts.get(address) ?? this.baseMs
    if (isOpen || progress?.connectMs !== undefined) this.set(address, 2 * timeoutMs)
    else if (progress !== undefined) this.set(address, Math.max(timeoutMs, this.unansweredMaxMs))
  }

  onHandshake(address: string, tookMs: number): void {
    this.set(address, dialMargin * tookMs)
  }

  /** TCP retransmits a SYN at growing intervals, so a longer wait would delay the end of a partition. */
  private get unansweredMaxMs(): number {
    return Math.max(this.baseMs, Math.min(2 * this.baseMs, unansweredConnectMaxMs))
  }

  private bounded(ms: number): number {
    return Math.min(ms, dialGrowthMax * this.baseMs, dialTimeoutMaxMs)
  }

  private set(address: string, wantedMs: number): void {
    const { raisedTimeouts } = this
    const timeoutMs = this.bounded(wantedMs)
    raisedTimeouts.delete(address)
    if (timeoutMs <= this.baseMs) return
    if (raisedTimeouts.size >= TRANSPORT_LIMITS.wantedPeersMax) raisedTimeouts.clear()
    raisedTimeouts.set(address, timeoutMs)
  }
}

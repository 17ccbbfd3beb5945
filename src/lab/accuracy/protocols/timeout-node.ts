/**
 * Models the detector that an application would write for itself. Every node sends heartbeats to every other,
 * and considers a peer failed after a fixed silence. Nodes do not exchange their opinions.
 */
import type { Port, Process } from './datagram-world.js'

const TIMEOUT_MS = 5000
const HEARTBEAT_BYTES = 20

export class TimeoutNode implements Process<'heartbeat'> {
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

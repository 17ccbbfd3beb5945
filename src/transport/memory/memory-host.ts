/**
 * A simulated process and its kernel, with one listener and its streams. The process is running, paused or
 * crashed. While it is paused (SIGSTOP), the kernel still accepts and buffers, and callbacks are queued.
 */
import type { Address } from '../../base/address.js'
import type { Clock } from '../../base/time/virtual-clock.js'
import { TRANSPORT_LIMITS } from '../limits.js'
import type { MemoryStream } from './memory-stream.js'

export class MemoryHost {
  private readonly streams = new Set<MemoryStream>()
  private waiting: (() => void)[] = []
  private paused = false
  private crashed = false
  private unaccepted = 0
  /** Called on resume, after the queued callbacks have run. */
  onResumed: (() => void) | undefined

  constructor(
    readonly address: Address,
    /** The `host:port` by which faults refer to this host. */
    readonly key: string,
    private readonly clock: Clock,
    /** Undefined for a host that does not listen. */
    readonly listener: ((stream: MemoryStream) => void) | undefined,
  ) {}

  get isPaused(): boolean {
    return this.paused
  }

  get isCrashed(): boolean {
    return this.crashed
  }

  /** Runs now, or when the process is resumed; never once it has crashed. */
  whenAwake(run: () => void): void {
    if (this.crashed) return
    if (this.paused) this.waiting.push(run)
    else run()
  }

  /** Runs soon, outside of the caller's stack. */
  defer(run: () => void): void {
    this.clock.schedule(0, () => this.whenAwake(run))
  }

  /** Reserves a slot in the accept backlog. Returns false if it is full, and the SYN is then dropped. */
  takeBacklogSlot(): boolean {
    if (!this.paused) return true
    if (this.unaccepted >= TRANSPORT_LIMITS.listenBacklog) return false
    this.unaccepted += 1
    return true
  }

  pause(): void {
    if (!this.crashed) this.paused = true
  }

  resume(): void {
    if (!this.paused) return
    this.paused = false
    this.unaccepted = 0
    const waiting = this.waiting
    this.waiting = []
    for (const run of waiting) this.whenAwake(run)
    this.onResumed?.()
  }

  crash(): void {
    if (this.crashed) return
    const unread = this.waiting.length > 0
    this.waiting = []
    this.paused = false
    for (const stream of [...this.streams]) stream.crash(unread)
    this.crashed = true
  }

  get openStreams(): readonly MemoryStream[] {
    return [...this.streams]
  }

  addStream(stream: MemoryStream): void {
    this.streams.add(stream)
  }

  removeStream(stream: MemoryStream): void {
    this.streams.delete(stream)
  }
}

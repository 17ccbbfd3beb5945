/**
 * A `Transport` on a `MemoryNetwork`, using the TypeScript or the C++ control plane. Its process can be
 * paused or killed. Its event loop can be blocked, which stalls lanes but not heartbeats. With a virtual
 * clock, `close` resolves only if the clock advances.
 */
import type { Address } from '../../base/address.js'
import { isReused, receiveBuffer } from '../../base/platform/shared-buffers.js'
import type { Random } from '../../base/time/random.js'
import type { Clock, Timer } from '../../base/time/virtual-clock.js'
import { ControlPlane } from '../control/control-plane.js'
import { ControlDriver, type EventSink, type SocketEffect } from '../control/driver.js'
import { advertisedAddress, EngineTransport } from '../control/engine-transport.js'
import type { ConnectionId } from '../control/io.js'
import type { LaneEnd, LaneSocket, LaneSocketHandler } from '../lane-socket.js'
import { NativePlane } from '../native/native-plane.js'
import { nodeAuth } from '../net/node-auth.js'
import { refuseTls } from '../option-checks.js'
import type { TransportOptions } from '../transport.js'
import type { MemoryHost } from './memory-host.js'
import type { DialHandler, EngineKind, MemoryNetwork } from './memory-network.js'
import type { MemoryStream, StreamHandler } from './memory-stream.js'

export interface MemoryTransportPorts {
  readonly network: MemoryNetwork
  readonly engine: EngineKind
  readonly clock: Clock
  readonly random: Random
}

export class MemoryTransport extends EngineTransport {
  readonly kind = 'memory'
  readonly reportsStalls = true
  protected readonly driver: ControlDriver
  private readonly network: MemoryNetwork
  private readonly clock: Clock
  private readonly streams = new Map<ConnectionId, MemoryStream>()
  private readonly lanes = new Set<MemoryLaneSocket>()
  private host: MemoryHost | undefined
  private timer: Timer | undefined
  private timerAtMs = Number.POSITIVE_INFINITY
  private wantedAtMs = Number.POSITIVE_INFINITY
  private loopBlockedAtMs: number | undefined

  /** Use `MemoryNetwork.createTransport`. */
  constructor(
    private readonly options: TransportOptions,
    { network, engine, clock, random }: MemoryTransportPorts,
    private readonly onBound: (address: Address, transport: MemoryTransport) => void,
  ) {
    super()
    this.network = network
    this.clock = clock
    refuseTls(options.tls, this.kind)
    const loopAgeMs = (nowMs: number) =>
      this.loopBlockedAtMs === undefined ? 0 : nowMs - this.loopBlockedAtMs
    // Derive nonces from the seed, so that runs are reproducible.
    const randomBytes = (count: number) => Uint8Array.from({ length: count }, () => random() * 256)
    const progressOf = (id: ConnectionId) => this.streams.get(id)?.progress
    const engineOptions = { ...options, random, loopAgeMs, progressOf, auth: { ...nodeAuth, randomBytes } }
    this.driver = new ControlDriver(
      options.identity.uid,
      engine === 'native' ? new NativePlane(engineOptions) : new ControlPlane(engineOptions),
      {
        nowMs: () => clock.nowMs(),
        arm: (atMs) => this.arm(atMs),
        apply: (effect) => this.apply(effect),
        handOver: (id, unread) => this.handOver(id, unread),
        postpone: (run) => this.postpone(run),
      },
    )
  }

  async start(sink: EventSink): Promise<Address> {
    const { listen, dialsOnly } = this.options
    const host = dialsOnly
      ? this.network.addHost(listen, undefined, this.options.owner)
      : this.network.addHost(listen, (stream) => this.onAccepted(stream))
    this.host = host
    // Rearm after the buffered deliveries, so that no deadline overtakes data that has arrived.
    host.onResumed = () => this.rearm()
    this.onBound(host.address, this)
    const advertised = advertisedAddress(host.address, this.options.advertise)
    this.driver.start(sink, host.address, advertised)
    return advertised
  }

  /** Stops the engine. The network calls this and closes the sockets itself. */
  crash(): void {
    this.driver.stop()
  }

  blockLoop(): void {
    this.loopBlockedAtMs ??= this.clock.nowMs()
    this.driver.hold()
    for (const lane of this.lanes) lane.setBlocked(true)
  }

  unblockLoop(): void {
    this.loopBlockedAtMs = undefined
    this.driver.release()
    for (const lane of this.lanes) lane.setBlocked(false)
  }

  private postpone(run: () => void): void {
    if (this.host === undefined) this.network.clock.schedule(0, run)
    else this.host.defer(run)
  }

  protected async shutdown(): Promise<void> {
    const { host } = this
    if (host === undefined) return this.driver.shutdown()
    // The engine still counts the connections that the kernel has closed, and would wait for them.
    if (host.isCrashed) return
    // Stop listening while the streams drain. A paused host stays registered, to be resumed or killed.
    host.whenAwake(() => this.network.removeHost(host))
    await this.driver.shutdown()
    this.network.removeHost(host)
  }

  private onAccepted(stream: MemoryStream): void {
    const id = this.driver.newConnectionId()
    this.streams.set(id, stream)
    stream.handler = this.eventsOf(id)
    this.driver.socketInput({ type: 'accepted', connection: id, remote: stream.remote })
  }

  private apply(effect: SocketEffect): void {
    if (effect.type === 'dial') return this.dial(effect.connection, effect.address)
    const stream = this.streams.get(effect.connection)
    if (stream === undefined) return
    switch (effect.type) {
      case 'write':
        return this.driver.noteWritten(effect.connection, stream.write(effect.bytes))
      case 'closeGracefully':
        return stream.end()
      case 'destroy':
        this.streams.delete(effect.connection)
        if (effect.reset === true) stream.crash(true)
        else stream.destroy()
    }
  }

  private handOver(id: ConnectionId, unread: Uint8Array): LaneSocket | undefined {
    const stream = this.streams.get(id)
    this.streams.delete(id)
    if (stream === undefined || stream.isDead) return undefined
    // No `setBlocked` is needed: a blocked loop withholds `laneOpened`, so nothing can attach yet.
    const lane = new MemoryLaneSocket(stream, unread, () => this.lanes.delete(lane))
    this.lanes.add(lane)
    return lane
  }

  private dial(id: ConnectionId, address: Address): void {
    this.streams.set(id, this.network.connect(this.host!, address, this.eventsOf(id)))
  }

  private eventsOf(id: ConnectionId): DialHandler {
    return new ConnectionEvents(id, this.driver, this.streams)
  }

  private arm(atMs: number | undefined): void {
    this.wantedAtMs = atMs ?? Number.POSITIVE_INFINITY
    this.rearm()
  }

  /** Only moves the timer earlier. Rechecking when it fires is cheaper than resetting it on every input. */
  private rearm(): void {
    if (this.host === undefined || this.wantedAtMs >= this.timerAtMs) return
    if (this.wantedAtMs === Number.POSITIVE_INFINITY) return
    this.timer?.cancel()
    const { clock } = this
    this.timerAtMs = Math.max(this.wantedAtMs, clock.nowMs())
    this.timer = clock.schedule(this.timerAtMs - clock.nowMs(), () => this.onTimer())
  }

  private onTimer(): void {
    this.timer = undefined
    this.timerAtMs = Number.POSITIVE_INFINITY
    // Timers do not fire in a paused process. `onResumed` rearms this one.
    if (this.host!.isPaused) return
    if (this.wantedAtMs > this.clock.nowMs()) this.rearm()
    else this.driver.onDeadline()
  }
}

/** Forwards stream events to the driver. A class, not closures: a simulation has tens of thousands. */
class ConnectionEvents implements DialHandler {
  constructor(
    private readonly connection: ConnectionId,
    private readonly driver: ControlDriver,
    private readonly streams: Map<ConnectionId, MemoryStream>,
  ) {}

  onOpened(): void {
    this.driver.socketInput({ type: 'opened', connection: this.connection })
  }

  onRefused(): void {
    this.streams.delete(this.connection)
    this.driver.socketInput({ type: 'failed', connection: this.connection, reason: 'refused' })
  }

  onData(bytes: Uint8Array): void {
    this.driver.socketInput({ type: 'data', connection: this.connection, bytes })
  }

  onEnded(): void {
    this.driver.socketInput({ type: 'ended', connection: this.connection })
  }

  onWritten(bytes: number): void {
    this.driver.noteWritten(this.connection, bytes)
  }

  onClosed(how: 'closed' | 'reset'): void {
    this.streams.delete(this.connection)
    this.driver.socketInput({ type: 'closed', connection: this.connection, how })
  }
}

const NOTHING = new Uint8Array(0)
/** Overwrites delivered bytes, to expose handlers that retain the receive buffer. */
const POISON = 0xdb

/**
 * A lane socket on a simulated stream. While the simulated event loop is blocked, it delivers nothing and the
 * kernel buffers fill.
 */
class MemoryLaneSocket implements LaneSocket, StreamHandler {
  readonly hasUnwritten = false
  private handler: LaneSocketHandler | undefined
  /** Bytes that the handler has not consumed. */
  private unconsumed: Uint8Array = NOTHING
  private wantsReading = true
  private blocked = false
  private resumePosted = false
  /** An `onWritable` call is pending. */
  private writableOwed = false
  private hasSentFin = false
  private isFinished = false

  /** `unread` holds bytes received with the handshake. `onGone` is called once, on end or destroy. */
  constructor(
    private readonly stream: MemoryStream,
    private unread: Uint8Array,
    private readonly onGone: () => void,
  ) {
    stream.setReading(false)
    stream.handler = this
  }

  attach(handler: LaneSocketHandler): void {
    this.handler = handler
    this.postResume()
  }

  write(bytes: Uint8Array, from: number, to: number): number {
    if (this.hasSentFin || this.isFinished) return 0
    // Copied, as a kernel would.
    return this.stream.writeSome(bytes.slice(from, to))
  }

  /** The peer shares this thread, so it can read nothing before the exit is over. */
  holdUntilExit(): boolean {
    return true
  }

  setReading(on: boolean): void {
    // Redeliver the unconsumed bytes: they may hold a complete frame, and no more data may arrive.
    if (on && !this.wantsReading && this.unconsumed.length > 0) {
      this.unread = this.unconsumed
      this.unconsumed = NOTHING
    }
    this.wantsReading = on
    if (on) this.postResume()
    else this.stream.setReading(false)
  }

  shutdown(): void {
    this.hasSentFin = true
    this.stream.end()
  }

  destroy(): void {
    this.finish()
    this.stream.destroy()
  }

  /** Blocks or unblocks the simulated event loop. */
  setBlocked(blocked: boolean): void {
    this.blocked = blocked
    if (blocked) this.stream.setReading(false)
    else this.postResume()
  }

  onOpened(): void {}

  onData(bytes: Uint8Array): void {
    const whole = receiveBuffer(this.unconsumed.length + bytes.length)
    whole.set(this.unconsumed)
    whole.set(bytes, this.unconsumed.length)
    this.deliver(whole)
  }

  onEnded(): void {
    this.end('ended')
  }

  onClosed(how: 'closed' | 'reset'): void {
    // A normal close was already reported by `onEnded`.
    if (how === 'reset') this.end('reset')
  }

  onWritten(): void {}

  onRoom(): void {
    this.writableOwed = true
    this.postResume()
  }

  private get canCall(): boolean {
    return this.handler !== undefined && !this.blocked && !this.isFinished
  }

  /** Schedules delivery, so that the handler is never called from inside one of its own calls. */
  private postResume(): void {
    if (this.resumePosted || !this.canCall) return
    this.resumePosted = true
    this.stream.host.defer(() => {
      this.resumePosted = false
      this.resume()
    })
  }

  private resume(): void {
    if (this.writableOwed && this.canCall) {
      this.writableOwed = false
      if (!this.hasSentFin) this.handler!.onWritable()
    }
    if (!this.canCall || !this.wantsReading) return
    if (this.unread.length === 0) return this.stream.setReading(true)
    const first = receiveBuffer(this.unread.length)
    first.set(this.unread)
    this.unread = NOTHING
    this.deliver(first)
    this.postResume()
  }

  /** Delivers the bytes and then overwrites them, like a reused receive buffer. */
  private deliver(bytes: Uint8Array): void {
    const taken = this.handler!.onData(bytes, 0, bytes.length)
    this.unconsumed = this.isFinished || taken >= bytes.length ? NOTHING : bytes.slice(taken)
    if (bytes.length > 0 && isReused(bytes.buffer)) bytes.fill(POISON)
  }

  private end(how: LaneEnd): void {
    if (this.isFinished) return
    this.finish()
    this.handler!.onEnd(how)
  }

  private finish(): void {
    if (this.isFinished) return
    this.isFinished = true
    this.unconsumed = NOTHING
    this.onGone()
  }
}

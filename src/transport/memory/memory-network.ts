/**
 * A simulated network: hosts by address, connects between them, and the faults of hosts; those of the ways between are in `ways.ts`.
 * Driven by the clock and the seed handed in: under a virtual clock one seed gives one run.
 */
import { type Address, formatAddress } from '../../core/model/address.js'
import { SkeinError } from '../../errors.js'
import { createRandom, forkRandom } from '../../time/random.js'
import type { Clock } from '../../time/virtual-clock.js'
import type { Transport, TransportOptions } from '../transport.js'
import { MemoryHost } from './memory-host.js'
import { MemoryStream, type StreamHandler } from './memory-stream.js'
import { MemoryTransport } from './memory-transport.js'
import { type End, isNamed, type LatencyRange, nameOf, Ways } from './ways.js'

/** What runs a node's control link: the engine of `net`, or the C++ one of `native`, which needs the addon. */
export type EngineKind = 'typescript' | 'native'

export interface MemoryNetworkOptions {
  readonly clock: Clock
  /** Default 1. */
  readonly seed?: number
  /** One-way latency of every segment, uniform. Default 0.1 to 0.5 ms. */
  readonly latency?: LatencyRange
  /** Of transports that name none. Default 'typescript'. A seed repeats a run on the same engine only. */
  readonly engine?: EngineKind
}

/** What is particular to the process of one transport. */
export interface ProcessOptions {
  readonly engine?: EngineKind
  /** By which its control link reckons. Default: the network's. */
  readonly clock?: Clock
}

export interface DialHandler extends StreamHandler {
  onRefused(): void
}

const EPHEMERAL_PORT_MIN = 49_152
const PORT_MAX = 65_535

export class MemoryNetwork extends Ways {
  private readonly engine: EngineKind
  private readonly hosts = new Map<string, MemoryHost>()
  private readonly transports = new Map<string, MemoryTransport>()
  private nextPort = EPHEMERAL_PORT_MIN

  constructor(options: MemoryNetworkOptions) {
    super(options.clock, createRandom(options.seed ?? 1), options.latency ?? { minMs: 0.1, maxMs: 0.5 })
    this.engine = options.engine ?? 'typescript'
  }

  /** A transport on this network; it comes to life with `start`. Throws `ERR_SKEIN_ADDON_LOAD` when its engine needs the addon and there is none. */
  createTransport(options: TransportOptions, process: ProcessOptions = {}): Transport {
    const { engine = this.engine, clock = this.clock } = process
    const ports = { network: this, engine, clock, random: forkRandom(this.random) }
    return new MemoryTransport(options, ports, (address, transport) =>
      this.transports.set(formatAddress(address), transport),
    )
  }

  /** Resets every living stream between the two, as something on the way that has forgotten them does. */
  reset(a: End, b: End): void {
    const names = [nameOf(a), nameOf(b)] as const
    const isMeant = (x: string, y: string): boolean => isNamed(names[0], x) && isNamed(names[1], y)
    const ends = [...this.hosts.values()]
      .flatMap((host) => host.openStreams)
      .filter(({ host, remote }) => isMeant(host.key, remote) || isMeant(remote, host.key))
    for (const end of ends) end.breakAtPeer()
  }

  /** SIGSTOP: timers and deliveries freeze; the kernel goes on accepting and buffering. */
  pause(node: Address): void {
    this.hosts.get(formatAddress(node))?.pause()
  }

  /** SIGCONT: everything that waited is delivered. */
  resume(node: Address): void {
    this.hosts.get(formatAddress(node))?.resume()
  }

  /** SIGKILL: its sockets are closed by its kernel, later connects are refused, its transport does nothing more. */
  crash(node: Address): void {
    const key = formatAddress(node)
    this.transports.get(key)?.crash()
    this.hosts.get(key)?.crash()
    this.hosts.delete(key)
    this.transports.delete(key)
  }

  /** The node's JavaScript does not turn: it beats with a growing loop age, and its sink hears nothing. */
  blockLoop(node: Address): void {
    this.transports.get(formatAddress(node))?.blockLoop()
  }

  unblockLoop(node: Address): void {
    this.transports.get(formatAddress(node))?.unblockLoop()
  }

  isPaused(node: Address): boolean {
    return this.hosts.get(formatAddress(node))?.isPaused ?? false
  }

  /**
   * A process that listens; port 0 draws one. Without `onAccept` connects to it are refused.
   * Throws `ERR_SKEIN_BIND` when the address is taken.
   */
  addHost(address: Address, onAccept?: (stream: MemoryStream) => void): MemoryHost {
    const bound = address.port === 0 ? { host: address.host, port: this.drawPort(address.host) } : address
    const key = formatAddress(bound)
    if (this.hosts.has(key)) {
      throw new SkeinError('ERR_SKEIN_BIND', `cannot listen on ${key}: the address is in use on this network`)
    }
    const host = new MemoryHost(bound, key, this.clock, onAccept)
    this.hosts.set(key, host)
    return host
  }

  removeHost(host: MemoryHost): void {
    if (this.hosts.get(host.key) !== host) return
    this.hosts.delete(host.key)
    this.transports.delete(host.key)
  }

  /** A TCP connect. Refused when nobody listens; nothing is heard when the way is cut. */
  connect(from: MemoryHost, address: Address, handler: DialHandler): MemoryStream {
    const key = formatAddress(address)
    const stream = new MemoryStream(from, key, undefined)
    stream.handler = handler
    const unknown = new MemoryHost(address, key, this.clock, undefined)
    const outMs = this.travelMs(from, unknown, 0)
    this.clock.schedule(outMs, () => this.onSyn(stream, this.hosts.get(key) ?? unknown, handler))
    return stream
  }

  /** The connect has reached the other host, unless it was stopped on the way; so does the answer come back. */
  private onSyn(stream: MemoryStream, host: MemoryHost, handler: DialHandler): void {
    if (stream.isDead || this.isStopped(stream.host, host)) return
    const { listener } = host
    const accepted = listener !== undefined && !host.isCrashed
    if (accepted && !host.takeBacklogPlace()) return
    this.clock.schedule(this.travelMs(host, stream.host, 0), () => {
      if (stream.isDead || this.isStopped(host, stream.host)) return
      stream.host.whenAwake(() => {
        if (stream.isDead) return
        if (!accepted || host.isCrashed) {
          stream.destroy()
          handler.onRefused()
          return
        }
        const acceptor = new MemoryStream(host, stream.host.key, listener)
        MemoryStream.connectPair(this, stream, acceptor)
        stream.open()
        if (this.isDuplicated(stream.host, host)) this.connectAgain(stream, host)
      })
    })
  }

  private isStopped(from: MemoryHost, to: MemoryHost): boolean {
    return this.isCut(from, to) || this.isLost(from, to)
  }

  /** A second connect with what the dialler has said by now. Its kernel knows of none, and resets whatever answers. */
  private connectAgain(stream: MemoryStream, host: MemoryHost): void {
    const nobody = new MemoryHost(stream.host.address, stream.host.key, this.clock, undefined)
    const ghost = new MemoryStream(nobody, host.key, undefined)
    const reset = (): void => ghost.crash(true)
    ghost.handler = { onOpened() {}, onData: reset, onEnded: reset, onClosed() {}, onWritten() {} }
    MemoryStream.connectPair(this, ghost, new MemoryStream(host, stream.host.key, host.listener))
    ghost.open()
    for (const bytes of stream.travelling) ghost.write(bytes)
  }

  private drawPort(host: string): number {
    for (let tried = EPHEMERAL_PORT_MIN; tried <= PORT_MAX; tried += 1) {
      const port = this.nextPort
      this.nextPort = port === PORT_MAX ? EPHEMERAL_PORT_MIN : port + 1
      if (!this.hosts.has(formatAddress({ host, port }))) return port
    }
    throw new SkeinError('ERR_SKEIN_BIND', `cannot listen on ${host}: no port is free on this network`)
  }
}

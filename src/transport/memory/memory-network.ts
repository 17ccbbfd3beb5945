/**
 * A simulated network: hosts, TCP connects and process faults. Link faults are in `link-faults.ts`. With a
 * virtual clock, the seed determines the run.
 */
import { type Address, formatAddress } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { createRandom, forkRandom } from '../../base/time/random.js'
import type { Clock } from '../../base/time/virtual-clock.js'
import type { Transport, TransportOptions } from '../transport.js'
import { type End, isNamed, type LatencyRange, LinkFaults, nameOf } from './link-faults.js'
import { MemoryHost } from './memory-host.js'
import { MemoryStream, type StreamHandler } from './memory-stream.js'
import { MemoryTransport } from './memory-transport.js'

/** The control plane implementation of a simulated node. `native` requires the addon. */
export type EngineKind = 'typescript' | 'native'

export interface MemoryNetworkOptions {
  readonly clock: Clock
  /** Default 1. */
  readonly seed?: number
  /** One-way latency of every segment, uniform. Default 0.1 to 0.5 ms. */
  readonly latency?: LatencyRange
  /** The default engine of transports. Default 'typescript'. A seed reproduces a run only on one engine. */
  readonly engine?: EngineKind
}

/** Overrides for one simulated process. */
export interface ProcessOptions {
  readonly engine?: EngineKind
  /** The clock of its control plane. Default: the network's clock. */
  readonly clock?: Clock
}

export interface DialHandler extends StreamHandler {
  onRefused(): void
}

const EPHEMERAL_PORT_MIN = 49_152
const PORT_MAX = 65_535

export class MemoryNetwork extends LinkFaults {
  private readonly engine: EngineKind
  private readonly hosts = new Map<string, MemoryHost>()
  private readonly transports = new Map<string, MemoryTransport>()
  private nextPort = EPHEMERAL_PORT_MIN

  constructor(options: MemoryNetworkOptions) {
    super(options.clock, createRandom(options.seed ?? 1), options.latency ?? { minMs: 0.1, maxMs: 0.5 })
    this.engine = options.engine ?? 'typescript'
  }

  /** Creates an unstarted transport. Throws `ERR_SKEIN_ADDON_LOAD` if its engine needs a missing addon. */
  createTransport(options: TransportOptions, process: ProcessOptions = {}): Transport {
    const { engine = this.engine, clock = this.clock } = process
    const ports = { network: this, engine, clock, random: forkRandom(this.random) }
    return new MemoryTransport(options, ports, (address, transport) =>
      this.transports.set(formatAddress(address), transport),
    )
  }

  /** Resets all connections between the two, like a firewall that has lost its state. */
  reset(a: End, b: End): void {
    const names = [nameOf(a), nameOf(b)] as const
    const matches = (x: string, y: string): boolean => isNamed(names[0], x) && isNamed(names[1], y)
    const ends = [...this.hosts.values()]
      .flatMap((host) => host.openStreams)
      .filter(({ host, remote }) => matches(host.key, remote) || matches(remote, host.key))
    for (const end of ends) end.breakAtPeer()
  }

  /** Simulates SIGSTOP. Timers and deliveries freeze, but the kernel still accepts and buffers. */
  pause(node: Address): void {
    for (const host of this.hostsOf(node)) host.pause()
  }

  /** Simulates SIGCONT, and delivers what was buffered. */
  resume(node: Address): void {
    for (const host of this.hostsOf(node)) host.resume()
  }

  /** Simulates SIGKILL. The node's sockets close, and later connects are refused. */
  crash(node: Address): void {
    for (const host of this.hostsOf(node)) {
      this.transportOf(host)?.crash()
      host.crash()
      this.removeHost(host)
    }
  }

  /** Blocks the node's event loop. Heartbeats continue with a growing loop age, but events are withheld. */
  blockLoop(node: Address): void {
    for (const host of this.hostsOf(node)) this.transportOf(host)?.blockLoop()
  }

  unblockLoop(node: Address): void {
    for (const host of this.hostsOf(node)) this.transportOf(host)?.unblockLoop()
  }

  isPaused(node: Address): boolean {
    return this.hosts.get(formatAddress(node))?.isPaused ?? false
  }

  /**
   * Adds a process. Port 0 picks a free port. Without `onAccept`, connects to it are refused. Throws
   * `ERR_SKEIN_BIND` if the address is in use.
   */
  addHost(address: Address, onAccept?: (stream: MemoryStream) => void, owner?: Address): MemoryHost {
    const bound = address.port === 0 ? { host: address.host, port: this.drawPort(address.host) } : address
    const key = formatAddress(bound)
    if (this.hosts.has(key)) {
      throw new SkeinError('ERR_SKEIN_BIND', `cannot listen on ${key}: the address is in use on this network`)
    }
    const host = new MemoryHost(bound, formatAddress(owner ?? bound), this.clock, onAccept)
    this.hosts.set(key, host)
    return host
  }

  removeHost(host: MemoryHost): void {
    const key = formatAddress(host.address)
    if (this.hosts.get(key) !== host) return
    this.hosts.delete(key)
    this.transports.delete(key)
  }

  private hostsOf(node: Address): MemoryHost[] {
    const name = formatAddress(node)
    return [...this.hosts.values()].filter(({ key }) => key === name)
  }

  private transportOf({ address }: MemoryHost): MemoryTransport | undefined {
    return this.transports.get(formatAddress(address))
  }

  /** Simulates a TCP connect. It is refused without a listener, and gets no answer across a partition. */
  connect(from: MemoryHost, address: Address, handler: DialHandler): MemoryStream {
    const key = formatAddress(address)
    const stream = new MemoryStream(from, key, undefined)
    stream.handler = handler
    const absentHost = new MemoryHost(address, key, this.clock, undefined)
    const outMs = this.travelMs(from, absentHost, 0)
    this.clock.schedule(outMs, () => this.onSyn(stream, this.hosts.get(key) ?? absentHost, handler, outMs))
    return stream
  }

  /** Handles the arrival of a SYN. Link faults apply to both the SYN and its answer. */
  private onSyn(stream: MemoryStream, host: MemoryHost, handler: DialHandler, outMs: number): void {
    if (stream.isDead || this.dropsPacket(stream.host, host)) return
    const { listener } = host
    const accepted = listener !== undefined && !host.isCrashed
    if (accepted && !host.takeBacklogSlot()) return
    const backMs = this.travelMs(host, stream.host, 0)
    this.clock.schedule(backMs, () => {
      if (stream.isDead || this.dropsPacket(host, stream.host)) return
      stream.host.whenAwake(() => {
        if (stream.isDead) return
        if (!accepted || host.isCrashed) {
          stream.destroy()
          handler.onRefused()
          return
        }
        const acceptor = new MemoryStream(host, stream.host.key, listener)
        MemoryStream.connectPair(this, stream, acceptor)
        stream.progress = { isLookingUp: false, lookupMs: 0, connectMs: outMs + backMs }
        stream.open()
        if (this.isDuplicated(stream.host, host)) this.duplicateConnect(stream, host)
      })
    })
  }

  private dropsPacket(from: MemoryHost, to: MemoryHost): boolean {
    return this.isCut(from, to) || this.isLost(from, to)
  }

  /** Duplicates a connect and its first data. The duplicate answers any response with a reset. */
  private duplicateConnect(stream: MemoryStream, host: MemoryHost): void {
    const duplicateHost = new MemoryHost(stream.host.address, stream.host.key, this.clock, undefined)
    const duplicate = new MemoryStream(duplicateHost, host.key, undefined)
    const reset = (): void => duplicate.crash(true)
    duplicate.handler = { onOpened() {}, onData: reset, onEnded: reset, onClosed() {}, onWritten() {} }
    MemoryStream.connectPair(this, duplicate, new MemoryStream(host, stream.host.key, host.listener))
    duplicate.open()
    for (const bytes of stream.travelling) duplicate.write(bytes)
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

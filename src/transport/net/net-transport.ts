/**
 * The `net` transport, which needs no binary. Its control plane runs on the event loop, so a blocked loop
 * sends no heartbeats and looks like a process pause. It cannot report stalls.
 */

import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { type AddressInfo, createServer, isIP, type Server, type Socket } from 'node:net'
import { type Address, formatAddress, sameAddress, type Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import type { Hello } from '../../wire/hello.js'
import { cannotListen } from '../cannot-listen.js'
import { ControlPlane } from '../control/control-plane.js'
import { ControlDriver, type EventSink, type SocketEffect } from '../control/driver.js'
import { advertisedAddress, EngineTransport } from '../control/engine-transport.js'
import type { ConnectionId } from '../control/io.js'
import type { LaneSocket } from '../lane-socket.js'
import { TRANSPORT_LIMITS } from '../limits.js'
import { requireTls } from '../option-checks.js'
import { OwnCertificate } from '../own-certificate.js'
import { LazyCertificate, Trust } from '../peer-certificate.js'
import { checkTls } from '../tls-options.js'
import type {
  QuarantineReason,
  TlsOptions,
  Transport,
  TransportCounters,
  TransportOptions,
} from '../transport.js'
import { LaneMover } from '../unix/lane-mover.js'
import { KEEP_ALIVE, type Route, withNamedZone } from './connector.js'
import { MutualTls } from './mutual-tls.js'
import { NetLaneSocket } from './net-lane-socket.js'
import { NetSocket, remoteOf, type SocketEvents } from './net-socket.js'
import { nodeAuth } from './node-auth.js'
import { Resolver } from './resolver.js'

/** Creates a TCP or TLS transport. `random`, uniform in [0, 1), is used only for backoff jitter. */
export function createNetTransport(options: TransportOptions, random: () => number = Math.random): Transport {
  return new NetTransport(options, random)
}

class NetTransport extends EngineTransport {
  readonly kind = 'net'
  readonly reportsStalls = false
  protected readonly driver: ControlDriver
  private readonly engine: ControlPlane
  private readonly sockets = new Map<ConnectionId, NetSocket>()
  private readonly resolver = new Resolver()
  private readonly serverNames = new Map<string, string>()
  private readonly timer: LoopTimer
  private readonly tls: MutualTls | undefined
  private trust: Trust | undefined
  private readonly ownCertificate = new OwnCertificate()
  private readonly mover: LaneMover
  /** The name that the certificate must have, while the dial of a sample starts. */
  private sampleName: string | undefined
  private server: Server | undefined
  private starting: Promise<Address> | undefined

  constructor(
    private readonly options: TransportOptions,
    random: () => number,
  ) {
    super()
    this.timer = new LoopTimer(() => this.driver.onDeadline(), options.dialsOnly !== true)
    const tls = options.tls === undefined ? undefined : checkTls(options.tls)
    this.tls = tls === undefined ? undefined : new MutualTls(tls)
    this.trust = tls && new Trust(tls)
    if (tls !== undefined) this.ownCertificate.use(tls)
    const certificateFaultOf = (connection: ConnectionId) => this.sockets.get(connection)?.certificateFault
    const authorize = (connection: ConnectionId, { advertised }: Hello) =>
      this.sockets.get(connection)?.certificateMatches(advertised.host) === true
    this.mover = new LaneMover(options, {
      adopt: (socket) =>
        new NetLaneSocket(options.dialsOnly === true ? socket.unref() : socket, new Uint8Array(0), true),
    })
    this.engine = new ControlPlane({
      ...options,
      random,
      auth: nodeAuth,
      hostTag: this.mover.hostTag,
      isHttp: (connection) => this.sockets.get(connection)?.isHttp === true,
      progressOf: (connection) => this.sockets.get(connection)?.progress,
      tlsIdleMsOf: (connection) => this.sockets.get(connection)?.tlsIdleMs,
      certifiedInsteadOf: (connection, host) => this.sockets.get(connection)?.certifiedInsteadOf(host),
      lookupFailureOf: (host) => this.resolver.failureOf(host),
      onLinkAccepted: (connection, { host }) => {
        const ip = this.sockets.get(connection)?.remoteIp
        if (ip !== undefined) this.resolver.noteSeenAt(host, ip)
      },
      ...(tls === undefined ? {} : { authorize, certificateFaultOf }),
    })
    this.driver = new ControlDriver(options.identity.uid, this.engine, {
      nowMs: () => performance.now(),
      arm: (atMs) => this.timer.arm(atMs),
      apply: (effect) => this.apply(effect),
      handOver: (connection, unread) => this.handOver(connection, unread),
      certificateOf: (connection) => {
        const der = this.sockets.get(connection)?.certificate
        return der && new LazyCertificate(der, this.trust!)
      },
      postpone: (run) => void setImmediate(run),
    })
  }

  setTls(tls: TlsOptions): void {
    requireTls(this.tls)
    const checked = checkTls(tls)
    this.tls.replace(checked)
    this.ownCertificate.use(checked)
    const former = this.trust!
    this.trust = former.followedBy(checked)
    if (!former.isWithdrawn) return
    for (const socket of this.sockets.values()) socket.isDistrusted = true
    for (const id of [...this.sockets.keys()]) this.endIfDistrusted(id)
  }

  setServerName(address: Address, name: string): void {
    if (name === '') this.serverNames.delete(formatAddress(address))
    else this.serverNames.set(formatAddress(address), name)
  }

  override sample(address: Address, dial: number, serverName: string): void {
    this.sampleName = serverName
    super.sample(address, dial, serverName)
    this.sampleName = undefined
  }

  /** See `LaneDialler.noteAwaited`. */
  noteAwaited(address: Address): void {
    this.engine.noteAwaited(address)
  }

  override quarantine(uid: Uid, reason: QuarantineReason): void {
    this.mover.quarantine(uid)
    super.quarantine(uid, reason)
  }

  override counters(): TransportCounters {
    return this.mover.addedTo(super.counters())
  }

  start(sink: EventSink): Promise<Address> {
    if (this.closing !== undefined) {
      return Promise.reject(new SkeinError('ERR_SKEIN_CLOSED', 'this transport is closed; create a new one'))
    }
    this.starting ??= this.listen(this.mover.before(this.ownCertificate.before(sink)))
    return this.starting
  }

  private async listen(sink: EventSink): Promise<Address> {
    const { listen, advertise, dialsOnly } = this.options
    const bind = dialsOnly === true ? listen : await this.bind(listen)
    const advertised = advertisedAddress(bind, advertise)
    this.ownCertificate.advertise(advertised.host)
    this.driver.start(sink, bind, advertised)
    return advertised
  }

  private async bind(listen: Address): Promise<Address> {
    // With TLS, half-open sockets are enabled only after the TLS handshake.
    const allowHalfOpen = this.tls === undefined
    const server = createServer({ allowHalfOpen, noDelay: true, ...KEEP_ALIVE }, (socket) =>
      this.onAccepted(socket),
    )
    const bind = await bindServer(server, listen)
    this.server = server
    return bind
  }

  protected async shutdown(): Promise<void> {
    this.mover.close()
    const { starting } = this
    // A failed start has nothing to close, and its caller holds the rejection.
    if (starting !== undefined) await starting.catch(() => undefined)
    // Stop accepting, but do not wait for the server to close: the data plane still owns its lanes.
    this.server?.close()
    await this.driver.shutdown()
  }

  private onAccepted(socket: Socket): void {
    // Bun does not pass the server's option to its sockets.
    socket.allowHalfOpen = this.tls === undefined
    const id = this.driver.newConnectionId()
    // Register the socket first, because the engine may destroy it synchronously.
    const accepted = NetSocket.accepted(socket, this.eventsOf(id))
    this.sockets.set(id, accepted)
    this.driver.socketInput({ type: 'accepted', connection: id, remote: remoteOf(socket) })
    // Start the expensive TLS handshake only if the engine kept the connection.
    if (this.tls !== undefined && this.sockets.has(id)) accepted.secure(this.tls)
  }

  private apply(effect: SocketEffect): void {
    if (effect.type === 'dial') {
      const dialled = NetSocket.dial(
        effect.address,
        this.routeOf(effect),
        this.eventsOf(effect.connection),
        this.tls,
        () => this.engine.priorityOf(effect.connection),
      )
      if (dialled !== undefined) this.sockets.set(effect.connection, dialled)
      return
    }
    const socket = this.sockets.get(effect.connection)
    switch (effect.type) {
      case 'write':
        return socket?.write(effect.bytes)
      case 'closeGracefully':
        return socket?.end()
      case 'destroy':
        this.sockets.delete(effect.connection)
        if (effect.reset === true) socket?.reset()
        else socket?.destroy()
    }
  }

  private routeOf({ address, link, looksUp }: Extract<SocketEffect, { type: 'dial' }>): Route {
    const socket = link === undefined ? undefined : this.sockets.get(link)
    const isSameName = socket?.address !== undefined && sameAddress(socket.address, address)
    return {
      resolver: this.resolver,
      isBackground: this.options.dialsOnly === true,
      linkIp: socket?.remoteIp,
      skipsLookup: isSameName && looksUp !== true,
      serverName: this.sampleName ?? this.serverNames.get(formatAddress(address)),
    }
  }

  private handOver(connection: ConnectionId, unread: Uint8Array): LaneSocket | undefined {
    const socket = this.sockets.get(connection)
    this.sockets.delete(connection)
    return socket?.isDistrusted === true ? void socket.destroy() : socket?.handOver(unread)
  }

  /** Ends a link whose trust was withdrawn. A handshake continues until it is one. */
  private endIfDistrusted(connection: ConnectionId): void {
    const socket = this.sockets.get(connection)
    if (socket?.isDistrusted !== true || !this.engine.deliversMessages(connection)) return
    this.sockets.delete(connection)
    socket.destroy()
    this.driver.command({ type: 'closed', connection, how: 'error' })
  }

  private eventsOf(id: ConnectionId): SocketEvents {
    const { driver, sockets } = this
    return {
      onOpened: () => driver.socketInput({ type: 'opened', connection: id }),
      onFailed: (reason) => {
        sockets.delete(id)
        driver.socketInput({ type: 'failed', connection: id, reason })
      },
      onRejected: (reason) => driver.socketInput({ type: 'rejected', connection: id, reason }),
      onData: (bytes) => {
        driver.socketInput({ type: 'data', connection: id, bytes })
        this.endIfDistrusted(id)
      },
      onEnded: () => driver.socketInput({ type: 'ended', connection: id }),
      onWritten: (bytes) => driver.noteWritten(id, bytes),
      onClosed: (how) => {
        sockets.delete(id)
        driver.socketInput({ type: 'closed', connection: id, how })
      },
    }
  }
}

// Binds a `node:net` server, choosing the address as `native/io/listener.cc` does.

/**
 * Errors after which the next address is tried. EADDRINUSE is not one: peers that dial the name would reach
 * the other process.
 */
const ADDRESS_NOT_LOCAL = new Set(['EADDRNOTAVAIL', 'EAFNOSUPPORT'])

/** Binds and listens; resolves with the bound address, rejects with `ERR_SKEIN_BIND`. */
async function bindServer(server: Server, listen: Address): Promise<Address> {
  try {
    await listenOnFirst(server, await hostsOf(listen), listen.port)
  } catch (cause) {
    throw cannotListen(listen, (cause as Error).message, cause)
  }
  // An accept that fails (out of descriptors) loses that connection; its dialler tries again.
  server.on('error', () => {})
  const { address, port } = server.address() as AddressInfo
  return { host: address, port }
}

async function hostsOf(listen: Address): Promise<readonly string[]> {
  const { host } = listen
  // `::` is dual-stack, so fall back to IPv4 on a kernel without IPv6.
  if (sameAddress(listen, { ...listen, host: '::' })) return [host, '0.0.0.0']
  if (isIP(host) !== 0) return [withNamedZone(host)]
  return (await lookup(host, { all: true, verbatim: true })).map(({ address }) => address)
}

async function listenOnFirst(server: Server, hosts: readonly string[], port: number): Promise<void> {
  const backlog = TRANSPORT_LIMITS.listenBacklog
  for (const [at, host] of hosts.entries()) {
    try {
      // `exclusive`: under `node:cluster` two workers must not share one incarnation's address.
      await once(server.listen({ host, port, backlog, exclusive: true }), 'listening')
      return
    } catch (error) {
      if (at === hosts.length - 1 || !ADDRESS_NOT_LOCAL.has((error as NodeJS.ErrnoException).code ?? ''))
        throw error
    }
  }
}

/**
 * A timer that fires only after the event loop has polled its sockets, so that no deadline overtakes data
 * that has already arrived.
 */
export class LoopTimer {
  private wantedAtMs = Number.POSITIVE_INFINITY
  private timeout: NodeJS.Timeout | undefined
  private timeoutAtMs = Number.POSITIVE_INFINITY
  private immediate: NodeJS.Immediate | undefined

  constructor(
    private readonly onDue: () => void,
    private readonly keepsAlive = true,
  ) {}

  /**
   * Sets the due time, or disarms for undefined. For a later time, the running timer rearms when it fires.
   */
  arm(atMs: number | undefined): void {
    this.wantedAtMs = atMs ?? Number.POSITIVE_INFINITY
    if (atMs === undefined) this.disarm()
    else if (this.immediate === undefined && atMs < this.timeoutAtMs) this.set(atMs)
  }

  private disarm(): void {
    clearTimeout(this.timeout)
    clearImmediate(this.immediate)
    this.timeoutAtMs = Number.POSITIVE_INFINITY
    this.timeout = undefined
    this.immediate = undefined
  }

  private set(atMs: number): void {
    clearTimeout(this.timeout)
    this.timeoutAtMs = atMs
    const delayMs = atMs - performance.now()
    if (delayMs <= 0) this.afterPoll()
    else this.timeout = setTimeout(() => this.afterPoll(), Math.ceil(delayMs))
    if (!this.keepsAlive) this.timeout?.unref()
  }

  /** Defers the callback with `setImmediate`, which runs after the event loop's poll phase. */
  private afterPoll(): void {
    this.immediate = setImmediate(() => {
      this.immediate = undefined
      this.timeoutAtMs = Number.POSITIVE_INFINITY
      if (this.wantedAtMs > performance.now()) this.arm(this.wantedAtMs)
      else this.onDue()
    })
  }
}

/**
 * Adapts a `node:net` or TLS socket to the control engine. Batches the writes of one task into one system
 * call, and reports bytes as written once the kernel has them.
 */
import { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { type Address, formatAddress } from '../../base/address.js'
import type { DialFailure, DialProgress } from '../control/io.js'
import type { LaneSocket } from '../lane-socket.js'
import type { CertificateFault } from '../transport.js'
import { Connector, type ConnectorEvents, type Route } from './connector.js'
import { certifiedInsteadOf, type MutualTls, namesHost } from './mutual-tls.js'
import { NetLaneSocket } from './net-lane-socket.js'
import { QueuedAccept, QueuedDial } from './queued-tls.js'
import { certificateFault, dialFailure, isReset, type TlsFault, tlsFault } from './socket-errors.js'

export interface SocketEvents {
  onOpened(): void
  onFailed(reason: DialFailure | 'handshake'): void
  /** The peer failed the TLS checks. Its data must not be processed. */
  onRejected(fault: TlsFault): void
  onData(bytes: Uint8Array): void
  onEnded(): void
  onClosed(how: 'closed' | 'reset' | 'error'): void
  onWritten(bytes: number): void
}

/** Frames up to this many bytes in one turn are copied into one buffer; more go out as a vector. */
const COALESCE_BYTES_MAX = 256 * 1024

const PORT_MAX = 65_535

/** The first four bytes of HTTP requests. As a frame length, each is far above the limit. */
const HTTP_OPENINGS = new Set([
  'GET ',
  'HEAD',
  'POST',
  'PUT ',
  'DELE',
  'OPTI',
  'PATC',
  'CONN',
  'TRAC',
  'PRI ',
])

type State =
  /** A dial whose connect is pending. */
  | 'connecting'
  /** Connected; TLS is not up. */
  | 'securing'
  | 'open'

export class NetSocket {
  /** The TLS settings of this connection may trust more than the current ones. */
  isDistrusted = false
  /** Why the peer's certificate was rejected. */
  certificateFault: CertificateFault | undefined
  /** For a dial: its address. */
  address: Address | undefined
  /** For a dial: the host that the peer's certificate must name. */
  private serverName = ''
  /** The first bytes from the peer, as Latin-1. */
  private firstBytes = ''
  private isHttpOnTls = false
  private queue: Uint8Array[] = []
  private queuedBytes = 0
  private flushPosted = false
  private connector: Connector | QueuedDial | undefined
  private queuedAccept: QueuedAccept | undefined
  private fault: TlsFault | undefined
  private failure: NodeJS.ErrnoException | undefined

  private constructor(
    private socket: Socket,
    private readonly events: SocketEvents,
    private readonly dialled: boolean,
    private state: State,
  ) {
    // This class batches writes itself. Nagle's algorithm would only add a round trip of delay.
    socket.setNoDelay(true)
    this.listen()
  }

  /** Starts a dial. For an invalid address, returns undefined and reports the failure asynchronously. */
  static dial(
    address: Address,
    route: Route,
    events: SocketEvents,
    tls: MutualTls | undefined,
    priority: () => number,
  ): NetSocket | undefined {
    // `connect` would throw for the port, and treat an empty host as localhost.
    if (address.host === '' || address.port < 1 || address.port > PORT_MAX) {
      setImmediate(() => events.onFailed('unreachable'))
      return undefined
    }
    // Use a placeholder socket until one of the connector's attempts wins.
    const dialling = new NetSocket(new Socket(), events, true, 'connecting')
    const named = { host: route.serverName ?? address.host, port: address.port }
    dialling.serverName = named.host
    const outcomes: ConnectorEvents = {
      onConnected: (socket) => dialling.adopt(tls?.dial(named, socket.setNoDelay(true)) ?? socket),
      onFailed: (reason) => events.onFailed(reason),
    }
    dialling.connector =
      tls === undefined
        ? new Connector(address, route, outcomes)
        : new QueuedDial(address, route, outcomes, priority)
    dialling.address = address
    return dialling
  }

  /** Wraps an accepted socket. One without `allowHalfOpen` is meant for TLS, and needs `secure` next. */
  static accepted(socket: Socket, events: SocketEvents): NetSocket {
    return new NetSocket(socket, events, false, socket.allowHalfOpen ? 'open' : 'securing')
  }

  /** Runs the server side of the TLS handshake. Nothing is read or written until it completes. */
  secure(tls: MutualTls): void {
    this.queuedAccept = new QueuedAccept(this.socket, remoteOf(this.socket), () => this.startTls(tls))
  }

  private startTls(tls: MutualTls): void {
    tls.accept(this.socket, {
      onSecure: (socket) => {
        this.unlisten()
        this.socket = socket
        this.state = 'open'
        this.listen()
        if (socket.authorized) return
        // Node reports an unknown issuer even if the peer presented no certificate.
        const hasCertificate = socket.getPeerX509Certificate() !== undefined
        this.certificateFault = hasCertificate ? certificateFault(socket) : 'missing'
        this.events.onRejected('unauthenticated')
      },
      onFault: (fault, error) => {
        this.fault = fault
        this.isHttpOnTls = error.code === 'ERR_SSL_HTTP_REQUEST'
      },
    })
  }

  get progress(): DialProgress | undefined {
    return this.connector?.progress
  }

  get tlsIdleMs(): number | undefined {
    return this.queuedAccept?.idleMs
  }

  get isHttp(): boolean {
    return this.isHttpOnTls || HTTP_OPENINGS.has(this.firstBytes)
  }

  /** The peer's IP address. An IPv4 peer of a dual-stack listener has its plain form. */
  get remoteIp(): string | undefined {
    return this.socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '')
  }

  /** The peer's certificate as DER. */
  get certificate(): Uint8Array | undefined {
    return this.socket instanceof TLSSocket ? this.socket.getPeerCertificate()?.raw : undefined
  }

  /** Whether the peer's certificate is valid for this host. */
  certificateMatches(host: string): boolean {
    const name = host === this.address?.host ? this.serverName : host
    if (this.socket instanceof TLSSocket && namesHost(this.socket, name)) return true
    this.certificateFault ??= 'wrongName'
    return false
  }

  /** See `ControlPlaneOptions.certifiedInsteadOf`. */
  certifiedInsteadOf(host: string): string | undefined {
    return this.socket instanceof TLSSocket ? certifiedInsteadOf(this.socket, host) : undefined
  }

  /** Queues the bytes and takes ownership of them. */
  write(bytes: Uint8Array): void {
    this.queue.push(bytes)
    this.queuedBytes += bytes.length
    if (this.flushPosted) return
    this.flushPosted = true
    // A microtask batches the current task's writes without waiting for other I/O.
    queueMicrotask(() => this.flush())
  }

  /** Flushes and sends FIN. A socket that is not open yet is destroyed, and its close is reported. */
  end(): void {
    if (this.state !== 'open') {
      this.connector?.stop()
      this.socket.destroy()
      return
    }
    this.flush()
    this.socket.end()
  }

  /** Closes at once; no event follows. */
  destroy(): void {
    this.connector?.stop()
    this.queue = []
    this.unlisten()
    this.socket.destroy()
  }

  /** Like `destroy`, but sends RST. A TLS socket does not support that, and is just closed. */
  reset(): void {
    this.connector?.stop()
    this.queue = []
    this.unlisten()
    if (this.socket instanceof TLSSocket) this.socket.destroy()
    else this.socket.resetAndDestroy()
  }

  /** Flushes and converts the socket to a lane socket. No event follows. Undefined if it is destroyed. */
  handOver(unread: Uint8Array): LaneSocket | undefined {
    this.flush()
    this.unlisten()
    return this.socket.destroyed ? undefined : new NetLaneSocket(this.socket, unread)
  }

  private adopt(socket: Socket): void {
    this.unlisten()
    this.socket = socket.setNoDelay(true)
    this.listen()
    this.onConnect()
  }

  private listen(): void {
    const { socket, state } = this
    socket.on('error', this.onError).on('close', this.onClose)
    // A `data` listener would consume the bytes of the TLS handshake.
    if (state === 'securing') return
    socket.on('data', this.onData).on('end', this.onEnd)
    if (state === 'connecting') socket.on('connect', this.onConnect).on('secureConnect', this.onOpened)
  }

  private unlisten(): void {
    this.socket
      .off('close', this.onClose)
      .off('data', this.onData)
      .off('end', this.onEnd)
      .off('connect', this.onConnect)
      .off('secureConnect', this.onOpened)
    // Keep the `error` listener: a destroyed socket can still emit errors for pending operations.
  }

  private flush(): void {
    this.flushPosted = false
    const { queue, queuedBytes, socket } = this
    if (queue.length === 0 || this.state !== 'open' || socket.destroyed) return
    this.queue = []
    this.queuedBytes = 0
    if (queuedBytes <= COALESCE_BYTES_MAX) {
      const whole = queue.length === 1 ? queue[0]! : Buffer.concat(queue, queuedBytes)
      socket.write(whole, (error) => this.onFlushed(queuedBytes, error))
      return
    }
    socket.cork()
    for (const bytes of queue) socket.write(bytes, (error) => this.onFlushed(bytes.length, error))
    socket.uncork()
  }

  private onFlushed(bytes: number, error: Error | null | undefined): void {
    if (error === null || error === undefined) this.events.onWritten(bytes)
  }

  private readonly onConnect = (): void => {
    if (this.socket instanceof TLSSocket) this.state = 'securing'
    else this.onOpened()
  }

  private readonly onOpened = (): void => {
    this.connector?.stop(true)
    this.state = 'open'
    this.events.onOpened()
  }

  private readonly onData = (chunk: Buffer): void => {
    if (this.firstBytes.length < 4) this.firstBytes += chunk.toString('latin1', 0, 4 - this.firstBytes.length)
    this.events.onData(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength))
  }

  private readonly onEnd = (): void => {
    if (this.state === 'open') this.events.onEnded()
  }

  /** Records the error for `onClose`. Destroys the socket after a TLS error, because Node leaves it open. */
  private readonly onError = (error: Error): void => {
    const { socket } = this
    this.failure = error
    if (socket.destroyed || this.state !== 'open' || !(socket instanceof TLSSocket)) return
    socket.destroy()
    const fault = tlsFault(socket, error)
    if (fault !== undefined) this.events.onRejected(fault)
  }

  private readonly onClose = (): void => {
    this.connector?.stop()
    const { dialled, events, failure, state } = this
    if (state === 'securing') {
      if (this.socket instanceof TLSSocket) this.certificateFault = certificateFault(this.socket)
      const fault = this.fault ?? this.diallerFault()
      if (fault !== undefined) events.onRejected(fault)
      else if (dialled) return events.onFailed('handshake')
    }
    if (state === 'connecting') events.onFailed(dialFailure(failure))
    else if (failure === undefined) events.onClosed('closed')
    else events.onClosed(isReset(failure) ? 'reset' : 'error')
  }

  private diallerFault(): TlsFault | undefined {
    const { failure, socket } = this
    return socket instanceof TLSSocket && failure !== undefined ? tlsFault(socket, failure) : undefined
  }
}

/** `host:port` of the other end. */
export function remoteOf(socket: Socket): string {
  return formatAddress({ host: socket.remoteAddress ?? 'unknown', port: socket.remotePort ?? 0 })
}

/**
 * Mutual TLS 1.3 for the `net` transport. Each end verifies the other's certificate against its CAs. `dial`
 * checks the dialled host name, and `namesHost` checks the host that a hello advertises.
 */
import { constants, X509Certificate } from 'node:crypto'
import { isIP, type Socket } from 'node:net'
import {
  checkServerIdentity,
  connect,
  createSecureContext,
  createServer,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  type Server,
  type TLSSocket,
} from 'node:tls'
import type { Address } from '../../base/address.js'
import { certifiedHosts } from '../certificate-hosts.js'
import { secureContextOptions } from '../tls-options.js'
import type { TlsOptions } from '../transport.js'
import { type TlsFault, tlsFault } from './socket-errors.js'

/** The outcome of an inbound handshake. Neither callback runs if the connection is lost. */
export interface TlsHandshake {
  /** The handshake completed. The callee must still check `socket.authorized`. */
  onSecure(socket: TLSSocket): void
  /** The connection is about to close. */
  onFault(fault: TlsFault, error: NodeJS.ErrnoException): void
}

export class MutualTls {
  private context: SecureContext
  /** Never listens. It only runs handshakes on the sockets passed to `accept`. */
  private readonly server: Server
  private readonly handshakes = new Map<string, TlsHandshake>()

  /** The options must come from `checkTls`. */
  constructor(tls: TlsOptions) {
    const options = contextOptionsOf(tls)
    this.context = createSecureContext(options)
    // Let untrusted clients finish the handshake, so that they are counted and get a refusal frame. Node
    // would close silently. `onSecure` checks `authorized` before any data is read.
    this.server = createServer({ ...options, requestCert: true, rejectUnauthorized: false })
    this.server.on('secureConnection', (socket) => {
      const handshake = this.takeHandshake(socket)
      // The connection may have closed during the handshake.
      if (handshake === undefined) socket.destroy()
      else handshake.onSecure(withHalfOpen(socket))
    })
    this.server.on('tlsClientError', (error, socket) => {
      const fault = tlsFault(socket, error)
      if (fault !== undefined) this.takeHandshake(socket)?.onFault(fault, error)
    })
  }

  /** Replaces the certificates for new connections. */
  replace(tls: TlsOptions): void {
    const options = contextOptionsOf(tls)
    this.context = createSecureContext(options)
    this.server.setSecureContext(options)
  }

  /** Starts a client handshake. The peer's certificate must match `host`. */
  dial({ host, port }: Address, connected?: Socket): TLSSocket {
    const socket = connect({
      socket: connected,
      host,
      port,
      // SNI does not allow IP addresses.
      servername: isIP(host) === 0 ? host : '',
      secureContext: this.context,
      // Set explicitly, so that NODE_TLS_REJECT_UNAUTHORIZED cannot disable it.
      rejectUnauthorized: true,
      checkServerIdentity: (_, certificate) => identityError(certificate, host),
    })
    return withHalfOpen(socket)
  }

  /** Starts a server handshake. The socket must not have `allowHalfOpen`. */
  accept(socket: Socket, handshake: TlsHandshake): void {
    const addressPair = addressPairOf(socket)
    // The socket has already disconnected.
    if (addressPair === undefined) return void socket.destroy()
    this.handshakes.set(addressPair, handshake)
    socket.once('close', () => {
      if (this.handshakes.get(addressPair) === handshake) this.handshakes.delete(addressPair)
    })
    this.server.emit('connection', socket)
  }

  /** Finds and removes a handshake by its address pair, because the server emits a new wrapper socket. */
  private takeHandshake(socket: TLSSocket): TlsHandshake | undefined {
    const addressPair = addressPairOf(socket)
    if (addressPair === undefined) return undefined
    const handshake = this.handshakes.get(addressPair)
    this.handshakes.delete(addressPair)
    return handshake
  }
}

/**
 * Disables session resumption: there are no tickets, and Node has no session cache. A resuming client
 * presents no certificate, and Node marks it `authorized` even if it never had one.
 */
function contextOptionsOf(tls: TlsOptions): SecureContextOptions {
  return { ...secureContextOptions(tls), secureOptions: constants.SSL_OP_NO_TICKET }
}

/** Whether the peer's certificate is valid for this DNS name or IP address. */
export function namesHost(socket: TLSSocket, host: string): boolean {
  return identityError(socket.getPeerCertificate(), host) === undefined
}

/** If the peer's certificate is not valid for `host`, returns a host for which it is, preferably a name. */
export function certifiedInsteadOf(socket: TLSSocket, host: string): string | undefined {
  if (namesHost(socket, host)) return undefined
  const raw: Buffer | undefined = socket.getPeerCertificate()?.raw
  const hosts = raw === undefined ? [] : certifiedHosts(new X509Certificate(raw))
  return hosts.find((one) => isIP(one) === 0) ?? hosts[0] ?? 'caller'
}

/** Returns the error of the name check. Node's check throws for names that it cannot parse. */
function identityError(certificate: PeerCertificate, host: string): Error | undefined {
  try {
    // Certificates do not contain IPv6 zones.
    return checkServerIdentity(host.replace(/%.*$/, ''), certificate)
  } catch (error) {
    return error as Error
  }
}

/** Allows writes after the peer's FIN, as on plain sockets. */
function withHalfOpen(socket: TLSSocket): TLSSocket {
  socket.allowHalfOpen = true
  return socket
}

function addressPairOf(socket: Socket): string | undefined {
  const { remoteAddress, remotePort, localAddress, localPort } = socket
  return remotePort === undefined ? undefined : `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`
}

/**
 * Probes contact points over HTTP or HTTPS, with one persistent connection each. Plain connections are reset
 * instead of closed: sockets in TIME_WAIT would exhaust the ports of a host that runs many nodes.
 */
import type { X509Certificate } from 'node:crypto'
import { Agent, get, type IncomingMessage } from 'node:http'
import { connect, isIP, type Socket, type TcpNetConnectOpts } from 'node:net'
import { connect as connectTls, TLSSocket } from 'node:tls'
import { type Address, formatAddress } from '../../base/address.js'
import { queuedLookup } from '../../base/platform/name-lookups.js'
import { isForHost } from '../../transport/certificate-hosts.js'
import { type ContactAnswer, readContact } from './contact.js'
import { Credentials } from './credentials.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

const MIGRATION_HINT =
  'during a migration to TLS, set bootstrap.allowPlainHttp (agent: --allow-plain-contact-points)'

/**
 * A server answered, and a token or a certificate was not accepted. Unlike a silent contact point, it is not
 * passed over after `foundAloneAfterMs` (F4 in docs/internals/rules.md).
 */
export class Rejection extends Error {}
class Unauthorized extends Rejection {}

export class ContactClient {
  readonly #timeoutMs: number
  readonly #credentials: Credentials
  readonly #connections = new Map<string, Connection>()

  constructor(timeoutMs: number, credentials = new Credentials()) {
    this.#timeoutMs = timeoutMs
    this.#credentials = credentials
  }

  /** If the probe fails, closes the connection and rejects with the reason. */
  async ask(contactPoint: Address, asker: string): Promise<ContactAnswer> {
    const key = formatAddress(contactPoint)
    const connection = this.#connections.get(key) ?? new Connection(this.#credentials)
    this.#connections.set(key, connection)
    try {
      return await connection.ask(contactPoint, asker, this.#timeoutMs)
    } catch (error) {
      this.disconnect(contactPoint)
      throw error
    }
  }

  disconnect(contactPoint: Address): void {
    const key = formatAddress(contactPoint)
    this.#connections.get(key)?.close()
    this.#connections.delete(key)
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close()
    this.#connections.clear()
  }
}

class Connection {
  /** Probes already show liveness, so TCP keep-alive need not run every second. */
  readonly #agent = new Agent({ keepAlive: true, keepAliveMsecs: 60_000, maxSockets: 1 })
  /** A destroyed agent does not close the sockets that aborted requests hand back to it. */
  readonly #sockets = new Set<Socket>()
  readonly #credentials: Credentials
  /**
   * With `allowPlainHttp`, `perhapsPlain` is tried first, without a token. A TLS server drops HTTP at once,
   * whereas a plain uWebSockets.js server would hang on a TLS hello.
   */
  #protocol: 'plain' | 'perhapsPlain' | 'secure'
  #tokenIndex = 0
  /** The peer certificate of the current connection. Node.js returns it only once. */
  #certificate: X509Certificate | undefined
  #isShakingHands = false
  #isClosed = false

  constructor(credentials: Credentials) {
    this.#credentials = credentials
    const withTls = credentials.allowsPlainHttp ? 'perhapsPlain' : 'secure'
    this.#protocol = credentials.context === undefined ? 'plain' : withTls
    this.#agent.createConnection = (given) => {
      const options = { ...(given as TcpNetConnectOpts), lookup: queuedLookup }
      const socket = this.#protocol === 'secure' ? this.#dialTls(options) : connect(options)
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
      return socket
    }
  }

  async ask(point: Address, asker: string, timeoutMs: number): Promise<ContactAnswer> {
    const probe = { point, asker, timeoutMs, untilMs: performance.now() + timeoutMs }
    for (;;) {
      try {
        return await this.#probeOnce(probe)
      } catch (error) {
        if (!this.#isClosed && this.#tryNextOption(error as Error)) continue
        const { code, message } = error as NodeJS.ErrnoException
        // OpenSSL's error for a plain HTTP response is misleading.
        if (this.#isShakingHands && /wrong version number|packet length too long/.test(message))
          throw new Error(`it does not use TLS; ${MIGRATION_HINT}`, { cause: error })
        if (this.#isShakingHands && (code === undefined || code === 'ECONNRESET'))
          throw new Error(`${message}, perhaps because it does not use TLS; ${MIGRATION_HINT}`, {
            cause: error,
          })
        throw this.#isShakingHands ? new Rejection(message, { cause: error }) : error
      }
    }
  }

  /** Switches to the next protocol or token. Returns false if none is left. */
  #tryNextOption(error: NodeJS.ErrnoException): boolean {
    const isUnauthorized = error instanceof Unauthorized
    if (this.#protocol !== 'perhapsPlain')
      return isUnauthorized && ++this.#tokenIndex < this.#credentials.tokens.length
    this.#protocol = isUnauthorized ? 'plain' : 'secure'
    return isUnauthorized || /^(ECONNRESET|HPE_)/.test(error.code ?? '')
  }

  /** Verifies the certificate chain before sending. The host name is checked against the answer. */
  #dialTls({ host = '', port, lookup }: TcpNetConnectOpts): TLSSocket {
    const servername = isIP(host) === 0 ? host : ''
    // Explicit, so that NODE_TLS_REJECT_UNAUTHORIZED cannot disable it.
    const checks = { rejectUnauthorized: true, checkServerIdentity: () => undefined }
    const socket = connectTls({
      host,
      port,
      lookup,
      servername,
      secureContext: this.#credentials.context,
      ...checks,
    })
    socket.once('connect', () => {
      this.#isShakingHands = true
    })
    return socket.once('secureConnect', () => {
      this.#isShakingHands = false
      this.#certificate = socket.getPeerX509Certificate()
    })
  }

  #probeOnce({ point, asker, timeoutMs, untilMs }: Probe): Promise<ContactAnswer> {
    return new Promise((resolve, reject) => {
      const path = `/bootstrap/contact?from=${encodeURIComponent(asker)}`
      const token = this.#protocol === 'perhapsPlain' ? undefined : this.#credentials.tokens[this.#tokenIndex]
      const headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
      const fail = (error: Error): void => {
        clearTimeout(timer)
        reject(error)
      }
      const request = get({ agent: this.#agent, ...point, path, headers }, (response) => {
        // A truncated response raises its error only here.
        response.once('error', fail)
        readText(response, (text) => {
          const answer = readContact(text)
          if (answer === undefined) return fail(new Error('the response is not that of a contact point'))
          // Discovery often returns an IP address, while the certificate has a DNS name.
          const hosts = [...new Set([point.host, answer.address.host])]
          const certificate = this.#certificate
          if (
            this.#protocol === 'secure' &&
            !hosts.some((host) => certificate && isForHost(certificate, host))
          )
            return fail(new Rejection(`its certificate is not for ${hosts.join(', nor for ')}`))
          clearTimeout(timer)
          resolve(answer)
        })
      })
      request.once('error', fail)
      const timer = setTimeout(
        () => request.destroy(new Error(`no answer within ${timeoutMs} ms`)),
        untilMs - performance.now(),
      )
    })
  }

  close(): void {
    this.#isClosed = true
    for (const socket of this.#sockets)
      socket instanceof TLSSocket ? socket.destroy() : socket.resetAndDestroy()
    this.#agent.destroy()
  }
}

interface Probe {
  readonly point: Address
  readonly asker: string
  readonly timeoutMs: number
  readonly untilMs: number
}

/** Destroys the response with an error if it is too large or its status is not 200. */
function readText(response: IncomingMessage, done: (text: string) => void): void {
  const { statusCode } = response
  let text = ''
  response.setEncoding('utf8')
  response.on('data', (chunk: string) => {
    text += chunk
    if (text.length > BOOTSTRAP_LIMITS.answerBytesMax)
      response.destroy(new Error('the response is too large for a contact point'))
  })
  response.once('end', () => done(text))
  if (statusCode === 401)
    response.destroy(new Unauthorized('it answers with status 401: this node lacks its management.readToken'))
  else if (statusCode !== 200) response.destroy(new Error(`it answers with status ${statusCode}`))
}

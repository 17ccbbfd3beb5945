/** Reaches a node through its management server, and converts failures to actionable errors. */
import { on } from 'node:events'
import http, { type ClientRequest, type IncomingMessage, type RequestOptions } from 'node:http'
import https from 'node:https'
import { readBytes } from '../../base/options/text-file.js'
import { CERTIFICATE_FILE_BYTES_MAX } from '../../node/settings/certificate-files.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import { BadTlsOption } from '../../transport/bad-tls-option.js'
import { checkAuthorities } from '../../transport/tls-options.js'
import { AgentClient, type Json, parseItem } from './agent-client.js'
import { NoAgent, OperatorError, wrongUsage } from './operator-error.js'

class UrlClient extends AgentClient {
  /** The base URL. It has no fragment, which a URL copied from the dashboard may contain. */
  readonly place: string
  /** A lost host does not close the event stream, so a long silence ends the watch. */
  readonly polling = { path: '/cluster/members', everyMs: 5000, silenceMaxMs: 60_000 }
  /** The trusted CA certificates, as PEM. Undefined selects those of Node.js. */
  readonly #ca: string | undefined
  readonly #login: { readonly authorization?: string }

  constructor(url: URL, token: string | undefined, ca: string | undefined) {
    super()
    this.place = `${url.origin}${url.pathname}`.replace(/\/$/, '')
    this.#ca = ca
    this.#login = token === undefined ? {} : { authorization: `Bearer ${token}` }
  }

  /** Uses a WebSocket, which no proxy buffers. */
  async *events(signal: AbortSignal): AsyncGenerator<Json, void> {
    const { WebSocket } = await import('ws')
    const socket = new WebSocket(`${this.place.replace(/^http/, 'ws')}/events?format=lines`, {
      headers: this.#login,
      ca: this.#ca,
      handshakeTimeout: CONTROL_LIMITS.answerTimeoutMs,
      maxPayload: CONTROL_LIMITS.replyBytesMax,
    })
    try {
      for await (const [data] of on(socket, 'message', { signal, close: ['close'] }))
        yield* String(data).split('\n').map(parseItem)
    } catch (error) {
      throw new NoAgent(`cannot stream events from ${this.place}: ${causeText(error as Error)}`)
    } finally {
      // Ending a handshake emits an error.
      socket.on('error', () => {}).terminate()
    }
  }

  protected open(path: string, options: RequestOptions): ClientRequest {
    const { request } = this.place.startsWith('https:') ? https : http
    const headers = { ...this.#login, ...(options.headers as object) }
    return request(`${this.place}${path}`, { ...options, headers, ca: this.#ca })
  }

  protected connectionError(error: Error): NoAgent {
    return new NoAgent(`${this.place} cannot be reached: ${causeText(error)}`)
  }

  protected timeoutError(timeoutMs: number): NoAgent {
    const hint = 'the host may be unreachable, or its event loop blocked'
    return new NoAgent(`${this.place} does not answer within ${timeoutMs} ms: ${hint}`)
  }

  protected refusal({ statusCode }: IncomingMessage, error: OperatorError): OperatorError {
    if (statusCode !== 401) return error
    const what =
      this.#login.authorization === undefined
        ? 'requires a token: pass it'
        : 'rejected the token; pass the right one'
    const how = 'with --token-file <path>, or in SKEIN_TOKEN; nothing changed'
    return new OperatorError(`${this.place} ${what} ${how}`, error.code)
  }
}

/** Creates a client from the flags and environment. Throws `OperatorError`. */
export function urlClient(
  url: string,
  fileTokens: readonly string[] | undefined,
  caFile?: string,
): AgentClient {
  const base = URL.canParse(url) ? new URL(url) : undefined
  // This message omits the URL, because it contains a secret.
  if (base?.password) throw wrongUsage('the URL contains a password; use --token-file <path> or SKEIN_TOKEN')
  if (base === undefined || !/^https?:$/.test(base.protocol) || base.username !== '' || base.search !== '')
    throw wrongUsage(`${JSON.stringify(url)} is not a management server URL; use the form http://host:7626`)
  return new UrlClient(
    base,
    fileTokens === undefined ? tokenFromEnv() : validToken(fileTokens[0]!, 'the file of --token-file'),
    authoritiesFor(base, caFile),
  )
}

function authoritiesFor({ protocol }: URL, caFile: string | undefined): string | undefined {
  if (protocol !== 'https:' && caFile !== undefined) throw wrongUsage('--ca-file requires an https:// URL')
  const path = caFile ?? (process.env['SKEIN_CA_FILE'] || undefined)
  if (protocol !== 'https:' || path === undefined) return undefined
  try {
    return checkAuthorities(readBytes(path, CERTIFICATE_FILE_BYTES_MAX))
  } catch (error) {
    const why = error instanceof BadTlsOption ? `it is ${error.found}` : (error as Error).message
    throw wrongUsage(`the CA certificates in ${path} cannot be read: ${why}`)
  }
}

function tokenFromEnv(): string | undefined {
  const token = process.env['SKEIN_TOKEN']
  if (token === '') throw wrongUsage('SKEIN_TOKEN is empty; set it or remove it')
  return token && validToken(token, 'SKEIN_TOKEN')
}

/** Checks that the token is valid in a header. The error never contains it. */
function validToken(token: string, source: string): string {
  if (/^[\x21-\x7e]+$/.test(token)) return token
  throw wrongUsage(`${source} is not a valid token: expected one line of printable ASCII without spaces`)
}

const UNTRUSTED = 'its certificate is signed by an untrusted CA; pass the CA with --ca-file <path>'

const CAUSES: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ENOTFOUND: 'host not found',
  EAI_AGAIN: 'the DNS lookup failed temporarily',
  EHOSTUNREACH: 'no route to host',
  ECONNRESET: 'it closed the connection; it may be out of file descriptors, or require https://',
  EPROTO: 'the TLS handshake failed; if the server does not use TLS, try http://',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNTRUSTED,
}

function causeText({ code, message }: NodeJS.ErrnoException): string {
  return CAUSES[code ?? ''] ?? (message === '' ? (code ?? 'unknown') : message)
}

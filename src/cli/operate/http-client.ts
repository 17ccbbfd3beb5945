/** Sends requests to a management server, and converts failures to actionable errors. */
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { readBytes } from '../../base/options/text-file.js'
import { readAtMost } from '../../base/platform/read-at-most.js'
import { CERTIFICATE_FILE_BYTES_MAX } from '../../node/settings/certificate-files.js'
import { printable } from '../../operate/control-socket/client.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import { BadTlsOption } from '../../transport/bad-tls-option.js'
import { checkAuthorities } from '../../transport/tls-options.js'
import { NOT_JOINED, NoAgent, OperatorError, wrongUsage } from './operator-error.js'

type Json = Readonly<Record<string, unknown>>

/** Maps the management API's error codes to those of the control socket. */
const CODES: Readonly<Record<string, string>> = {
  notJoined: NOT_JOINED,
  notFound: 'ERR_SKEIN_NOT_MEMBER',
  reachable: 'ERR_REACHABLE',
  notWaiting: 'ERR_NOT_WAITING',
}

const REFUSED = 'ERR_REFUSED'

export class HttpClient {
  /** The trusted CA certificates, as PEM. Undefined selects those of Node.js. */
  readonly ca: string | undefined
  readonly #base: URL
  readonly #token: string | undefined

  constructor(url: URL, token: string | undefined, ca?: string) {
    this.ca = ca
    this.#base = url
    this.#token = token
  }

  /** The base URL. It has no fragment, which a URL copied from the dashboard may contain. */
  get place(): string {
    return `${this.#base.origin}${this.#base.pathname}`.replace(/\/$/, '')
  }

  get headers(): Record<string, string> {
    return this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }
  }

  /** Uses POST if there is a body. With `isExact`, the caller escapes what it prints. Rejects with `OperatorError`. */
  async request(
    path: string,
    body?: Json,
    options: { timeoutMs?: number; isExact?: boolean } = {},
  ): Promise<Json> {
    const { timeoutMs = CONTROL_LIMITS.answerTimeoutMs, isExact = false } = options
    const signal = AbortSignal.timeout(timeoutMs)
    let status: number | undefined
    let text: string
    try {
      const response = await this.#send(path, body, signal)
      status = response.statusCode
      text = await textOf(response)
    } catch (error) {
      if (signal.aborted)
        throw new NoAgent(`${this.place} does not answer within ${timeoutMs} ms: ${TIMEOUT_HINT}`)
      throw new NoAgent(`${this.place} cannot be reached: ${causeText(error as Error)}`)
    }
    const answer = parse(text, isExact && status === 200)
    if (answer === undefined) throw this.notSkeinError(`it answers with status ${status} and no JSON`)
    if (status === 200 || status === 202) return answer
    throw this.#refusal(status, answer)
  }

  #send(path: string, body: Json | undefined, signal: AbortSignal): Promise<IncomingMessage> {
    const { request } = this.#base.protocol === 'https:' ? https : http
    const method = body === undefined ? 'GET' : 'POST'
    const headers = {
      ...this.headers,
      accept: 'application/json',
      ...(body && { 'content-type': 'application/json' }),
    }
    return new Promise((resolve, reject) => {
      request(`${this.place}${path}`, { method, headers, signal, ca: this.ca }, resolve)
        .on('error', reject)
        .end(body && JSON.stringify(body))
    })
  }

  notSkeinError(why: string): NoAgent {
    return new NoAgent(`${this.place} is not a skein management server: ${why}`)
  }

  #tokenText(): string {
    const howToPass = 'with --token-file <path>, or in SKEIN_TOKEN; nothing changed'
    if (this.#token === undefined) return `${this.place} requires a token: pass it ${howToPass}`
    return `${this.place} rejected the token; pass the right one ${howToPass}`
  }

  #refusal(status: number | undefined, { error }: Json): OperatorError {
    const { code, message } = (error ?? {}) as Json
    if (typeof code !== 'string' || typeof message !== 'string')
      return this.notSkeinError(`it answers with status ${status}`)
    return new OperatorError(status === 401 ? this.#tokenText() : message, CODES[code] ?? REFUSED)
  }
}

const TIMEOUT_HINT = 'the host may be unreachable, or its event loop blocked'

/** Creates a client from the flags and environment. Throws `OperatorError`. */
export function httpClient(
  url: string,
  fileTokens: readonly string[] | undefined,
  caFile?: string,
): HttpClient {
  const base = URL.canParse(url) ? new URL(url) : undefined
  // This message omits the URL, because it contains a secret.
  if (base?.password) throw wrongUsage('the URL contains a password; use --token-file <path> or SKEIN_TOKEN')
  if (base === undefined || !/^https?:$/.test(base.protocol) || base.username !== '' || base.search !== '')
    throw wrongUsage(`${JSON.stringify(url)} is not a management server URL; use the form http://host:7626`)
  return new HttpClient(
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

/** Reads the body, up to `replyBytesMax`. */
async function textOf(response: IncomingMessage): Promise<string> {
  const body = await readAtMost(response, CONTROL_LIMITS.replyBytesMax)
  if (body === undefined) throw new Error('the response exceeds the size limit')
  return body.toString()
}

/** Returns undefined unless the text is a JSON object. */
function parse(text: string, isExact: boolean): Json | undefined {
  try {
    const value = JSON.parse(text, isExact ? undefined : printable) as unknown
    return typeof value === 'object' && value !== null ? (value as Json) : undefined
  } catch {
    return undefined
  }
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

export function causeText({ code, message }: NodeJS.ErrnoException): string {
  return CAUSES[code ?? ''] ?? (message === '' ? (code ?? 'unknown') : message)
}

/** Questions to a management server, and in an operator's words why there is no answer. */
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { CERTIFICATE_FILE_BYTES_MAX } from '../../node/settings/certificate-files.js'
import { printable } from '../../operate/control-socket/client.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import { readBytes } from '../../options/text-file.js'
import { BadTlsOption } from '../../transport/bad-tls-option.js'
import { checkAuthorities } from '../../transport/tls-options.js'
import { NOT_JOINED, NoAgent, OperatorError, wrongUsage } from './operator-error.js'

type Json = Readonly<Record<string, unknown>>

/** What it refuses with, in the words of the control socket. */
const CODES: Readonly<Record<string, string>> = {
  notJoined: NOT_JOINED,
  notFound: 'ERR_SKEIN_NOT_MEMBER',
  reachable: 'ERR_REACHABLE',
  notWaiting: 'ERR_NOT_WAITING',
}

const REFUSED = 'ERR_REFUSED'

export class HttpClient {
  /** Whom to trust over TLS, as PEM. Undefined: those that Node.js knows. */
  readonly ca: string | undefined
  readonly #base: URL
  readonly #token: string | undefined

  constructor(url: URL, token: string | undefined, ca?: string) {
    this.ca = ca
    this.#base = url
    this.#token = token
  }

  /** The server, for messages. */
  get place(): string {
    return this.#base.href.replace(/\/$/, '')
  }

  get headers(): Record<string, string> {
    return this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }
  }

  /** Sends a POST where there is a body. Rejects with `OperatorError`. */
  async request(path: string, body?: Json): Promise<Json> {
    const timeoutMs = CONTROL_LIMITS.answerTimeoutMs
    const signal = AbortSignal.timeout(timeoutMs)
    let status: number | undefined
    let text: string
    try {
      const response = await this.#send(path, body, signal)
      status = response.statusCode
      text = await textOf(response)
    } catch (error) {
      if (signal.aborted) throw new NoAgent(`${this.place} does not answer within ${timeoutMs} ms: ${SILENT}`)
      throw new NoAgent(`${this.place} cannot be reached: ${causeText(error as Error)}`)
    }
    const answer = parse(text)
    if (answer === undefined) throw this.noSkein(`it answers with status ${status} and no JSON`)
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

  noSkein(why: string): NoAgent {
    return new NoAgent(`${this.place} is no management server of skein: ${why}`)
  }

  #tokenText(): string {
    const way = 'with --token-file <path>, or in SKEIN_TOKEN; nothing changed'
    if (this.#token === undefined) return `${this.place} wants its token for this: give it ${way}`
    return `${this.place} has another token than the one that was given ${way}`
  }

  #refusal(status: number | undefined, { error }: Json): OperatorError {
    const { code, message } = (error ?? {}) as Json
    if (typeof code !== 'string' || typeof message !== 'string')
      return this.noSkein(`it answers with status ${status}`)
    return new OperatorError(status === 401 ? this.#tokenText() : message, CODES[code] ?? REFUSED)
  }
}

const SILENT = 'the host may be cut off, or the JavaScript loop of the agent blocked'

/** As `--url` and `--token-file` give them. Throws `OperatorError`. */
export function httpClient(
  url: string,
  tokenFile: readonly string[] | undefined,
  caFile?: string,
): HttpClient {
  const base = URL.canParse(url) ? new URL(url) : undefined
  if (base === undefined || !/^https?:$/.test(base.protocol) || base.username !== '' || base.search !== '')
    throw wrongUsage(
      `${JSON.stringify(url)} is no address of a management server; write it as http://host:7626`,
    )
  return new HttpClient(
    base,
    tokenFile === undefined ? tokenAround() : checked(tokenFile[0]!, 'the file of --token-file'),
    authoritiesFor(base, caFile),
  )
}

function authoritiesFor({ protocol }: URL, caFile: string | undefined): string | undefined {
  if (protocol !== 'https:' && caFile !== undefined)
    throw wrongUsage('--ca-file goes with an address that begins with https://')
  const path = caFile ?? (process.env['SKEIN_CA_FILE'] || undefined)
  if (protocol !== 'https:' || path === undefined) return undefined
  try {
    return checkAuthorities(readBytes(path, CERTIFICATE_FILE_BYTES_MAX))
  } catch (error) {
    const why = error instanceof BadTlsOption ? `it is ${error.found}` : (error as Error).message
    throw wrongUsage(`the authorities in ${path} cannot be read: ${why}`)
  }
}

function tokenAround(): string | undefined {
  const token = process.env['SKEIN_TOKEN'] ?? ''
  return token === '' ? undefined : checked(token, 'SKEIN_TOKEN')
}

/** What a header can carry; the token itself is never shown. */
function checked(token: string, source: string): string {
  if (/^[\x21-\x7e]+$/.test(token)) return token
  throw wrongUsage(`${source} holds no token: one line of printable ASCII without blanks`)
}

/** At most as much as any agent answers. */
async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > CONTROL_LIMITS.replyBytesMax) throw new Error('the answer is longer than any agent gives')
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString('utf8')
}

/** Undefined for what is no JSON object. */
function parse(text: string): Json | undefined {
  try {
    const value = JSON.parse(text, printable) as unknown
    return typeof value === 'object' && value !== null ? (value as Json) : undefined
  } catch {
    return undefined
  }
}

const UNTRUSTED =
  'its certificate is of an authority that is not trusted here; name that with --ca-file <path>'

const CAUSES: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nobody listens there',
  ENOTFOUND: 'there is no host of this name',
  EAI_AGAIN: 'the name of its host cannot be looked up now',
  EHOSTUNREACH: 'there is no way to its host',
  ECONNRESET:
    'it has closed the connection, as a process does that is out of file descriptors, or a server with TLS that is not asked by https://',
  EPROTO: 'it speaks no TLS, or none that fits; try http://',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNTRUSTED,
}

export function causeText({ code, message }: NodeJS.ErrnoException): string {
  return CAUSES[code ?? ''] ?? (message === '' ? (code ?? 'unknown') : message)
}

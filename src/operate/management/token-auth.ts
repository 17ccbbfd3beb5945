/** Authorizes reads and changes by token, and decides which routes need none. */
import { createHash, timingSafeEqual } from 'node:crypto'
import { type Reply, refusal } from './exchange.js'

const BEARER = /^Bearer +([\x21-\x7e]+) *$/i
const BASIC = /^Basic +([\w+/=]+) *$/i

/** Health probes need no token. */
export const HEALTH = '/health/'

/** Scrapers and the bootstrap of other nodes need a token only if the server has a read token. */
const FOR_MACHINES = ['/metrics', '/bootstrap/contact']

export class TokenAuth {
  /** Other machines can reach the server. */
  readonly isExposed: boolean
  /** Digests have a fixed length, so comparing them does not leak a token's length. */
  readonly #writeDigests: readonly Buffer[]
  readonly #readDigests: readonly Buffer[]
  readonly #hasReadToken: boolean

  constructor(tokens: readonly string[], readTokens: readonly string[] = [], isExposed = false) {
    this.isExposed = isExposed
    this.#writeDigests = tokens.map(digest)
    this.#readDigests = [...readTokens, ...tokens].map(digest)
    this.#hasReadToken = readTokens.length > 0
  }

  /** Whether anyone may read this path. */
  isPublic(path: string): boolean {
    return path.startsWith(HEALTH) || (!this.#hasReadToken && FOR_MACHINES.includes(path))
  }

  /**
   * Returns the refusal for a change, or undefined if authorized. Requires a bearer token, to prevent CSRF.
   * A browser gets 403, because after a 401 it forgets the login with which it reads.
   */
  refuse(authorization: string | undefined, isBrowser = false): Reply | undefined {
    if (this.#writeDigests.length === 0) {
      const why =
        'the management server is read-only because it has no token; set management.token or --management-token-file'
      return refusal(403, 'mutationsOff', why)
    }
    if (isAmong(this.#writeDigests, BEARER.exec(authorization ?? '')?.[1])) return undefined
    const why = 'send the token of this server as "Authorization: Bearer <token>"; nothing changed'
    if (isBrowser) return refusal(403, 'unauthorized', why)
    return refusal(401, 'unauthorized', why, { 'www-authenticate': 'Bearer' })
  }

  /**
   * Returns the refusal for a read, or undefined if authorized. Also accepts the token as a Basic password,
   * for the dashboard. Browsers attach that to cross-site requests too, so it never authorizes a change.
   */
  refuseReading(authorization = ''): Reply | undefined {
    if (!this.#hasReadToken && !this.isExposed) return undefined
    if (this.#readDigests.length === 0) {
      const why =
        'beyond loopback, the management server needs a token for everything but health checks, metrics and bootstrap; set management.readToken or management.token (agent: --management-read-token-file or --management-token-file)'
      return refusal(403, 'readsOff', why)
    }
    const bearer = BEARER.exec(authorization)?.[1]
    if (isAmong(this.#readDigests, bearer ?? passwordIn(authorization))) return undefined
    const why =
      'send a token of this server as "Authorization: Bearer <token>", or as the password of any user'
    const challenge =
      bearer === undefined ? 'Basic realm="skein: any name, and the token as password"' : 'Bearer'
    return refusal(401, 'unauthorized', why, { 'www-authenticate': challenge })
  }
}

function passwordIn(authorization: string): string {
  const login = Buffer.from(BASIC.exec(authorization)?.[1] ?? '', 'base64').toString()
  return login.slice(login.indexOf(':') + 1)
}

/** Compares all digests, so that timing does not reveal which one matched. */
function isAmong(digests: readonly Buffer[], token = ''): boolean {
  const given = digest(token)
  return digests.filter((known) => timingSafeEqual(known, given)).length > 0
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

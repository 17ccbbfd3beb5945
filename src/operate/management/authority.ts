/** Who may change something, and who may read: whoever knows a token. */
import { createHash, timingSafeEqual } from 'node:crypto'
import { type Reply, refusal } from './exchange.js'

const BEARER = /^Bearer +([\x21-\x7e]+) *$/i
const BASIC = /^Basic +([\w+/=]+) *$/i

export class Authority {
  /** Digests have one length, so that comparing them says nothing of the tokens. */
  readonly #digests: readonly Buffer[]
  /** None: everybody may. */
  readonly #ofReaders: readonly Buffer[]

  constructor(tokens: readonly string[], readTokens: readonly string[] = []) {
    this.#digests = tokens.map(digest)
    this.#ofReaders = readTokens.length === 0 ? [] : [...readTokens, ...tokens].map(digest)
  }

  /** Undefined for whoever may; else what to answer. Only a header counts: a browser adds that for no foreign page. */
  refuse(authorization: string | undefined): Reply | undefined {
    if (this.#digests.length === 0) {
      const why = 'nothing can be changed here: the management server was started without a token'
      return refusal(403, 'mutationsOff', why)
    }
    if (isAmong(this.#digests, BEARER.exec(authorization ?? '')?.[1])) return undefined
    const why = 'send the token of this server as "Authorization: Bearer <token>"; nothing changed'
    return refusal(401, 'unauthorized', why, { 'www-authenticate': 'Bearer' })
  }

  /**
   * The same for reading. Here a token may be the password of a login too, which a browser asks for once, and then sends with all that the dashboard
   * does. It also sends it where a foreign page makes it ask, and so a login changes nothing.
   */
  refuseReading(authorization = ''): Reply | undefined {
    if (this.#ofReaders.length === 0) return undefined
    const bearer = BEARER.exec(authorization)?.[1]
    if (isAmong(this.#ofReaders, bearer ?? passwordIn(authorization))) return undefined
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

/** Every one is compared, so that time does not tell which one it was. */
function isAmong(digests: readonly Buffer[], token = ''): boolean {
  const given = digest(token)
  return digests.filter((known) => timingSafeEqual(known, given)).length > 0
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

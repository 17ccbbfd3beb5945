/** A client of etcd's v3 JSON gateway, with authentication and failover between endpoints. */
import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { urlToHttpOptions } from 'node:url'
import type { ErrorFactory } from '../discovery/discovery.js'
import { exchange, type HttpResponse, jsonIn, statusText } from '../discovery/http.js'
import type { EtcdSettings } from './etcd-options.js'
import { ARBITER_LIMITS } from './limits.js'
import { withDeadline } from './requests.js'

/** The fields of range and transaction responses that skein reads. The gateway omits default values. */
interface EtcdReply {
  readonly header: { readonly revision: string }
  readonly kvs?: readonly { readonly value?: unknown; readonly mod_revision?: unknown }[]
  readonly succeeded?: boolean
}

interface Outcome {
  readonly reply: EtcdReply
  /** An earlier attempt failed after it may have reached etcd. */
  readonly mayBeRepeated: boolean
}

/** Invalid request or login, invalid token, and missing permission. etcd has applied nothing. */
const REJECTED = [400, 401, 403]
const NOT_SENT = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN']

export class EtcdClient {
  readonly #endpoints: readonly EtcdEndpoint[]
  readonly #attemptMs: number
  /** Index of the endpoint that the next call tries first. */
  #preferred = 0

  constructor(settings: EtcdSettings) {
    this.#endpoints = settings.endpoints.map((url) => new EtcdEndpoint(url, settings))
    this.#attemptMs = Math.floor(settings.timeoutMs / settings.endpoints.length)
  }

  /** Tries each endpoint at most once. The request must be safe to repeat. */
  async call(
    path: string,
    body: object,
    errors: ErrorFactory,
    signal: AbortSignal | undefined,
  ): Promise<Outcome> {
    const { length } = this.#endpoints
    const first = this.#preferred
    const failures: string[] = []
    let mayBeRepeated = false
    let isRejected = false
    for (let attempt = 0; attempt < length && !signal?.aborted; attempt += 1) {
      const index = (first + attempt) % length
      const endpoint = this.#endpoints[index]!
      try {
        const response = await withDeadline(this.#attemptMs, signal, (deadline) =>
          endpoint.call(path, body, deadline),
        )
        const reply = jsonIn<EtcdReply>(response)
        if (response.status === 200 && typeof reply?.header?.revision === 'string')
          return { reply: reply as EtcdReply, mayBeRepeated }
        if (REJECTED.includes(response.status)) isRejected = true
        else mayBeRepeated = true
        failures.push(`${endpoint.url.origin}: unexpected response ${statusText(response)}`)
      } catch (error) {
        const { code = '', message } = (error ?? {}) as NodeJS.ErrnoException
        mayBeRepeated ||= !NOT_SENT.includes(code)
        failures.push(`${endpoint.url.origin}: ${message || code}`)
      }
      // Liveness: also after an abort, or a caller with a short deadline would never pass a silent endpoint.
      if (this.#preferred === index) this.#preferred = (index + 1) % length
    }
    if (signal?.aborted) throw errors.aborted(signal)
    const remedy = isRejected
      ? 'Check `username` and `password`, that the user has readwrite permission for the key, and that a client certificate has no common name'
      : 'Check `endpoints` and `tls`, and that etcd (3.4 or later) is running and has a quorum'
    throw errors.failed(isRejected ? 'refused' : 'unavailable', `${failures.join('; ')}. ${remedy}`)
  }
}

/** The connections and the authentication token for one etcd member. */
class EtcdEndpoint {
  readonly url: URL
  readonly #user: EtcdSettings['user']
  readonly #agent: HttpAgent
  #token: string | undefined

  constructor(url: URL, { user, secureContext }: EtcdSettings) {
    const options = { keepAlive: true, timeout: ARBITER_LIMITS.idleConnectionMs }
    this.url = url
    this.#user = user
    this.#agent =
      url.protocol === 'https:' ? new HttpsAgent({ ...options, secureContext }) : new HttpAgent(options)
  }

  async call(path: string, body: object, signal: AbortSignal): Promise<HttpResponse> {
    if (this.#user === undefined) return this.#post(path, body, signal)
    if (this.#token !== undefined) {
      const response = await this.#post(path, body, signal, this.#token)
      // Tokens expire, and etcd versions differ in how they report it. Any failure leads to a new login.
      if (response.status !== 200) this.#token = undefined
      if (!REJECTED.includes(response.status)) return response
    }
    const { name, password } = this.#user
    const login = await this.#post('auth/authenticate', { name, password }, signal)
    if (login.status !== 200) return login
    const token = jsonIn<{ token: unknown }>(login)?.token
    if (typeof token !== 'string') throw new Error('the login response has no token')
    this.#token = token
    return this.#post(path, body, signal, token)
  }

  async #post(path: string, body: object, signal: AbortSignal, token?: string): Promise<HttpResponse> {
    const { responseBytesMax } = ARBITER_LIMITS
    const headers = token === undefined ? {} : { authorization: token }
    const target = urlToHttpOptions(new URL(`/v3/${path}`, this.url))
    const options = { ...target, method: 'POST', headers, agent: this.#agent, signal }
    const response = await exchange(options, body, responseBytesMax).catch((error) => {
      throw signal.aborted ? signal.reason : error
    })
    if (response === undefined) throw new Error(`the response exceeds ${responseBytesMax} bytes`)
    return response
  }
}

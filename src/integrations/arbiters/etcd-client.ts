/** A client of etcd's v3 JSON gateway, with authentication and failover between endpoints. */
import type { Agent } from 'node:http'
import { urlToHttpOptions } from 'node:url'
import type { ErrorFactory } from '../../discovery/discovery.js'
import {
  exchange,
  FailedAttempt,
  failedExchange,
  failedStatus,
  type HttpResponse,
  jsonIn,
  statusText,
} from '../../discovery/http.js'
import { agentFor } from './agent.js'
import { type Answer, untilAnswered } from './attempts.js'
import type { EtcdSettings } from './etcd-options.js'
import { ARBITER_LIMITS } from './limits.js'

/** The fields of range and transaction responses that skein reads. The gateway omits default values. */
interface EtcdReply {
  readonly header: { readonly revision: string }
  readonly kvs?: readonly { readonly value?: unknown; readonly mod_revision?: unknown }[]
  readonly succeeded?: boolean
  readonly responses?: readonly { readonly response_range?: Pick<EtcdReply, 'kvs'> }[]
}

/** Invalid request or login, invalid token, and missing permission. etcd has applied nothing. */
const REJECTED = [400, 401, 403]

const REMEDIES = {
  full: 'etcd has reached its storage quota. Compact and defragment it, run `etcdctl alarm disarm`, and set --auto-compaction-retention',
  rejected:
    'Check `username` and `password`, that the user has readwrite permission for the key, and that a client certificate has no common name',
  noGateway:
    "skein needs etcd's JSON gateway. Set `enable-grpc-gateway: true` in etcd's configuration, and use a client URL of etcd 3.4 or later",
  unavailable: 'Check `endpoints` and `tls`, and that etcd (3.4 or later) is running and has a quorum',
}

export class EtcdClient {
  readonly #endpoints: readonly EtcdEndpoint[]
  readonly #timeoutMs: number
  /** Index of the endpoint that the next call tries first. */
  #preferred = 0

  constructor(settings: EtcdSettings) {
    this.#endpoints = settings.endpoints.map((url) => new EtcdEndpoint(url, settings))
    this.#timeoutMs = settings.timeoutMs
  }

  /**
   * Tries the endpoints until one answers, all have failed permanently, or the deadline passes. Slow attempts
   * overlap. Each round uses the next of the equivalent `requests`, which must be safe to repeat.
   */
  call(
    requests: readonly { readonly path: string; readonly body: object }[],
    errors: ErrorFactory,
    signal: AbortSignal | undefined,
  ): Promise<Answer<EtcdReply>> {
    const servers = this.#endpoints.length
    const timeoutMs = this.#timeoutMs
    const endpoints = [
      ...this.#endpoints.slice(this.#preferred),
      ...this.#endpoints.slice(0, this.#preferred),
    ]
    let attempts = 0
    const attempt = async (server: number, ended: AbortSignal) => {
      const { path, body } = requests[Math.floor(attempts++ / servers) % requests.length]!
      const endpoint = endpoints[server]!
      const index = this.#endpoints.indexOf(endpoint)
      const outcome = await endpoint.attempt(path, body, ended)
      if (!(outcome instanceof FailedAttempt)) this.#preferred = index
      // Liveness: also after an abort, or a caller with a short deadline would never pass a silent endpoint.
      else if (this.#preferred === index) this.#preferred = (index + 1) % servers
      return outcome
    }
    const explain = (failures: readonly (FailedAttempt | undefined)[]) => {
      const details = endpoints.map(
        ({ url }, server) => failures[server]?.detail ?? `${url.origin}: no response within ${timeoutMs} ms`,
      )
      const specific = failures.find((failure) => failure instanceof EtcdRefusal)
      const remedy = specific?.remedy ?? REMEDIES.unavailable
      return errors.failed(specific?.reason ?? 'unavailable', `${details.join('; ')}. ${remedy}`)
    }
    return untilAnswered({ timeoutMs, errors, servers, attempt, explain }, signal)
  }
}

/** A response of a running etcd that tells the operator what to change. */
class EtcdRefusal extends FailedAttempt {
  constructor(
    detail: string,
    readonly remedy: string,
    traits: Partial<Pick<FailedAttempt, 'reason' | 'isTransient'>> = {},
  ) {
    super(detail, traits)
  }
}

function explainStatus({ origin }: URL, response: HttpResponse): FailedAttempt {
  const detail = `${origin}: unexpected response ${statusText(response)}`
  if (response.body.includes('database space exceeded')) return new EtcdRefusal(detail, REMEDIES.full)
  if (response.status === 404) return new EtcdRefusal(detail, REMEDIES.noGateway)
  if (!REJECTED.includes(response.status)) return failedStatus(detail, response)
  // Even a new token is outdated if a user or role has changed since the login.
  const isTransient = /invalid auth token|revision of auth store is old/.test(response.body)
  return new EtcdRefusal(detail, REMEDIES.rejected, { reason: 'refused', isTransient })
}

/** The connections and the authentication token for one etcd member. */
class EtcdEndpoint {
  readonly url: URL
  readonly #user: EtcdSettings['user']
  readonly #agent: Agent
  #token: string | undefined

  constructor(url: URL, { user, secureContext }: EtcdSettings) {
    this.url = url
    this.#user = user
    this.#agent = agentFor(url.protocol, secureContext)
  }

  async attempt(path: string, body: object, signal: AbortSignal): Promise<EtcdReply | FailedAttempt> {
    try {
      const response = await this.#postAsUser(path, body, signal)
      const reply = jsonIn<EtcdReply>(response)
      const isReply = response.status === 200 && typeof reply?.header?.revision === 'string'
      return isReply ? (reply as EtcdReply) : explainStatus(this.url, response)
    } catch (error) {
      const cause = error as NodeJS.ErrnoException
      return failedExchange(`${this.url.origin}: ${cause.message || cause.code}`, cause)
    }
  }

  async #postAsUser(path: string, body: object, signal: AbortSignal): Promise<HttpResponse> {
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
    const response = await exchange(options, body, responseBytesMax)
    if (response === undefined) throw new Error(`the response exceeds ${responseBytesMax} bytes`)
    return response
  }
}

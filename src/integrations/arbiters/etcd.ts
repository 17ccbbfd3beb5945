/** An arbiter that stores its value in an etcd key. */

import type { Agent } from 'node:http'
import { urlToHttpOptions } from 'node:url'
import type { Arbiter } from '../../cluster/lease/arbiter.js'
import type { Lease } from '../../cluster/lease/lease.js'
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
import { type EtcdLeaseOptions, type EtcdSettings, readEtcdOptions } from './etcd-options.js'
import { leaseOn } from './lease.js'
import { ARBITER_LIMITS } from './limits.js'
import { arbiterErrors, conflict, valueBytes } from './requests.js'

/**
 * An arbiter and lease on etcd 3.4 or later. It creates its keys on first use. Every renewal adds a revision,
 * so enable etcd's automatic compaction. Failures reject with `ERR_SKEIN_ARBITER`.
 *
 * ```ts
 * const arbiter = etcdLease({ endpoints: ['http://127.0.0.1:2379'], key: '/skein/orders' })
 * await joinCluster({ ...options, arbiter })
 * ```
 */
export function etcdLease(options: EtcdLeaseOptions): Arbiter & Lease {
  const settings = readEtcdOptions(options)
  const client = new EtcdClient(settings)
  return {
    ...etcdKey(client, settings.key),
    ...leaseOn(etcdKey(client, `${settings.key}.downing`), settings.ttlMs),
  }
}

function etcdKey(client: EtcdClient, name: string): Arbiter {
  const description = `etcd key ${name}`
  const errors = arbiterErrors(description)
  const key = Buffer.from(name).toString('base64')
  // Both are linearizable. After an election, etcd 3.4 can block all range requests for 7 s. A transaction
  // that contains another one goes through the Raft log instead, and creates no revision.
  const reads = [
    { path: 'kv/range', body: { key } },
    { path: 'kv/txn', body: { success: [{ request_range: { key } }, { request_txn: {} }] } },
  ]
  return {
    description,
    async read(signal) {
      const { value: reply } = await client.call(reads, errors, signal)
      const entry = (reply.responses?.[0]?.response_range ?? reply).kvs?.[0]
      if (entry === undefined) return undefined
      const { value = '', mod_revision: revision } = entry ?? {}
      if (typeof value !== 'string' || typeof revision !== 'string')
        throw errors.failed('malformed', 'the response is not an etcd key-value pair. Check `endpoints`')
      return { value: Buffer.from(value, 'base64').toString(), revision }
    },
    async compareAndSwap(revision, value, signal) {
      const transaction = {
        // An absent key has revision 0.
        compare: [{ key, target: 'MOD', result: 'EQUAL', mod_revision: revision ?? '0' }],
        success: [{ request_put: { key, value: valueBytes(value, errors).toString('base64') } }],
      }
      const { value: reply, mayBeRepeated } = await client.call(
        [{ path: 'kv/txn', body: transaction }],
        errors,
        signal,
      )
      return reply.succeeded === true ? reply.header.revision : conflict(mayBeRepeated, errors)
    },
  }
}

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

/** A client of etcd's v3 JSON gateway, with authentication and failover between endpoints. */
class EtcdClient {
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

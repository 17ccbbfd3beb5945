/**
 * A client of the Kubernetes API that authenticates as the pod's service account. Discovery uses `request`,
 * which throws. A caller that retries uses `attempt`, which returns a classified failure.
 */
import type { Agent } from 'node:http'
import { type Check, type Endpoint, endpoint, text } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import type { Reader } from '../base/options/reader.js'
import type { ErrorFactory } from './discovery.js'
import {
  exchange,
  FailedAttempt,
  failedExchange,
  failedStatus,
  type HttpResponse,
  statusText,
} from './http.js'
import { DISCOVERY_LIMITS } from './limits.js'
import { type AccountSettings, type Credentials, readCredentials } from './service-account.js'

/** How to reach the Kubernetes API. Inside a pod, the defaults are sufficient. */
export interface KubernetesApiOptions {
  /** Default: the namespace of this pod. */
  readonly namespace?: string | undefined
  /** The API server as `'host:port'`. Default: `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT`. */
  readonly server?: string | undefined
  /** Folder with the files `token`, `ca.crt` and `namespace`. Default: the pod's service account mount. */
  readonly accountFolder?: string | undefined
}

export interface ApiSettings extends AccountSettings {
  readonly server: Endpoint | undefined
}

/** A namespaced v1 resource, and the RBAC verbs that the caller needs for it. */
interface Resource {
  readonly group: string
  readonly name: string
  readonly verbs: readonly string[]
}

export interface ApiRequest {
  readonly method: 'GET' | 'POST' | 'PUT'
  /** Appended to the path of the resource: `/name`, `?query` or nothing. */
  readonly suffix: string
  readonly body?: object
  /** The status codes that the caller handles. Any other status is an error. */
  readonly accept: readonly number[]
  /** Socket inactivity timeout. Omit it if the signal has a deadline. */
  readonly silenceMs?: number
}

interface Connection {
  readonly server: Endpoint
  readonly credentials: Credentials
  readonly agent: Agent
}

const ACCOUNT_FOLDER = '/var/run/secrets/kubernetes.io/serviceaccount'

/** An RFC 1123 label, as Kubernetes requires for most names. It is safe in a URL path. */
export const label: Check<string> = (value, path) => {
  if (typeof value === 'string' && /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(value)) return value
  throw new InvalidOptionError(path, value, '1 to 63 lower-case letters, digits and inner hyphens')
}

export function readApiSettings(reader: Reader): ApiSettings {
  return {
    namespace: reader.optional('namespace', label, undefined),
    server: reader.optional('server', endpoint, undefined),
    folder: reader.optional('accountFolder', text(DISCOVERY_LIMITS.pathBytesMax), ACCOUNT_FOLDER),
  }
}

/** `namespace/name`, or only the name if no namespace is configured. */
export function qualifiedName({ namespace }: ApiSettings, name: string): string {
  return namespace === undefined ? name : `${namespace}/${name}`
}

export class KubernetesClient {
  readonly #settings: ApiSettings
  readonly #resource: Resource
  readonly #errors: ErrorFactory
  /** After a `Retry-After`, requests fail locally with the same error until that time has passed. */
  #backoff: { readonly untilMs: number; readonly failure: FailedAttempt } | undefined

  constructor(settings: ApiSettings, resource: Resource, errors: ErrorFactory) {
    this.#settings = settings
    this.#resource = resource
    this.#errors = errors
  }

  /** Sends the request once, with the current files of the service account. */
  async request(request: ApiRequest, agent: Agent, signal: AbortSignal): Promise<HttpResponse> {
    const server = this.server()
    const credentials = await readCredentials(this.#settings, this.#errors, signal)
    const outcome = await this.attempt(request, { server, credentials, agent }, signal)
    if (!(outcome instanceof FailedAttempt)) return outcome
    if (signal.aborted) throw this.#errors.aborted(signal)
    throw this.#errors.failed(outcome.reason, outcome.detail, outcome.cause)
  }

  async attempt(
    { method, suffix, body, accept, silenceMs: timeout }: ApiRequest,
    { server: { host, port = 443 }, credentials: { token, ca, namespace }, agent }: Connection,
    signal: AbortSignal,
  ): Promise<HttpResponse | FailedAttempt> {
    const { pageBytesMax } = DISCOVERY_LIMITS
    const retryAfterMs = (this.#backoff?.untilMs ?? 0) - performance.now()
    if (this.#backoff !== undefined && retryAfterMs > 0)
      return new FailedAttempt(this.#backoff.failure.detail, { isTransient: true, retryAfterMs })
    const { group, name } = this.#resource
    const path = `/apis/${group}/v1/namespaces/${encodeURIComponent(namespace)}/${name}${suffix}`
    const headers = { authorization: `Bearer ${token}` }
    // Like kubectl, trust ca.crt even if it is an intermediate authority whose root is absent.
    const trust = { ca, allowPartialTrustChain: true }
    const options = { host, port, method, path, headers, agent, signal, timeout, ...trust }
    const response = await exchange(options, body, pageBytesMax).catch((error) =>
      failedExchange(
        `cannot reach the Kubernetes API (${error.message || error.code}). Check the API server, its certificate and the pod's network policy`,
        error,
      ),
    )
    if (response === undefined)
      return new FailedAttempt(`a response of the Kubernetes API exceeds ${pageBytesMax} bytes`, {
        reason: 'tooMuch',
      })
    if (response instanceof FailedAttempt || accept.includes(response.status)) return response
    return this.#explainStatus(response, namespace)
  }

  #explainStatus(response: HttpResponse, namespace: string): FailedAttempt {
    const cause = `the Kubernetes API answers ${statusText(response)}`
    // The token may just have been rotated.
    if (response.status === 401)
      return new FailedAttempt(
        `${cause}: check that this pod's service account exists and its token is mounted`,
        { reason: 'refused', isTransient: true },
      )
    if (response.status === 403) {
      const { group, name, verbs } = this.#resource
      const rule = `{ apiGroups: ["${group}"], resources: ["${name}"], verbs: ["${verbs.join('", "')}"] }`
      return new FailedAttempt(
        `${cause}: bind a Role in namespace ${namespace} with the rule ${rule} to this pod's service account`,
        { reason: 'refused' },
      )
    }
    const failure = failedStatus(cause, response)
    if (failure.retryAfterMs > 0)
      this.#backoff = { untilMs: performance.now() + failure.retryAfterMs, failure }
    return failure
  }

  server(): Endpoint {
    if (this.#settings.server !== undefined) return this.#settings.server
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env
    if (host !== undefined && port !== undefined) return { host, port: Number(port) }
    throw this.#errors.failed(
      'unavailable',
      'KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set. Outside a pod, set the option `server`',
    )
  }
}

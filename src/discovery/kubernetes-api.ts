/** A client of the Kubernetes API that authenticates as the pod's service account. */
import type { Agent } from 'node:https'
import { join } from 'node:path'
import { type Check, type Endpoint, endpoint, text } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import type { Reader } from '../options/reader.js'
import type { ErrorFactory } from './discovery.js'
import { exchange, type HttpResponse, statusText } from './http.js'
import { DISCOVERY_LIMITS } from './limits.js'
import { readWhole } from './read-whole.js'

/** How to reach the Kubernetes API. Inside a pod, the defaults are sufficient. */
export interface KubernetesApiOptions {
  /** Default: the namespace of this pod. */
  readonly namespace?: string | undefined
  /** The API server as `'host:port'`. Default: `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT`. */
  readonly server?: string | undefined
  /** Folder with the files `token`, `ca.crt` and `namespace`. Default: the pod's service account mount. */
  readonly accountFolder?: string | undefined
}

export interface ApiSettings {
  readonly namespace: string | undefined
  readonly server: Endpoint | undefined
  readonly folder: string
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

/** `namespace/name`, or only the name if the namespace is the pod's own. */
export function qualifiedName({ namespace }: ApiSettings, name: string): string {
  return namespace === undefined ? name : `${namespace}/${name}`
}

export class KubernetesClient {
  readonly #settings: ApiSettings
  readonly #resource: Resource
  readonly #errors: ErrorFactory
  /** After a `Retry-After`, requests fail locally with the same error until that time has passed. */
  #backoff: { readonly untilMs: number; readonly error: Error } | undefined

  constructor(settings: ApiSettings, resource: Resource, errors: ErrorFactory) {
    this.#settings = settings
    this.#resource = resource
    this.#errors = errors
  }

  async request(
    { method, suffix, body, accept, silenceMs: timeout }: ApiRequest,
    agent: Agent,
    signal: AbortSignal,
  ): Promise<HttpResponse> {
    const { pageBytesMax } = DISCOVERY_LIMITS
    const { host, port = 443 } = this.#settings.server ?? this.#inClusterServer()
    // The kubelet rotates the token while the pod runs, so each request reads it again.
    const [token, ca] = await Promise.all([
      this.#readMounted('token', signal),
      this.#readMounted('ca.crt', signal),
    ])
    const namespace = this.#settings.namespace ?? (await this.#readMounted('namespace', signal))
    if (this.#backoff !== undefined && performance.now() < this.#backoff.untilMs) throw this.#backoff.error
    const { group, name } = this.#resource
    const path = `/apis/${group}/v1/namespaces/${encodeURIComponent(namespace)}/${name}${suffix}`
    const headers = { authorization: `Bearer ${token}` }
    // Like kubectl, trust ca.crt even if it is an intermediate authority whose root is absent.
    const trust = { ca, allowPartialTrustChain: true }
    const options = { host, port, method, path, headers, agent, signal, timeout, ...trust }
    const response = await exchange(options, body, pageBytesMax).catch((error) => {
      if (signal.aborted) throw this.#errors.aborted(signal)
      throw this.#errors.failed(
        'unavailable',
        `cannot reach the Kubernetes API (${error.message || error.code}). Check the API server, its certificate and the pod's network policy`,
        error,
      )
    })
    if (response === undefined)
      throw this.#errors.failed('tooMuch', `a response of the Kubernetes API exceeds ${pageBytesMax} bytes`)
    if (!accept.includes(response.status)) throw this.#statusError(response, namespace)
    return response
  }

  #statusError(response: HttpResponse, namespace: string): Error {
    const { status, headers } = response
    const { failed } = this.#errors
    const cause = `the Kubernetes API answers ${statusText(response)}`
    if (status === 401)
      return failed(
        'refused',
        `${cause}: check that this pod's service account exists and its token is mounted`,
      )
    if (status === 403) {
      const { group, name, verbs } = this.#resource
      const rule = `{ apiGroups: ["${group}"], resources: ["${name}"], verbs: ["${verbs.join('", "')}"] }`
      return failed(
        'refused',
        `${cause}: bind a Role in namespace ${namespace} with the rule ${rule} to this pod's service account`,
      )
    }
    const waitMs = status === 429 || status >= 500 ? retryAfterMs(headers['retry-after'] ?? '') : 0
    if (waitMs === 0) return failed('unavailable', cause)
    const error = failed(
      'unavailable',
      `${cause}: backing off for ${Math.ceil(waitMs / 1000)} s (Retry-After)`,
    )
    this.#backoff = { untilMs: performance.now() + waitMs, error }
    return error
  }

  #inClusterServer(): Endpoint {
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env
    if (host !== undefined && port !== undefined) return { host, port: Number(port) }
    throw this.#errors.failed(
      'unavailable',
      'KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set. Outside a pod, set the option `server`',
    )
  }

  async #readMounted(name: string, signal: AbortSignal): Promise<string> {
    const file = join(this.#settings.folder, name)
    const content = (await readWhole(this.#errors, file, DISCOVERY_LIMITS.credentialBytesMax, signal)).trim()
    if (content === '') throw this.#errors.failed('malformed', `${file} is empty`)
    return content
  }
}

/** The API server sends seconds; a proxy in front of it may send a date. Returns 0 for anything else. */
function retryAfterMs(header: string): number {
  const waitMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now()
  return waitMs > 0 ? Math.min(waitMs, DISCOVERY_LIMITS.apiRetryAfterMaxMs) : 0
}

import { Agent } from 'node:https'
import { join } from 'node:path'
import { type Check, endpoint, oneOf, text } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import { namesOf, Reader } from '../options/reader.js'
import { distinct } from './contact-points.js'
import { type Discovery, DiscoveryError } from './discovery.js'
import { type Api, getJson, Respite } from './kubernetes-api.js'
import { contactPointsOf, type EndpointSlice, readPage } from './kubernetes-slices.js'
import { DISCOVERY_LIMITS } from './limits.js'
import { readWhole } from './read-whole.js'

export interface KubernetesServiceOptions {
  /** Name of the service whose pods are meant, a headless one as a rule. */
  readonly service: string
  /** Default: that of this pod. */
  readonly namespace?: string | undefined
  /** The Kubernetes API as `'host:port'`. Default: as each pod is told, by `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT`. */
  readonly server?: string | undefined
  /** Folder with `token`, `ca.crt` and `namespace`. Default: where they are mounted into each pod. */
  readonly accountFolder?: string | undefined
}

export interface KubernetesDiscoveryOptions extends KubernetesServiceOptions {
  /** Name of the service's port that leads to the management endpoints. Default: none, and the port is that of who asks. */
  readonly portName?: string | undefined
  /** Which address is taken of a pod that has both: one that its management server listens on. Default `'IPv4'`. */
  readonly family?: 'IPv4' | 'IPv6' | undefined
}

/** A service, and the way to ask the API about it. */
export interface Service {
  readonly name: string
  slices(signal: AbortSignal): Promise<readonly EndpointSlice[]>
}

const ACCOUNT_FOLDER = '/var/run/secrets/kubernetes.io/serviceaccount'
const KNOWN = namesOf<KubernetesDiscoveryOptions>({
  service: true,
  namespace: true,
  portName: true,
  family: true,
  server: true,
  accountFolder: true,
})

/** What Kubernetes allows as the name of a service, a namespace and a port: it becomes part of a path. */
const label: Check<string> = (value, path) => {
  if (typeof value === 'string' && /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(value)) return value
  throw new InvalidOptionError(path, value, '1 to 63 lower-case letters, digits and inner hyphens')
}

/**
 * Contact points from the EndpointSlices of a Kubernetes service, asked for with the service account of this pod, which needs the
 * right to `list` them. Pods that are not ready count: a node is ready once it has joined. Those that are being
 * terminated do not. A pod counts once, whatever its addresses. After a `Retry-After` lookups fail without asking, for a minute at most.
 */
export function kubernetesDiscovery(options: KubernetesDiscoveryOptions): Discovery {
  const reader = new Reader(options, '', KNOWN, new Map())
  const { name, slices } = serviceOf(reader)
  const portName = reader.optional('portName', label, undefined)
  const family = reader.optional('family', oneOf(['IPv4', 'IPv6'] as const), 'IPv4')
  return {
    name,
    lookup: async (signal) =>
      distinct(name, contactPointsOf(name, await slices(signal), { portName, family })),
  }
}

export function serviceOf(reader: Reader): Service {
  const service = reader.required('service', label)
  const givenNamespace = reader.optional('namespace', label, undefined)
  const server = reader.optional('server', endpoint, undefined)
  const folder = reader.optional('accountFolder', text(DISCOVERY_LIMITS.pathBytesMax), ACCOUNT_FOLDER)
  const name = `kubernetes ${givenNamespace === undefined ? '' : `${givenNamespace}/`}${service}`
  const respite = new Respite()

  return {
    name,
    slices: async (signal) => {
      const { host, port = 443 } = server ?? serverOfPod(name)
      const mounted = (file: string): Promise<string> => readCredential(name, join(folder, file), signal)
      // Tokens are replaced while the pod runs, within the hour as a rule.
      const [token, ca] = await Promise.all([mounted('token'), mounted('ca.crt')])
      const namespace = givenNamespace ?? (await mounted('namespace'))
      // One connection for all pages.
      const agent = new Agent({ ca, keepAlive: true, maxSockets: 1 })
      try {
        const api: Api = { discovery: name, host, port, agent, token, namespace, respite }
        return await slicesOf(api, service, signal)
      } finally {
        agent.destroy()
      }
    },
  }
}

async function slicesOf(api: Api, service: string, signal: AbortSignal): Promise<readonly EndpointSlice[]> {
  const { slicesPerPage, pagesMax } = DISCOVERY_LIMITS
  const path = `/apis/discovery.k8s.io/v1/namespaces/${encodeURIComponent(api.namespace)}/endpointslices`
  const query = new URLSearchParams({
    labelSelector: `kubernetes.io/service-name=${service}`,
    limit: String(slicesPerPage),
  })
  const slices: EndpointSlice[] = []
  for (let page = 0; page < pagesMax; page += 1) {
    const { items, next } = readPage(api.discovery, await getJson(api, `${path}?${query}`, signal))
    slices.push(...items)
    if (next === undefined) return slices
    query.set('continue', next)
  }
  const message = `the Kubernetes API has more than ${pagesMax * slicesPerPage} EndpointSlices for the service`
  throw new DiscoveryError(api.discovery, 'tooMuch', message)
}

function serverOfPod(name: string): { readonly host: string; readonly port: number } {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env
  if (host !== undefined && port !== undefined) return { host, port: Number(port) }
  const message =
    'KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set, so this is no pod; give option server'
  throw new DiscoveryError(name, 'unavailable', message)
}

async function readCredential(name: string, file: string, signal: AbortSignal): Promise<string> {
  const content = (await readWhole(name, file, DISCOVERY_LIMITS.credentialBytesMax, signal)).trim()
  if (content !== '') return content
  throw new DiscoveryError(name, 'malformed', `${file} is empty`)
}

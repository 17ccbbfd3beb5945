/** Discovery through the EndpointSlices of a Kubernetes service. */
import { Agent } from 'node:https'
import { oneOf } from '../base/options/checks.js'
import { namesOf, Reader } from '../base/options/reader.js'
import { queuedLookup } from '../base/platform/name-lookups.js'
import { type Discovery, DiscoveryError, discoveryErrors } from './discovery.js'
import { jsonIn } from './http.js'
import {
  type KubernetesApiOptions,
  KubernetesClient,
  label,
  qualifiedName,
  readApiSettings,
} from './kubernetes-api.js'
import { contactPointsOf, type EndpointSlice, readPage } from './kubernetes-slices.js'
import { DISCOVERY_LIMITS } from './limits.js'

export interface KubernetesServiceOptions extends KubernetesApiOptions {
  /** Name of the service that selects the pods, usually a headless service. */
  readonly service: string
}

export interface KubernetesDiscoveryOptions extends KubernetesServiceOptions {
  /**
   * Name of the service's management port, or of the port that a router calls. Default: the same port number as this
   * node's, or for a router the service's only port.
   */
  readonly portName?: string | undefined
  /** Address family to use for a dual-stack pod. Its management server must listen on it. Default: `'IPv4'`. */
  readonly family?: 'IPv4' | 'IPv6' | undefined
}

/** Lists the EndpointSlices of one service. */
export interface Service {
  readonly name: string
  slices(signal: AbortSignal): Promise<readonly EndpointSlice[]>
}

const SLICES = { group: 'discovery.k8s.io', name: 'endpointslices', verbs: ['list'] }
const OPTION_NAMES = namesOf<KubernetesDiscoveryOptions>({
  service: true,
  namespace: true,
  portName: true,
  family: true,
  server: true,
  accountFolder: true,
})

/**
 * Finds the pods of a Kubernetes service. The pod's service account needs permission to `list` EndpointSlices.
 *
 * Returns one contact point per pod. Unready pods are included, because a node becomes ready only after it
 * has joined. Terminating pods are excluded. While no pod is ready, a router uses those that terminate but still
 * serve, and then the unready ones. After a `Retry-After`, lookups fail without a request for that time, up to one
 * minute.
 */
export function kubernetesDiscovery(options: KubernetesDiscoveryOptions): Discovery {
  const reader = new Reader(options, '', OPTION_NAMES, new Map())
  const { name, slices } = serviceOf(reader)
  const portName = reader.optional('portName', label, undefined)
  const family = reader.optional('family', oneOf(['IPv4', 'IPv6'] as const), 'IPv4')
  return {
    name,
    lookup: async (signal) => contactPointsOf(name, await slices(signal), { portName, family }),
  }
}

export function serviceOf(reader: Reader): Service {
  const { slicesPerPage, pagesMax, apiSilenceMs: silenceMs } = DISCOVERY_LIMITS
  const service = reader.required('service', label)
  const settings = readApiSettings(reader)
  const name = `kubernetes ${qualifiedName(settings, service)}`
  const client = new KubernetesClient(settings, SLICES, discoveryErrors(name))

  async function list(agent: Agent, signal: AbortSignal): Promise<readonly EndpointSlice[]> {
    const query = new URLSearchParams({
      labelSelector: `kubernetes.io/service-name=${service}`,
      limit: String(slicesPerPage),
    })
    const slices: EndpointSlice[] = []
    for (let page = 0; page < pagesMax; page += 1) {
      const response = await client.request(
        { method: 'GET', suffix: `?${query}`, accept: [200], silenceMs },
        agent,
        signal,
      )
      const { items, next } = readPage(name, jsonIn(response))
      slices.push(...items)
      if (next === undefined) return slices
      query.set('continue', next)
    }
    throw new DiscoveryError(
      name,
      'tooMuch',
      `the service has more than ${pagesMax * slicesPerPage} EndpointSlices`,
    )
  }

  return {
    name,
    slices: (signal) => {
      // All pages of a lookup share one connection.
      const agent = new Agent({ keepAlive: true, maxSockets: 1, lookup: queuedLookup })
      return list(agent, signal).finally(() => agent.destroy())
    },
  }
}

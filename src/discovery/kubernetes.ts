/** Discovery through the EndpointSlices of a Kubernetes service. */
import { Agent } from 'node:https'
import { oneOf } from '../base/options/checks.js'
import { namesOf, Reader } from '../base/options/reader.js'
import { queuedLookup } from '../base/platform/name-lookups.js'
import { distinct, readContactPoint } from './contact-points.js'
import { type ContactPoint, type Discovery, DiscoveryError, discoveryErrors } from './discovery.js'
import { withNotes, withTerminating } from './endpoint-notes.js'
import { jsonIn } from './http.js'
import {
  type KubernetesApiOptions,
  KubernetesClient,
  label,
  qualifiedName,
  readApiSettings,
} from './kubernetes-api.js'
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

// Turns EndpointSlices into contact points. An invalid response must never look like an empty service.

/** The fields of `discovery.k8s.io/v1` that skein reads. An empty list may be null. */
export interface EndpointSlice {
  readonly addressType: 'IPv4' | 'IPv6' | 'FQDN'
  readonly endpoints?: readonly SliceEndpoint[] | null
  readonly ports?: readonly { readonly name?: string; readonly port?: number }[] | null
}

interface SliceEndpoint {
  /** The addresses are interchangeable. */
  readonly addresses: readonly string[]
  readonly conditions?: Readonly<Partial<Record<'ready' | 'serving' | 'terminating', boolean | null>>>
  /** May be absent in manually managed slices. */
  readonly targetRef?: { readonly kind?: string; readonly uid?: string; readonly name?: string } | null
  readonly nodeName?: unknown
  readonly zone?: unknown
}

/** Validates one page. `next` is the continuation token, or undefined on the last page. */
export function readPage(
  discovery: string,
  answer: unknown,
): { readonly items: readonly EndpointSlice[]; readonly next: string | undefined } {
  const { items, metadata } = (answer ?? {}) as {
    items?: unknown
    metadata?: { continue?: unknown } | null
  }
  if (!Array.isArray(items) || !items.every(isSlice)) {
    const message = 'the response of the Kubernetes API is not a JSON list of EndpointSlices'
    throw new DiscoveryError(discovery, 'malformed', message)
  }
  const next = metadata?.continue
  return { items, next: typeof next === 'string' && next !== '' ? next : undefined }
}

function isSlice(value: unknown): value is EndpointSlice {
  const { addressType, endpoints, ports } = (value ?? {}) as Record<keyof EndpointSlice, unknown>
  return (
    typeof addressType === 'string' &&
    (endpoints == null || (Array.isArray(endpoints) && endpoints.every(isEndpoint))) &&
    (ports == null ||
      (Array.isArray(ports) && ports.every((port) => typeof port === 'object' && port !== null)))
  )
}

function isEndpoint(value: unknown): value is SliceEndpoint {
  const { addresses } = (value ?? {}) as { addresses?: unknown }
  return Array.isArray(addresses) && addresses.length > 0
}

/** The address families that a pod may have, as Kubernetes spells them. */
type AddressFamily = 'IPv4' | 'IPv6'

interface Wanted {
  readonly portName: string | undefined
  /** The preferred family of a dual-stack pod. */
  readonly family: AddressFamily
}

/** An endpoint, with the address type and ports of its slice. */
interface ListedEndpoint {
  readonly pod: string | undefined
  readonly host: string | undefined
  readonly addressType: EndpointSlice['addressType']
  readonly ports: NonNullable<EndpointSlice['ports']>
  readonly isTerminating: boolean
  readonly isUnready: boolean
  readonly isServing: boolean
}

/** Returns one contact point per pod that is not terminating and, if `portName` is set, has that port. */
export function contactPointsOf(
  discovery: string,
  slices: readonly EndpointSlice[],
  { portName, family }: Wanted,
): readonly ContactPoint[] {
  const listed = slices.flatMap(listedIn)
  // Slices are updated separately, so a pod is terminating as soon as any slice says so.
  const terminatingPods = new Set(
    listed.flatMap(({ pod, isTerminating }) => (isTerminating ? (pod ?? []) : [])),
  )
  const terminates = ({ pod, isTerminating }: ListedEndpoint) =>
    pod === undefined ? isTerminating : terminatingPods.has(pod)
  const hasPort = ({ ports }: ListedEndpoint) =>
    portName === undefined || ports.some(({ name }) => name === portName)
  const alive = listed.filter((one) => !terminates(one))
  const withPort = alive.filter(hasPort)
  if (alive.length > 0 && withPort.length === 0) {
    const names = [...new Set(alive.flatMap(({ ports }) => ports.map(({ name }) => name || '(unnamed)')))]
    const message = `the service has no port named ${portName}; it has ${names.join(', ') || 'none'}`
    throw new DiscoveryError(discovery, 'malformed', message)
  }
  const pointsOf = (endpoints: readonly ListedEndpoint[]) =>
    distinct(
      discovery,
      oncePerPod(endpoints, family).map((one) => pointOf(discovery, one, portName)),
    )
  const serving = listed.filter((one) => terminates(one) && one.isServing && hasPort(one))
  return withTerminating(pointsOf(withPort), pointsOf(serving.map((one) => ({ ...one, isUnready: false }))))
}

function pointOf(
  discovery: string,
  { host, ports, isUnready }: ListedEndpoint,
  portName: string | undefined,
): ContactPoint {
  const port = portName === undefined ? undefined : ports.find(({ name }) => name === portName)?.port
  const onlyPort = ports.length === 1 ? ports[0]!.port : undefined
  return withNotes(readContactPoint(discovery, 'an endpoint', { host, port }), { isUnready, onlyPort })
}

function listedIn({ addressType, endpoints, ports }: EndpointSlice): ListedEndpoint[] {
  return (endpoints ?? []).map(({ addresses, conditions, targetRef }) => ({
    pod: (targetRef?.kind ?? 'Pod') === 'Pod' ? targetRef?.uid || undefined : undefined,
    host: addresses[0],
    addressType,
    ports: ports ?? [],
    isTerminating: conditions?.terminating === true,
    // With `publishNotReadyAddresses`, `ready` is always true, and only `serving` shows the pod's readiness.
    isUnready: conditions?.ready === false || conditions?.serving === false,
    isServing: conditions?.serving !== false,
  }))
}

/**
 * Deduplicates endpoints by pod uid. Endpoints without a pod cannot be matched across address families, so
 * only one family of them is used.
 */
function oncePerPod(listed: readonly ListedEndpoint[], family: AddressFamily): readonly ListedEndpoint[] {
  const chosen = new Map<string, ListedEndpoint>()
  for (const each of listed) {
    if (each.pod === undefined) continue
    const known = chosen.get(each.pod)
    if (known === undefined || (known.addressType !== family && each.addressType === family))
      chosen.set(each.pod, each)
  }
  const hasFamily = listed.some(({ pod, addressType }) => pod === undefined && addressType === family)
  const other = family === 'IPv4' ? 'IPv6' : 'IPv4'
  return listed.filter((each) =>
    each.pod === undefined ? !(hasFamily && each.addressType === other) : chosen.get(each.pod) === each,
  )
}

/** What EndpointSlices say, read with care: an old or broken server must not be taken for an empty service. */
import { readContactPoint } from './contact-points.js'
import { type ContactPoint, DiscoveryError } from './discovery.js'

/** The parts of `discovery.k8s.io/v1` that matter here. Lists without items may be null. */
export interface EndpointSlice {
  readonly addressType: 'IPv4' | 'IPv6' | 'FQDN'
  readonly endpoints?: readonly SliceEndpoint[] | null
  readonly ports?: readonly { readonly name?: string; readonly port?: number }[] | null
}

interface SliceEndpoint {
  /** Any of them will do. */
  readonly addresses: readonly string[]
  readonly conditions?: { readonly terminating?: boolean | null }
  /** Slices that were written by hand may have none. */
  readonly targetRef?: { readonly kind?: string; readonly uid?: string; readonly name?: string } | null
  readonly nodeName?: unknown
  readonly zone?: unknown
}

/** `next` is what the next page is asked for with; undefined after the last one. */
export function readPage(
  discovery: string,
  answer: unknown,
): { readonly items: readonly EndpointSlice[]; readonly next: string | undefined } {
  const { items, metadata } = (answer ?? {}) as {
    items?: unknown
    metadata?: { continue?: unknown } | null
  }
  if (!Array.isArray(items) || !items.every(isSlice)) {
    const message = 'the answer of the Kubernetes API is no list of EndpointSlices'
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

export interface Wanted {
  readonly portName: string | undefined
  /** Of a pod that has both. */
  readonly family: AddressFamily
}

/** An endpoint, with what its slice says of it. */
interface Listed {
  readonly pod: string | undefined
  readonly host: string | undefined
  readonly addressType: EndpointSlice['addressType']
  readonly ports: NonNullable<EndpointSlice['ports']>
  readonly isTerminating: boolean
}

/** One for each pod that is not being terminated and, if it is named, has the port. */
export function contactPointsOf(
  discovery: string,
  slices: readonly EndpointSlice[],
  { portName, family }: Wanted,
): readonly ContactPoint[] {
  const listed = slices.flatMap(listedIn)
  // Slices are written one by one: of two that have a pod, one may not know yet that it ends.
  const ending = new Set(listed.flatMap(({ pod, isTerminating }) => (isTerminating ? (pod ?? []) : [])))
  const alive = listed.filter(
    ({ pod, isTerminating }) => !(pod === undefined ? isTerminating : ending.has(pod)),
  )
  const offered = alive.filter(
    ({ ports }) => portName === undefined || ports.some(({ name }) => name === portName),
  )
  if (alive.length > 0 && offered.length === 0) {
    const names = [...new Set(alive.flatMap(({ ports }) => ports.map(({ name }) => name || '(unnamed)')))]
    const message = `the service has no port named ${portName}; it has ${names.join(', ') || 'none'}`
    throw new DiscoveryError(discovery, 'malformed', message)
  }
  return oncePerPod(offered, family).map(({ host, ports }) => {
    const port = portName === undefined ? undefined : ports.find(({ name }) => name === portName)?.port
    return readContactPoint(discovery, 'an endpoint', { host, port })
  })
}

function listedIn({ addressType, endpoints, ports }: EndpointSlice): Listed[] {
  return (endpoints ?? []).map(({ addresses, conditions, targetRef }) => ({
    pod: (targetRef?.kind ?? 'Pod') === 'Pod' ? targetRef?.uid || undefined : undefined,
    host: addresses[0],
    addressType,
    ports: ports ?? [],
    isTerminating: conditions?.terminating === true,
  }))
}

/** A pod is its uid, in however many slices it is. Of endpoints that name no pod nobody can tell which are one: there only one family counts. */
function oncePerPod(listed: readonly Listed[], family: AddressFamily): readonly Listed[] {
  const chosen = new Map<string, Listed>()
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

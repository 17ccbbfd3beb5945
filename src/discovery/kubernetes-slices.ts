/** Turns EndpointSlices into contact points. An invalid response must never look like an empty service. */
import { distinct, readContactPoint } from './contact-points.js'
import { type ContactPoint, DiscoveryError } from './discovery.js'
import { withNotes, withTerminating } from './endpoint-notes.js'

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

export interface Wanted {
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
    isServing: conditions?.serving === true,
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

/**
 * Looks up this pod's zone and host. Kubernetes copies the node name and its `topology.kubernetes.io/zone`
 * label into EndpointSlices, so discovery's permission is sufficient. Reading Nodes would need a ClusterRole.
 */
import { createHash } from 'node:crypto'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { integer, text } from '../base/options/checks.js'
import { namesOf, Reader } from '../base/options/reader.js'
import { DiscoveryError } from './discovery.js'
import { type KubernetesServiceOptions, type Service, serviceOf } from './kubernetes.js'
import { DISCOVERY_LIMITS } from './limits.js'

export interface KubernetesSiteOptions extends KubernetesServiceOptions {
  /** Name of this pod. Default: its host name. */
  readonly pod?: string | undefined
  /** How long to wait for the service to list this pod, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

/** Options of `joinCluster`. */
export interface KubernetesSite {
  /** Undefined if the Kubernetes node has no zone label. */
  readonly zone: string | undefined
  readonly host: string | undefined
}

const OPTION_NAMES = namesOf<KubernetesSiteOptions>({
  service: true,
  namespace: true,
  server: true,
  accountFolder: true,
  pod: true,
  timeoutMs: true,
})

const RETRY_MS = 500
/** Length of the hash suffix of a shortened name. */
const HASH_DIGITS = 12

/**
 * Returns the zone and host of this pod. Rejects with `ERR_SKEIN_DISCOVERY` if the API denies access, or does
 * not list the pod within `timeoutMs`.
 *
 * ```ts
 * await joinCluster({ ...options, ...(await kubernetesSite({ service: 'orders' })) })
 * ```
 */
export async function kubernetesSite(options: KubernetesSiteOptions): Promise<KubernetesSite> {
  const reader = new Reader(options, '', OPTION_NAMES, new Map())
  const service = serviceOf(reader)
  const pod = reader.optional('pod', text(253), hostname())
  const timeoutMs = reader.optional('timeoutMs', integer(1, 3_600_000), 30_000)
  const signal = AbortSignal.timeout(timeoutMs)
  let why = 'the Kubernetes API has not answered'
  while (!signal.aborted) {
    try {
      const site = await find(service, pod, signal)
      if (site !== undefined) return site
      why = "the service does not list it. Check the service's selector, or set the option `pod`"
    } catch (error) {
      if (signal.aborted) break
      if (!(error instanceof DiscoveryError) || error.reason !== 'unavailable') throw error
      why = error.message
    }
    await sleep(Math.min(RETRY_MS, timeoutMs))
  }
  throw new DiscoveryError(
    service.name,
    'unavailable',
    `the zone of pod ${pod} is not known after ${timeoutMs} ms: ${why}`,
  )
}

async function find(service: Service, pod: string, signal: AbortSignal): Promise<KubernetesSite | undefined> {
  const endpoints = (await service.slices(signal)).flatMap((slice) => slice.endpoints ?? [])
  // Skip a terminating predecessor: in a StatefulSet it has the same name, but may run on another host.
  const own = endpoints.find(
    ({ targetRef, conditions }) => targetRef?.name === pod && conditions?.terminating !== true,
  )
  return own && { zone: shorten(own.zone), host: shorten(own.nodeName) }
}

/** Shortens a name to skein's limit of 63 bytes. Kubernetes allows node names of 253. */
function shorten(name: unknown): string | undefined {
  const { siteNameBytesMax } = DISCOVERY_LIMITS
  if (typeof name !== 'string' || name === '') return undefined
  if (name.length <= siteNameBytesMax) return name
  const hash = createHash('sha256').update(name).digest('hex').slice(0, HASH_DIGITS)
  return `${name.slice(0, siteNameBytesMax - HASH_DIGITS - 1)}-${hash}`
}

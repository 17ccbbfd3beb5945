/**
 * Where this pod runs. The control plane writes the name of a pod's node, and the node's label `topology.kubernetes.io/zone`, into the EndpointSlices of its
 * services: so the right that discovery needs will do, and none to read nodes, which no Role of a namespace can give.
 */
import { createHash } from 'node:crypto'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { integer, text } from '../options/checks.js'
import { namesOf, Reader } from '../options/reader.js'
import { DiscoveryError } from './discovery.js'
import { type KubernetesServiceOptions, type Service, serviceOf } from './kubernetes.js'
import { DISCOVERY_LIMITS } from './limits.js'

export interface KubernetesSiteOptions extends KubernetesServiceOptions {
  /** Name of this pod. Default: its host name. */
  readonly pod?: string | undefined
  /** A pod is listed a moment after it has started: so long is it waited for. Default 30_000. */
  readonly timeoutMs?: number | undefined
}

/** Options of `joinCluster`. */
export interface KubernetesSite {
  /** Undefined where the node has no such label. */
  readonly zone: string | undefined
  readonly host: string | undefined
}

const KNOWN = namesOf<KubernetesSiteOptions>({
  service: true,
  namespace: true,
  server: true,
  accountFolder: true,
  pod: true,
  timeoutMs: true,
})

const ASK_AGAIN_MS = 500
/** Of a longer name the end is replaced by so many digits of its hash. */
const HASH_DIGITS = 12

/**
 * The zone and the machine of this pod. Rejects with `ERR_SKEIN_DISCOVERY` where the API refuses, or does not list the pod in time.
 *
 * ```ts
 * await joinCluster({ ...options, ...(await kubernetesSite({ service: 'orders' })) })
 * ```
 */
export async function kubernetesSite(options: KubernetesSiteOptions): Promise<KubernetesSite> {
  const reader = new Reader(options, '', KNOWN, new Map())
  const service = serviceOf(reader)
  const pod = reader.optional('pod', text(253), hostname())
  const timeoutMs = reader.optional('timeoutMs', integer(1, 3_600_000), 30_000)
  const signal = AbortSignal.timeout(timeoutMs)
  let why = 'the Kubernetes API has not answered'
  while (!signal.aborted) {
    try {
      const site = await find(service, pod, signal)
      if (site !== undefined) return site
      why =
        "the service does not list it. See that the service selects it, or give the pod's name as option pod"
    } catch (error) {
      if (signal.aborted) break
      if (!(error instanceof DiscoveryError) || error.reason !== 'unavailable') throw error
      why = error.message
    }
    await sleep(Math.min(ASK_AGAIN_MS, timeoutMs))
  }
  throw new DiscoveryError(
    service.name,
    'unavailable',
    `the zone of pod ${pod} is not known after ${timeoutMs} ms: ${why}`,
  )
}

async function find(service: Service, pod: string, signal: AbortSignal): Promise<KubernetesSite | undefined> {
  const endpoints = (await service.slices(signal)).flatMap((slice) => slice.endpoints ?? [])
  // A pod of a StatefulSet has the name of the one that it replaces, which may have run elsewhere.
  const own = endpoints.find(
    ({ targetRef, conditions }) => targetRef?.name === pod && conditions?.terminating !== true,
  )
  return own && { zone: fitted(own.zone), host: fitted(own.nodeName) }
}

/** The name of a node may be four times as long as that of a site. */
function fitted(name: unknown): string | undefined {
  const { siteNameBytesMax } = DISCOVERY_LIMITS
  if (typeof name !== 'string' || name === '') return undefined
  if (name.length <= siteNameBytesMax) return name
  const hash = createHash('sha256').update(name).digest('hex').slice(0, HASH_DIGITS)
  return `${name.slice(0, siteNameBytesMax - HASH_DIGITS - 1)}-${hash}`
}

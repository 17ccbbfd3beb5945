/** An arbiter that stores its value in an annotation of a Kubernetes Lease object. */
import { randomUUID } from 'node:crypto'
import { gunzipSync, gzipSync } from 'node:zlib'
import { namesOf, Reader } from '../../base/options/reader.js'
import type { Arbiter } from '../../cluster/lease/arbiter.js'
import type { Lease } from '../../cluster/lease/lease.js'
import type { ErrorFactory } from '../../discovery/discovery.js'
import { FailedAttempt, type HttpResponse, jsonIn } from '../../discovery/http.js'
import {
  type ApiRequest,
  type ApiSettings,
  type KubernetesApiOptions,
  KubernetesClient,
  label,
  qualifiedName,
  readApiSettings,
} from '../../discovery/kubernetes-api.js'
import { CachedCredentials } from '../../discovery/service-account.js'
import { agentFor } from './agent.js'
import { type Answer, untilAnswered } from './attempts.js'
import { leaseOn } from './lease.js'
import { ARBITER_LIMITS, type ArbiterTimeOptions, readTimes } from './limits.js'
import { arbiterErrors, conflict, valueBytes } from './requests.js'

export interface KubernetesLeaseOptions extends KubernetesApiOptions, ArbiterTimeOptions {
  /** Name of the Lease object, unique to this cluster. `leaseMajority` uses a second one, `<name>.downing`. */
  readonly name: string
}

type Annotations = Readonly<Record<string, unknown>>

const KNOWN = namesOf<KubernetesLeaseOptions>({
  name: true,
  namespace: true,
  server: true,
  accountFolder: true,
  timeoutMs: true,
  ttlMs: true,
})
const LEASES = { group: 'coordination.k8s.io', name: 'leases', verbs: ['get', 'create', 'update'] }
const VALUE = 'skein/value'
const COMPRESSED_VALUE = 'skein/value-gzip'
/** Safety: Kubernetes keeps the revision if an update changes nothing, which would hide a renewal. */
const WRITE_ID = 'skein/write-id'

/**
 * An arbiter and lease on the Kubernetes Lease API. It creates its objects on first use. The pod's service
 * account needs permission to `get`, `create` and `update` Leases. Failures reject with `ERR_SKEIN_ARBITER`.
 *
 * ```ts
 * await joinCluster({ ...options, arbiter: kubernetesLease({ name: 'orders' }) })
 * ```
 */
export function kubernetesLease(options: KubernetesLeaseOptions): Arbiter & Lease {
  const reader = new Reader(options, '', KNOWN, new Map())
  const name = reader.required('name', label)
  const settings = readApiSettings(reader)
  const { timeoutMs, ttlMs } = readTimes(reader)
  return {
    ...leaseObject(name, settings, timeoutMs),
    ...leaseOn(leaseObject(`${name}.downing`, settings, timeoutMs), ttlMs),
  }
}

function leaseObject(name: string, settings: ApiSettings, timeoutMs: number): Arbiter {
  const description = `Kubernetes Lease ${qualifiedName(settings, name)}`
  const errors = arbiterErrors(description)
  const send = sender(settings, timeoutMs, errors)
  return {
    description,
    async read(signal) {
      const { value: response } = await send(
        { method: 'GET', suffix: `/${name}`, accept: [200, 404] },
        signal,
      )
      // Safety: a 404 from a proxy does not prove that the object is absent.
      if (jsonIn<{ reason: unknown }>(response)?.reason === 'NotFound') return undefined
      const { revision, annotations } = parseLease(response, errors)
      return { value: decodeValue(annotations, errors), revision }
    },
    async compareAndSwap(revision, value, signal) {
      // Safety: without the uid, an update of a deleted Lease would create it again.
      const [uid, resourceVersion] = revision?.split('/') ?? []
      if (revision !== undefined && !(uid && resourceVersion)) return undefined
      const annotations = { ...encodeValue(value, errors), [WRITE_ID]: randomUUID() }
      const body = {
        apiVersion: `${LEASES.group}/v1`,
        kind: 'Lease',
        metadata: { name, uid, resourceVersion, annotations },
      }
      const request: ApiRequest =
        revision === undefined
          ? { method: 'POST', suffix: '', body, accept: [201, 409] }
          : { method: 'PUT', suffix: `/${name}`, body, accept: [200, 409] }
      const { value: response, mayBeRepeated } = await send(request, signal)
      return response.status === 409 ? conflict(mayBeRepeated, errors) : parseLease(response, errors).revision
    },
  }
}

/** Returns a function that repeats a request after transient failures. */
function sender(settings: ApiSettings, timeoutMs: number, errors: ErrorFactory) {
  const client = new KubernetesClient(settings, LEASES, errors)
  const agent = agentFor('https:')
  const account = new CachedCredentials(settings, errors)
  account.refresh()
  const explain = ([failure]: readonly (FailedAttempt | undefined)[]) =>
    errors.failed(
      failure?.reason ?? 'unavailable',
      failure?.detail ?? `no response within ${timeoutMs} ms. Check that the server is running and reachable`,
      failure?.cause,
    )
  return (request: ApiRequest, signal: AbortSignal | undefined): Promise<Answer<HttpResponse>> => {
    const attempt = async (_: number, ended: AbortSignal) => {
      const connection = { server: client.server(), credentials: await account.get(), agent }
      const outcome = await client.attempt(request, connection, ended)
      // The token or the certificate authority may have changed.
      if (outcome instanceof FailedAttempt) account.refresh()
      return outcome
    }
    return untilAnswered({ timeoutMs, errors, servers: 1, attempt, explain }, signal)
  }
}

function parseLease(response: HttpResponse, errors: ErrorFactory) {
  const { uid, resourceVersion, annotations } =
    jsonIn<{ metadata: Record<string, unknown> }>(response)?.metadata ?? {}
  if (typeof uid !== 'string' || typeof resourceVersion !== 'string')
    throw errors.failed(
      'malformed',
      `the response (status ${response.status}) is not a Lease. Check the address of the API server`,
    )
  return { revision: `${uid}/${resourceVersion}`, annotations: (annotations ?? {}) as Annotations }
}

/** Compresses synchronously, because Node's thread pool may be busy. */
function encodeValue(value: string, errors: ErrorFactory): Annotations {
  const { plainBytesMax, annotationBytesMax } = ARBITER_LIMITS
  const bytes = valueBytes(value, errors)
  if (bytes.length <= plainBytesMax) return { [VALUE]: value }
  const compressed = gzipSync(bytes).toString('base64')
  if (compressed.length <= annotationBytesMax) return { [COMPRESSED_VALUE]: compressed }
  throw errors.failed(
    'tooMuch',
    `the compressed value has ${compressed.length} bytes, and the limit is ${annotationBytesMax}. Nothing was written. Use etcdLease() for a cluster of this size`,
  )
}

function decodeValue(annotations: Annotations, errors: ErrorFactory): string {
  const { [VALUE]: plain, [COMPRESSED_VALUE]: compressed } = annotations
  if (typeof plain === 'string') return plain
  if (typeof compressed !== 'string')
    throw errors.failed('malformed', 'the object exists, but skein did not create it. Choose another name')
  try {
    const limit = { maxOutputLength: ARBITER_LIMITS.valueBytesMax }
    return gunzipSync(Buffer.from(compressed, 'base64'), limit).toString()
  } catch (error) {
    throw errors.failed(
      'malformed',
      `the annotation ${COMPRESSED_VALUE} is corrupt. Stop all nodes, then delete the object`,
      error,
    )
  }
}

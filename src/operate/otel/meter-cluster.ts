/**
 * Exports a node's metrics to OpenTelemetry. `skein.members` corresponds to `skein_members` in Prometheus.
 */
import {
  type Attributes,
  type BatchObservableCallback,
  type BatchObservableResult,
  createNoopMeter,
  type Meter,
  type MeterProvider,
  metrics,
  type Observable,
} from '@opentelemetry/api'
import { optionsCheck } from '../../base/options/argument.js'
import { flag } from '../../base/options/checks.js'
import { processWide } from '../../base/platform/process-wide.js'
import type { Membership } from '../../cluster/membership.js'
import type { MessageTransport } from '../../messaging/message-transport.js'
import type { CallObserver } from '../../messaging/metering/call-meter.js'
import type { ClusterClient } from '../client/client.js'
import { ROUTER_INSTANCES } from '../metrics/calls.js'
import { METRICS } from '../metrics/catalogue.js'
import { meteredNode, meterOf } from '../metrics/metered-node.js'
import { eachValue, isOf, type Metric } from '../metrics/metric.js'
import type { MeteredNode } from '../metrics/reading.js'
import { Conventions, methodOf } from './conventions.js'

export interface MeterOptions {
  /** Default: the global provider, which must already be registered. */
  readonly meterProvider?: MeterProvider
  /**
   * Records `rpc.client.call.duration` and `rpc.server.call.duration` for each call. Set it to false to
   * avoid any cost per message. Default: true.
   */
  readonly rpcDurations?: boolean | undefined
}

export interface Metered {
  /** Stops recording. Idempotent. */
  stop(): void
}

const checkOptionNames = optionsCheck<MeterOptions>({ meterProvider: true, rpcDurations: true })

/**
 * Reports the metrics of a member, transport or client whenever the SDK collects, and records call durations (see
 * `rpcDurations`). Each value has the attributes `skein.cluster` and `skein.node` (the advertised address). After the node
 * closes, its counters remain and `skein.ready` is 0 until you call `stop`.
 */
export function meterCluster(
  cluster: Membership | MessageTransport | ClusterClient,
  options: MeterOptions = {},
): Metered {
  options = checkOptionNames(options)
  const meter = (options.meterProvider ?? metrics).getMeter('skein')
  const node = meteredNode(cluster, '.')
  const instruments = METRICS.filter((metric) => isOf(metric, node)).map((metric) => ({
    metric,
    observable: instrument(meter, metric),
  }))
  const observables = instruments.map(({ observable }) => observable)
  const routers = isOf(ROUTER_INSTANCES, node) ? routerGauge(meter, node) : undefined
  if (routers !== undefined) observables.push(routers.observable)
  const observe: BatchObservableCallback = (result) => {
    for (const { metric, observable } of instruments)
      eachValue(metric, node, (labels, value) => result.observe(observable, value, labels))
    routers?.observe(result)
  }
  const timesRequests = flag(options.rpcDurations ?? true, 'rpcDurations') && meter !== createNoopMeter()
  const stops = timesRequests
    ? [node.measureCalls(), meterOf(cluster).observe(rpcDurations(meter, node, new Conventions()))]
    : []
  meter.addBatchObservableCallback(observe, observables)
  return {
    stop() {
      for (const stop of stops) stop()
      meter.removeBatchObservableCallback(observe, observables)
    },
  }
}

/** The series of a closed router are set to 0, because the SDK repeats the last value of a series. */
function routerGauge(meter: Meter, node: MeteredNode) {
  const observable = meter.createObservableGauge('skein.router_instances', {
    description: ROUTER_INSTANCES.help,
  })
  let before: ReturnType<typeof ROUTER_INSTANCES.read> = []
  const observe = (result: BatchObservableResult) => {
    const samples = ROUTER_INSTANCES.read(node.calls())
    for (const { labels } of before) result.observe(observable, 0, { ...node.labels, ...labels })
    for (const { labels, value } of samples) result.observe(observable, value, { ...node.labels, ...labels })
    before = samples
  }
  return { observable, observe }
}

function instrument(meter: Meter, { name, kind, unit, help: description }: Metric): Observable {
  const options = unit === undefined ? { description } : { description, unit }
  return kind === 'gauge'
    ? meter.createObservableGauge(name, options)
    : meter.createObservableCounter(name, options)
}

/** The buckets that the conventions advise, in seconds. */
const BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]
/** Further pairs of topic and unit are recorded as `_OTHER`, to bound cardinality. */
const METHODS_MAX = 256
/** The instances that a transport calls come and go, so calls to further ones are recorded without an address. */
const SERVERS_MAX = 64
/**
 * The SDK keeps 2,000 series of an instrument, and strips all attributes from further ones. So an instrument has
 * at most this many series with an address, and this many without one. Further calls keep only `error.type`.
 */
const SERIES_MAX = { withAddress: 1200, withMethod: 600 }

/** The nodes of a process share the instruments of a meter, and so their series. */
const SERIES = processWide(
  'rpcSeries',
  new WeakMap<Meter, Record<'in' | 'out', ReturnType<typeof seriesTests>>>(),
)
const seriesTests = () => ({
  fitsAddress: firstOnes(SERIES_MAX.withAddress),
  fitsMethod: firstOnes(SERIES_MAX.withMethod),
})

/** Records the calls that a node's meter counts in the histograms of OpenTelemetry's RPC conventions. */
function rpcDurations(meter: Meter, node: MeteredNode, conventions: Conventions): CallObserver {
  const histogram = (name: string, description: string) =>
    meter.createHistogram(name, { description, unit: 's', advice: { explicitBucketBoundaries: BUCKETS } })
  const histograms = {
    out: histogram('rpc.client.call.duration', 'Time from the start of a call to its end, with its retries'),
    in: histogram('rpc.server.call.duration', 'Time that the handler of a call or message takes'),
  }
  const isListed = firstOnes(METHODS_MAX)
  const isNamed = node.kind === 'transport' ? firstOnes(SERVERS_MAX) : () => true
  const series = SERIES.get(meter) ?? { in: seriesTests(), out: seriesTests() }
  SERIES.set(meter, series)
  const nodeKey = JSON.stringify(node.labels)
  return (name, outcome, durationMs, peer) => {
    const { direction, type, unit } = name
    const { fitsAddress, fitsMethod } = series[direction]
    const method = `${unit}\0${type}`
    const hasName = isListed(method)
    const result = conventions.outcome(outcome)
    const key = `${nodeKey}\0${Object.values(result)}\0${hasName && method}`
    const address = peer && `${peer.address.host}:${peer.address.port}`
    const hasAddress = address !== undefined && isNamed(address) && fitsAddress(`${key}\0${address}`)
    const fits = hasAddress || fitsMethod(key)
    const attributes: Attributes = {
      ...node.labels,
      'rpc.system.name': 'skein',
      'rpc.method': fits && hasName ? methodOf(name) : '_OTHER',
      ...(fits && hasName && unit !== '' && { 'skein.unit': unit }),
      ...(hasAddress && { 'server.address': peer!.address.host, 'server.port': peer!.address.port }),
      ...((fits || 'error.type' in result) && result),
    }
    histograms[direction].record(durationMs / 1000, attributes)
  }
}

/** Returns a test that accepts the first `max` different keys. */
function firstOnes(max: number): (key: string) => boolean {
  const keys = new Set<string>()
  return (key) => {
    if (keys.size < max) keys.add(key)
    return keys.has(key)
  }
}

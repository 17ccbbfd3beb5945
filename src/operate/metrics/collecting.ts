/** Registers the metrics with a registry of `prom-client` or its successor, `@prometheus-io/client`. */

import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { requireHere } from '../../base/package-files.js'
import { processWide } from '../../base/platform/process-wide.js'
import { CALL_METRICS, type CallMetric, type CallSample } from './calls.js'
import { METRICS } from './catalogue.js'
import { installedClient, type MetricsRegistry, type Registry } from './client-package.js'
import { eachValue, isOf, type Metric, type Unit } from './metric.js'
import type { MeteredNode } from './reading.js'

export interface CollectOptions<R extends MetricsRegistry = Registry> {
  /** The registry to add the metrics to. Default: a new one. */
  readonly registry?: R
}

export interface Collected<R extends MetricsRegistry = Registry> {
  readonly registry: R
  /** Removes this node's metrics from the registry. Idempotent. */
  stop(): void
}

/** The nodes of each registry, keyed by its first skein metric. All of them share the metric objects. */
const collected = processWide('collectedNodes', new WeakMap<object, Set<MeteredNode>>())

export function collect(node: MeteredNode, given?: MetricsRegistry): Collected {
  const registry = (given ?? newRegistry()) as Registry
  const nodes = register(registry, node)
  for (const other of nodes) if (keyOf(other) === keyOf(node) && hasClosed(other)) nodes.delete(other)
  nodes.add(node)
  const stopMeasuring = node.measureCalls()
  return {
    registry,
    stop() {
      stopMeasuring()
      if (!nodes.delete(node) || nodes.size > 0 || nodesIn(registry) !== nodes) return
      for (const name of NAMES) registry.removeSingleMetric(name)
    },
  }
}

function newRegistry(): Registry {
  const name = installedClient()
  if (name !== undefined) return new (requireHere(name).Registry)()
  throw new InvalidOptionError(
    'registry',
    undefined,
    'a registry, or install @prometheus-io/client or prom-client',
  )
}

const UNITS: Readonly<Record<Unit, string>> = { s: '_seconds', By: '_bytes' }

/** Follows OpenTelemetry's mapping to Prometheus, so that both exporters produce the same names. */
export function prometheusName({ name, unit, kind }: Pick<Metric, 'name' | 'unit' | 'kind'>): string {
  return `${name.replaceAll('.', '_')}${unit === undefined ? '' : UNITS[unit]}${kind === 'counter' ? '_total' : ''}`
}

const NAMES = [...METRICS.map(prometheusName), ...CALL_METRICS.map(({ name }) => name)]

function nodesIn(registry: Registry): Set<MeteredNode> | undefined {
  const first: object | undefined = registry.getSingleMetric(NAMES[0]!)
  return first && collected.get(first)
}

/** Adds the metrics that this kind of node has and the registry lacks. */
function register(registry: Registry, node: MeteredNode): Set<MeteredNode> {
  const known = nodesIn(registry)
  const has = (name: string) => registry.getSingleMetric(name) !== undefined
  const taken = known === undefined ? NAMES.find(has) : undefined
  if (taken !== undefined)
    throw new InvalidOptionError('registry', taken, 'a registry in which no other metric has this name')
  const nodes = known ?? new Set<MeteredNode>()
  for (const metric of METRICS)
    if (isOf(metric, node) && !has(prometheusName(metric)))
      add(registry, { ...metric, name: prometheusName(metric) }, nodes, (one) => samplesOf(metric, one))
  for (const metric of CALL_METRICS)
    if (isOf(metric, node) && !has(metric.name))
      add(registry, metric, nodes, (one) => metric.read(one.calls()))
  collected.set(registry.getSingleMetric(NAMES[0]!)!, nodes)
  return nodes
}

/**
 * Keeps the latest node with the same labels. The application and its management server may both collect a node,
 * and a reload may replace it without a call of `stop`.
 */
function distinct(nodes: ReadonlySet<MeteredNode>): Iterable<MeteredNode> {
  return new Map([...nodes].map((node) => [keyOf(node), node])).values()
}

function keyOf({ labels }: MeteredNode): string {
  return JSON.stringify(labels)
}

function hasClosed(node: MeteredNode): boolean {
  const { live, transport, client } = node.read()
  return (live ?? transport ?? client) === undefined
}

function samplesOf(metric: Metric, node: MeteredNode): CallSample[] {
  const samples: CallSample[] = []
  eachValue(metric, node, (labels, value) => samples.push({ labels, value }))
  return samples
}

/** The client's own classes cannot take finished totals or buckets, so this implements what a registry needs. */
function add(
  registry: Registry,
  { name, kind: type, help }: Pick<CallMetric, 'name' | 'kind' | 'help'>,
  nodes: ReadonlySet<MeteredNode>,
  read: (node: MeteredNode) => readonly CallSample[],
): void {
  const metric = {
    name,
    type,
    help,
    reset() {},
    async get() {
      // An OpenMetrics registry changes the name of a counter.
      const name: string = metric.name
      const values = [...distinct(nodes)].flatMap((node) =>
        read(node).map(({ suffix = '', labels, value }) => ({
          metricName: name + suffix,
          labels: { ...node.labels, ...labels },
          value,
        })),
      )
      return { name, type, help, values, aggregator: 'sum' }
    },
  }
  registry.registerMetric(metric as never)
}

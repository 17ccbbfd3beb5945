/** Registers the metrics with prom-client. The caller passes the module in, because it is optional. */

import type { Counter, Gauge, Registry } from 'prom-client'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { processWide } from '../../base/platform/process-wide.js'
import { CALL_METRICS, type CallMetric } from './calls.js'
import { METRICS } from './catalogue.js'
import { eachValue, isOf, type Metric, type Unit } from './metric.js'
import type { MeteredNode } from './reading.js'

export type PromClient = typeof import('prom-client')

export interface CollectOptions {
  /** The registry to add the metrics to. Default: a new one. */
  readonly registry?: Registry
}

export interface Collected {
  readonly registry: Registry
  /** Removes this node's metrics from the registry. Idempotent. */
  stop(): void
}

/** The nodes of each registry, keyed by its first skein metric. All of them share the metric objects. */
const collected = processWide('collectedNodes', new WeakMap<object, Set<MeteredNode>>())

export function collectWith(client: PromClient, node: MeteredNode, options: CollectOptions): Collected {
  const registry = options.registry ?? new client.Registry()
  const nodes = register(client, registry, node)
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
function register(client: PromClient, registry: Registry, node: MeteredNode): Set<MeteredNode> {
  const known = nodesIn(registry)
  const has = (name: string) => registry.getSingleMetric(name) !== undefined
  const taken = known === undefined ? NAMES.find(has) : undefined
  if (taken !== undefined)
    throw new InvalidOptionError('registry', taken, 'a registry in which no other metric has this name')
  const nodes = known ?? new Set<MeteredNode>()
  for (const metric of METRICS)
    if (isOf(metric, node) && !has(prometheusName(metric))) make(client, metric, registry, nodes)
  for (const metric of CALL_METRICS)
    if (isOf(metric, node) && !has(metric.name)) registry.registerMetric(ofCalls(metric, nodes))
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

function make(
  client: PromClient,
  metric: Metric,
  registry: Registry,
  nodes: ReadonlySet<MeteredNode>,
): Gauge | Counter {
  const labelNames = ['skein_cluster', 'skein_node', ...(metric.label === undefined ? [] : [metric.label])]
  const common = { name: prometheusName(metric), help: metric.help, labelNames, registers: [registry] }
  if (metric.kind === 'gauge')
    return new client.Gauge({
      ...common,
      collect() {
        this.reset()
        for (const node of distinct(nodes))
          eachValue(metric, node, (labels, value) => this.set(labels, value))
      },
    })
  return new client.Counter({
    ...common,
    // A prom-client counter cannot be set, so reset it and add the node's total.
    collect() {
      this.reset()
      for (const node of distinct(nodes)) eachValue(metric, node, (labels, value) => this.inc(labels, value))
    },
  })
}

/** prom-client's `Histogram` cannot take finished buckets, so this implements what a registry needs of a metric. */
function ofCalls({ name, kind: type, help, read }: CallMetric, nodes: ReadonlySet<MeteredNode>): Gauge {
  const metric = {
    name,
    type,
    reset() {},
    async get() {
      // An OpenMetrics registry changes the name of a counter.
      const name: string = metric.name
      const values = [...distinct(nodes)].flatMap((node) =>
        read(node.calls()).map(({ suffix = '', labels, value }) => ({
          metricName: name + suffix,
          labels: { ...node.labels, ...labels },
          value,
        })),
      )
      return { name, type, help, values, aggregator: 'sum' }
    },
  }
  return metric as unknown as Gauge
}

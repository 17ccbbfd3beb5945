/** Exporter-independent metric definitions. */
import type { Counters, Live, MeteredNode, Reading } from './reading.js'

export type Unit = 's' | 'By'

/** Values of one metric: a single one, or one for each value of its label. */
export type Values = number | Readonly<Record<string, number>>

export interface Metric {
  /** In OpenTelemetry's form, without unit: `skein.convergence_blocked`. */
  readonly name: string
  readonly kind: 'gauge' | 'counter'
  readonly unit: Unit | undefined
  readonly help: string
  /** An optional label in addition to those that identify the node. */
  readonly label: string | undefined
  /** Returns undefined if the metric is currently absent. */
  read(reading: Reading): Values | undefined
}

type Described = Pick<Metric, 'help'> & Partial<Pick<Metric, 'unit' | 'label'>>

/** Defines a gauge, which is absent once the node has closed. */
export function gauge(name: string, about: Described, of: (live: Live) => Values | undefined): Metric {
  return metric('gauge', name, about, ({ live }) => live && of(live))
}

/** Defines a counter that starts with the node. */
export function counter(name: string, about: Described, of: (counters: Counters) => Values): Metric {
  return metric('counter', name, about, ({ counters }) => of(counters))
}

export function metric(kind: Metric['kind'], name: string, about: Described, read: Metric['read']): Metric {
  return { name: `skein.${name}`, kind, unit: undefined, label: undefined, ...about, read }
}

/**
 * Reads the counters `<prefix>.<value>`. Missing ones are 0, because `rate()` ignores a series' first sample.
 */
export function byValue(prefix: string, values: readonly string[]): (counters: Counters) => Values {
  return (counters) => Object.fromEntries(values.map((value) => [value, counters[`${prefix}.${value}`] ?? 0]))
}

/** Calls back with each sample of a metric on one node. */
export function eachValue(
  { label, read }: Metric,
  node: MeteredNode,
  emit: (labels: Record<string, string>, value: number) => void,
): void {
  const values = read(node.read())
  if (typeof values === 'number') emit(node.labels, values)
  else if (values !== undefined && label !== undefined)
    for (const [name, value] of Object.entries(values)) emit({ ...node.labels, [label]: name }, value)
}

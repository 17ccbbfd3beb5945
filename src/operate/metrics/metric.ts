/** Exporter-independent metric definitions. */
import type { NodeKind } from '../../messaging/log/event-text.js'
import type { Counters, Live, MeteredNode, Reading, Running } from './reading.js'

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
  /** The nodes that have this metric. `all` means members and transports, and `any` adds clients. */
  readonly of: NodeKind | 'all' | 'any'
  /** Returns undefined if the metric is currently absent. */
  read(reading: Reading): Values | undefined
}

type Described = Pick<Metric, 'help'> & Partial<Pick<Metric, 'unit' | 'label' | 'of'>>

/** Defines a gauge that members and standalone transports share. It is absent once the node has closed. */
export function sharedGauge(
  name: string,
  about: Described,
  of: (running: Running) => Values | undefined,
): Metric {
  return metric('gauge', name, { ...about, of: 'all' }, (reading) => {
    const running = reading.live ?? reading.transport
    return running && of(running)
  })
}

/** Defines a counter that members and standalone transports share. */
export function sharedCounter(name: string, about: Described, of: (counters: Counters) => Values): Metric {
  return counter(name, { ...about, of: 'all' }, of)
}

/** Defines a member's gauge, which is absent once the node has closed. */
export function gauge(name: string, about: Described, of: (live: Live) => Values | undefined): Metric {
  return metric('gauge', name, about, ({ live }) => live && of(live))
}

/** Defines a member's counter, which starts with the node. */
export function counter(name: string, about: Described, of: (counters: Counters) => Values): Metric {
  return metric('counter', name, about, ({ counters }) => of(counters))
}

export function metric(kind: Metric['kind'], name: string, about: Described, read: Metric['read']): Metric {
  return { name: `skein.${name}`, kind, unit: undefined, label: undefined, of: 'member', ...about, read }
}

/**
 * Reads the counters `<prefix>.<value>`. Missing ones are 0, because `rate()` ignores a series' first sample.
 */
export function byValue(prefix: string, values: readonly string[]): (counters: Counters) => Values {
  return (counters) => Object.fromEntries(values.map((value) => [value, counters[`${prefix}.${value}`] ?? 0]))
}

export function isOf({ of }: Pick<Metric, 'of'>, { kind }: Pick<MeteredNode, 'kind'>): boolean {
  return of === 'any' || of === kind || (of === 'all' && kind !== 'client')
}

/** Calls back with each sample of a metric on one node. */
export function eachValue(
  metric: Metric,
  node: MeteredNode,
  emit: (labels: Record<string, string>, value: number) => void,
): void {
  const { label, read } = metric
  const values = isOf(metric, node) ? read(node.read()) : undefined
  if (typeof values === 'number') emit(node.labels, values)
  else if (values !== undefined && label !== undefined)
    for (const [name, value] of Object.entries(values)) emit({ ...node.labels, [label]: name }, value)
}

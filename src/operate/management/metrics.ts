/** Serves `/metrics`. The optional Prometheus client is loaded on the first request. */

import type { Membership } from '../../cluster/membership.js'
import type { ObservedTransport } from '../../messaging/observed/observed-transport.js'
import { installedClient, type MetricsRegistry } from '../metrics/client-package.js'
import type { Collected } from '../metrics/collecting.js'
import { type Reply, refusal, reply } from './exchange.js'

export type { MetricsRegistry }

type Measured = Membership | ObservedTransport

/** Longer than any usual scrape interval. */
const MEASURE_MS = 300_000

export class Metrics {
  readonly #registry: MetricsRegistry | undefined
  #collected: Promise<Collected> | undefined
  #stopMeasuring: (() => void) | undefined

  /** Without `registry`, the metrics get a new one. */
  constructor(registry: MetricsRegistry | undefined) {
    this.#registry = registry
  }

  get isAvailable(): boolean {
    return (this.#registry ?? installedClient()) !== undefined
  }

  async reply(cluster: Measured): Promise<Reply> {
    if (!this.#collected && !this.isAvailable)
      return refusal(501, 'notInstalled', 'install @prometheus-io/client or prom-client to enable metrics')
    this.#collected ??= this.#collect(cluster)
    const { registry } = await this.#collected
    return reply(200, registry.contentType, await registry.metrics())
  }

  /** Measures the node's calls for a while. A node whose metrics nobody reads then stops paying for them. */
  measureCalls(cluster: Measured | undefined): void {
    if (cluster === undefined) return
    const stop = ('operator' in cluster ? cluster.operator : cluster).measureCalls()
    const timer = setTimeout(stop, MEASURE_MS).unref()
    this.#stopMeasuring?.()
    this.#stopMeasuring = () => {
      clearTimeout(timer)
      stop()
    }
  }

  /** Unregisters the metrics, because the registry may be shared. */
  stop(): void {
    this.#stopMeasuring?.()
    this.#collected?.then(({ stop }) => stop()).catch(() => {})
  }

  async #collect(cluster: Measured): Promise<Collected> {
    const [{ collect }, { meteredNode, meteredTransport }] = await Promise.all([
      import('../metrics/collecting.js'),
      import('../metrics/metered-node.js'),
    ])
    const node = 'operator' in cluster ? meteredNode(cluster, '_') : meteredTransport(cluster, '_')
    return collect(node, this.#registry)
  }
}

/** Serves `/metrics`. The optional prom-client package is loaded on the first request. */

import { importPackage } from '../../base/package-files.js'
import type { Membership } from '../../cluster/membership.js'
import type { ObservedTransport } from '../../messaging/observed/observed-transport.js'
import type { Collected, PromClient } from '../metrics/collecting.js'
import { type Reply, refusal, reply } from './exchange.js'

/** The part of prom-client's `Registry` that the server uses. */
export interface MetricsRegistry {
  readonly contentType: string
  metrics(): Promise<string>
}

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

  async reply(cluster: Measured): Promise<Reply> {
    this.#collected ??= this.#collect(cluster)
    let collected: Collected
    try {
      collected = await this.#collected
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (code !== 'ERR_MODULE_NOT_FOUND') throw error
      return refusal(501, 'notInstalled', 'install the prom-client package to enable metrics')
    }
    const { registry } = collected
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
    const [client, { collectWith }, { meteredNode, meteredTransport }] = await Promise.all([
      importPackage('prom-client') as Promise<PromClient>,
      import('../metrics/collecting.js'),
      import('../metrics/metered-node.js'),
    ])
    const registry = this.#registry as Collected['registry'] | undefined
    const node = 'operator' in cluster ? meteredNode(cluster, '_') : meteredTransport(cluster, '_')
    return collectWith(client, node, registry === undefined ? {} : { registry })
  }
}

/** `/metrics`: there where the package prom-client is installed, loaded when it is asked for the first time. */
import type { Membership } from '../../cluster/membership.js'
import { importPackage } from '../../platform/package-files.js'
import type { Collected, PromClient } from '../metrics/collecting.js'
import { type Reply, refusal, reply } from './exchange.js'

/** What is served of a `Registry` of prom-client. */
export interface MetricsRegistry {
  readonly contentType: string
  metrics(): Promise<string>
}

export class Metrics {
  readonly #registry: MetricsRegistry | undefined
  #collected: Promise<Collected> | undefined

  /** `registry`: where the metrics of this node join others; undefined for one of their own. */
  constructor(registry: MetricsRegistry | undefined) {
    this.#registry = registry
  }

  async reply(cluster: Membership): Promise<Reply> {
    this.#collected ??= this.#collect(cluster)
    let collected: Collected
    try {
      collected = await this.#collected
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (code !== 'ERR_MODULE_NOT_FOUND') throw error
      return refusal(501, 'notInstalled', 'there are metrics once the package prom-client is installed')
    }
    const { registry } = collected
    return reply(200, registry.contentType, await registry.metrics())
  }

  /** Takes them out of a registry that others use, too. */
  stop(): void {
    this.#collected?.then(({ stop }) => stop()).catch(() => {})
  }

  async #collect(cluster: Membership): Promise<Collected> {
    const [client, { collectWith }] = await Promise.all([
      importPackage('prom-client') as Promise<PromClient>,
      import('../metrics/collecting.js'),
    ])
    const registry = this.#registry as Collected['registry'] | undefined
    return collectWith(client, cluster, registry === undefined ? {} : { registry })
  }
}

/**
 * `skein/prometheus`: exports a node's metrics through `@prometheus-io/client` or `prom-client`.
 *
 * ```ts
 * const { registry } = collectCluster(cluster)
 * response.setHeader('content-type', registry.contentType)
 * response.end(await registry.metrics())
 * ```
 * @module skein/prometheus
 */
import '../../base/platform/node-version.js'

export type { Collected, CollectOptions } from './collecting.js'
export { collectCluster } from './prometheus.js'

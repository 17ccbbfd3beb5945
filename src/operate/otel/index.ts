/**
 * `skein/otel`: metrics and spans for OpenTelemetry. Without a registered SDK, nothing is recorded.
 *
 * ```ts
 * traceClusters()
 * const cluster = await joinCluster({ name: 'orders', listen: '10.0.0.5:7355' })
 * meterCluster(cluster)
 * ```
 * @module skein/otel
 */
import '../../base/platform/node-version.js'

export { type Metered, type MeterOptions, meterCluster } from './meter-cluster.js'
export { type Traced, type TraceOptions, traceClusters } from './trace-clusters.js'

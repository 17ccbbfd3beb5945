/** The entry point for applications that serve their metrics themselves. */
import { optionsCheck } from '../../base/options/argument.js'
import type { Membership } from '../../cluster/membership.js'
import type { MessageTransport } from '../../messaging/message-transport.js'
import type { ClusterClient } from '../client/client.js'
import type { MetricsRegistry, Registry } from './client-package.js'
import { type Collected, type CollectOptions, collect } from './collecting.js'
import { meteredNode } from './metered-node.js'

const checkOptionNames = optionsCheck<CollectOptions>({ registry: true })

/**
 * Registers the metrics of a member, transport or client, and measures its calls until you call `stop`. Each has the
 * labels `skein_cluster` and `skein_node` (the advertised address), so several nodes can share a registry. After the
 * node closes, its counters remain and `skein_ready` is 0 until you call `stop`, or collect its successor
 * at the same address.
 *
 * Throws `ERR_SKEIN_INVALID_OPTION`, and changes nothing, if the registry has other metrics with these names.
 */
export function collectCluster<R extends MetricsRegistry = Registry>(
  cluster: Membership | MessageTransport | ClusterClient,
  options?: CollectOptions<R>,
): Collected<R>
export function collectCluster(
  cluster: Membership | MessageTransport | ClusterClient,
  options: CollectOptions = {},
): Collected {
  const { registry } = checkOptionNames(options)
  return collect(meteredNode(cluster, '_'), registry)
}

/**
 * `skein/discovery`: finds other nodes through DNS, Kubernetes, a file or a static list.
 * @module skein/discovery
 */
import '../base/platform/node-version.js'

export type { Endpoint } from '../base/options/checks.js'
export { type AggregateDiscoveryOptions, aggregateDiscovery } from './aggregate.js'
export {
  type ContactPoint,
  type Discovery,
  DiscoveryError,
  type DiscoveryFailure,
} from './discovery.js'
export { type DnsDiscoveryOptions, dnsDiscovery } from './dns.js'
export { type FileDiscoveryOptions, fileDiscovery } from './file.js'
export { type KubernetesDiscoveryOptions, kubernetesDiscovery } from './kubernetes.js'
export { type KubernetesSite, type KubernetesSiteOptions, kubernetesSite } from './kubernetes-site.js'
export { staticDiscovery } from './static.js'

/**
 * `skein/arbiters`: external stores that decide which side of a network partition may run exclusive work.
 * Each can be the `arbiter` of `joinCluster`, the `lease` of `leaseMajority`, or both.
 * @module skein/arbiters
 */
import '../../base/platform/node-version.js'

export type { Arbiter } from '../../cluster/lease/arbiter.js'
export { etcdLease } from './etcd.js'
export type { EtcdLeaseOptions, EtcdTlsOptions } from './etcd-options.js'
export { type KubernetesLeaseOptions, kubernetesLease } from './kubernetes.js'
export type { ArbiterTimeOptions } from './limits.js'

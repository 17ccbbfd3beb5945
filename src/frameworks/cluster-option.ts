/** The option by which an adapter is given its node. */

import type { Cluster } from '../node/skein-node.js'
import type { Check } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'

/** A node, or what `joinCluster` returns: CommonJS cannot await that where modules are declared. */
export type ClusterSource = Cluster | PromiseLike<Cluster>

export function isCluster(value: unknown): value is Cluster {
  const { handle, sendToAll } = (value ?? {}) as Partial<Cluster>
  return typeof handle === 'function' && typeof sendToAll === 'function'
}

export function isClusterSource(value: unknown): value is ClusterSource {
  return isCluster(value) || typeof (value as Partial<PromiseLike<unknown>> | undefined)?.then === 'function'
}

export const clusterSource: Check<ClusterSource> = (value, path) => {
  if (isClusterSource(value)) return value
  // The value is left out: options of `joinCluster` in this place would show their secret.
  throw new InvalidOptionError(path, typeof value, 'what joinCluster returns, or resolves with')
}

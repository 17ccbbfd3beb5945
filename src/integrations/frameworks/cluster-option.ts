/** Validates the `cluster` option of the adapters. */

import type { Check } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { Cluster } from '../../node/skein-node.js'

/** A node, or the promise from `joinCluster`, which CommonJS modules cannot await at the top level. */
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
  // Show only the type: join options passed here by mistake could contain the secret.
  throw new InvalidOptionError(path, typeof value, 'a cluster, or the promise from joinCluster()')
}

/** The public factory of the Socket.IO adapter, and its options. */
import type { Adapter } from 'socket.io-adapter'
import { integer, text } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../../base/options/reader.js'
import type { Cluster } from '../../../node/skein-node.js'
import { isCluster } from '../cluster-option.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { SkeinAdapter } from './adapter.js'
import { ServerGroup } from './server-group.js'

export interface SocketIoAdapterOptions {
  /** Servers with the same key share their clients. At most 56 bytes. Default `default`. */
  readonly key?: string | undefined
  /**
   * How long `fetchSockets` and `serverSideEmitWithAck` wait for a reachable server to respond. Default 5000.
   */
  readonly requestTimeoutMs?: number | undefined
}

const OPTION_NAMES = namesOf<SocketIoAdapterOptions>({ key: true, requestTimeoutMs: true })

/**
 * Creates the `adapter` option for one Socket.IO server. Throws `ERR_SKEIN_INVALID_OPTION`.
 *
 * ```ts
 * const io = new Server(3000, { adapter: createAdapter(cluster) })
 * ```
 */
export function createAdapter(
  cluster: Cluster,
  options: SocketIoAdapterOptions = {},
): (namespace: { readonly name: string }) => Adapter {
  if (!isCluster(cluster))
    throw new InvalidOptionError('cluster', typeof cluster, 'a cluster; await joinCluster() first')
  const reader = new Reader(options, '', OPTION_NAMES, new Map())
  const group = new ServerGroup(cluster, reader.optional('key', text(LIMITS.nameBytesMax), 'default'))
  const timeoutCheck = integer(1, LIMITS.timeoutMsMax)
  const timeoutMs = reader.optional('requestTimeoutMs', timeoutCheck, LIMITS.gatherTimeoutMs)
  // Socket.IO calls this with `new`, so it cannot be an arrow function.
  return function adapterOf(namespace) {
    return new SkeinAdapter(namespace, group, timeoutMs)
  }
}

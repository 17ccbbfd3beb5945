/** The control socket of a node: a Unix socket that only its owner can open, or a named pipe on Windows. */
import { optionsCheck } from '../../base/options/argument.js'
import type { Membership } from '../../cluster/membership.js'
import { checkMember } from './check-member.js'
import { type Controlled, controlledMember } from './commands.js'

export interface ControlSocket {
  readonly path: string
  /** Removes the socket and ends its connections. The node is unaffected. Idempotent. */
  close(): void
}

export interface ControlOptions {
  /**
   * The socket path. A stale socket there is replaced. Default: a new path, named after the node, in the
   * directory where commands such as `skein members` look.
   */
  readonly path?: string | undefined
}

const checkOptionNames = optionsCheck<ControlOptions>({ path: true })

const NEEDS_A_CLUSTER =
  'the result of joinCluster, because the commands of a control socket need a cluster. For a transport, use the `management` option of createTransport, and `skein call`'

/**
 * Opens a control socket, so that commands such as `skein members`, `explain` and `units` can reach this
 * node. Only the current user can connect. The socket is removed when the node closes.
 *
 * Rejects with `ERR_SKEIN_CONTROL` if the socket cannot be created, and with `ERR_SKEIN_INVALID_OPTION` for a
 * transport without a cluster. The node is unaffected.
 */
export async function serveControl(
  cluster: Membership,
  options: ControlOptions = {},
): Promise<ControlSocket> {
  options = checkOptionNames(options)
  const controlled = controlledMember(checkMember(cluster, NEEDS_A_CLUSTER))
  const socket = await openControl(controlled, options.path)
  void cluster.closed.then(() => socket.close())
  return socket
}

/** Like `serveControl`, but also works before the node has joined. The caller must close the socket. */
export async function openControl(controlled: Controlled, path: string | undefined): Promise<ControlSocket> {
  // A program without a control socket does not load the HTTP server.
  const { serveSocket } = await import('../management/socket.js')
  const socket = await serveSocket(controlled, path)
  return { path: socket.path, close: socket.close }
}

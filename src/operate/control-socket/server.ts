/** The control socket of a node: a Unix socket that only its owner can open, or a named pipe on Windows. */
import { createServer } from 'node:net'
import { optionsCheck } from '../../base/options/argument.js'
import type { Closed } from '../../cluster/events/events.js'
import type { Membership } from '../../cluster/membership.js'
import { checkMember } from './check-member.js'
import type { Controlled } from './commands.js'
import { ControlConnection } from './connection.js'
import { CONTROL_LIMITS, type ServerLimits } from './limits.js'
import { Outsider } from './outsider.js'
import { bindPrivately, freshSocketPath, sweepFor, unbind } from './socket-file.js'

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
  const { cluster: name } = checkMember(cluster, NEEDS_A_CLUSTER).state
  const outsider = new Outsider(cluster, { hasStarted: true })
  const socket = await openControl(
    {
      name: { cluster: name, nodeId: cluster.self.nodeId },
      cluster: () => cluster,
      outsider: () => outsider,
      // The client observes the outcome in the cluster state.
      leave: () => void cluster.leave().catch(() => {}),
    },
    options.path,
  )
  void cluster.closed.then((closed) => socket.closeWith(closed))
  return socket
}

export interface OpenedControl extends ControlSocket {
  /** Sends the close reason to subscribers, then closes. */
  closeWith(closed: Closed): void
}

/** Like `serveControl`, but also works before the node has joined. */
export async function openControl(
  controlled: Controlled,
  path: string | undefined,
  limits: ServerLimits = CONTROL_LIMITS,
): Promise<OpenedControl> {
  const connections = new Set<ControlConnection>()
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    const connection = new ControlConnection(socket, controlled, limits)
    if (connections.size >= limits.connectionsMax) {
      connection.refuse('ERR_TOO_MANY_CONNECTIONS', `${connections.size} connections are open; close one`)
      return
    }
    connections.add(connection)
    socket.once('close', () => connections.delete(connection))
  })
  server.unref()
  // Refused connections linger to receive their error, so they need a limit too.
  server.maxConnections = 2 * limits.connectionsMax
  const bound = await bindPrivately(server, path ?? freshSocketPath(controlled.name.nodeId))
  if (path === undefined) await sweepFor(controlled.name.nodeId)
  const close = (endAll: (connection: ControlConnection) => void) => {
    if (!server.listening) return
    unbind(bound)
    server.close()
    for (const connection of connections) endAll(connection)
  }
  return {
    path: bound.path,
    close: () => close((connection) => connection.end()),
    closeWith: (closed) => close((connection) => connection.closeWith(closed)),
  }
}

/** The control socket of a node: a Unix socket that only its owner can open. */
import { createServer } from 'node:net'
import type { Closed } from '../../cluster/events/events.js'
import type { Membership } from '../../cluster/membership.js'
import { spellingOf } from '../../options/spelling.js'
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
   * Where the socket is to be; an abandoned one there is replaced. Default: a new one in the folder where `skein members` and its
   * kin look for agents, named after the node.
   */
  readonly path?: string | undefined
}

const spelling = spellingOf<ControlOptions>({ path: true })

/**
 * Lets `skein members`, `explain`, `down`, `leave` and `decide --live` reach a node of this process. The socket is for its owner only, and goes
 * when the node closes.
 *
 * Rejects with `ERR_SKEIN_CONTROL` when there can be none; the node is unaffected.
 */
export async function serveControl(
  cluster: Membership,
  options: ControlOptions = {},
): Promise<ControlSocket> {
  spelling(options)
  const { cluster: name } = cluster.state
  const outsider = new Outsider(cluster, { hasStarted: true })
  const socket = await openControl(
    {
      name: { cluster: name, nodeId: cluster.self.nodeId },
      cluster: () => cluster,
      outsider: () => outsider,
      // Whoever asked reads the state, and the end of the connection.
      leave: () => void cluster.leave().catch(() => {}),
    },
    options.path,
  )
  void cluster.closed.then((closed) => socket.closeWith(closed))
  return socket
}

export interface OpenedControl extends ControlSocket {
  /** Tells who watches how the node ended, then closes. */
  closeWith(closed: Closed): void
}

/** For a node that may still have to join. */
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
  // Who is refused gets a word and a moment to read it: that, too, has a bound.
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
    closeWith: (closed) => close((connection) => connection.farewell(closed)),
  }
}

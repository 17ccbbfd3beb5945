/**
 * Connects the two ends of a lane through an abstract Unix socket, which has no file and disappears with its
 * process. Any process in the network namespace can connect to it, or bind the name once it is free. Both
 * ends therefore authenticate with one-time tickets, which were sent over the lane's TCP connection.
 */
import { timingSafeEqual } from 'node:crypto'
import type { Socket } from 'node:net'
import { UNIX_LIMITS } from '../limits.js'

/** `sun_path` on Linux. */
const PATH_BYTES = 108
export const PATH_PREFIX = '\0skein-lane-'

/**
 * Pads the name to fill `sun_path`. Node.js 20 pads with zeros and later versions do not, so a shorter name
 * would differ between them.
 */
export function pathOf(name: Uint8Array): string {
  return `${PATH_PREFIX}${Buffer.from(name).toString('hex')}`.padEnd(PATH_BYTES, '-')
}

export interface RendezvousEvents {
  onListening(): void
  /** Listening failed. */
  onFailed(): void
  /** A client presented the ticket. The callee owns the socket, and the listener is closed. */
  onPeer(socket: Socket): void
  onStranger(): void
}

/** Listens until a client presents `ticket`. Returns a cancel function, after which no callback runs. */
export function awaitPeer(name: Uint8Array, ticket: Uint8Array, events: RendezvousEvents): () => void {
  const clients = new Set<Socket>()
  let isOver = false
  const end = () => {
    isOver = true
    server.close()
    for (const client of clients) client.destroy()
    clients.clear()
  }
  const server = process.getBuiltinModule('node:net').createServer({ allowHalfOpen: true }, (socket) => {
    clients.add(socket)
    expectTicket(socket, ticket, (result) => {
      if (!clients.delete(socket)) return
      if (result !== 'right') {
        socket.destroy()
        return events.onStranger()
      }
      end()
      events.onPeer(socket)
    })
  })
  server.maxConnections = UNIX_LIMITS.callersMax
  // Ignore accept errors: that connection closes, and the peer stays on TCP.
  server.on('error', () => {
    if (!isOver && !server.listening) events.onFailed()
  })
  server.on('listening', () => {
    if (!isOver) events.onListening()
  })
  try {
    // Without `exclusive`, a `node:cluster` worker would listen through its primary.
    server.listen({ path: pathOf(name), exclusive: true })
  } catch (error) {
    // Node's permission model throws instead of emitting an error.
    process.nextTick(() => server.emit('error', error))
  }
  return end
}

/** The result of a ticket check. `nothing` means that the connection failed or closed first. */
export type TicketResult = 'right' | 'wrong' | 'nothing'

/** Connects, sends `own` and verifies the reply. Throws if Node's permission model forbids the connect. */
export function connectToPeer(
  name: Uint8Array,
  own: Uint8Array,
  expected: Uint8Array,
  onTicket: (result: TicketResult) => void,
): Socket {
  const socket = process.getBuiltinModule('node:net').connect({ path: pathOf(name), allowHalfOpen: true })
  expectTicket(socket, expected, onTicket)
  socket.write(own)
  return socket
}

/** Reads and verifies a ticket. The peer sends nothing else until the socket has been adopted. */
function expectTicket(socket: Socket, ticket: Uint8Array, onTicket: (result: TicketResult) => void): void {
  let received = Buffer.alloc(0)
  const finish = (result: TicketResult) => {
    socket.off('data', onData).off('end', onEnd).off('close', onEnd).pause()
    onTicket(result)
  }
  const onData = (chunk: Buffer) => {
    received = Buffer.concat([received, chunk])
    if (received.length < ticket.length) return
    finish(received.length === ticket.length && timingSafeEqual(received, ticket) ? 'right' : 'wrong')
  }
  const onEnd = () => finish('nothing')
  // An error is followed by `close`.
  socket.on('error', () => {})
  socket.on('data', onData).on('end', onEnd).on('close', onEnd)
}

/**
 * The Unix socket at which the two ends of one lane meet, and show each other their tickets. Its name is abstract: it lives in the network
 * namespace, has no file, and goes with its process. Any process there can see it and connect, or bind it once it is free; the tickets,
 * which only the lane's TCP connection has carried, are what tells the peer from those.
 */
import { timingSafeEqual } from 'node:crypto'
import { connect, createServer, type Socket } from 'node:net'
import { UNIX_LIMITS } from '../limits.js'

/** `sun_path` on Linux. */
const PATH_BYTES = 108

/** Fills `sun_path`: Node.js 20 pads a shorter name with zeros and later ones do not, which the kernel takes for two names. */
export function pathOf(name: Uint8Array): string {
  return `\0skein-lane-${Buffer.from(name).toString('hex')}`.padEnd(PATH_BYTES, '-')
}

export interface Waiting {
  onListening(): void
  /** Before `onListening`: there is no socket to be had. */
  onFailed(): void
  /** The first to show the ticket. The socket is the callee's, and nobody listens any more. */
  onPeer(socket: Socket): void
  onStranger(): void
}

/** Listens until somebody shows `ticket`. Returns what ends it; nothing is called back after that. */
export function awaitPeer(name: Uint8Array, ticket: Uint8Array, waiting: Waiting): () => void {
  const callers = new Set<Socket>()
  let isOver = false
  const end = () => {
    isOver = true
    server.close()
    for (const caller of callers) caller.destroy()
    callers.clear()
  }
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    callers.add(socket)
    expectTicket(socket, ticket, (shown) => {
      if (!callers.delete(socket)) return
      if (shown !== 'right') {
        socket.destroy()
        return waiting.onStranger()
      }
      end()
      waiting.onPeer(socket)
    })
  })
  server.maxConnections = UNIX_LIMITS.callersMax
  // An accept that fails closes that connection, and whoever made it stays on TCP.
  server.on('error', () => {
    if (!isOver && !server.listening) waiting.onFailed()
  })
  server.on('listening', () => {
    if (!isOver) waiting.onListening()
  })
  try {
    // `exclusive`: a worker of `node:cluster` would have its primary listen.
    server.listen({ path: pathOf(name), exclusive: true })
  } catch (error) {
    // Node's permission model throws where the kernel would answer.
    process.nextTick(() => server.emit('error', error))
  }
  return end
}

/** `nothing`: the connection failed or ended first. */
export type Shown = 'right' | 'wrong' | 'nothing'

/** Connects, shows `own` and calls back once with what is shown in return. Throws where Node's permission model forbids it. */
export function callPeer(
  name: Uint8Array,
  own: Uint8Array,
  expected: Uint8Array,
  onShown: (shown: Shown) => void,
): Socket {
  const socket = connect({ path: pathOf(name), allowHalfOpen: true })
  expectTicket(socket, expected, onShown)
  socket.write(own)
  return socket
}

/** Neither end says more than its ticket before the other one has taken the socket over, so nothing is read ahead. */
function expectTicket(socket: Socket, ticket: Uint8Array, onShown: (shown: Shown) => void): void {
  let heard = Buffer.alloc(0)
  const tell = (shown: Shown) => {
    socket.off('data', onData).off('end', onEnd).off('close', onEnd).pause()
    onShown(shown)
  }
  const onData = (chunk: Buffer) => {
    heard = Buffer.concat([heard, chunk])
    if (heard.length < ticket.length) return
    tell(heard.length === ticket.length && timingSafeEqual(heard, ticket) ? 'right' : 'wrong')
  }
  const onEnd = () => tell('nothing')
  // An error is followed by `close`.
  socket.on('error', () => {})
  socket.on('data', onData).on('end', onEnd).on('close', onEnd)
}

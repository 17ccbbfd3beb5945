/** A TCP proxy on loopback, which gives each new connection to the next of its backends. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'
import type { Address } from '../../src/base/address.js'

export interface TcpProxy {
  readonly port: number
  backends: readonly Address[]
  /** Closes all connections, like a NAT gateway that restarts. */
  cut(): void
  /** Refuses new connections, and leaves the open ones alone. */
  stopListening(): void
}

/** The proxy closes when the test ends. */
export async function startProxy(...backends: readonly Address[]): Promise<TcpProxy> {
  const sockets = new Set<Socket>()
  let turn = 0
  const forward = (from: Socket, to: Socket) => {
    sockets.add(from)
    from.on('error', () => to.destroy()).on('close', () => sockets.delete(from))
    from.pipe(to)
  }
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (front) => {
    const backend = proxy.backends[turn++ % proxy.backends.length]!
    const back = connect({ ...backend, allowHalfOpen: true, noDelay: true })
    forward(front, back)
    forward(back, front)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const cut = () => {
    for (const socket of sockets) socket.destroy()
  }
  const proxy = {
    port: (server.address() as AddressInfo).port,
    backends,
    cut,
    stopListening: () => void server.close(),
  }
  onTestFinished(() => {
    server.close()
    cut()
  })
  return proxy
}

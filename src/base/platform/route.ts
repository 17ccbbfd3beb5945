import { once } from 'node:events'
import type { Address } from '../address.js'

/** Finds the local address of the route to a host. Connecting a UDP socket sends nothing. */
export async function addressTowards({ host, port }: Address): Promise<string> {
  const { createSocket } = await import('node:dgram')
  const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4')
  try {
    socket.connect(port, host)
    await once(socket, 'connect')
    return socket.address().address
  } finally {
    socket.close()
  }
}

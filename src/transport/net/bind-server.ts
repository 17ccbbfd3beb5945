/** Binds a `node:net` server, choosing the address as `native/io/listener.cc` does. */
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { type AddressInfo, isIP, type Server } from 'node:net'
import { type Address, sameAddress } from '../../base/address.js'
import { cannotListen } from '../cannot-listen.js'
import { TRANSPORT_LIMITS } from '../limits.js'
import { withNamedZone } from './connector.js'

/**
 * Errors after which the next address is tried. EADDRINUSE is not one: peers that dial the name would reach
 * the other process.
 */
const ADDRESS_NOT_LOCAL = new Set(['EADDRNOTAVAIL', 'EAFNOSUPPORT'])

/** Binds and listens; resolves with the bound address, rejects with `ERR_SKEIN_BIND`. */
export async function bindServer(server: Server, listen: Address): Promise<Address> {
  try {
    await listenOnFirst(server, await hostsOf(listen), listen.port)
  } catch (cause) {
    throw cannotListen(listen, (cause as Error).message, cause)
  }
  // An accept that fails (out of descriptors) loses that connection; its dialler tries again.
  server.on('error', () => {})
  const { address, port } = server.address() as AddressInfo
  return { host: address, port }
}

async function hostsOf(listen: Address): Promise<readonly string[]> {
  const { host } = listen
  // `::` is dual-stack, so fall back to IPv4 on a kernel without IPv6.
  if (sameAddress(listen, { ...listen, host: '::' })) return [host, '0.0.0.0']
  if (isIP(host) !== 0) return [withNamedZone(host)]
  return (await lookup(host, { all: true, verbatim: true })).map(({ address }) => address)
}

async function listenOnFirst(server: Server, hosts: readonly string[], port: number): Promise<void> {
  const backlog = TRANSPORT_LIMITS.listenBacklog
  for (const [at, host] of hosts.entries()) {
    try {
      // `exclusive`: under `node:cluster` two workers must not share one incarnation's address.
      await once(server.listen({ host, port, backlog, exclusive: true }), 'listening')
      return
    } catch (error) {
      if (at === hosts.length - 1 || !ADDRESS_NOT_LOCAL.has((error as NodeJS.ErrnoException).code ?? ''))
        throw error
    }
  }
}

/** Discovery through the system's resolver. Unlike `dnsDiscovery`, it uses search domains and the hosts file. */
import type { Address } from '../base/address.js'
import { nameLookups } from '../base/platform/name-lookups.js'
import { type Discovery, DiscoveryError } from './discovery.js'

/** The source has answered, and the service has no address. */
export class NoAddressError extends DiscoveryError {}

/** Finds all addresses of a host name. A lookup cannot be aborted, so later ones join it until it ends. */
export function systemLookup({ host, port }: Address): Discovery {
  const name = `dns ${host}`
  const lookup = async () => {
    try {
      return (await nameLookups.lookUp(host)).map(({ address }) => ({ host: address, port }))
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      const Failure = code === 'ENOTFOUND' ? NoAddressError : DiscoveryError
      throw new Failure(name, 'unavailable', `the name cannot be resolved (${code})`, error)
    }
  }
  return { name, serverName: host, lookup }
}

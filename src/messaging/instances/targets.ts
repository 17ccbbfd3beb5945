/** Validates the arguments of a transport's `router`, and expresses each kind of target as a discovery. */

import { type Address, addressKey, formatAddress } from '../../base/address.js'
import { address, addressList, endpoint } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { AddressOption } from '../../base/options/types.js'
import { isIP } from '../../base/platform/ip.js'
import { type Discovery, discoveryOption } from '../../discovery/discovery.js'
import { staticDiscovery } from '../../discovery/static.js'
import { systemLookup } from '../../discovery/system-lookup.js'
import type { RouterOptions } from '../routing/router-options.js'
import { INSTANCE_LIMITS } from './limits.js'

/**
 * The instances of a service:
 * - `'name:port'`: one for each address of the name, as the system resolves it;
 * - a list of 1 to 1,024 addresses: one for each entry;
 * - a source of `skein/discovery`: one for each contact point, which must have a port.
 */
export type RouterTarget = AddressOption | readonly AddressOption[] | Discovery

/** The options of a cluster's router, without those for zones and data centres. */
export type TransportRouterOptions = Omit<RouterOptions, 'dataCenter' | 'preferZone' | 'zoneInFlightMax'>

export interface ResolvedTargets {
  /** Routers with the same key share their lookups and what they learn. */
  readonly key: unknown
  readonly name: string
  readonly discovery: Discovery
  /** The addresses, if they never change. */
  readonly fixed?: readonly Address[]
  /** The name and port that the caller gave, if any. */
  readonly given?: Address
}

/** A network without DNS takes a name as one address. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function resolveTargets(targets: RouterTarget, hasDns: boolean): ResolvedTargets {
  if (typeof targets === 'object' && targets !== null && 'lookup' in targets) {
    const discovery = discoveryOption(targets, 'targets')
    if (discovery.serverName !== undefined) checkServerName(discovery.serverName)
    return { key: discovery, name: discovery.name, discovery }
  }
  const isList = Array.isArray(targets) || typeof targets === 'string'
  const list = isList
    ? addressList(1, INSTANCE_LIMITS.addressesMax)(targets, 'targets')
    : [address(1)(targets, 'targets')]
  const [given] = list as [Address]
  if (hasDns && !Array.isArray(targets) && list.length === 1 && isIP(given.host) === 0)
    return {
      key: `name ${addressKey(given)}`,
      name: formatAddress(given),
      discovery: systemLookup(given),
      given,
    }
  const discovery = staticDiscovery(list)
  const name = discovery.name.replace(/^static /, '')
  return { key: list.map(addressKey).sort().join(), name, discovery, fixed: list, given }
}

function checkServerName(name: unknown): void {
  if (typeof name === 'string' && endpoint(name, 'targets.serverName').host === name) return
  throw new InvalidOptionError('targets.serverName', name, 'a host name without a port')
}

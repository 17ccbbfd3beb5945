/** Discovery through a fixed list of addresses. */
import { listText } from '../base/list-text.js'
import { refuseOptions } from '../base/options/argument.js'
import { type Endpoint, endpoint, listOf } from '../base/options/checks.js'
import { formatContactPoint } from './contact-points.js'
import { aborted, type Discovery } from './discovery.js'
import { DISCOVERY_LIMITS } from './limits.js'

/** How many contact points appear in the discovery's name. */
const NAMED_MAX = 3

/**
 * Returns a fixed list of 1 to 12,288 contact points: `'host'`, `'host:port'`, `'[v6]:port'` or
 * `{ host, port }`. Throws `ERR_SKEIN_INVALID_OPTION` for an invalid list.
 */
export function staticDiscovery(addresses: readonly (string | Endpoint)[]): Discovery
export function staticDiscovery(addresses: readonly (string | Endpoint)[], extra?: unknown): Discovery {
  refuseOptions(extra)
  const check = listOf(endpoint, 1, DISCOVERY_LIMITS.contactPointsMax, formatContactPoint)
  const points = check(addresses, 'addresses')
  const name = `static ${listText(points.map(formatContactPoint), NAMED_MAX)}`
  return {
    name,
    lookup: async (signal) => {
      if (signal.aborted) throw aborted(name, signal)
      return points
    },
  }
}

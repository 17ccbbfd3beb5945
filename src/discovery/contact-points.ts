/** Validates, formats and deduplicates contact points from any source. */
import { formatAddress } from '../base/address.js'
import { endpoint } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { type ContactPoint, DiscoveryError } from './discovery.js'
import { isPreferred } from './endpoint-notes.js'
import { DISCOVERY_LIMITS } from './limits.js'

/** `host:port`, or the host alone. */
export function formatContactPoint({ host, port }: ContactPoint): string {
  return port === undefined ? host : formatAddress({ host, port })
}

/** `where` names the value's position in an error, for example `line 3`. */
export function readContactPoint(discovery: string, where: string, value: unknown): ContactPoint {
  try {
    return endpoint(value, where)
  } catch (error) {
    if (!(error instanceof InvalidOptionError)) throw error
    throw new DiscoveryError(discovery, 'malformed', error.message.replace(/^option /, ''), error)
  }
}

/** Removes duplicates and keeps the order. Throws above the limit, because truncating would hide nodes. */
export function distinct(discovery: string, points: Iterable<ContactPoint>): readonly ContactPoint[] {
  const { contactPointsMax } = DISCOVERY_LIMITS
  const found = new Map<string, ContactPoint>()
  for (const point of points) {
    const key = formatContactPoint(point)
    const known = found.get(key)
    if (known === undefined || isPreferred(point, known)) found.set(key, point)
    if (found.size > contactPointsMax) {
      throw new DiscoveryError(discovery, 'tooMuch', `there are more than ${contactPointsMax} contact points`)
    }
  }
  return [...found.values()]
}

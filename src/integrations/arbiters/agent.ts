/** The HTTP agent for an arbiter's store. */
import type { LookupAddress } from 'node:dns'
import { Agent as HttpAgent } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import type { LookupFunction } from 'node:net'
import type { SecureContext } from 'node:tls'
import { nameLookups } from '../../base/platform/name-lookups.js'
import { ARBITER_LIMITS } from './limits.js'

/** Use one agent per server, because its DNS cache holds the addresses of only one host. */
export function agentFor(protocol: string, secureContext?: SecureContext): HttpAgent {
  const options = { keepAlive: true, timeout: ARBITER_LIMITS.idleConnectionMs, lookup: cachedLookup() }
  return protocol === 'https:'
    ? new HttpsAgent({ ...options, ...(secureContext && { secureContext }) })
    : new HttpAgent(options)
}

/**
 * Answers with the last known addresses of one host, and looks it up again for the next connection. A lookup
 * waits for Node's thread pool and for the name server, and a lease must not.
 */
function cachedLookup(): LookupFunction {
  let lastResolved: Promise<LookupAddress[]> | undefined
  return (host, options, callback) => {
    const started = nameLookups.lookUp(host, options, lastResolved === undefined)
    started.then(
      () => {
        lastResolved = started
      },
      () => {},
    )
    ;(lastResolved ?? started).then(
      (all) => (options.all ? callback(null, all) : callback(null, all[0]!.address, all[0]!.family)),
      (error) => callback(error, []),
    )
  }
}

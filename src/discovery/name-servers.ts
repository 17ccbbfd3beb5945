/**
 * Failover between name servers. The resolver of Node.js tries the next server only after a timeout, and
 * treats SERVFAIL or REFUSED as final.
 */
import { Resolver } from 'node:dns/promises'
import { forgetAbort, whenAborted } from '../base/options/signals.js'
import { systemClock } from '../base/time/clock.js'
import { waitAtMost } from '../base/time/delays.js'
import { DISCOVERY_LIMITS } from './limits.js'

export interface NameServers {
  /** Undefined selects the system's current name servers. */
  readonly servers: readonly string[] | undefined
  /** Delay before the next server is queried. */
  readonly timeoutMs: number
}

export interface ServerFault {
  readonly server: string
  readonly error: unknown
}

/** `faults` are in the order of the servers. */
export type Asked<T> = { readonly answer: T } | { readonly faults: readonly ServerFault[] }

/**
 * Resolves with the first answer, and never rejects. A query to a slow server stays open while the next
 * server is queried, because waiting for all its retries would take too long. Stops when `signal` fires.
 */
export async function askInTurn<T>(
  nameServers: NameServers,
  signal: AbortSignal,
  ask: (resolver: Resolver) => Promise<T>,
): Promise<Asked<T>> {
  const resolvers = resolversFor(nameServers)
  const cancel = (): void => {
    for (const { resolver } of resolvers) resolver.cancel()
  }
  const faults: ServerFault[] = []
  const pending = new Set<Promise<void>>()
  let found: { readonly answer: T } | undefined
  const isOver = (): boolean => found !== undefined || signal.aborted
  whenAborted(signal, cancel)
  for (const [at, { server, resolver }] of resolvers.entries()) {
    if (isOver()) break
    const asked = ask(resolver)
      .then((answer) => {
        found ??= { answer }
      })
      .catch((error) => {
        faults[at] = { server, error }
      })
      .finally(() => pending.delete(asked))
    pending.add(asked)
    await waitAtMost(Promise.race(pending), systemClock, nameServers.timeoutMs)
  }
  while (!isOver() && pending.size > 0) await Promise.race(pending)
  forgetAbort(signal, cancel)
  cancel()
  return found ?? { faults }
}

/** Creates new resolvers for each lookup, which avoids caching and picks up system changes. */
function resolversFor({ servers, timeoutMs }: NameServers): { server: string; resolver: Resolver }[] {
  const { nameServerTries, nameServersMax } = DISCOVERY_LIMITS
  const options = { timeout: timeoutMs, tries: nameServerTries }
  const resolverFor = (server: string) => {
    const resolver = new Resolver(options)
    resolver.setServers([server])
    return { server, resolver }
  }
  if (servers !== undefined) return servers.map(resolverFor)
  // Use the system's configuration for the first server: `getServers` drops the scope of a link-local
  // address.
  const resolver = new Resolver(options)
  const [server = 'of this machine', ...others] = resolver.getServers().slice(0, nameServersMax)
  return [{ server, resolver }, ...others.map(resolverFor)]
}

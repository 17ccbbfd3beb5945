/** Discovery through DNS SRV, A or AAAA records. */
import { Resolver } from 'node:dns/promises'
import { isIP } from 'node:net'
import { type Check, endpoint, integer, listOf, oneOf } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { namesOf, Reader } from '../base/options/reader.js'
import { forgetAbort, whenAborted } from '../base/options/signals.js'
import { systemClock } from '../base/time/clock.js'
import { waitAtMost } from '../base/time/delays.js'
import { distinct, formatContactPoint, readContactPoint } from './contact-points.js'
import {
  aborted,
  type ContactPoint,
  type Discovery,
  DiscoveryError,
  type DiscoveryFailure,
} from './discovery.js'
import { withNotes } from './endpoint-notes.js'
import { DISCOVERY_LIMITS } from './limits.js'

export interface DnsDiscoveryOptions {
  /** A fully qualified name. Search domains and the hosts file are not used. */
  readonly name: string
  /**
   * `'SRV'` reads host names and ports from SRV records. `'A'` reads A records, and AAAA records only if
   * there are none, so that a dual-stack node appears once. Default: `'SRV'` if the name starts with `_`,
   * else `'A'`.
   */
  readonly type?: 'SRV' | 'A' | undefined
  /** The management port of all addresses, for type `'A'` only. Default: this node's management port. */
  readonly port?: number | undefined
  /**
   * Up to 16 name servers (`'ip'`, `'ip:port'` or `'[v6]:port'`), queried in order. A slow query stays open
   * while the next starts, and the first answer wins. Default: the system's name servers.
   */
  readonly servers?: readonly string[] | undefined
  /**
   * How long to wait for a name server before querying the next, from 20 to 60,000 ms. Each server is tried
   * up to three times. Default: 1,000.
   */
  readonly timeoutMs?: number | undefined
}

/**
 * Finds contact points in DNS, without caching. A name that does not exist or has no records gives an empty
 * list. If a server fails, refuses or times out, the next one is queried. A router follows the priorities of SRV
 * records, but not their weights.
 *
 * For a headless Kubernetes service, use `{ name: '_management._tcp.orders.default.svc.cluster.local' }`. A
 * DNS response is limited to 64 KiB: about 700 such records, or 4,000 addresses.
 */
export function dnsDiscovery(options: DnsDiscoveryOptions): Discovery {
  const reader = new Reader(
    options,
    '',
    namesOf<DnsDiscoveryOptions>({ name: true, type: true, port: true, servers: true, timeoutMs: true }),
    new Map(),
  )
  const domain = reader.required('name', domainName)
  const type = reader.optional('type', oneOf(['SRV', 'A']), domain.startsWith('_') ? 'SRV' : 'A')
  const port = reader.optional('port', integer(1, 65_535), undefined)
  if (type === 'SRV' && port !== undefined) {
    throw new InvalidOptionError('port', port, "no port with type 'SRV', because SRV records include one")
  }
  const { nameServersMax, nameServerTimeoutMs } = DISCOVERY_LIMITS
  const servers = reader.optional('servers', listOf(nameServer, 1, nameServersMax, String), undefined)
  const timeoutMs = reader.optional('timeoutMs', integer(20, 60_000), nameServerTimeoutMs)

  const name = `dns ${domain}`
  const ask = async (resolver: Resolver): Promise<readonly ContactPoint[]> => {
    if (type === 'SRV') return servicesOf(name, resolver, domain)
    const hosts = await addressesOf(resolver, domain)
    return distinct(
      name,
      hosts.map((host) => ({ host, port })),
    )
  }
  return {
    name,
    ...(type === 'A' && { serverName: domain }),
    lookup: async (signal) => {
      const outcome = await askInTurn({ servers, timeoutMs }, signal, ask)
      if ('answer' in outcome) return outcome.answer
      throw signal.aborted ? aborted(name, signal) : failure(name, outcome.faults)
    },
  }
}

const domainName: Check<string> = (value, path) => {
  const { host, port } = endpoint(value, path)
  if (port === undefined && isIP(host) === 0) return host
  throw new InvalidOptionError(path, value, 'a domain name')
}

const nameServer: Check<string> = (value, path) => {
  const server = endpoint(value, path)
  if (isIP(server.host) !== 0) return formatContactPoint(server)
  throw new InvalidOptionError(path, value, 'the IP address of a name server')
}

async function servicesOf(
  name: string,
  resolver: Resolver,
  domain: string,
): Promise<readonly ContactPoint[]> {
  const records = await emptyIfNotFound(resolver.resolveSrv(domain))
  // The target "." means that the service is not offered (RFC 2782).
  const offered = records.filter((record) => record.name !== '')
  const priorities = [...new Set(offered.map(({ priority }) => priority))].sort((a, b) => a - b)
  return distinct(
    name,
    offered.map(({ name: host, port, priority }) =>
      withNotes(readContactPoint(name, 'a record', { host, port }), {
        srvRank: priorities.indexOf(priority),
      }),
    ),
  )
}

async function addressesOf(resolver: Resolver, domain: string): Promise<readonly string[]> {
  const found = await emptyIfNotFound(resolver.resolve4(domain))
  return found.length > 0 ? found : emptyIfNotFound(resolver.resolve6(domain))
}

async function emptyIfNotFound<T>(answer: Promise<T[]>): Promise<T[]> {
  try {
    return await answer
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOTFOUND' || code === 'ENODATA') return []
    throw error
  }
}

const FAILURES: Readonly<Record<string, readonly [DiscoveryFailure, string]>> = {
  EREFUSED: ['refused', 'refuses to answer'],
  EBADRESP: ['malformed', 'sends a malformed response'],
  EFORMERR: ['malformed', 'rejects the query as malformed'],
  ETIMEOUT: ['unavailable', 'does not answer'],
  ECONNREFUSED: ['unavailable', 'cannot be reached'],
}

/** Reports invalid records first. Otherwise lists every server's failure, with the reason of the first. */
function failure(name: string, faults: readonly ServerFault[]): unknown {
  const invalid = faults.find(({ error }) => error instanceof DiscoveryError)
  if (invalid !== undefined) return invalid.error
  const failures = faults.map(({ server, error }) => {
    const { code = '' } = error as NodeJS.ErrnoException
    const [reason, what] = FAILURES[code] ?? ['unavailable', 'fails']
    return { reason, error, text: `name server ${server} ${what} (${code})` }
  })
  const { reason, error } = failures[0]!
  return new DiscoveryError(name, reason, failures.map(({ text }) => text).join('; '), error)
}

// Failover between name servers. The resolver of Node.js tries the next server only after a timeout, and
// treats SERVFAIL or REFUSED as final.

interface NameServers {
  /** Undefined selects the system's current name servers. */
  readonly servers: readonly string[] | undefined
  /** Delay before the next server is queried. */
  readonly timeoutMs: number
}

interface ServerFault {
  readonly server: string
  readonly error: unknown
}

/** `faults` are in the order of the servers. */
type Asked<T> = { readonly answer: T } | { readonly faults: readonly ServerFault[] }

/**
 * Resolves with the first answer, and never rejects. A query to a slow server stays open while the next
 * server is queried, because waiting for all its retries would take too long. Stops when `signal` fires.
 */
async function askInTurn<T>(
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

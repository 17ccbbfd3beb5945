/** What may be said of the management server, and how it is checked. */
import type { Address } from '../../core/model/address.js'
import { address, type Check, flag, logger, oneOf } from '../../options/checks.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { silent, tlsOption } from '../../options/network.js'
import { namesOf, Reader } from '../../options/reader.js'
import type { AddressInput, Logger } from '../../options/types.js'
import { checkServerTls } from '../../transport/tls-options.js'
import type { CertificateOptions, TlsOptions } from '../../transport/transport.js'
import { hostPatterns } from './allowed-hosts.js'
import { MANAGEMENT_LIMITS } from './limits.js'
import type { MetricsRegistry } from './metrics.js'

export interface ManagementOptions {
  /**
   * Where to listen. Default `127.0.0.1:7626`: only this machine. On any other address think of `tls` and `readToken`.
   * With port 0 the system chooses one.
   */
  readonly listen?: AddressInput | undefined
  /**
   * Whoever sends it as `Authorization: Bearer <token>` may down members, let them leave and make this node join. A list while one is
   * replaced by another. 16 to 256 visible ASCII characters. Default: nothing can be changed.
   */
  readonly token?: string | readonly string[] | undefined
  /**
   * With it nothing is told but to who sends it, or `token`; only `/health/` stays open. A browser asks for it as a password, and `bootstrap`
   * sends it to other nodes. In the forms of `token`. Default: everybody may read.
   */
  readonly readToken?: string | readonly string[] | undefined
  /**
   * HTTPS, with these certificates; `true`: with those of the node, among the options of `joinCluster`. Clients are asked for none, so only
   * `bootstrap` needs `ca`. Default: plain HTTP.
   */
  readonly tls?: boolean | CertificateOptions | undefined
  /**
   * Names under which the server may be asked, beside IP addresses, `localhost` and the node's own: that of a proxy in front,
   * `*.example.com` for all below a name, `*` for any. Other names get 403, so that no page reads the cluster by DNS rebinding.
   * Default: no further ones on loopback, any on other addresses.
   */
  readonly allowedHosts?: readonly string[] | undefined
  /**
   * `uws`: the package uWebSockets.js, which must be installed. `http`: Node's own server. Default `auto`: `uws` where it loads, but
   * not in a worker thread.
   */
  readonly host?: 'auto' | 'uws' | 'http' | undefined
  /** Whether the page at `/` is served. Default true. */
  readonly dashboard?: boolean | undefined
  /** A `Registry` of prom-client, served at `/metrics` with the metrics of this node in it. Default: one with these alone. */
  readonly registry?: MetricsRegistry | undefined
  /** Takes an object with the facts and a sentence with their meaning; `pino` fits as it is. Default: silent. */
  readonly logger?: Logger | undefined
}

export interface ResolvedManagementOptions {
  readonly listen: Address
  readonly tokens: readonly string[]
  readonly readTokens: readonly string[]
  /** `true`: those of the node. */
  readonly tls: TlsOptions | true | undefined
  readonly allowedHosts: readonly string[] | undefined
  readonly host: 'auto' | 'uws' | 'http'
  readonly dashboard: boolean
  readonly registry: MetricsRegistry | undefined
  readonly logger: Logger
}

/** Where nodes look for each other's management server when nothing else is said. */
export const MANAGEMENT_PORT = 7626

const TOKEN = /^[\x21-\x7e]{16,256}$/

/** Never quoted in an error. */
const tokenList: Check<readonly string[]> = (value, path) => {
  const list: unknown[] = Array.isArray(value) ? value : [value]
  const fits =
    list.length > 0 &&
    list.length <= MANAGEMENT_LIMITS.tokensMax &&
    list.every((token) => typeof token === 'string' && TOKEN.test(token))
  if (fits) return list as string[]
  const hidden = Array.isArray(value) ? `(a list of ${value.length})` : '(a secret)'
  const expected = `1 to ${MANAGEMENT_LIMITS.tokensMax} texts of 16 to 256 visible ASCII characters without spaces`
  throw new InvalidOptionError(path, hidden, expected)
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function serverTls(value: unknown, path: string): TlsOptions {
  return tlsOption(value, path, checkServerTls)
}

export function withoutTls(): InvalidOptionError {
  return new InvalidOptionError(
    'tls',
    '(not shown)',
    'nothing: the management server was started without tls',
  )
}

const certificates: Check<TlsOptions | true | undefined> = (value, path) =>
  typeof value === 'boolean' ? value || undefined : serverTls(value, path)

const registry: Check<MetricsRegistry> = (value, path) => {
  const { metrics, getSingleMetric } = (value ?? {}) as Partial<Record<string, unknown>>
  if (typeof metrics === 'function' && typeof getSingleMetric === 'function') return value as MetricsRegistry
  throw new InvalidOptionError(path, value, 'a Registry of prom-client')
}

const KNOWN = namesOf<ManagementOptions>({
  listen: true,
  token: true,
  readToken: true,
  tls: true,
  allowedHosts: true,
  host: true,
  dashboard: true,
  registry: true,
  logger: true,
})

/** `prefix` is the path of the options where they are part of others, as in `management.`. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function resolveManagementOptions(given: unknown, prefix = ''): ResolvedManagementOptions {
  const reader = new Reader(given, prefix, KNOWN, new Map())
  return {
    listen: reader.optional('listen', address(0), { host: '127.0.0.1', port: MANAGEMENT_PORT }),
    tokens: reader.optional('token', tokenList, []),
    readTokens: reader.optional('readToken', tokenList, []),
    tls: reader.optional('tls', certificates, undefined),
    allowedHosts: reader.optional('allowedHosts', hostPatterns, undefined),
    host: reader.optional('host', oneOf(['auto', 'uws', 'http']), 'auto'),
    dashboard: reader.optional('dashboard', flag, true),
    registry: reader.optional('registry', registry, undefined),
    logger: reader.optional('logger', logger, silent),
  }
}

/** The management server's options and their validation. */
import type { Address } from '../../base/address.js'
import { address, type Check, flag, logger, oneOf } from '../../base/options/checks.js'
import { InvalidOptionError, unknownOption } from '../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import type { AddressInput, Logger } from '../../base/options/types.js'
import { silent, tlsOption } from '../../transport/network-options.js'
import { checkServerTls } from '../../transport/tls-options.js'
import type { CertificateOptions, TlsOptions } from '../../transport/transport.js'
import { hostPatterns } from './allowed-hosts.js'
import { MANAGEMENT_LIMITS } from './limits.js'
import type { MetricsRegistry } from './metrics.js'

export interface ManagementOptions {
  /**
   * The address to listen on. Default: `127.0.0.1:7626`. Port 0 selects a free port. Beyond loopback, only
   * health checks, metrics and bootstrap probes are served without `token` or `readToken`.
   */
  readonly listen?: AddressInput | undefined
  /**
   * Authorizes changes, such as downing a member, when sent as `Authorization: Bearer <token>`. It must have
   * 16 to 256 visible ASCII characters. Pass up to four tokens during a rotation. Default: the server is
   * read-only.
   */
  readonly token?: string | readonly string[] | undefined
  /**
   * If set, every read outside `/health/` requires this token or `token`. Browsers prompt for it as a
   * password, and `bootstrap` sends it to other nodes. It has the same format as `token`. Default: none; see
   * `listen`.
   */
  readonly readToken?: string | readonly string[] | undefined
  /**
   * Enables HTTPS with these certificates. In the options of `joinCluster` or `createTransport`, `true` reuses
   * the node's certificates.
   * Client certificates are not requested, so only `bootstrap` needs `ca`. Default: plain HTTP.
   */
  readonly tls?: boolean | CertificateOptions | undefined
  /**
   * Host names to accept besides IP addresses, `localhost` and the node's own names. `*.example.com` matches
   * subdomains, and `*` any name. Other names get 403, which prevents DNS rebinding. Default: no other names
   * on loopback, and any name on other interfaces.
   */
  readonly allowedHosts?: readonly string[] | undefined
  /**
   * The HTTP server: `uws` (uWebSockets.js, installed separately) or `http` (`node:http`). The default,
   * `auto`, means `http`, because uWebSockets.js refuses the HTTP/1.0 health checks of some load balancers.
   */
  readonly host?: 'auto' | 'uws' | 'http' | undefined
  /** Whether to serve the dashboard at `/`. Default: true. */
  readonly dashboard?: boolean | undefined
  /** A Prometheus client's `Registry` to add this node's metrics to and serve at `/metrics`. Default: a new one. */
  readonly registry?: MetricsRegistry | undefined
  /** A structured logger, such as `pino`. Default: no logging. */
  readonly logger?: Logger | undefined
}

export interface ResolvedManagementOptions {
  readonly listen: Address
  readonly tokens: readonly string[]
  readonly readTokens: readonly string[]
  /** `true` reuses the node's certificates. */
  readonly tls: TlsOptions | true | undefined
  readonly allowedHosts: readonly string[] | undefined
  readonly host: 'auto' | 'uws' | 'http'
  readonly dashboard: boolean
  readonly registry: MetricsRegistry | undefined
  readonly logger: Logger
}

/** The default port of the management server, which discovery also assumes. */
export const MANAGEMENT_PORT = 7626

const TOKEN = /^[\x21-\x7e]{16,256}$/

/** Errors never include the tokens. */
const tokenList: Check<readonly string[]> = (value, path) => {
  const list: unknown[] = Array.isArray(value) ? value : [value]
  const fits =
    list.length > 0 &&
    list.length <= MANAGEMENT_LIMITS.tokensMax &&
    list.every((token) => typeof token === 'string' && TOKEN.test(token))
  if (fits) return list as string[]
  const hidden = Array.isArray(value) ? `(a list of ${value.length})` : '(a secret)'
  const expected = `1 to ${MANAGEMENT_LIMITS.tokensMax} strings of 16 to 256 visible ASCII characters without spaces`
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
    'no certificates, because the management server was started without tls',
  )
}

const certificates: Check<TlsOptions | true | undefined> = (value, path) =>
  typeof value === 'boolean' ? value || undefined : serverTls(value, path)

const registry: Check<MetricsRegistry> = (value, path) => {
  const { metrics, getSingleMetric } = (value ?? {}) as Partial<Record<string, unknown>>
  if (typeof metrics === 'function' && typeof getSingleMetric === 'function') return value as MetricsRegistry
  throw new InvalidOptionError(path, value, 'a Registry of prom-client or @prometheus-io/client')
}

export const MANAGEMENT_NAMES = namesOf<ManagementOptions>({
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

/** `prefix` qualifies option names in errors, as in `management.`. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function resolveManagementOptions(given: unknown, prefix = ''): ResolvedManagementOptions {
  // The nearest name is `host`, which selects the HTTP library.
  if (Object.hasOwn(Object(given), 'port')) throw unknownOption(prefix, 'port', Object(given).port, 'listen')
  const reader = new Reader(given, prefix, MANAGEMENT_NAMES, new Map())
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

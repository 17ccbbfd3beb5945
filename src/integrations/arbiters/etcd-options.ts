/** The options of `etcdLease`, and their validation. Errors do not quote passwords or private keys. */
import { createSecureContext, type SecureContext } from 'node:tls'
import { type Check, listOf, text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../base/options/reader.js'
import { ARBITER_LIMITS, type ArbiterTimeOptions, readTimes } from './limits.js'

export interface EtcdLeaseOptions extends ArbiterTimeOptions {
  /**
   * 1 to 9 client URLs of one etcd cluster, such as `'https://etcd-0:2379'`. If one fails or is slow, the
   * next is tried too, and the first answer counts.
   */
  readonly endpoints: readonly string[]
  /** The key to use, unique to this cluster. `leaseMajority` uses a second one, `<key>.downing`. */
  readonly key: string
  /** Certificates for `https` endpoints. */
  readonly tls?: EtcdTlsOptions | undefined
  /** An etcd user with `readwrite` permission for the prefix `key`. Requires `password`. */
  readonly username?: string | undefined
  /** The password of `username`. */
  readonly password?: string | undefined
}

/** Each value is PEM content, not a path. */
export interface EtcdTlsOptions {
  /** The root or intermediate authorities to trust. Default: those that Node.js trusts. */
  readonly ca?: string | Uint8Array | undefined
  /** A client certificate. If etcd has authentication enabled, it must not have a common name. */
  readonly cert?: string | Uint8Array | undefined
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array | undefined
}

export interface EtcdSettings {
  readonly endpoints: readonly URL[]
  readonly key: string
  readonly secureContext: SecureContext | undefined
  readonly user: { readonly name: string; readonly password: string } | undefined
  readonly timeoutMs: number
  readonly ttlMs: number
}

const KNOWN = namesOf<EtcdLeaseOptions>({
  endpoints: true,
  key: true,
  tls: true,
  username: true,
  password: true,
  timeoutMs: true,
  ttlMs: true,
})
const HIDDEN = '(not shown)'

export function readEtcdOptions(options: EtcdLeaseOptions): EtcdSettings {
  const reader = new Reader(options, '', KNOWN, new Map())
  const endpoints = reader.required('endpoints', listOf(clientUrl, 1, ARBITER_LIMITS.endpointsMax, String))
  if (reader.given('tls') && endpoints.some(({ protocol }) => protocol !== 'https:'))
    throw new InvalidOptionError('endpoints', options.endpoints, 'only https URLs, because `tls` is set')
  const hasUser = reader.given('username') || reader.given('password')
  return {
    endpoints,
    key: reader.required('key', text(ARBITER_LIMITS.keyBytesMax)),
    secureContext: reader.given('tls') ? readTls(reader.nested('tls', ['ca', 'cert', 'key'])) : undefined,
    user: hasUser
      ? {
          name: reader.required('username', text(ARBITER_LIMITS.keyBytesMax)),
          password: reader.required('password', password),
        }
      : undefined,
    ...readTimes(reader),
  }
}

const clientUrl: Check<URL> = (value, path) => {
  const url = typeof value === 'string' && URL.canParse(value) ? new URL(value) : undefined
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`) return url
  const shown = typeof value === 'string' && !value.includes('@') ? value : HIDDEN
  throw new InvalidOptionError(
    path,
    shown,
    "a URL such as 'https://etcd-0:2379', without a path or credentials",
  )
}

const password: Check<string> = (value, path) => {
  if (typeof value === 'string' && value !== '') return value
  throw new InvalidOptionError(path, HIDDEN, 'a non-empty string')
}

const pem: Check<string> = (value, path) => {
  const content = value instanceof Uint8Array ? Buffer.from(value).toString() : value
  if (typeof content === 'string' && content.includes('-----BEGIN ')) return content
  throw new InvalidOptionError(path, HIDDEN, 'the content of a PEM file, not its path')
}

function readTls(reader: Reader): SecureContext {
  const ca = reader.optional('ca', pem, undefined)
  const cert = reader.optional('cert', pem, undefined)
  const key = reader.optional('key', pem, undefined)
  if ((cert === undefined) !== (key === undefined))
    throw new InvalidOptionError('tls', HIDDEN, 'both `cert` and `key`, or neither')
  try {
    return createSecureContext({ ca, cert, key, allowPartialTrustChain: true })
  } catch (error) {
    throw new InvalidOptionError(
      'tls',
      HIDDEN,
      `a valid certificate and its key (${(error as Error).message})`,
    )
  }
}

/**
 * Reads the network options shared by nodes and clients: addresses, transport, heartbeats and credentials.
 */
import { type Address, formatAddress } from '../base/address.js'
import {
  address,
  type Check,
  integer,
  isUnspecified,
  listOf,
  oneOf,
  real,
  text,
} from '../base/options/checks.js'
import { InvalidOptionError, refuseUnknownKeys } from '../base/options/invalid-option.js'
import type { Reader } from '../base/options/reader.js'
import type { Logger } from '../base/options/types.js'
import { BadTlsOption } from '../transport/bad-tls-option.js'
import {
  ACCEPTABLE_PAUSE_MIN_MS,
  DEVIATION_MIN_MS,
  DIAL_DEFAULTS,
  HEARTBEAT_DEFAULTS,
  NET_ACCEPTABLE_PAUSE_MS,
} from '../transport/defaults.js'
import { TRANSPORT_LIMITS } from '../transport/limits.js'
import { checkTls, TLS_FIELDS } from '../transport/tls-options.js'
import {
  type CertificateOptions,
  DETECTION_PARTS,
  type DialOptions,
  type HeartbeatOptions,
  type TlsOptions,
  type TransportOptions,
} from '../transport/transport.js'
import type { TransportFactory } from './transport.js'

const HOUR_MS = 3_600_000

/** A logger that discards everything. */
export const silent: Logger = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }

const transportOption: Check<'auto' | 'native' | 'net' | TransportFactory> = (value, path) => {
  if (typeof value === 'function') return value as TransportFactory
  const names = ['auto', 'native', 'net'] as const
  if (names.includes(value as 'auto')) return value as 'auto' | 'native' | 'net'
  throw new InvalidOptionError(path, value, `'auto', 'native', 'net' or a function that makes a transport`)
}

export function readTransport(reader: Reader): 'auto' | 'native' | 'net' | TransportFactory {
  return reader.optional('transport', transportOption, 'auto')
}

/** Reads `listen`, `advertise` and `nodeId`. */
export function readAddresses(reader: Reader): {
  listen: Address
  advertise: Address
  /** Undefined if the kernel chooses the port. The ID is then derived from the uid. */
  nodeId: string | undefined
} {
  const listen = reader.required('listen', address(0))
  // Advertise the host unresolved, so that it matches the spelling in seed lists.
  const advertise = reader.optional('advertise', address(0), listen, 'derived')
  if (isUnspecified(advertise.host)) {
    const shown = reader.given('advertise') ? formatAddress(advertise) : undefined
    const why =
      "the address that other nodes use to reach this one, such as '10.0.0.5:7355'. It is required when listen is 0.0.0.0 or [::]"
    throw new InvalidOptionError('advertise', shown, why)
  }
  // An ephemeral port is unknown until bound, and would not give a stable ID.
  const portKnown = advertise.port !== 0 || listen.port !== 0
  const port = advertise.port !== 0 ? advertise.port : listen.port
  const fallback = portKnown ? formatAddress({ host: advertise.host, port }) : undefined
  const nodeId = reader.optional('nodeId', text(TRANSPORT_LIMITS.nodeIdBytesMax), fallback, 'derived')
  return { listen, advertise, nodeId }
}

/** `onLoop` means that the event loop sends the heartbeats, so the default pause must allow for its lag. */
export function readHeartbeat(parent: Reader, onLoop: boolean, isStandalone = false): HeartbeatOptions {
  const defaults = HEARTBEAT_DEFAULTS
  const reader = parent.nested('heartbeat', [...Object.keys(defaults), 'without'])
  const intervalMs = reader.optional('intervalMs', integer(20, 60_000), defaults.intervalMs)
  // Without a cluster, a suspicion only diverts new calls, so a false one costs little.
  const pauseMs = isStandalone
    ? Math.max(ACCEPTABLE_PAUSE_MIN_MS, Math.round(1.5 * intervalMs))
    : Math.max(onLoop ? NET_ACCEPTABLE_PAUSE_MS : ACCEPTABLE_PAUSE_MIN_MS, 2 * intervalMs)
  // A floor of a tenth of the interval would delay detection by 0.45 s at 1,000 ms. The acceptable pause
  // already covers that much jitter.
  const deviationMs = Math.max(DEVIATION_MIN_MS, Math.round(intervalMs / 50))
  const stalledAfterMs = Math.max(defaults.stalledAfterMs, 2 * intervalMs)
  const pauseOrigin = pauseMs === defaults.acceptablePauseMs ? 'default' : 'derived'
  const deviationOrigin = deviationMs === defaults.minStdDeviationMs ? 'default' : 'derived'
  const stalledOrigin = stalledAfterMs === defaults.stalledAfterMs ? 'default' : 'derived'
  return {
    intervalMs,
    echoEvery: reader.optional('echoEvery', integer(1, 1000), defaults.echoEvery),
    phiThreshold: reader.optional('phiThreshold', real(0.5, 100), defaults.phiThreshold),
    acceptablePauseMs: reader.optional('acceptablePauseMs', integer(0, 600_000), pauseMs, pauseOrigin),
    minStdDeviationMs: reader.optional('minStdDeviationMs', integer(1, 60_000), deviationMs, deviationOrigin),
    windowSize: reader.optional('windowSize', integer(2, 10_000), defaults.windowSize),
    stalledAfterMs: reader.optional('stalledAfterMs', integer(20, 600_000), stalledAfterMs, stalledOrigin),
    freezeToleranceMs: reader.optional('freezeToleranceMs', integer(0, 600_000), 0),
    without: reader.optional('without', listOf(oneOf(DETECTION_PARTS), 0, 7, String), []),
  }
}

/**
 * Reads the dial options. Default backoffs adapt to explicit ones, so that they stay in order. If the default
 * connect timeout is not below the caller's deadline `withinMs`, it becomes half of that deadline.
 */
export function readDial(parent: Reader, withinMs = Number.POSITIVE_INFINITY): DialOptions {
  const defaults = DIAL_DEFAULTS
  const reader = parent.nested('dial', Object.keys(defaults))
  const time = integer(10, 60_000)
  const longTime = integer(10, HOUR_MS)
  const read = (key: keyof DialOptions, check: Check<number>, fallback: number) =>
    reader.optional(key, check, fallback, fallback === defaults[key] ? 'default' : 'derived')
  const watchedCeilingMs = reader.optional('backoffMaxMs', longTime, HOUR_MS)
  const minCeilingMs = reader.optional('backoffWatchedMaxMs', time, watchedCeilingMs)
  const backoffMinMs = read('backoffMinMs', time, Math.min(defaults.backoffMinMs, minCeilingMs))
  const watchedDefaultMs = Math.max(backoffMinMs, Math.min(defaults.backoffWatchedMaxMs, watchedCeilingMs))
  const backoffWatchedMaxMs = read('backoffWatchedMaxMs', time, watchedDefaultMs)
  const connectMs = defaults.connectTimeoutMs < withinMs ? defaults.connectTimeoutMs : withinMs >> 1
  return {
    connectTimeoutMs: read('connectTimeoutMs', time, connectMs),
    backoffMinMs,
    backoffMaxMs: read('backoffMaxMs', longTime, Math.max(defaults.backoffMaxMs, backoffWatchedMaxMs)),
    backoffWatchedMaxMs,
    confirmGoneMs: reader.optional('confirmGoneMs', integer(0, 10_000), defaults.confirmGoneMs),
  }
}

const { secretsMax, secretBytesMin, secretBytesMax } = TRANSPORT_LIMITS

/** In a list of secrets, `false` admits peers that have none. */
export type Secrets = readonly (Uint8Array | false)[]

const SECRET_FORM = `a string or Uint8Array of ${secretBytesMin} to ${secretBytesMax} bytes`

/** Returns undefined for an invalid or blank secret. */
function secretBytes(secret: unknown): Uint8Array | undefined {
  const bytes = typeof secret === 'string' && secret.trim() !== '' ? new TextEncoder().encode(secret) : secret
  const fits = bytes instanceof Uint8Array && bytes.length >= secretBytesMin && bytes.length <= secretBytesMax
  return fits ? bytes : undefined
}

/** Accepts a secret or a list of secrets, with the preferred one first. Errors never quote the value. */
const secretList: Check<Secrets> = (value, path) => {
  const list: unknown[] = Array.isArray(value) ? value : [value]
  const secrets = Array.from(list, (secret) => secret !== false && secretBytes(secret))
  if (secrets.length > 0 && secrets.length <= secretsMax && !secrets.includes(undefined))
    return secrets as Secrets
  const hidden = Array.isArray(value) ? `(a list of ${value.length})` : '(a secret)'
  throw new InvalidOptionError(
    path,
    hidden,
    `${SECRET_FORM}, false, or a list of 1 to ${secretsMax} of these`,
  )
}

/** Accepts exactly one secret, with the length limits of a cluster secret. */
export const oneSecret: Check<Uint8Array> = (value, path) => {
  if (Array.isArray(value)) throw new InvalidOptionError(path, '(a list)', 'one secret')
  const bytes = secretBytes(value)
  if (bytes === undefined) throw new InvalidOptionError(path, '(a secret)', SECRET_FORM)
  return bytes
}

/** Validates and normalizes TLS options. Unknown fields are refused. */
export function tlsOption(value: unknown, path: string, check = checkTls): TlsOptions {
  if (typeof value === 'object' && value !== null && !Array.isArray(value) && !ArrayBuffer.isView(value)) {
    // Hide the values: a misspelled field may contain a private key.
    const hidden = Object.fromEntries(Object.keys(value).map((name) => [name, '(not shown)']))
    refuseUnknownKeys(hidden, TLS_FIELDS, `${path}.`)
  }
  try {
    return check(value as CertificateOptions)
  } catch (error) {
    if (!(error instanceof BadTlsOption)) throw error
    const { field, found, expected } = error
    throw new InvalidOptionError(field === '' ? path : `${path}.${field}`, `(${found})`, expected)
  }
}

/** Validates the argument of `setTls`. */
export function plainTls(tls: CertificateOptions): TlsOptions {
  return tlsOption(tls, 'tls')
}

/** Reads the credentials that authenticate peers. */
export function readAdmission(reader: Reader): {
  readonly secrets: Secrets | undefined
  readonly tls: TlsOptions | undefined
} {
  return {
    secrets: reader.optional('secret', secretList, undefined),
    tls: reader.optional('tls', tlsOption, undefined),
  }
}

/** Stands for `false` in a handshake, so that two lists with `false` always have a secret in common. */
const PUBLIC_SECRET = new TextEncoder().encode('skein: the network is trusted')

/** Converts credentials to transport options. */
export function admissionOf(
  given: ReturnType<typeof readAdmission>,
): Pick<TransportOptions, 'secrets' | 'isNetworkTrusted' | 'tls'> {
  const { secrets = [], tls } = given
  return {
    ...(secrets.some(Boolean) && { secrets: secrets.map((secret) => secret || PUBLIC_SECRET) }),
    ...(secrets.includes(false) && { isNetworkTrusted: true }),
    ...(tls !== undefined && { tls }),
  }
}

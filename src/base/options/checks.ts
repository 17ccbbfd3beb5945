/**
 * Validators for option values. A `Check` returns a normalized value or throws an error that says what it
 * expected.
 */

import { type Address, addressKey, HOST_BYTES_MAX, normalHost, parseAddress } from '../address.js'
import { isIP } from '../platform/ip.js'
import { DefaultLogger } from './default-logger.js'
import { InvalidOptionError, refuseUnknownKeys } from './invalid-option.js'
import { BoundaryLogger } from './log-boundary.js'
import type { Logger } from './types.js'

/** Turns a given value into a valid one or throws `InvalidOptionError`. */
export type Check<T> = (value: unknown, path: string) => T

/** Control characters would corrupt logs and terminals, and lone surrogates cannot be encoded as UTF-8. */
const UNPRINTABLE = /[\p{Cc}\p{Surrogate}]/u

/**
 * Accepts a non-empty printable string of at most `bytesMax` UTF-8 bytes. A UTF-16 code unit takes at most
 * three bytes, so a short string needs no measuring.
 */
export function text(bytesMax: number): Check<string> {
  return (value, path) => {
    const valid =
      typeof value === 'string' &&
      value.length > 0 &&
      (3 * value.length <= bytesMax || Buffer.byteLength(value) <= bytesMax) &&
      !UNPRINTABLE.test(value)
    if (!valid) {
      throw new InvalidOptionError(
        path,
        value,
        `a string of 1 to ${bytesMax} bytes without control characters`,
      )
    }
    return value
  }
}

export const flag: Check<boolean> = (value, path) => {
  if (typeof value !== 'boolean') throw new InvalidOptionError(path, value, 'true or false')
  return value
}

export function callable<T extends (...given: never[]) => unknown>(): Check<T> {
  return (value, path) => {
    if (typeof value !== 'function') throw new InvalidOptionError(path, value, 'a function')
    return value as unknown as T
  }
}

/** Bounds are inclusive. */
export function integer(min: number, max: number): Check<number> {
  return (value, path) => {
    if (!Number.isInteger(value) || (value as number) < min || (value as number) > max) {
      throw new InvalidOptionError(path, value, `an integer from ${min} to ${max}`)
    }
    return value as number
  }
}

/** Extends a timeout check to accept `false`, which disables the timeout. */
export function orNever(check: Check<number>): Check<number | false> {
  return (value, path) => {
    if (value === false) return false
    try {
      return check(value, path)
    } catch (error) {
      if (!(error instanceof InvalidOptionError)) throw error
      throw new InvalidOptionError(path, value, `${error.expectation}, or false`)
    }
  }
}

/** Bounds are inclusive. NaN is rejected. */
export function real(min: number, max: number): Check<number> {
  return (value, path) => {
    if (typeof value !== 'number' || !(value >= min && value <= max)) {
      throw new InvalidOptionError(path, value, `a number from ${min} to ${max}`)
    }
    return value
  }
}

export function oneOf<T extends string>(names: readonly T[]): Check<T> {
  return (value, path) => {
    if (!names.includes(value as T)) {
      throw new InvalidOptionError(path, value, `one of ${names.map((name) => `'${name}'`).join(', ')}`)
    }
    return value as T
  }
}

/** `{ host, port }`, `'host:port'` or `'[v6]:port'`. */
export function address(portMin: 0 | 1): Check<Address> {
  const expectation = `'host:port' or { host, port } with a host name or IP literal and a port from ${portMin} to 65535`
  return (value, path) => {
    const parsed = typeof value === 'string' ? parseAddress(value.trim()) : addressOf(value, path)
    if (parsed === undefined && typeof value === 'string' && isIP(value) === 6)
      throw new InvalidOptionError(
        path,
        value,
        `a port after the IPv6 address, and brackets around it: '[${value}]:7355'`,
      )
    if (parsed === undefined || !isHost(parsed.host)) throw new InvalidOptionError(path, value, expectation)
    if (!Number.isInteger(parsed.port) || parsed.port < portMin || parsed.port > 65_535) {
      throw new InvalidOptionError(path, value, expectation)
    }
    return { host: parsed.host, port: parsed.port }
  }
}

function addressOf(value: unknown, path: string): Address | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  refuseUnknownKeys(value, ['host', 'port'], `${path}.`)
  const { host, port: given } = value as { host?: unknown; port?: unknown }
  const port = typeof given === 'string' && /^\d{1,5}$/.test(given.trim()) ? Number(given) : given
  return typeof host === 'string' && typeof port === 'number' ? { host, port } : undefined
}

/** An address with an optional port. */
export interface Endpoint {
  readonly host: string
  readonly port?: number | undefined
}

/** Like `address`, but also accepts a host without a port: `'host'`, `'v6'`, `'[v6]'` or `{ host }`. */
export const endpoint: Check<Endpoint> = (value, path) => {
  const alone = typeof value === 'string' ? hostAlone(value) : undefined
  if (alone !== undefined) return { host: alone }
  if (typeof value === 'object' && value !== null && (value as { port?: unknown }).port === undefined) {
    refuseUnknownKeys(value, ['host', 'port'], `${path}.`)
    const { host } = value as { host?: unknown }
    if (typeof host === 'string' && isHost(host)) return { host }
  }
  return address(1)(value, path)
}

function hostAlone(text: string): string | undefined {
  const bracketed = /^\[(.+)\]$/.exec(text)?.[1]
  if (bracketed !== undefined) return isIP(bracketed) === 6 ? bracketed : undefined
  return isHost(text) ? text : undefined
}

const HOST_NAME = /^[A-Za-z0-9_](?:[A-Za-z0-9_.-]*[A-Za-z0-9_.])?$/

/** A name that ends in a numeric label is a mistyped IPv4 literal: resolvers disagree on what it means. */
function isHost(host: string): boolean {
  if (Buffer.byteLength(host) > HOST_BYTES_MAX) return false
  if (isIP(host) !== 0) return true
  return HOST_NAME.test(host) && !/(?:^|\.)[0-9]+\.?$/.test(host)
}

/** True for the hosts that only this machine reaches. */
export function isLoopback(host: string): boolean {
  const normal = normalHost(host)
  return normal === 'localhost' || normal === '::1' || (isIP(normal) === 4 && normal.startsWith('127.'))
}

/** True for the hosts that mean "every interface": a peer cannot dial them. */
export function isUnspecified(host: string): boolean {
  return /^(?:0\.0\.0\.0|::(?:%.*)?)$/.test(normalHost(host))
}

/** Validates a list and drops duplicates, which `key` identifies. */
export function listOf<T>(
  check: Check<T>,
  min: number,
  max: number,
  key: (item: T) => unknown,
): Check<readonly T[]> {
  return (value, path) => {
    if (!Array.isArray(value) || value.length < min || value.length > max) {
      throw new InvalidOptionError(path, value, `a list of ${min} to ${max} items`)
    }
    const items = new Map<unknown, T>()
    for (const [index, item] of value.entries()) {
      const checked = check(item, `${path}[${index}]`)
      if (!items.has(key(checked))) items.set(key(checked), checked)
    }
    return [...items.values()]
  }
}

/** Splits at commas and whitespace, and drops empty items. */
export function splitList(text: string): string[] {
  return text.match(/[^\s,]+/g) ?? []
}

/** Accepts an array of addresses, or one string with separators. Drops duplicates. */
export function addressList(min: number, max: number): Check<readonly Address[]> {
  const list = listOf(address(1), min, max, addressKey)
  return (value, path) => list(typeof value === 'string' ? splitList(value) : value, path)
}

const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const

export const logger: Check<Logger> = (value, path) => {
  const candidate = value as Record<string, unknown> | null
  if (
    typeof candidate !== 'object' ||
    candidate === null ||
    LOG_LEVELS.some((level) => typeof candidate[level] !== 'function')
  ) {
    throw new InvalidOptionError(
      path,
      value,
      'an object with the functions debug, info, warn and error (obj, msg)',
    )
  }
  const isOwn = value instanceof DefaultLogger || value instanceof BoundaryLogger
  return isOwn ? value : new BoundaryLogger(value as Logger)
}

/** As in `fetch`, `null` means no signal, and a signal may come from a polyfill or another realm. */
export const abortSignal: Check<AbortSignal | undefined> = (value, path) => {
  if (value === undefined || value === null) return undefined
  const signal = value as AbortSignal
  if (typeof signal.addEventListener === 'function' && typeof signal.removeEventListener === 'function')
    return signal
  const hint = value instanceof AbortController ? ': pass controller.signal, not the controller' : ''
  throw new InvalidOptionError(path, value, `an AbortSignal${hint}`)
}

/**
 * The interface and errors of discovery. A discovery only supplies addresses; bootstrap decides when to look.
 */
import { brandClass, SkeinError } from '../base/errors.js'
import type { Check } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'

/** A possible address of a node's management endpoint. */
export interface ContactPoint {
  /** A host name, or an IP address without brackets. */
  readonly host: string
  /** Default: this node's own management port, usually 7626. */
  readonly port?: number | undefined
}

export interface Discovery {
  /** Identifies the discovery in logs and errors, for example `dns _management._tcp.orders.local`. */
  readonly name: string
  /**
   * With TLS, a transport's router checks the certificates of the IP addresses and SRV targets that it finds
   * against this name. Default: each against its address. `dnsDiscovery` sets it for A records.
   */
  readonly serverName?: string | undefined
  /**
   * Performs one lookup. An empty list means that there are no nodes.
   *
   * Rejects with `ERR_SKEIN_DISCOVERY` if the lookup fails: keep the previous result and retry later. Rejects
   * with `ERR_SKEIN_ABORTED` when `signal` fires.
   */
  lookup(signal: AbortSignal): Promise<readonly ContactPoint[]>
  /** Calls `changed` when the result may have changed. Returns a function that stops watching. */
  watch?(changed: () => void): () => void
}

/**
 * - `unavailable`: the source is missing, unreachable or failing.
 * - `refused`: the source denied access.
 * - `malformed`: the response is invalid.
 * - `tooMuch`: the response exceeds a limit.
 */
export type DiscoveryFailure = 'unavailable' | 'refused' | 'malformed' | 'tooMuch'

/** A failed lookup, with the code `ERR_SKEIN_DISCOVERY`. */
export class DiscoveryError extends SkeinError {
  static {
    brandClass(DiscoveryError, 'DiscoveryError')
  }

  readonly reason: DiscoveryFailure

  /** `discovery` is the name of the discovery that failed. */
  constructor(discovery: string, reason: DiscoveryFailure, message: string, cause?: unknown) {
    super('ERR_SKEIN_DISCOVERY', `discovery ${discovery}: ${message}`, { cause, retryable: true })
    this.reason = reason
  }
}

/** The error of a lookup whose signal has fired. */
export function aborted(discovery: string, signal: AbortSignal): SkeinError {
  const message = `discovery ${discovery}: the lookup was aborted`
  return new SkeinError('ERR_SKEIN_ABORTED', message, { cause: signal.reason, retryable: true })
}

/** Lets code that discovery shares with the arbiters fail with its caller's kind of error. */
export interface ErrorFactory {
  failed(reason: DiscoveryFailure, message: string, cause?: unknown): SkeinError
  aborted(signal: AbortSignal): SkeinError
}

export function discoveryErrors(discovery: string): ErrorFactory {
  return {
    failed: (reason, message, cause) => new DiscoveryError(discovery, reason, message, cause),
    aborted: (signal) => aborted(discovery, signal),
  }
}

/** Accepts a built-in or custom discovery. */
export const discoveryOption: Check<Discovery> = (value, path) => {
  const { name, lookup } = (value ?? {}) as Partial<Discovery>
  if (typeof name === 'string' && typeof lookup === 'function') return value as Discovery
  throw new InvalidOptionError(path, value, 'a discovery, as in dnsDiscovery({ name }) of skein/discovery')
}

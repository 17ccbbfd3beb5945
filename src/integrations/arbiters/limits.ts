/** The size and time limits that all arbiters share. */
import { integer } from '../../base/options/checks.js'
import type { Reader } from '../../base/options/reader.js'

export const ARBITER_LIMITS = {
  /** Size of a value in UTF-8. By default, etcd accepts requests of 1.5 MiB. */
  valueBytesMax: 1024 * 1024,
  /** Size of a compressed value in base64. Kubernetes allows 256 KiB for all annotations of an object. */
  annotationBytesMax: 255 * 1024,
  /** Smaller values are not compressed, so that `kubectl` can show them. */
  plainBytesMax: 16 * 1024,
  responseBytesMax: 4 * 1024 * 1024,
  keyBytesMax: 1024,
  endpointsMax: 9,
  idleConnectionMs: 30_000,
  timeoutMs: 4000,
  /**
   * Another attempt starts beside one that is this old. The time doubles once all servers are silent, and is
   * capped at a share of `timeoutMs`.
   */
  silenceMs: 1000,
  /** While no server responds, a request starts at least this many attempts within `timeoutMs`. */
  silentAttemptsMin: 4,
  /** The pause after a failed attempt doubles between these bounds. */
  retryMinMs: 25,
  retryMaxMs: 250,
  ttlMs: 3000,
  /** Taking over an abandoned lease takes one `ttlMs`, and `leaseMajority` waits 5 s for a grant. */
  ttlMsMax: 4000,
  /** Conflicting or unconfirmed writes after which a lease operation fails. */
  attemptsMax: 8,
} as const

export interface ArbiterTimeOptions {
  /** Deadline for one read or write, including its retries, from 100 to 60,000 ms. Default: 4,000. */
  readonly timeoutMs?: number | undefined
  /**
   * For `leaseMajority` only: how long a grant lasts without renewal, from 300 to 4,000 ms. It must be less
   * than `stableAfterMs`. Default: 3,000.
   */
  readonly ttlMs?: number | undefined
}

export function readTimes(reader: Reader): { readonly timeoutMs: number; readonly ttlMs: number } {
  return {
    timeoutMs: reader.optional('timeoutMs', integer(100, 60_000), ARBITER_LIMITS.timeoutMs),
    ttlMs: reader.optional('ttlMs', integer(300, ARBITER_LIMITS.ttlMsMax), ARBITER_LIMITS.ttlMs),
  }
}

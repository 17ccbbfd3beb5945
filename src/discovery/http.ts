/** One HTTP request with a size-limited response. Used for the Kubernetes API and for etcd. */
import { request as httpRequest, type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import { request as httpsRequest, type RequestOptions } from 'node:https'
import { readAtMost } from '../base/platform/read-at-most.js'
import type { DiscoveryFailure } from './discovery.js'
import { DISCOVERY_LIMITS } from './limits.js'

export interface HttpResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: string
}

/** Why a request got no usable response, and what that means for repeating it. */
export class FailedAttempt {
  readonly reason: DiscoveryFailure
  readonly detail: string
  readonly cause: unknown
  /** The same request may succeed without an operator's help. */
  readonly isTransient: boolean
  /** The server may have executed the request. */
  readonly mayBeApplied: boolean
  /** How long the server has asked its client to wait. */
  readonly retryAfterMs: number

  constructor(detail: string, traits: Partial<Omit<FailedAttempt, 'detail'>>) {
    this.detail = detail
    this.reason = traits.reason ?? 'unavailable'
    this.cause = traits.cause
    this.isTransient = traits.isTransient ?? false
    this.mayBeApplied = traits.mayBeApplied ?? false
    this.retryAfterMs = traits.retryAfterMs ?? 0
  }
}

const NOT_SENT = ['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN']
const INTERRUPTED = ['ECONNRESET', 'ECONNABORTED', 'EPIPE', 'ETIMEDOUT', 'EHOSTUNREACH', 'ENETUNREACH']

/** Classifies a rejection of `exchange`. Errors of TLS and of the HTTP parser are permanent. */
export function failedExchange(detail: string, cause: NodeJS.ErrnoException): FailedAttempt {
  const mayBeApplied = !NOT_SENT.includes(cause.code ?? '')
  const isTransient = !mayBeApplied || INTERRUPTED.includes(cause.code ?? '')
  return new FailedAttempt(detail, { cause, isTransient, mayBeApplied })
}

/** Classifies a status that the caller does not handle. */
export function failedStatus(detail: string, { status, headers }: HttpResponse): FailedAttempt {
  const isTransient = status === 408 || status === 429 || status >= 500
  const retryAfterMs = isTransient ? parseRetryAfter(headers['retry-after'] ?? '') : 0
  const backoff =
    retryAfterMs > 0 ? `: backing off for ${Math.ceil(retryAfterMs / 1000)} s (Retry-After)` : ''
  const mayBeApplied = status < 400 || status >= 500
  return new FailedAttempt(detail + backoff, { isTransient, retryAfterMs, mayBeApplied })
}

/** The API server sends seconds; a proxy in front of it may send a date. Returns 0 for anything else. */
function parseRetryAfter(header: string): number {
  const waitMs = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now()
  return waitMs > 0 ? Math.min(waitMs, DISCOVERY_LIMITS.apiRetryAfterMaxMs) : 0
}

/** Sends `json`, if given. Resolves with undefined as soon as the response exceeds `bytesMax`. */
export async function exchange(
  options: RequestOptions,
  json: object | undefined,
  bytesMax: number,
): Promise<HttpResponse | undefined> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = (options.protocol === 'http:' ? httpRequest : httpsRequest)(options, resolve)
    request.on('error', reject)
    if (options.timeout !== undefined)
      request.on('timeout', () => request.destroy(new Error(`silent for ${options.timeout} ms`)))
    request.setHeader('accept', 'application/json')
    if (json !== undefined) request.setHeader('content-type', 'application/json')
    request.end(JSON.stringify(json))
  })
  const body = await readAtMost(response, bytesMax)
  return body && { status: response.statusCode ?? 0, headers: response.headers, body: body.toString() }
}

/** Parses the body without validating it. Returns undefined if it is not JSON, or is null. */
export function jsonIn<T>({ body }: HttpResponse): Partial<T> | undefined {
  try {
    return JSON.parse(body) ?? undefined
  } catch {
    return undefined
  }
}

/** The status code, followed by the server's error message if the body has one. */
export function statusText(response: HttpResponse): string {
  const message = jsonIn<{ message: unknown }>(response)?.message
  if (typeof message !== 'string') return String(response.status)
  return `${response.status} (${message.slice(0, DISCOVERY_LIMITS.apiMessageMax)})`
}

/**
 * Polls for data that events do not carry, periodically and after relevant events, while the page is visible.
 * The panels also use its HTTP helpers, `ask` and `post`.
 */
import type { ClusterExplanation } from '../../../../cluster/diagnostics/explanation.js'
import type { WhatIf } from '../../../../membership/downing/decide-all.js'
import type { PeerStatus } from '../../../../transport/transport.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { apiUrl } from './api-url.js'
import { askDelayMs } from './backoff.js'

export interface PollListener {
  /** The explanation is not older than `askedAtMs`. */
  explanation(explanation: ClusterExplanation, askedAtMs: number): void
  peers(peers: readonly PeerStatus[]): void
  decisions(decisions: readonly WhatIf[]): void
  /** Called with undefined after a successful poll. */
  fault(why: string | undefined): void
}

export class Poller {
  #timer: ReturnType<typeof setTimeout> | undefined
  #dueMs = Number.POSITIVE_INFINITY
  #isPolling = false
  #isPollRequested = false
  /** Throttles polls during a burst of events. */
  #earliestMs = 0
  /** The number of undecided members at the last poll. Decisions are not refetched while it stays 0. */
  #undecided: number | undefined

  constructor(private readonly listener: PollListener) {
    document.addEventListener('visibilitychange', () => {
      if (document.hidden) this.#cancel()
      else this.soon()
    })
  }

  /** Schedules a poll. Calls in quick succession are coalesced. */
  soon(): void {
    if (this.#isPolling) this.#isPollRequested = true
    else this.#schedule(Math.max(DASHBOARD_LIMITS.askSoonMs, this.#earliestMs - performance.now()))
  }

  #cancel(): void {
    clearTimeout(this.#timer)
    this.#dueMs = Number.POSITIVE_INFINITY
  }

  #schedule(delayMs: number): void {
    const dueMs = performance.now() + delayMs
    if (document.hidden || dueMs >= this.#dueMs) return
    clearTimeout(this.#timer)
    this.#dueMs = dueMs
    this.#timer = setTimeout(() => void this.#poll(), delayMs)
  }

  async #poll(): Promise<void> {
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#isPolling = true
    const startedMs = performance.now()
    let tookMs = 0
    try {
      const askedAtMs = Date.now()
      const explanation = await ask<ClusterExplanation>('cluster/explain')
      this.listener.explanation(explanation, askedAtMs)
      this.listener.peers((await ask<{ peers: PeerStatus[] }>('cluster/peers')).peers)
      const undecided = explanation.downing.undecided.length
      if (undecided > 0 || this.#undecided !== 0)
        this.listener.decisions((await ask<{ decisions: WhatIf[] }>('cluster/decisions')).decisions)
      this.#undecided = undecided
      this.listener.fault(undefined)
      tookMs = performance.now() - startedMs
    } catch (error) {
      this.listener.fault(error instanceof Error ? error.message : String(error))
    }
    this.#isPolling = false
    const pauseMs = askDelayMs(tookMs)
    this.#earliestMs = performance.now() + pauseMs / 4
    this.#schedule(pauseMs)
    if (this.#isPollRequested) this.soon()
    this.#isPollRequested = false
  }
}

/** The node may have acted on the request, or may still do so. */
export class NoAnswer extends Error {}

/** Sends a command to the node. Rejects with a message for display. */
export async function post<T>(path: string, token: string, body: object): Promise<T> {
  // `fetch` would report such a header as a network error.
  if (/[^\x20-\x7e]/.test(token))
    throw new Error('a token must contain only ASCII characters; nothing changed')
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  return ask(path, { method: 'POST', headers, body: JSON.stringify(body) })
}

export async function ask<T>(path: string, init: RequestInit = {}): Promise<T> {
  let response: Response
  try {
    const signal = AbortSignal.timeout(DASHBOARD_LIMITS.answerTimeoutMs)
    response = await fetch(apiUrl(path), { ...init, signal })
  } catch {
    throw new NoAnswer('the node does not answer')
  }
  const body = await response.json().catch(() => undefined)
  if (response.ok && body !== undefined) return body as T
  if (body?.error?.code === 'unauthorized')
    throw new Error(
      init.method === 'POST'
        ? 'the server rejected this token; nothing changed'
        : 'the server needs a new login; reload the page',
    )
  if (body?.error?.message !== undefined) throw new Error(body.error.message)
  // A proxy has answered, or the body was cut short.
  throw new NoAnswer(`the node's answer is missing (status ${response.status})`)
}

/** What events do not tell is asked for: after events that matter, and now and then, while somebody looks at the page. */
import type { ClusterExplanation } from '../../../../cluster/diagnostics/explanation.js'
import type { WhatIf } from '../../../../core/downing/decide-all.js'
import type { PeerStatus } from '../../../../transport/transport.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { askDelayMs } from './backoff.js'
import { placeOf } from './place.js'

export interface Answers {
  explanation(explanation: ClusterExplanation): void
  peers(peers: readonly PeerStatus[]): void
  decisions(decisions: readonly WhatIf[]): void
  /** Undefined when all went well. */
  fault(why: string | undefined): void
}

export class Questions {
  readonly #answers: Answers
  #timer: ReturnType<typeof setTimeout> | undefined
  #dueMs = Number.POSITIVE_INFINITY
  #asking = false
  #askAgain = false
  /** Events may come by the hundred: not even they bring a question before this. */
  #earliestMs = 0
  /** When decisions were asked for last; they are all the same while there is nobody to decide about. */
  #undecided: number | undefined

  constructor(answers: Answers) {
    this.#answers = answers
    document.addEventListener('visibilitychange', () => {
      if (document.hidden) this.#cancel()
      else this.soon()
    })
  }

  /** Several wishes in a short time are one question. */
  soon(): void {
    if (this.#asking) this.#askAgain = true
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
    this.#timer = setTimeout(() => void this.#ask(), delayMs)
  }

  async #ask(): Promise<void> {
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#asking = true
    const startedMs = performance.now()
    try {
      const explanation = await ask<ClusterExplanation>('cluster/explain')
      this.#answers.explanation(explanation)
      this.#answers.peers((await ask<{ peers: PeerStatus[] }>('cluster/peers')).peers)
      const undecided = explanation.downing.undecided.length
      if (undecided > 0 || this.#undecided !== 0)
        this.#answers.decisions((await ask<{ decisions: WhatIf[] }>('cluster/decisions')).decisions)
      this.#undecided = undecided
      this.#answers.fault(undefined)
    } catch (error) {
      this.#answers.fault(error instanceof Error ? error.message : String(error))
    }
    this.#asking = false
    const pauseMs = askDelayMs(performance.now() - startedMs)
    this.#earliestMs = performance.now() + pauseMs / 4
    this.#schedule(pauseMs)
    if (this.#askAgain) this.soon()
    this.#askAgain = false
  }
}

/** Makes the node do something. Rejects with words for people. */
export async function order(path: string, token: string, body: object): Promise<void> {
  // `fetch` fails at such a header as if the node did not answer.
  if (/[^\x20-\x7e]/.test(token)) throw new Error('a token has only ASCII characters; nothing changed')
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  await ask(path, { method: 'POST', headers, body: JSON.stringify(body) })
}

export async function ask<T>(path: string, init: RequestInit = {}): Promise<T> {
  let response: Response
  try {
    const signal = AbortSignal.timeout(DASHBOARD_LIMITS.answerTimeoutMs)
    response = await fetch(placeOf(path), { ...init, signal })
  } catch {
    throw new Error('the node does not answer')
  }
  const body = await response.json().catch(() => undefined)
  if (response.ok && body !== undefined) return body as T
  if (response.status === 401) throw new Error('the server does not know this token; nothing changed')
  throw new Error(body?.error?.message ?? `the node answers ${response.status}`)
}

/** Reads a management server's event stream over a WebSocket. */
import { setTimeout as sleep } from 'node:timers/promises'
import WebSocket from 'ws'
import type { ClusterState } from '../../membership/model/model.js'
import { printable } from '../../operate/control-socket/client.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import type { EventJson } from '../../operate/control-socket/protocol.js'
import { causeText, type HttpClient } from './http-client.js'
import { NoAgent } from './operator-error.js'

/** Events within this window form one batch. */
const BATCH_WINDOW_MS = 100

export interface EventBatch {
  /** The initial snapshot. Only the first batch has it. */
  readonly state?: ClusterState
  readonly received: readonly EventJson[]
  /** The stream has ended. */
  readonly isOver: boolean
}

export class HttpEvents {
  readonly #socket: WebSocket
  #snapshot: ClusterState | undefined
  #received: EventJson[] = []
  #fault: Error | undefined
  #wake = () => {}

  constructor(client: HttpClient, signal: AbortSignal | undefined) {
    const url = `${client.place.replace(/^http/, 'ws')}/events?format=lines`
    this.#socket = new WebSocket(url, {
      headers: client.headers,
      ca: client.ca,
      handshakeTimeout: CONTROL_LIMITS.answerTimeoutMs,
      maxPayload: CONTROL_LIMITS.replyBytesMax,
    })
    this.#socket.on('message', (data) => {
      for (const line of String(data).split('\n')) this.#receiveLine(line)
    })
    this.#socket.on('error', (error) => {
      this.#fault ??= new NoAgent(`cannot stream events from ${client.place}: ${causeText(error)}`)
    })
    this.#socket.on('close', () => this.#wake())
    signal?.addEventListener('abort', () => this.#socket.terminate(), { once: true })
  }

  /**
   * Returns the next batch, which is empty after `withinMs` without events. Rejects if the connection failed.
   */
  async next(withinMs: number): Promise<EventBatch> {
    if (this.#received.length === 0 && !this.isOver) await this.#nextActivity(withinMs)
    const state = this.#snapshot
    this.#snapshot = undefined
    if (state !== undefined) return { state, received: [], isOver: false }
    if (!this.isOver) await sleep(BATCH_WINDOW_MS)
    const received = this.#received
    this.#received = []
    if (received.length === 0 && this.#fault !== undefined) throw this.#fault
    return { received, isOver: this.isOver && received.length === 0 }
  }

  /** True if events are buffered. */
  get hasMore(): boolean {
    return this.#received.length > 0
  }

  close(): void {
    this.#socket.terminate()
  }

  #receiveLine(text: string): void {
    let item: EventJson | { readonly type: 'snapshot'; readonly state: ClusterState }
    try {
      item = JSON.parse(text, printable) as typeof item
    } catch {
      this.#fault = new NoAgent('the server sent an event that is not JSON')
      return this.#socket.terminate()
    }
    if (item.type === 'snapshot') this.#snapshot = item.state as ClusterState
    else this.#received.push(item)
    this.#wake()
  }

  #nextActivity(withinMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, withinMs)
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  /** True once the connection has closed. Events may still be buffered. */
  get isOver(): boolean {
    return this.#socket.readyState === WebSocket.CLOSED
  }
}

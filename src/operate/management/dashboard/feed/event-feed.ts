/**
 * Streams the node's events to the dashboard, and reconnects with backoff. It starts with a WebSocket. After
 * a connection that delivered nothing, it switches between that and server-sent events.
 */
import type { StreamItem } from '../../../../cluster/events/events.js'
import { DASHBOARD_LIMITS } from '../limits.js'
import { apiUrl } from './api-url.js'
import { retryDelayMs } from './backoff.js'

export type FeedItem = StreamItem & { readonly at?: number }

export type FeedState =
  | { readonly is: 'connecting' }
  | { readonly is: 'live' }
  /** Disconnected, so the view is stale. */
  | { readonly is: 'lost'; readonly why: string; readonly retryAtMs: number }

export interface FeedReader {
  item(item: FeedItem): void
  state(state: FeedState): void
}

export class DashboardEventFeed {
  #attempt = 0
  #liveSinceMs = Number.POSITIVE_INFINITY
  #usesWebSocket = true
  #timer: ReturnType<typeof setTimeout> | undefined
  #disconnect: (() => void) | undefined

  constructor(private readonly reader: FeedReader) {
    this.connect()
  }

  /** Reconnects now, dropping any current connection. */
  connect(): void {
    clearTimeout(this.#timer)
    this.#disconnect?.()
    this.reader.state({ is: 'connecting' })
    if (this.#usesWebSocket) this.#openSocket()
    else this.#openStream()
  }

  #openSocket(): void {
    const url = apiUrl('events?format=lines')
    url.protocol = url.protocol === 'https:' ? 'wss:' : 'ws:'
    const socket = new WebSocket(url)
    let hasReceived = false
    this.#disconnect = () => {
      socket.onclose = null
      socket.onmessage = null
      socket.close()
    }
    socket.onmessage = ({ data }) => {
      hasReceived = true
      // An invalid line drops the connection, and with it the rest of the batch.
      for (const line of String(data).split('\n')) if (socket.onmessage !== null) this.#read(line)
    }
    socket.onclose = ({ code, reason }) => {
      // If nothing ever arrived, a proxy may be blocking WebSockets.
      if (!hasReceived) this.#usesWebSocket = false
      this.#scheduleReconnect(reason === '' ? closeText(code, hasReceived) : endText(reason))
    }
  }

  #openStream(): void {
    const source = new EventSource(apiUrl('events'))
    let hasReceived = false
    this.#disconnect = () => source.close()
    source.onmessage = ({ data }) => {
      hasReceived = true
      this.#read(data)
    }
    // Server-sent events have no close codes, so the server sends a final event.
    source.addEventListener('end', ({ data }) => this.#disconnectAndRetry(endText(JSON.parse(data).reason)))
    source.onerror = () => {
      source.close()
      if (!hasReceived) this.#usesWebSocket = true
      this.#scheduleReconnect(closeText(0, hasReceived))
    }
  }

  #read(data: unknown): void {
    let item: unknown
    try {
      item = JSON.parse(String(data))
    } catch {
      return this.#disconnectAndRetry('the node sent something that is not JSON')
    }
    if (typeof item !== 'object' || item === null || !('type' in item)) return
    if (item.type === 'snapshot') {
      this.#liveSinceMs = performance.now()
      this.reader.state({ is: 'live' })
    }
    this.reader.item(revived(item as FeedItem))
  }

  #disconnectAndRetry(why: string): void {
    this.#disconnect?.()
    this.#scheduleReconnect(why)
  }

  #scheduleReconnect(why: string): void {
    // Reset the backoff only after a stable connection, or a slow client would reconnect in a tight loop.
    if (performance.now() - this.#liveSinceMs > DASHBOARD_LIMITS.reconnectMaxMs) this.#attempt = 0
    this.#liveSinceMs = Number.POSITIVE_INFINITY
    const delayMs = retryDelayMs(this.#attempt, Math.random())
    this.#attempt++
    this.#timer = setTimeout(() => this.connect(), delayMs)
    this.reader.state({ is: 'lost', why, retryAtMs: Date.now() + delayMs })
  }
}

function endText(reason: string): string {
  return `the node closed the connection: ${reason}`
}

/** 1001 is the close code "going away". */
function closeText(code: number, hasReceived: boolean): string {
  if (code === 1001) return 'the node is shutting down'
  return hasReceived ? 'the connection to the node was lost' : 'the node does not answer'
}

/** Decodes the base64 payload of a broadcast. */
function revived(item: FeedItem): FeedItem {
  if (item.type !== 'broadcast' || typeof item.bytes !== 'string') return item
  return { ...item, bytes: Uint8Array.from(atob(item.bytes), (character) => character.charCodeAt(0)) }
}

/**
 * The request and response types between the HTTP servers (`hosts/`) and the routes. They are plain values,
 * so both servers behave alike and handlers need no socket.
 */
import { STATUS_CODES } from 'node:http'

/** The only headers that hosts pass to the router. */
export const READ_HEADERS = [
  'accept',
  'accept-encoding',
  'authorization',
  'content-type',
  'host',
  'if-none-match',
  'origin',
  'upgrade',
] as const

export interface Request {
  /** In upper case. */
  readonly method: string
  /** Not decoded, and without the query. */
  readonly path: string
  /** Without the question mark; empty without a query. */
  readonly query: string
  /** The client's IP address. */
  readonly remote: string
  readonly headers: Readonly<Partial<Record<(typeof READ_HEADERS)[number], string>>>
}

export interface Reply {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | Uint8Array
  /** Set for error responses. */
  readonly code?: ErrorCode
  /** Logged instead of the request's body, if that may hold application data. */
  readonly logged?: string
}

/** Tells the host to read the body and pass it to `take`. */
export interface BodyWanted {
  readonly bodyBytesMax: number
  /** Never throws. */
  take(body: Buffer): Reply | Promise<Reply>
}

/** Tells the host to subscribe the client to events. */
export interface Subscription {
  /** A key that is equal for equal filters. */
  readonly topic: string
  /** Undefined selects all types. */
  readonly types: ReadonlySet<string> | undefined
  /** `webSocketLines` sends each batch as one message, with one event per line. */
  readonly medium: 'webSocket' | 'webSocketLines' | 'eventStream'
  /** Serves the subscriber something other than the node's events. */
  readonly feed?: { add(subscriber: object): void; remove(subscriber: object): void }
}

export type Outcome =
  | { readonly reply: Reply | Promise<Reply> }
  | { readonly body: BodyWanted }
  | { readonly subscribe: Subscription }

export type ErrorCode =
  /** The request is malformed. */
  | 'badRequest'
  | 'tooLong'
  | 'tooSlow'
  | 'tooManyRequests'
  | 'tooManySubscribers'
  | 'tooManyConnections'
  | 'notFound'
  | 'notAcceptable'
  | 'methodNotAllowed'
  | 'notJson'
  | 'invalidArgument'
  /** The server has no token, so it is read-only. */
  | 'mutationsOff'
  /** The server listens beyond loopback and has no token, so it serves only health, metrics and bootstrap. */
  | 'readsOff'
  | 'unauthorized'
  | 'foreignOrigin'
  /** The Host header is not allowed. */
  | 'foreignHost'
  /** This node is not a member yet. */
  | 'notJoined'
  /** The node has ended. */
  | 'closed'
  /** The member has recovered, and was not downed. */
  | 'reachable'
  /** The node is not in a wait that the request can end. */
  | 'notWaiting'
  /** The route needs a package or feature that is absent. */
  | 'notInstalled'
  /** The owner of a shard has not responded, or could not execute the command. */
  | 'shardFailed'
  /** An internal error. */
  | 'unknown'

/** Prevent caching, MIME sniffing and cross-origin embedding. Dashboard files override `cache-control`. */
const COMMON_HEADERS = {
  'cache-control': 'no-store',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-resource-policy': 'same-origin',
} as const

export function reply(
  status: number,
  type: string,
  body: string | Uint8Array,
  headers: Readonly<Record<string, string>> = {},
): Reply {
  return { status, headers: { ...COMMON_HEADERS, 'content-type': type, ...headers }, body }
}

export function json(status: number, value: unknown): Reply {
  return jsonText(status, JSON.stringify(value))
}

export function jsonText(status: number, text: string): Reply {
  return reply(status, 'application/json; charset=utf-8', text)
}

export function refusal(
  status: number,
  code: ErrorCode,
  message: string,
  headers: Readonly<Record<string, string>> = {},
): Reply {
  const body = JSON.stringify({ error: { code, message } })
  return { ...reply(status, 'application/json; charset=utf-8', body, headers), code }
}

export function bodyTooLong({ bodyBytesMax }: BodyWanted): Reply {
  return refusal(413, 'tooLong', `the body may have at most ${bodyBytesMax} bytes; nothing changed`)
}

/** `x-accel-buffering` stops nginx from buffering the events. */
export const STREAM_HEADERS = {
  ...COMMON_HEADERS,
  'content-type': 'text/event-stream',
  'x-accel-buffering': 'no',
} as const

/** The response to an incomplete WebSocket handshake. */
export const NO_HANDSHAKE = refusal(
  400,
  'badRequest',
  'invalid WebSocket handshake; a proxy must forward the Upgrade and Connection headers',
)

/** `404 Not Found`. */
export function statusLine(status: number): string {
  return `${status} ${STATUS_CODES[status] ?? ''}`
}

/**
 * What this project uses of uWebSockets.js, in our own words: the package is the user's to install, and its types are no part of ours.
 * A request can be read only until its handler returns; a response or WebSocket must not be touched after it was closed.
 */
import { importPackage } from '../../../platform/package-files.js'

export interface UwsRequest {
  /** In lower case. */
  getMethod(): string
  getUrl(): string
  getQuery(): string | undefined
  /** Empty where there is none. */
  getHeader(lowerCaseName: string): string
}

export interface UwsResponse {
  writeStatus(status: string): UwsResponse
  writeHeader(name: string, value: string): UwsResponse
  /** False when it could not all be handed to the system. */
  write(chunk: string | Uint8Array): boolean
  end(body: string | Uint8Array, closeConnection?: boolean): UwsResponse
  endWithoutBody(reportedContentLength?: number, closeConnection?: boolean): UwsResponse
  close(): UwsResponse
  onWritable(handler: (offset: number) => boolean): UwsResponse
  onAborted(handler: () => void): UwsResponse
  onData(handler: (chunk: ArrayBuffer, isLast: boolean) => void): UwsResponse
  getRemoteAddressAsText(): ArrayBuffer
  cork(run: () => void): UwsResponse
  upgrade(userData: object, key: string, protocol: string, extensions: string, context: unknown): void
}

export interface UwsWebSocket {
  /** As a text. 0: some of it waits. */
  send(message: string | Uint8Array): number
  getBufferedAmount(): number
  subscribe(topic: string): boolean
  /** Sends what was published to it before, too, as each way of sending does. */
  ping(): number
  /** Forgets what was published to it and not sent yet. */
  unsubscribe(topic: string): boolean
  end(code: number, reason: string): void
  /** At once, with what waits for it. */
  close(): void
  getUserData(): object
}

export interface UwsWebSocketBehavior {
  readonly maxPayloadLength: number
  /** Seconds without a sign of life; pings are sent by themselves. */
  readonly idleTimeout: number
  readonly sendPingsAutomatically: boolean
  /** Bytes; 0: no bound, since beyond it messages would be left out without a word. */
  readonly maxBackpressure: number
  readonly upgrade: (response: UwsResponse, request: UwsRequest, context: unknown) => void
  readonly open: (client: UwsWebSocket) => void
  readonly message: (client: UwsWebSocket) => void
  /** Some of what waited for it has gone out. */
  readonly drain: (client: UwsWebSocket) => void
  readonly close: (client: UwsWebSocket) => void
}

export interface UwsApp {
  any(pattern: string, handler: (response: UwsResponse, request: UwsRequest) => void): UwsApp
  ws(pattern: string, behavior: UwsWebSocketBehavior): UwsApp
  /** `bound` is called before this returns, with false when the address cannot be bound. */
  listen(host: string, port: number, options: number, bound: (token: unknown) => void): UwsApp
  publish(topic: string, message: string): boolean
  /** Ends every connection at once. */
  close(): UwsApp
}

export interface Uws {
  App(): UwsApp
  /** Reads the files before it returns, and throws where it cannot use them. */
  SSLApp(options: { cert_file_name: string; key_file_name: string; passphrase: string }): UwsApp
  us_listen_socket_close(token: unknown): void
  us_socket_local_port(token: unknown): number
}

/** Else two servers could share a port, and each connection would go to either. */
export const EXCLUSIVE_PORT = 1

/** What is written while corked leaves in one system call up to this size. */
export const CORK_BYTES = 16 * 1024

/** Rejects where it is not installed, or has no binary for this Node.js. */
export async function loadUws(): Promise<Uws> {
  const loaded = (await importPackage('uWebSockets.js')) as Uws & { readonly default?: Uws }
  const uws = loaded.default ?? loaded
  // A copy from a registry may bring a stand-in of its own, which is slower than node:http.
  if (!String(uws.App).includes('[native code]')) throw new Error('it has no binary for this Node.js')
  return uws
}

/**
 * Types for the parts of uWebSockets.js that skein uses, because the package is optional. A request is valid
 * only until its handler returns. A response or WebSocket must not be used after it has closed.
 */
import { importPackage } from '../../../base/package-files.js'

export interface UwsRequest {
  /** In lower case. */
  getMethod(): string
  getUrl(): string
  getQuery(): string | undefined
  /** Returns an empty string for a missing header. */
  getHeader(lowerCaseName: string): string
}

export interface UwsResponse {
  writeStatus(status: string): UwsResponse
  writeHeader(name: string, value: string): UwsResponse
  /** Returns false under backpressure. */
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
  /** Sends a text message. Returns 0 under backpressure. */
  send(message: string | Uint8Array): number
  getBufferedAmount(): number
  subscribe(topic: string): boolean
  /** Like any send, first flushes pending published messages. */
  ping(): number
  /** Discards pending published messages. */
  unsubscribe(topic: string): boolean
  end(code: number, reason: string): void
  /** Closes immediately, discarding buffered data. */
  close(): void
  getUserData(): object
}

export interface UwsWebSocketBehavior {
  readonly maxPayloadLength: number
  /** In seconds. */
  readonly idleTimeout: number
  readonly sendPingsAutomatically: boolean
  /** In bytes. Use 0 (unlimited), because messages over the limit are dropped silently. */
  readonly maxBackpressure: number
  readonly upgrade: (response: UwsResponse, request: UwsRequest, context: unknown) => void
  readonly open: (client: UwsWebSocket) => void
  readonly message: (client: UwsWebSocket) => void
  /** Called when buffered data has been sent. */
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
  /** Reads the files synchronously, and throws if they are invalid. */
  SSLApp(options: { cert_file_name: string; key_file_name: string; passphrase: string }): UwsApp
  us_listen_socket_close(token: unknown): void
  us_socket_local_port(token: unknown): number
}

/** Prevents two servers from sharing a port. */
export const EXCLUSIVE_PORT = 1

/** What is written while corked leaves in one system call up to this size. */
export const CORK_BYTES = 16 * 1024

/** Rejects if the package is not installed, or has no binary for this Node.js version. */
export async function loadUws(): Promise<Uws> {
  const loaded = (await importPackage('uWebSockets.js')) as Uws & { readonly default?: Uws }
  const uws = loaded.default ?? loaded
  // Some repackaged copies fall back to JavaScript, which is slower than node:http.
  if (!String(uws.App).includes('[native code]')) throw new Error('it has no binary for this Node.js')
  return uws
}

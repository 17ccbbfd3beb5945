/** The interface of the two HTTP server implementations. */
import type { TlsOptions } from '../../../transport/transport.js'

export type HostName = 'uws' | 'http'

export interface Host {
  readonly name: HostName
  /** The bound port. */
  readonly port: number
  /** Replaces the certificates for new connections. If it throws, the old ones stay. */
  setTls?(tls: TlsOptions): void
  /** Stops listening, gives clients time to read pending data, and resolves once all are disconnected. */
  close(): Promise<void>
}

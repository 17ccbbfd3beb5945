/** What serves the management endpoints: one of two that do the same. */
import type { TlsOptions } from '../../../transport/transport.js'

export type HostName = 'uws' | 'http'

export interface Host {
  readonly name: HostName
  /** As bound. */
  readonly port: number
  /** Of one that speaks TLS: for connections from now on. Where it throws, nothing has changed. */
  setTls?(tls: TlsOptions): void
  /** Takes nobody new; who is connected may read its last word first. Resolves when all are gone. */
  close(): Promise<void>
}

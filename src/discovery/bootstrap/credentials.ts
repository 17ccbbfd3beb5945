/** The CAs and read tokens of this node's management server. All nodes share them, so probes use them. */
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'

export class Credentials {
  /** Undefined without TLS. Only `trust` sets it. */
  context: SecureContext | undefined

  constructor(
    /** Tried in order until one is accepted. */
    readonly tokens: readonly string[] = [],
    /** Whether a node that uses TLS falls back to plain HTTP for a contact point that does not. */
    readonly allowsPlainHttp = false,
  ) {}

  /** Applies to new connections. */
  trust({ ca, crl }: SecureContextOptions): void {
    this.context = createSecureContext({ ca, crl })
  }
}

/** The CAs and read tokens of this node's management server. All nodes share them, so probes use them. */
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'

export class Credentials {
  /** Tried in order until one is accepted. */
  readonly tokens: readonly string[]
  /** Whether a node that uses TLS falls back to plain HTTP for a contact point that does not. */
  readonly allowsPlainHttp: boolean
  #context: SecureContext | undefined

  constructor(tokens: readonly string[] = [], allowsPlainHttp = false) {
    this.tokens = tokens
    this.allowsPlainHttp = allowsPlainHttp
  }

  /** Undefined without TLS. */
  get context(): SecureContext | undefined {
    return this.#context
  }

  /** Applies to new connections. */
  trust({ ca, crl }: SecureContextOptions): void {
    this.#context = createSecureContext({ ca, crl })
  }
}

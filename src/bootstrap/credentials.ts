/** The CAs and tokens for probing contact points: those of the own management server, which all share. */
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'

export class Credentials {
  /** Tried in order until one is accepted. */
  readonly tokens: readonly string[]
  /** Whether a contact point without TLS is probed over plain HTTP. */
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

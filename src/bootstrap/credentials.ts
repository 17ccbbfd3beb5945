/** With what a node asks contact points: the authorities and the tokens of its own management server, since all nodes have the same. */
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'

export class Credentials {
  /** Each is tried until one is taken. */
  readonly tokens: readonly string[]
  /** Whether a contact point that speaks no TLS is asked without. */
  readonly allowsPlainHttp: boolean
  #context: SecureContext | undefined

  constructor(tokens: readonly string[] = [], allowsPlainHttp = false) {
    this.tokens = tokens
    this.allowsPlainHttp = allowsPlainHttp
  }

  /** Undefined: questions go without TLS. */
  get context(): SecureContext | undefined {
    return this.#context
  }

  /** For connections from now on. */
  trust({ ca, crl }: SecureContextOptions): void {
    this.#context = createSecureContext({ ca, crl })
  }
}

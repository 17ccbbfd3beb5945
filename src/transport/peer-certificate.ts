/** The certificate that has authenticated a connection, and the trust under which it was accepted. */
import { X509Certificate } from 'node:crypto'
import { pemBlocks } from './pem.js'
import type { TlsOptions } from './transport.js'

/** A period in which a transport has withdrawn no trust. Connections keep the one in which they began. */
export class Trust {
  isWithdrawn = false

  constructor(private tls: TlsOptions) {}

  /**
   * Returns the trust for new connections. Withdraws this one if `next` lacks an authority or has other revocation
   * lists. The options must come from `checkTls`.
   */
  followedBy(next: TlsOptions): Trust {
    const authorities = new Set(contentsOf(next.ca))
    const lists = (tls: TlsOptions) => contentsOf(tls.crl).sort().join()
    const hasOtherLists = next.crl !== undefined && lists(next) !== lists(this.tls)
    this.isWithdrawn = hasOtherLists || contentsOf(this.tls.ca).some((one) => !authorities.has(one))
    this.tls = next
    return this.isWithdrawn ? new Trust(next) : this
  }
}

const contentsOf = (pem = '') => pemBlocks(pem)!.map(({ text }) => text.replaceAll('\n', ''))

/** An interface, because the private field of a class would make the types of two copies of skein differ. */
export interface PeerCertificate {
  readonly der: Uint8Array
  readonly trust: { readonly isWithdrawn: boolean }
  readonly parsed: X509Certificate
}

export class LazyCertificate implements PeerCertificate {
  #parsed: X509Certificate | undefined

  constructor(
    readonly der: Uint8Array,
    readonly trust: { readonly isWithdrawn: boolean },
  ) {}

  get parsed(): X509Certificate {
    this.#parsed ??= new X509Certificate(this.der)
    return this.#parsed
  }
}

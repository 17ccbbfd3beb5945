/**
 * Dials a client's control links. A call names the incarnation that it expects, and the transport refuses any
 * other. While the client searches for a contact, its member list may be out of date. A contact address then
 * accepts any incarnation, and so does the address of a member that has been replaced.
 */

import { type Address, formatAddress } from '../../base/address.js'
import { type LinkLayer, LinkRefs } from '../../cluster/lifecycle/link-refs.js'

export class ContactLinks {
  readonly #contacts: readonly Address[]
  readonly #refs: LinkRefs
  readonly #forSearch: LinkLayer
  /** The addresses that the search dials. Empty between searches. */
  readonly #searched = new Map<string, Address>()

  constructor(transport: LinkLayer, contacts: readonly Address[]) {
    this.#contacts = contacts
    this.#refs = new LinkRefs({
      connect: (address, uid) =>
        transport.connect(address, this.#searched.has(formatAddress(address)) ? undefined : uid),
      disconnect: (address) => transport.disconnect(address),
    })
    this.#forSearch = this.#refs.layer()
  }

  /** Returns a new, independent claim on the links. */
  layer(): LinkLayer {
    return this.#refs.layer()
  }

  startSearch(): void {
    for (const address of this.#contacts) this.#dial(address)
  }

  endSearch(): void {
    for (const address of this.#searched.values()) this.#forSearch.disconnect(address)
    this.#searched.clear()
  }

  /** Another incarnation than the expected one has answered at this address. */
  onReplaced(address: Address): void {
    if (this.#searched.size > 0) this.#dial(address)
  }

  #dial(address: Address): void {
    this.#searched.set(formatAddress(address), address)
    this.#forSearch.connect(address)
  }
}

/**
 * Shares the links of one transport between membership, messaging and the lease. A link closes when none needs it.
 */
import { type Address, formatAddress, type Uid } from '../../base/address.js'
import type { Transport } from '../../transport/transport.js'

export type LinkLayer = Pick<Transport, 'connect' | 'disconnect'>

export class LinkRefs {
  /** By address: one bit for each layer. */
  readonly #wanted = new Map<string, number>()
  #nextBit = 1

  constructor(private readonly transport: LinkLayer) {}

  /** Returns `connect` and `disconnect` for one more layer. */
  layer(): LinkLayer {
    const bit = this.#nextBit
    this.#nextBit <<= 1
    return {
      connect: (address, uid) => this.#connect(bit, address, uid),
      disconnect: (address) => this.#disconnect(bit, address),
    }
  }

  #connect(bit: number, address: Address, uid: Uid | undefined): void {
    const name = formatAddress(address)
    this.#wanted.set(name, (this.#wanted.get(name) ?? 0) | bit)
    this.transport.connect(address, uid)
  }

  #disconnect(bit: number, address: Address): void {
    const name = formatAddress(address)
    const left = (this.#wanted.get(name) ?? 0) & ~bit
    if (left !== 0) {
      this.#wanted.set(name, left)
      return
    }
    this.#wanted.delete(name)
    this.transport.disconnect(address)
  }
}

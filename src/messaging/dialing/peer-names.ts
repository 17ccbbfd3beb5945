/**
 * The names of each process that a standalone transport knows. A *name* is an address at which this node's own dial
 * has found the process. An association is dialled at one name, and keeps the others for when that one fails. A
 * process without a name has a placeholder address.
 */
import { type Address, addressKey, isDialable, placeholderAddress, sameAddress } from '../../base/address.js'
import type { Association } from '../../transport/data/association.js'
import type { Topic } from '../dispatch/topics.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { PeerLink } from '../peers/peer-link.js'
import { DIAL_LIMITS } from './limits.js'

export type Peer = Association<Topic, PeerLink>

interface OtherNames {
  /** The one that was left last comes first. */
  names: Address[]
  /** How many of them have been tried since the last link, or since calls last failed. */
  tried: number
}

export class PeerNames {
  private readonly others = new WeakMap<Peer, OtherNames>()

  constructor(private readonly plane: () => MessagingEndpoint['plane']) {}

  /** Returns the names of the process, starting with the current one. */
  of(peer: Peer): Address[] {
    return isDialable(peer.address) ? [peer.address, ...this.usableOthers(peer)] : []
  }

  /** This node's dial has found the process at the address. That name becomes its current one, if it is free. */
  bind(peer: Peer, address: Address): void {
    const holder = this.plane().getAt(addressKey(address))
    if (holder === undefined || holder.uid === '') this.moveTo(peer, address)
    const others = this.others.get(peer)
    if (others !== undefined) others.tried = 0
  }

  /** The dial at the current name has failed. Returns false once every name has had its turn. */
  tryNext(peer: Peer): boolean {
    const others = this.others.get(peer)
    if (others === undefined) return false
    const usable = this.usableOthers(peer)
    if (others.tried >= usable.length) {
      others.tried = 0
      return false
    }
    others.tried += 1
    // If a new call already dials a name, its link will bring the process there.
    const next = usable.findLast((name) => this.plane().getAt(addressKey(name))?.wanted !== true)
    if (next !== undefined) this.moveTo(peer, next)
    return true
  }

  /** Another process has answered at the address. Returns false if that was the last name, which then stays. */
  unbind(peer: Peer, address: Address): boolean {
    if (sameAddress(peer.address, address)) {
      const [next] = this.usableOthers(peer)
      if (next === undefined) return false
      this.moveTo(peer, next)
    }
    const others = this.others.get(peer)
    if (others !== undefined) others.names = others.names.filter((name) => !sameAddress(name, address))
    return true
  }

  unbindAll(peer: Peer): void {
    this.others.delete(peer)
    this.plane().move(peer, placeholderAddress(peer.uid))
  }

  private usableOthers(peer: Peer): Address[] {
    const isFree = (name: Address) => (this.plane().getAt(addressKey(name))?.uid ?? '') === ''
    return this.others.get(peer)?.names.filter(isFree) ?? []
  }

  private moveTo(peer: Peer, address: Address): void {
    const plane = this.plane()
    const waiting = plane.getAt(addressKey(address))
    const isWanted = peer.wanted || waiting?.wanted === true
    if (isDialable(peer.address)) {
      const { names = [], tried = 0 } = this.others.get(peer) ?? {}
      const left = [peer.address, ...names].filter((name) => !sameAddress(name, address))
      this.others.set(peer, { names: left.slice(0, DIAL_LIMITS.otherNamesMax), tried })
    }
    // The peer takes over the demand for the link, which must not close in between.
    if (waiting !== undefined) waiting.wanted = false
    peer.isDisplaced = false
    plane.move(peer, address)
    if (isWanted) plane.dials.requestLink(peer)
  }
}

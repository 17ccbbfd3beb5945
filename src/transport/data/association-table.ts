/**
 * Indexes associations by uid and address. Also tracks control links, with or without an association. An
 * association is the data plane's state for one peer incarnation. One that is created by address has the uid
 * `''` until a handshake identifies the peer.
 */
import { type Address, addressKey, type Uid } from '../../base/address.js'
import type { PeerHello } from '../transport.js'
import type { Association } from './association.js'
import type { Lane } from './lane.js'

/** A minimal record, because there may be thousands of links without an association. */
interface LinkRecord {
  readonly nodeId: string
  readonly protocolVersion: number
  /** Each `host:port` under which the link has come up. Only a standalone transport has several. */
  readonly names: readonly string[]
}

export class AssociationTable<T, C> {
  private readonly all = new Set<Association<T, C>>()
  private readonly byUid = new Map<Uid, Association<T, C>>()
  private readonly byAddress = new Map<string, Association<T, C>>()
  private readonly links = new Map<Uid, LinkRecord>()
  private readonly linkedAt = new Map<string, Uid>()

  /** A lookup wakes a dormant peer. */
  constructor(
    private readonly dormant: Record<'wake' | 'wakeAt', (key: string) => Association<T, C> | undefined>,
  ) {}

  get size(): number {
    return this.all.size
  }

  values(): IterableIterator<Association<T, C>> {
    return this.all.values()
  }

  get(uid: Uid): Association<T, C> | undefined {
    return this.byUid.get(uid) ?? this.dormant.wake(uid)
  }

  /** Looks up an association by its `addressKey`. */
  at(name: string): Association<T, C> | undefined {
    return this.byAddress.get(name) ?? this.dormant.wakeAt(name)
  }

  add(association: Association<T, C>): void {
    this.all.add(association)
    if (association.uid !== '') this.assignUid(association, association.uid)
  }

  /** Indexes the association by its address, unless another one holds that address. */
  indexByAddress(association: Association<T, C>): void {
    const name = addressKey(association.address)
    if (!this.byAddress.has(name)) this.byAddress.set(name, association)
  }

  /** Assigns `uid` to an association that was created by address. Undefined if it already has a uid. */
  identify(unidentified: Association<T, C> | undefined, uid: Uid): Association<T, C> | undefined {
    if (unidentified === undefined || unidentified.uid !== '') return undefined
    this.assignUid(unidentified, uid)
    return unidentified
  }

  remove(association: Association<T, C>): void {
    this.all.delete(association)
    if (this.byUid.get(association.uid) === association) this.byUid.delete(association.uid)
    this.unindex(association)
  }

  /** Moves the association to another address, even if another one holds that. */
  move(association: Association<T, C>, address: Address): void {
    this.unindex(association)
    association.address = address
    this.byAddress.set(addressKey(address), association)
  }

  /** Returns the least recently used association that has no socket and no pending work. */
  idleForLongest(): Association<T, C> | undefined {
    let oldest: Association<T, C> | undefined
    for (const association of this.all) {
      if (association.hasSocket || association.hasWork) continue
      if (oldest === undefined || association.usedAtMs < oldest.usedAtMs) oldest = association
    }
    return oldest
  }

  /** Returns the least recently used open lane that has no pending work. */
  laneUsedLeastRecently(): [Association<T, C>, Lane<T>] | undefined {
    let oldest: [Association<T, C>, Lane<T>] | undefined
    for (const association of this.all) {
      for (const lane of association.lanes()) {
        if (lane.socket === undefined || lane.isNeeded || lane.owesAck) continue
        if (oldest === undefined || lane.usedAtMs < oldest[1].usedAtMs) oldest = [association, lane]
      }
    }
    return oldest
  }

  linkUp(peer: PeerHello, protocolVersion: number): void {
    const name = addressKey(peer.address)
    const known = this.links.get(peer.uid)?.names ?? []
    this.links.set(peer.uid, {
      nodeId: peer.nodeId,
      protocolVersion,
      names: known.includes(name) ? known : known.concat(name),
    })
    this.linkedAt.set(name, peer.uid)
  }

  linkDown(uid: Uid): void {
    const link = this.links.get(uid)
    if (link === undefined) return
    this.links.delete(uid)
    for (const name of link.names) if (this.linkedAt.get(name) === uid) this.linkedAt.delete(name)
  }

  unbind(name: string): void {
    this.linkedAt.delete(name)
  }

  /** Returns the uid linked at an address, or an empty string. */
  linkedUidAt(name: string): Uid {
    return this.linkedAt.get(name) ?? ''
  }

  private unindex(association: Association<T, C>): void {
    const name = addressKey(association.address)
    if (this.byAddress.get(name) === association) this.byAddress.delete(name)
  }

  private assignUid(association: Association<T, C>, uid: Uid): void {
    association.onIdentified(uid, this.links.get(uid))
    this.byUid.set(uid, association)
  }
}

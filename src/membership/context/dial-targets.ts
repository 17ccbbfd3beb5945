/**
 * Reference-counts the addresses that components want this node to be linked to. It emits `connect` when the
 * first component requests an address, and `disconnect` when the last one releases it.
 */
import { type Address, formatAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import type { Effect } from '../model/machine-io.js'

/** A uid that no incarnation has. */
const UNUSED_UID: Uid = 'ffffffffffffffff'

/**
 * Why an address is dialled. `invitation` and `welcome` belong to the admission of joiners, `probe` to the
 * check of missing voters, `search` and `meeting` to cluster merges, and `messages` to system messages.
 */
export type DialRequester =
  | 'joining'
  | 'invitation'
  | 'welcome'
  | 'probe'
  | 'search'
  | 'meeting'
  | 'rollCall'
  | 'messages'
  | 'dataCenters'

interface DialTarget {
  readonly address: Address
  readonly by: Set<DialRequester>
  /** The requester that named the incarnation that the transport expects at this address. */
  namedBy?: DialRequester | undefined
}

export class DialTargets {
  private readonly targets = new Map<string, DialTarget>()

  constructor(private readonly emit: (effect: Effect) => void) {}

  connect(by: DialRequester, address: Address, uid?: Uid): void {
    const name = formatAddress(address)
    const target: DialTarget = this.targets.get(name) ?? { address, by: new Set() }
    const isNew = target.by.size === 0
    target.by.add(by)
    if (uid !== undefined) target.namedBy = by
    this.targets.set(name, target)
    // Emit again if an incarnation is named: the transport may have given up on the previous one.
    if (isNew || uid !== undefined)
      this.emit(uid === undefined ? { type: 'connect', address } : { type: 'connect', address, uid })
  }

  /** Adds a reference to an existing target, so that its link outlasts the other requesters. */
  keep(by: DialRequester, address: Address): void {
    if (this.targets.size > 0) this.targets.get(formatAddress(address))?.by.add(by)
  }

  disconnect(by: DialRequester, address: Address): void {
    const name = formatAddress(address)
    const target = this.targets.get(name)
    if (target === undefined || !target.by.delete(by)) return
    if (target.by.size === 0) {
      this.targets.delete(name)
      this.emit({ type: 'disconnect', address })
    } else if (target.namedBy === by) {
      // The transport gives up when the named incarnation ends. The remaining requesters accept any
      // incarnation.
      target.namedBy = undefined
      this.emit({ type: 'connect', address })
    }
  }

  /** Closes the link to this address unless a component has requested it. */
  closeIfUnused(address: Address): void {
    if (!this.targets.has(formatAddress(address))) this.emit({ type: 'disconnect', address })
  }

  /** Dials once, even after a permanent refusal, by probing for a different incarnation. */
  redial(address: Address): void {
    this.emit({ type: 'probe', uid: UNUSED_UID, address })
  }

  /**
   * Dials without waiting for the back-off. Naming the uid makes the target new to the transport; the second
   * effect accepts any incarnation again.
   */
  connectNow(by: DialRequester, { address, uid }: UniqueAddress): void {
    this.connect(by, address, uid)
    const target = this.targets.get(formatAddress(address)) as DialTarget
    target.namedBy = undefined
    this.emit({ type: 'connect', address })
  }

  /** Replaces the requester's targets with exactly these addresses. */
  setTargets(by: DialRequester, addresses: readonly Address[]): void {
    // Fast path: the requester has no targets and wants none.
    if (addresses.length === 0 && !this.hasTargets(by)) return
    const wanted = new Set(addresses.map(formatAddress))
    for (const [name, target] of [...this.targets])
      if (target.by.has(by) && !wanted.has(name)) this.disconnect(by, target.address)
    for (const address of addresses)
      if (this.targets.get(formatAddress(address))?.by.has(by) !== true) this.connect(by, address)
  }

  hasTargets(by: DialRequester): boolean {
    for (const target of this.targets.values()) if (target.by.has(by)) return true
    return false
  }

  isTarget(by: DialRequester, address: Address): boolean {
    return this.targets.get(formatAddress(address))?.by.has(by) ?? false
  }
}

/**
 * Reference-counts the addresses that components want this node to be linked to. It emits `connect` when the
 * first component requests an address, and `disconnect` when the last one releases it.
 */
import { type Address, formatAddress, type Uid, type UniqueAddress } from '../model/address.js'
import type { Effect } from '../model/machine-io.js'

/** A uid that no incarnation has. */
const ANYBODY: Uid = 'ffffffffffffffff'

export type Caller =
  | 'joining'
  | 'invitation'
  | 'welcome'
  | 'probe'
  | 'search'
  | 'meeting'
  | 'rollCall'
  | 'messages'
  | 'dataCenters'

interface Call {
  readonly address: Address
  readonly by: Set<Caller>
  /** The requester that named the incarnation that the transport expects at this address. */
  namedBy?: Caller | undefined
}

export class Calls {
  private readonly calls = new Map<string, Call>()

  constructor(private readonly emit: (effect: Effect) => void) {}

  connect(by: Caller, address: Address, uid?: Uid): void {
    const name = formatAddress(address)
    const call: Call = this.calls.get(name) ?? { address, by: new Set() }
    const isNew = call.by.size === 0
    call.by.add(by)
    if (uid !== undefined) call.namedBy = by
    this.calls.set(name, call)
    // Emit again if an incarnation is named: the transport may have given up on the previous one.
    if (isNew || uid !== undefined)
      this.emit(uid === undefined ? { type: 'connect', address } : { type: 'connect', address, uid })
  }

  /** Adds a reference to an existing target, so that its link outlasts the other requesters. */
  keep(by: Caller, address: Address): void {
    if (this.calls.size > 0) this.calls.get(formatAddress(address))?.by.add(by)
  }

  disconnect(by: Caller, address: Address): void {
    const name = formatAddress(address)
    const call = this.calls.get(name)
    if (call === undefined || !call.by.delete(by)) return
    if (call.by.size === 0) {
      this.calls.delete(name)
      this.emit({ type: 'disconnect', address })
    } else if (call.namedBy === by) {
      // The transport gives up when the named incarnation ends. The remaining requesters accept any
      // incarnation.
      call.namedBy = undefined
      this.emit({ type: 'connect', address })
    }
  }

  /** Closes the link to this address unless a component has requested it. */
  letGo(address: Address): void {
    if (!this.calls.has(formatAddress(address))) this.emit({ type: 'disconnect', address })
  }

  /** Dials once, even after a permanent refusal, by probing for a different incarnation. */
  again(address: Address): void {
    this.emit({ type: 'probe', uid: ANYBODY, address })
  }

  /**
   * Dials without waiting for the back-off. Naming the uid makes the target new to the transport; the second
   * effect accepts any incarnation again.
   */
  connectNow(by: Caller, { address, uid }: UniqueAddress): void {
    this.connect(by, address, uid)
    const call = this.calls.get(formatAddress(address)) as Call
    call.namedBy = undefined
    this.emit({ type: 'connect', address })
  }

  /** Replaces the requester's targets with exactly these addresses. */
  only(by: Caller, addresses: readonly Address[]): void {
    // Fast path: the requester has no targets and wants none.
    if (addresses.length === 0 && !this.isCalling(by)) return
    const wanted = new Set(addresses.map(formatAddress))
    for (const [name, call] of [...this.calls])
      if (call.by.has(by) && !wanted.has(name)) this.disconnect(by, call.address)
    for (const address of addresses)
      if (this.calls.get(formatAddress(address))?.by.has(by) !== true) this.connect(by, address)
  }

  isCalling(by: Caller): boolean {
    for (const call of this.calls.values()) if (call.by.has(by)) return true
    return false
  }

  isCalled(by: Caller, address: Address): boolean {
    return this.calls.get(formatAddress(address))?.by.has(by) ?? false
  }
}

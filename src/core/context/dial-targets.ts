/**
 * Addresses that this node wants to be linked to, by who wants it: those that it joins through, outsiders that it invites, other
 * clusters that it looks for, members that owe an answer, or are owed a message. A wish ends when the last of them withdraws it.
 */
import { type Address, formatAddress, type Uid, type UniqueAddress } from '../model/address.js'
import type { Effect } from '../model/machine-io.js'

/** No incarnation has it. */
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
  /** Who has named the incarnation that the transport expects there. */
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
    // Asked for again where an incarnation is named: the last one may have refused for good.
    if (isNew || uid !== undefined)
      this.emit(uid === undefined ? { type: 'connect', address } : { type: 'connect', address, uid })
  }

  /** Joins a wish where there is one, so that its link outlasts the other callers. */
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
      // The transport gives up when that incarnation is over; the other callers want whoever is there.
      call.namedBy = undefined
      this.emit({ type: 'connect', address })
    }
  }

  /** Lets go a link that nobody has asked for, unless somebody is looked for there. */
  letGo(address: Address): void {
    if (!this.calls.has(formatAddress(address))) this.emit({ type: 'disconnect', address })
  }

  /** Once, also where the last one has refused for good: as if another incarnation were expected there. */
  again(address: Address): void {
    this.emit({ type: 'probe', uid: ANYBODY, address })
  }

  /** Without waiting for the back-off: the transport dials at once for a wish that is new. Whoever is there then will do. */
  connectNow(by: Caller, { address, uid }: UniqueAddress): void {
    this.connect(by, address, uid)
    const call = this.calls.get(formatAddress(address)) as Call
    call.namedBy = undefined
    this.emit({ type: 'connect', address })
  }

  /** Exactly these from now on. */
  only(by: Caller, addresses: readonly Address[]): void {
    // Most of the time nobody is called, and nobody is to be.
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

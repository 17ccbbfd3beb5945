/** Where a node outside any cluster asks for one. */

import type { Env } from '../context/context.js'
import { type Address, addressKey } from '../model/address.js'
import { calleesOf, differing } from './voters.js'

/** Seeds that discovery names no more may be behind a cut, and are still called. Where pods come and go for hours, only the last so many. */
export const FORMER_SEEDS_MAX = 64

export class JoinCallees {
  all: readonly Address[] = []

  /** `isOwn`: whether an address is this node's, by any of its names. */
  constructor(
    private readonly env: Env,
    private readonly isOwn: (address: Address) => boolean,
  ) {}

  /** Further members of the last cluster. */
  add(addresses: readonly Address[]): void {
    if (addresses.length === 0) return
    this.all = differing([...this.all, ...addresses])
    for (const address of addresses) this.env.calls.connect('joining', address)
  }

  /** By the present seeds. Returns those that are called no more. */
  choose(): readonly Address[] {
    const { settings, seeds, calls } = this.env
    const present = calleesOf(settings, seeds, this.isOwn)
    const all = differing([...present, ...this.all.filter((address) => !this.isOwn(address))])
    const members = new Set(settings.lastMembers.map(({ address }) => addressKey(address)))
    const former = all.slice(present.length).filter((address) => !members.has(addressKey(address)))
    const dropped = former.slice(FORMER_SEEDS_MAX)
    this.all = all.filter((address) => !dropped.includes(address))
    for (const address of dropped) calls.disconnect('joining', address)
    return dropped
  }
}

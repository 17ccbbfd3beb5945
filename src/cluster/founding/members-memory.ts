/**
 * Holds what a node remembers of its last cluster, and writes it through to the store. `NodeLifecycle` passes
 * it to each new incarnation. The stored list also holds the configured seeds and `sentTo`, as entries with
 * an empty nodeId.
 */
import { type Address, sameAddress } from '../../base/address.js'
import type { LastMember } from '../../membership/model/settings.js'
import { type LastMembersStore, type StoredMember, withFormer } from './last-members.js'

export class MembersMemory {
  members: readonly LastMember[] = []
  /** The cluster that the last one yielded to, until this node is a member again. */
  sentTo: readonly Address[] = []
  /** F5 (docs/internals/rules.md): none of the stored seeds is configured any more. */
  hasNewSeeds = false
  #storedJson = '[]'

  constructor(
    private readonly seeds: readonly Address[],
    private readonly store: Pick<LastMembersStore, 'write'> | undefined,
  ) {}

  restore(stored: readonly StoredMember[]): void {
    const seeds = stored.filter(({ isSeed }) => isSeed)
    const isConfigured = seeds.some(({ address }) => this.seeds.some((seed) => sameAddress(seed, address)))
    this.hasNewSeeds = seeds.length > 0 && this.seeds.length > 0 && !isConfigured
    this.members = stored.filter(({ nodeId }) => nodeId !== '')
    if (!this.hasNewSeeds)
      this.sentTo = stored.flatMap((m) => (m.nodeId === '' && !m.isSeed ? m.address : []))
    this.#storedJson = JSON.stringify(stored)
  }

  /** Does nothing if `members` is undefined. `lost` adds members that came and went between two updates. */
  update(
    members: readonly LastMember[] | undefined,
    sentTo: readonly Address[] = [],
    lost: readonly LastMember[] = [],
  ): void {
    if (members === undefined) return
    this.members = withFormer(members, this.hasNewSeeds ? lost : [...lost, ...this.members])
    this.sentTo = sentTo
    this.hasNewSeeds = false
    if (this.store === undefined) return
    const stored: StoredMember[] = [...this.members]
    for (const address of sentTo) stored.push({ nodeId: '', address, isFormer: true })
    if (stored.length > 0)
      for (const address of this.seeds) stored.push({ nodeId: '', address, isSeed: true })
    const text = JSON.stringify(stored)
    if (text !== this.#storedJson) this.store.write(stored)
    this.#storedJson = text
  }
}

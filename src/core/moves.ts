/**
 * Remembered members that are heard at a new address, while the old one refuses. A node that is restarted before it has joined has to look for them there:
 * else it takes them for gone, and founds a cluster beside theirs.
 */
import { type Address, sameAddress, type UniqueAddress } from './address.js'
import type { Refusals } from './refusals.js'
import type { LastMember, MachineSettings } from './settings.js'

export class Moves {
  private remembered: ReadonlyMap<string, Address> | undefined
  /** By nodeId. Until the old address refuses it may be a second process of that name. */
  private readonly heardAt = new Map<string, Address>()
  private readonly movedTo = new Map<string, Address>()

  constructor(
    private readonly settings: Pick<MachineSettings, 'lastMembers' | 'self'>,
    private readonly refusals: Pick<Refusals, 'has'>,
  ) {}

  linkUp({ nodeId, address }: UniqueAddress): void {
    const { lastMembers, self } = this.settings
    if (lastMembers.length === 0 || nodeId === self.nodeId) return
    this.remembered ??= new Map(lastMembers.map((member) => [member.nodeId, member.address]))
    const old = this.remembered.get(nodeId)
    if (old === undefined) return
    this.movedTo.delete(nodeId)
    if (sameAddress(old, address)) this.heardAt.delete(nodeId)
    else if (this.refusals.has(old)) this.movedTo.set(nodeId, address)
    else this.heardAt.set(nodeId, address)
  }

  refused(old: Address): void {
    for (const [nodeId, address] of this.heardAt) {
      if (!sameAddress(this.remembered?.get(nodeId) as Address, old)) continue
      this.heardAt.delete(nodeId)
      this.movedTo.set(nodeId, address)
    }
  }

  /** The members of the last cluster where they are now; undefined while none has moved. */
  lastMembers(): readonly LastMember[] | undefined {
    if (this.movedTo.size === 0) return undefined
    return this.settings.lastMembers.map((member) => ({
      ...member,
      address: this.movedTo.get(member.nodeId) ?? member.address,
    }))
  }
}

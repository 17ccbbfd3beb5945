/**
 * Remembered members that are heard at a new address, while the old one refuses. A node that is restarted before it has joined has to look for them there:
 * else it takes them for gone, and founds a cluster beside theirs.
 */
import { type Address, sameAddress, type UniqueAddress } from '../model/address.js'
import type { LastMember, MachineSettings } from '../model/settings.js'
import type { Refusals } from './refusals.js'

export class Moves {
  private remembered: ReadonlyMap<string, Address> | undefined
  /** By nodeId. Until the old address refuses it may be a second process of that name. */
  private readonly heardAt = new Map<string, Address>()
  private readonly movedTo = new Map<string, Address>()
  /** Of those: they have said that they remember no cluster. */
  private readonly forgetful = new Set<string>()

  constructor(
    private readonly settings: Pick<MachineSettings, 'lastMembers' | 'self'>,
    private readonly refusals: Pick<Refusals, 'has'>,
  ) {}

  linkUp({ nodeId, address }: UniqueAddress): void {
    const { lastMembers, self } = this.settings
    if (lastMembers.length === 0 || nodeId === self.nodeId) return
    this.remembered ??= new Map(firstOfEach(lastMembers).map((member) => [member.nodeId, member.address]))
    const old = this.remembered.get(nodeId)
    if (old === undefined) return
    this.movedTo.delete(nodeId)
    if (sameAddress(old, address)) this.heardAt.delete(nodeId)
    else if (this.refusals.has(old)) this.movedTo.set(nodeId, address)
    else this.heardAt.set(nodeId, address)
  }

  /** `remembers`: it is a member, or has been one. Else it may be another process that has taken the name. */
  spoke({ nodeId }: UniqueAddress, remembers: boolean): void {
    if (remembers) this.forgetful.delete(nodeId)
    else if (this.remembered?.has(nodeId) === true) this.forgetful.add(nodeId)
  }

  refused(old: Address): void {
    for (const [nodeId, address] of this.heardAt) {
      if (!sameAddress(this.remembered?.get(nodeId) as Address, old)) continue
      this.heardAt.delete(nodeId)
      this.movedTo.set(nodeId, address)
    }
  }

  /**
   * The members of the last cluster where they are now; undefined while none has moved. Whoever remembers nothing is looked for at its new address, and
   * has no vote there.
   */
  lastMembers(): readonly LastMember[] | undefined {
    if (this.movedTo.size === 0) return undefined
    const { lastMembers } = this.settings
    const first = new Set(firstOfEach(lastMembers))
    return lastMembers.flatMap((member): readonly LastMember[] => {
      const { nodeId } = member
      const address = this.movedTo.get(nodeId)
      if (address === undefined) return [member]
      if (!first.has(member)) return []
      const isSame = member.isFormer === true || !this.forgetful.has(nodeId)
      return isSame ? [{ ...member, address }] : [member, { nodeId, address, isFormer: true }]
    })
  }
}

/** Without the further addresses at which a nodeId is looked for. */
function firstOfEach(members: readonly LastMember[]): readonly LastMember[] {
  const seen = new Set<string>()
  return members.filter(({ nodeId }) => !seen.has(nodeId) && seen.add(nodeId))
}

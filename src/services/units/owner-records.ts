/** Publishes which units this node owns in the directory, and tracks their fencing tokens. */

import { isSkeinError } from '../../base/errors.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { memberByUid } from '../../membership/model/member-index.js'
import type { Member } from '../../membership/model/model.js'
import type { DirectoryRecord, JsonValue, RankedDirectory } from '../directory/directory.js'
import { DIRECTORY_LIMITS } from '../directory/limits.js'
import { firstFence, lastFence, restartFence } from './allocation/fencing-token.js'
import { type Offer, unitsOf } from './allocation/offer.js'
import { fenceIn, ownerOf, UNIT_PREFIX, type UnitOwner } from './delivery/locate.js'
import { splitStamp } from './delivery/stamp.js'
import { addressOf } from './unit-names.js'

export class OwnerRecords {
  /** The last fencing token of each unit that has run on this node. */
  readonly #fences = new Map<string, number>()
  /** The directory records of the units that run here. */
  readonly #records = new Map<string, JsonValue>()
  /** How often each unit has been assigned to this node, and the units by their latest address. */
  readonly #tenures = new Map<string, number>()
  readonly #byAddress = new Map<string, string>()
  /** The units whose record a full directory has refused. */
  readonly #unpublished = new Set<string>()
  readonly #otherOwners = new WeakMap<Offer, { readonly members: unknown; readonly exist: boolean }>()
  #retry: { cancel(): void } | undefined

  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly directory: RankedDirectory,
  ) {
    runtime.cluster.on('closed', () => this.#retry?.cancel())
  }

  /** Raises the assigned token above those in the directory and those that this node has used. */
  startingFence(unit: string, assigned: number): number {
    const last = this.#fences.get(unit) ?? 0
    // This node has already run the unit under the same assignment, so this start counts as a restart.
    if (lastFence(last) === lastFence(assigned)) return restartFence(last)
    return firstFence(assigned, Math.max(last, fenceIn(this.directory.get(UNIT_PREFIX + unit))))
  }

  started(
    unit: string,
    { nodeId, uid }: UnitOwner,
    fence: number,
    receipts: boolean,
    isStarting?: boolean,
  ): void {
    this.#fences.set(unit, fence)
    const tenure = this.#records.has(unit) ? this.#tenures.get(unit)! : this.#beginTenure(unit)
    // A successor may count up from this record, so publish the highest token that this owner can reach.
    this.#records.set(unit, {
      nodeId,
      uid,
      fence: lastFence(fence),
      tenure,
      receipts,
      ...(isStarting && { isStarting }),
    })
    this.#publish(unit)
  }

  /**
   * Safety: the address of an earlier tenure names no unit. The network may deliver a message after its unit has
   * moved away and back, when the sender has resent it and made later calls.
   */
  unitAt(address: string): string {
    return this.#byAddress.get(address) ?? this.#byAddress.get(splitStamp(address)?.address ?? '') ?? address
  }

  stopped(unit: string): void {
    this.#records.delete(unit)
  }

  /** Whether another member is available, and with `offer`, runs a unit of that group. */
  hasOtherMember(offer?: Offer): boolean {
    const { members, self } = this.runtime.cluster.state
    const isAvailable = (member: Member | undefined) =>
      member?.status === 'up' && member.reachability === 'reachable' && member.uid !== self.uid
    if (offer === undefined) return members.some(isAvailable)
    const runs = (unit: string) =>
      isAvailable(memberByUid(members, ownerOf(this.directory.get(UNIT_PREFIX + unit))?.uid ?? self.uid))
    // Speed: every shard of the group asks.
    if (this.#otherOwners.get(offer)?.members !== members)
      this.#otherOwners.set(offer, { members, exist: unitsOf(offer).some(runs) })
    return this.#otherOwners.get(offer)!.exist
  }

  isSupersededBy(unit: string, record: DirectoryRecord): boolean {
    return fenceIn(record) > (this.#fences.get(unit) ?? 0)
  }

  /** Rewrites this node's record. One from another cluster can outrank it despite a lower token. */
  replaceIfForeign(unit: string, record: DirectoryRecord): void {
    const owner = ownerOf(record)
    if (owner !== undefined && !this.runtime.cluster.state.members.some(({ uid }) => uid === owner.uid))
      this.#publish(unit)
  }

  #beginTenure(unit: string): number {
    const tenure = (this.#tenures.get(unit) ?? 0) + 1
    this.#tenures.set(unit, tenure)
    this.#byAddress.delete(addressOf(unit, tenure - 1))
    this.#byAddress.set(addressOf(unit, tenure), unit)
    return tenure
  }

  #publish(unit: string): void {
    const value = this.#records.get(unit)
    try {
      if (value !== undefined) this.directory.put(UNIT_PREFIX + unit, value, this.#fences.get(unit))
      this.#unpublished.delete(unit)
    } catch (error) {
      if (!this.#unpublished.has(unit))
        this.runtime.logger.warn({ unit, err: error }, `cannot record the owner of ${unit}`)
      if (!isSkeinError(error, 'ERR_SKEIN_CLOSED')) this.#retryLater(unit)
    }
  }

  /** Liveness: no message reaches a unit without its record, so the write is repeated until there is room. */
  #retryLater(unit: string): void {
    this.#unpublished.add(unit)
    this.#retry ??= this.runtime.clock.schedule(DIRECTORY_LIMITS.fullRetryMs, () => {
      this.#retry = undefined
      for (const one of [...this.#unpublished]) {
        const record = this.directory.get(UNIT_PREFIX + one)
        if (record !== undefined && this.isSupersededBy(one, record)) this.#unpublished.delete(one)
        else this.#publish(one)
      }
    })
  }
}

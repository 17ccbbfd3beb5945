/**
 * Tracks the other brokers of a namespace: the member that runs each nodeID, and whether it is available. A
 * broker is added by its registration or first packet, and removed when it disconnects or its member is
 * removed.
 *
 * `transporter.ts` feeds this table, and `discoverer.ts` reports its changes to moleculer.
 */
import type { Uid } from '../../../base/address.js'
import type { ClusterState } from '../../../membership/model/model.js'
import type { Offer } from '../../../services/topics/registry.js'
import { canAnswer } from '../presence.js'

export interface BrokerListener {
  onFound(nodeID: string): void
  onLost(nodeID: string): void
}

export interface KnownBroker {
  readonly uid: Uid
  isAlive: boolean
  /** True if its registration was missing at the last review. */
  wasUnregistered: boolean
  /** True if a packet to it may have been lost. */
  mayHaveMissedPacket: boolean
  /** True if it has sent a packet since the last heartbeat interval. */
  isHeard: boolean
  /** False while it is known only from a registration, which may be stale. */
  isConfirmed: boolean
  /** True once its member has withdrawn or replaced its registration. */
  isWithdrawn: boolean
}

export class KnownBrokers {
  readonly all = new Map<string, KnownBroker>()
  listener: BrokerListener | undefined
  /** The last registered instance id seen for each member. */
  #instanceIds = new Map<Uid, string | undefined>()
  /** Members whose registration is stale, because their broker has sent DISCONNECT. */
  readonly #disconnected = new Set<Uid>()
  #availability: ReadonlyMap<Uid, boolean> = new Map()
  #availabilityState: ClusterState | undefined

  /** Applies a change of the membership or the registry. */
  update(state: ClusterState, offers: readonly Offer[]): void {
    this.#refreshAvailability(state)
    const before = this.#instanceIds
    this.#instanceIds = new Map(offers.map(({ member, metadata }) => [member.uid, metadata['instanceID']]))
    const registered = new Map(offers.map(({ member, metadata }) => [member.uid, metadata['nodeID']]))
    for (const uid of this.#disconnected)
      if (before.get(uid) !== this.#instanceIds.get(uid)) this.#disconnected.delete(uid)
    for (const [nodeID, broker] of [...this.all]) {
      const isAlive = this.#availability.get(broker.uid)
      if (before.has(broker.uid) || registered.has(broker.uid))
        broker.isWithdrawn = registered.get(broker.uid) !== nodeID
      if (isAlive === undefined) this.all.delete(nodeID)
      this.#setAlive(nodeID, broker, isAlive === true)
    }
    for (const [uid, nodeID] of registered)
      if (uid !== state.self.uid && nodeID !== undefined && !this.#disconnected.has(uid))
        this.#claim(nodeID, uid, false)
  }

  /** Records a packet from a broker. */
  heardFrom(nodeID: string, uid: Uid, state: ClusterState): void {
    this.#refreshAvailability(state)
    const broker = this.#claim(nodeID, uid, true)
    broker.isHeard = true
    broker.isConfirmed = true
  }

  /** Records that a member runs this nodeID. If it loses to the known member, the result is not stored. */
  #claim(nodeID: string, uid: Uid, isConfirmed: boolean): KnownBroker {
    const known = this.all.get(nodeID)
    if (known?.uid === uid) return known
    const broker = {
      uid,
      isConfirmed,
      isWithdrawn: false,
      isAlive: false,
      wasUnregistered: false,
      mayHaveMissedPacket: false,
      isHeard: false,
    }
    const isAlive = this.#availability.get(uid) === true
    if (known !== undefined) {
      if (!replaces({ ...broker, isAlive }, known)) return broker
      this.#setAlive(nodeID, known, false)
    }
    this.all.set(nodeID, broker)
    this.#setAlive(nodeID, broker, isAlive)
    return broker
  }

  /** Handles a DISCONNECT. Returns false if it is stale, because the broker already runs on another member. */
  forget(nodeID: string, uid: Uid): boolean {
    if (this.#instanceIds.has(uid)) this.#disconnected.add(uid)
    if ((this.all.get(nodeID)?.uid ?? uid) !== uid) return false
    this.all.delete(nodeID)
    return true
  }

  /** Removes brokers that had no registration in two consecutive reviews. Their DISCONNECT was lost. */
  review(): void {
    for (const [nodeID, broker] of [...this.all]) {
      const isGone = !this.#instanceIds.has(broker.uid)
      if (isGone && broker.wasUnregistered) {
        this.all.delete(nodeID)
        this.#setAlive(nodeID, broker, false)
      }
      broker.wasUnregistered = isGone
    }
  }

  /** Clears all state when the local broker disconnects. */
  reset(): void {
    const all = [...this.all]
    this.all.clear()
    for (const [nodeID, broker] of all) this.#setAlive(nodeID, broker, false)
    this.listener = undefined
    this.#instanceIds = new Map()
    this.#disconnected.clear()
  }

  #refreshAvailability(state: ClusterState): void {
    if (state === this.#availabilityState) return
    this.#availabilityState = state
    this.#availability = new Map(state.members.map((member) => [member.uid, canAnswer(member)]))
  }

  #setAlive(nodeID: string, broker: KnownBroker, isAlive: boolean): void {
    if (broker.isAlive === isAlive) return
    broker.isAlive = isAlive
    if (isAlive) this.listener?.onFound(nodeID)
    else this.listener?.onLost(nodeID)
  }
}

/**
 * Decides between two members that claim one nodeID. In order, it prefers the one that is available, that is
 * still registered, that has sent a packet, and that is younger.
 */
function replaces(claimant: KnownBroker, known: KnownBroker): boolean {
  if (claimant.isAlive !== known.isAlive) return claimant.isAlive
  if (known.isWithdrawn) return true
  return claimant.isConfirmed === known.isConfirmed ? claimant.uid > known.uid : claimant.isConfirmed
}

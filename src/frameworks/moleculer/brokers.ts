/**
 * Tracks the other brokers of a namespace: the member that runs each nodeID, and whether it is available. A
 * broker is added by its registration or first packet, and removed when it disconnects or its member is
 * removed.
 */
import type { Uid } from '../../core/model/address.js'
import type { ClusterState } from '../../core/model/model.js'
import type { Offer } from '../../services/topics/registry.js'
import { canAnswer } from '../presence.js'

export interface BrokerListener {
  onFound(nodeID: string): void
  onLost(nodeID: string): void
}

export interface KnownBroker {
  readonly uid: Uid
  isAlive: boolean
  /** True if its registration was missing at the last review. */
  isDoubted: boolean
  /** True if a packet to it may have been lost. */
  isBehind: boolean
  /** True if it has sent a packet since the last heartbeat interval. */
  isHeard: boolean
}

export class KnownBrokers {
  readonly all = new Map<string, KnownBroker>()
  listener: BrokerListener | undefined
  /** The last registered instance id seen for each member. */
  #offered = new Map<Uid, string | undefined>()
  #answering: ReadonlyMap<Uid, boolean> = new Map()
  #availabilityState: ClusterState | undefined

  /** Applies a change of the membership or the registry. */
  update(state: ClusterState, offers: readonly Offer[]): void {
    this.#refreshAvailability(state)
    const before = this.#offered
    this.#offered = new Map(offers.map(({ member, metadata }) => [member.uid, metadata['instanceID']]))
    for (const [nodeID, broker] of [...this.all]) {
      const isAlive = this.#answering.get(broker.uid)
      if (isAlive === undefined) this.all.delete(nodeID)
      this.#setAlive(nodeID, broker, isAlive === true)
    }
    for (const { member, metadata } of offers) {
      const { nodeID, instanceID } = metadata
      if (member.uid === state.self.uid || nodeID === undefined) continue
      // A known registration may be stale, so use it again only to replace an unavailable broker with that
      // nodeID.
      const isNew = before.get(member.uid) !== instanceID
      if (isNew || this.all.get(nodeID)?.isAlive === false) this.note(nodeID, member.uid, state)
    }
  }

  /** Records a broker. If two members claim one nodeID, an available member wins, then the younger one. */
  note(nodeID: string, uid: Uid, state: ClusterState): KnownBroker {
    const known = this.all.get(nodeID)
    if (known?.uid === uid) return known
    this.#refreshAvailability(state)
    const broker = { uid, isAlive: false, isDoubted: false, isBehind: false, isHeard: false }
    const isAlive = this.#answering.get(uid) === true
    if (known !== undefined) {
      if (known.isAlive === isAlive ? known.uid > uid : known.isAlive) return broker
      this.#setAlive(nodeID, known, false)
    }
    this.all.set(nodeID, broker)
    this.#setAlive(nodeID, broker, isAlive)
    return broker
  }

  /** Removes a broker that has sent DISCONNECT. */
  forget(nodeID: string, uid: Uid): void {
    if (this.all.get(nodeID)?.uid === uid) this.all.delete(nodeID)
  }

  /** Removes brokers that had no registration in two consecutive reviews. Their DISCONNECT was lost. */
  review(): void {
    for (const [nodeID, broker] of [...this.all]) {
      const isGone = !this.#offered.has(broker.uid)
      if (isGone && broker.isDoubted) {
        this.all.delete(nodeID)
        this.#setAlive(nodeID, broker, false)
      }
      broker.isDoubted = isGone
    }
  }

  /** Clears all state when the local broker disconnects. */
  reset(): void {
    const all = [...this.all]
    this.all.clear()
    for (const [nodeID, broker] of all) this.#setAlive(nodeID, broker, false)
    this.listener = undefined
    this.#offered = new Map()
  }

  #refreshAvailability(state: ClusterState): void {
    if (state === this.#availabilityState) return
    this.#availabilityState = state
    this.#answering = new Map(state.members.map((member) => [member.uid, canAnswer(member)]))
  }

  #setAlive(nodeID: string, broker: KnownBroker, isAlive: boolean): void {
    if (broker.isAlive === isAlive) return
    broker.isAlive = isAlive
    if (isAlive) this.listener?.onFound(nodeID)
    else this.listener?.onLost(nodeID)
  }
}

/**
 * The other brokers of a namespace: on which member each nodeID runs, and whether it can answer. A broker is known from its offer or from its
 * first packet, whichever comes first, and until it says that it disconnects or its member is removed.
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
  /** Its offer was gone at the last review. */
  isDoubted: boolean
  /** It may have missed a packet. */
  isBehind: boolean
  /** A packet of it has come since the last beat. */
  isHeard: boolean
}

export class KnownBrokers {
  readonly all = new Map<string, KnownBroker>()
  listener: BrokerListener | undefined
  /** Of each member that offers one, the instance that has been taken note of. */
  #offered = new Map<Uid, string | undefined>()
  #answering: ReadonlyMap<Uid, boolean> = new Map()
  #judgedFor: ClusterState | undefined

  /** The members have changed, or their offers. */
  update(state: ClusterState, offers: readonly Offer[]): void {
    this.#judge(state)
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
      // An offer that was seen before may be of a broker that has disconnected since; or of one that had to yield to a namesake.
      const isNew = before.get(member.uid) !== instanceID
      if (isNew || this.all.get(nodeID)?.isAlive === false) this.note(nodeID, member.uid, state)
    }
  }

  /** Where two members have one nodeID, it is that of the one that answers, and else of the younger. */
  note(nodeID: string, uid: Uid, state: ClusterState): KnownBroker {
    const known = this.all.get(nodeID)
    if (known?.uid === uid) return known
    this.#judge(state)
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

  /** It has said that it disconnects. */
  forget(nodeID: string, uid: Uid): void {
    if (this.all.get(nodeID)?.uid === uid) this.all.delete(nodeID)
  }

  /** Drops those whose offer was gone twice, though they have not said that they disconnect: that word was lost. */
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

  /** This broker has disconnected. */
  reset(): void {
    const all = [...this.all]
    this.all.clear()
    for (const [nodeID, broker] of all) this.#setAlive(nodeID, broker, false)
    this.listener = undefined
    this.#offered = new Map()
  }

  #judge(state: ClusterState): void {
    if (state === this.#judgedFor) return
    this.#judgedFor = state
    this.#answering = new Map(state.members.map((member) => [member.uid, canAnswer(member)]))
  }

  #setAlive(nodeID: string, broker: KnownBroker, isAlive: boolean): void {
    if (broker.isAlive === isAlive) return
    broker.isAlive = isAlive
    if (isAlive) this.listener?.onFound(nodeID)
    else this.listener?.onLost(nodeID)
  }
}

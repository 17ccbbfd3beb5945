/**
 * Frees the associations of peers that have disconnected. Such a peer may be gone for good, or may have closed an
 * idle link and expect its streams to continue. A *dormant* peer therefore keeps only its stream positions, and
 * the next lookup rebuilds its association. Members are left alone, because their removal ends theirs.
 */
import { type Address, addressKey, type Uid } from '../../core/model/address.js'
import { Deadline } from '../../time/deadlines.js'
import { DATA_LIMITS } from '../limits.js'
import type { Association } from './association.js'
import type { AssociationClient, RelayMonitor } from './data-plane-ports.js'
import type { Lane, LaneRecord } from './lane.js'

interface DormantPeer<T> {
  readonly nodeId: string
  readonly address: Address
  readonly lane: LaneRecord<T>
}

/** The parts of the data plane that are used here. */
interface Plane<T, C> {
  readonly relayMonitor: RelayMonitor<C> | undefined
  readonly isClosing: boolean
  nowMs(): number
  set(deadline: Deadline, atMs: number): void
  end(association: Association<T, C>, reason: 'closed'): void
  lane(association: Association<T, C>, name: 'ordinary'): Lane<T>
}

export class DormantPeers<T, C extends AssociationClient<T>> {
  private readonly byUid = new Map<Uid, DormantPeer<T>>()
  private readonly uidAt = new Map<string, Uid>()
  /** The time at which each lost its control link. */
  private readonly candidates = new Map<Association<T, C>, number>()
  private readonly sweep = new Deadline(() => this.onSweep())

  constructor(
    private readonly plane: Plane<T, C>,
    private readonly unreachableTimeoutMs: number,
    private readonly create: (uid: Uid, address: Address) => Association<T, C>,
  ) {}

  /** Checks a peer without a control link at the next sweep. */
  consider(association: Association<T, C>, sinceMs = this.plane.nowMs()): void {
    const { plane } = this
    if (plane.isClosing || plane.relayMonitor?.isMember(association.client) === true) return
    this.candidates.set(association, sinceMs)
    if (this.sweep.index < 0) plane.set(this.sweep, plane.nowMs() + DATA_LIMITS.dormantSweepMs)
  }

  wake(uid: Uid): Association<T, C> | undefined {
    const peer = this.take(uid)
    if (peer === undefined) return undefined
    const association = this.create(uid, peer.address)
    association.nodeId = peer.nodeId
    this.plane.lane(association, 'ordinary').restore(peer.lane)
    this.consider(association)
    return association
  }

  wakeAt(name: string): Association<T, C> | undefined {
    return this.wake(this.uidAt.get(name) ?? '')
  }

  clear(): void {
    this.byUid.clear()
    this.uidAt.clear()
  }

  private take(uid: Uid): DormantPeer<T> | undefined {
    const peer = this.byUid.get(uid)
    if (peer === undefined) return undefined
    const name = addressKey(peer.address)
    this.byUid.delete(uid)
    if (this.uidAt.get(name) === uid) this.uidAt.delete(name)
    return peer
  }

  private onSweep(): void {
    const candidates = [...this.candidates]
    this.candidates.clear()
    for (const [association, sinceMs] of candidates) {
      const { ended, linked, wanted, ordinary, large, client } = association
      // The state of streams and large messages is more than a position.
      if (ended !== undefined || linked || ordinary === undefined || large !== undefined) continue
      if (ordinary.socket !== undefined || ordinary.isNeeded || client.isBusy === true)
        this.consider(association)
      // A peer that lacks the retained responses reconnects within this time, or gives up its requests.
      else if (ordinary.outbox.unackedBytes > 0 && this.plane.nowMs() < sinceMs + this.unreachableTimeoutMs)
        this.consider(association, sinceMs)
      else if (!wanted && client.isStateless === true) this.makeDormant(association, ordinary.toRecord())
    }
  }

  private makeDormant(association: Association<T, C>, lane: LaneRecord<T> | undefined): void {
    if (lane === undefined) return
    const { uid, nodeId, address } = association
    this.plane.end(association, 'closed')
    if (this.byUid.size >= DATA_LIMITS.associationsMax) this.take(this.byUid.keys().next().value!)
    this.byUid.set(uid, { nodeId, address, lane })
    this.uidAt.set(addressKey(address), uid)
  }
}

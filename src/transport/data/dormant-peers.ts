/**
 * Frees the associations of peers that have disconnected. Such a peer may be gone for good, or may have closed an
 * idle link and expect its streams to continue. A *dormant* peer therefore keeps only its stream positions, and
 * the next lookup rebuilds its association. Members are left alone, because their removal ends theirs.
 */
import { type Address, addressKey, type Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { DATA_LIMITS } from '../limits.js'
import type { DataLane } from '../transport.js'
import type { Association } from './association.js'
import type { AssociationClient, RelayMonitor } from './data-plane-ports.js'
import type { Lane, LaneRecord } from './lane.js'

interface DormantPeer<T> {
  readonly nodeId: string
  readonly address: Address
  readonly lanes: Partial<Record<DataLane, LaneRecord<T>>>
}

/** The parts of the data plane that are used here. */
interface Plane<T, C> {
  readonly relayMonitor: RelayMonitor<C> | undefined
  readonly isClosing: boolean
  readonly kept: { has(uid: Uid): boolean }
  nowMs(): number
  set(deadline: Deadline, atMs: number): void
  end(association: Association<T, C>, reason: 'closed'): void
  lane(association: Association<T, C>, name: DataLane): Lane<T>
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
    for (const [name, record] of Object.entries(peer.lanes))
      this.plane.lane(association, name as DataLane).restore(record)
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
      const { ended, linked, client } = association
      const lanes = association.lanes()
      if (ended !== undefined || linked || lanes.length === 0) continue
      if (lanes.some(({ socket, isNeeded }) => socket !== undefined || isNeeded) || client.isBusy === true)
        this.consider(association)
      else if (this.plane.nowMs() < sinceMs + this.keepMs(association) || client.isStateless === false)
        this.consider(association, sinceMs)
      else if (client.isReassembling === true) {
        // Refusing a request queues a response, so the peer is checked again.
        client.refuseIncomplete?.()
        this.consider(association, sinceMs)
      } else if (client.isStateless === true && !this.isAwaited(association)) this.makeDormant(association)
    }
  }

  /** How long a disconnected peer keeps its association. */
  private keepMs(association: Association<T, C>): number {
    // The sender decides when it gives up a message. It may be frozen, or have a longer timeout than this node.
    if (association.client.isReassembling === true)
      return Math.max(DATA_LIMITS.incompleteKeepMs, this.unreachableTimeoutMs)
    // A peer that lacks the retained responses reconnects within this time, or gives up its requests.
    return association.lanes().some(({ outbox }) => outbox.unackedBytes > 0) ? this.unreachableTimeoutMs : 0
  }

  /**
   * Whether this node goes on dialling the peer although nothing is pending. A member does that only for a kept
   * lane, because no removal would ever end its dials to a client that has crashed.
   */
  private isAwaited({ uid, wanted }: Association<T, C>): boolean {
    return wanted && (this.plane.relayMonitor === undefined || this.plane.kept.has(uid))
  }

  private makeDormant(association: Association<T, C>): void {
    const { uid, nodeId, address } = association
    const lanes: DormantPeer<T>['lanes'] = {}
    for (const lane of association.lanes()) lanes[lane.name] = lane.toRecord()
    this.plane.end(association, 'closed')
    if (this.byUid.size >= DATA_LIMITS.associationsMax) this.take(this.byUid.keys().next().value!)
    this.byUid.set(uid, { nodeId, address, lanes })
    this.uidAt.set(addressKey(address), uid)
  }
}

/**
 * Opens ordinary lanes before their first message, and keeps them open. A *kept* lane has nothing in its outbox,
 * so it starts no timeout, stall report or relay search, and a shutdown does not wait for it.
 *
 * Its keep-alive is a repeated ack. The peer counts that as traffic, and does not respond to it.
 */
import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { backoffMs } from '../../base/time/delays.js'
import { DATA_LIMITS } from '../limits.js'
import type { PeerHello } from '../transport.js'
import type { Association } from './association.js'
import type { Lane } from './lane.js'
import type { LaneDials } from './lane-dials.js'

type Peer = Pick<PeerHello, 'uid' | 'address' | 'nodeId'>

interface Entry<T, C> {
  association: Association<T, C>
  /** Otherwise the lane closes when idle, and the entry stays only to release its control link. */
  isKept: boolean
  /** The latest attempt has yet to dial the lane. */
  awaitsLink: boolean
  /** Attempts since a socket last stayed open for `keptRetryMaxMs`. */
  attempts: number
  retryAtMs: number
}

/** The parts of the data plane that are used here. */
interface Plane<T, C> {
  readonly dials: LaneDials<T, C>
  readonly isClosing: boolean
  readonly isHeld: boolean
  readonly hasRoomForLane: boolean
  nowMs(): number
  set(deadline: Deadline, atMs: number): void
  ensureIfRoom(uid: Uid, address: Peer['address'], nodeId: string): Association<T, C> | undefined
  lane(association: Association<T, C>, name: 'ordinary'): Lane<T>
}

export class KeptLanes<T, C> {
  private readonly entries = new Map<Uid, Entry<T, C>>()
  private readonly deadline = new Deadline(() => this.checkAll())

  constructor(
    private readonly plane: Plane<T, C>,
    private readonly laneIdleMs: number,
    private readonly random: () => number,
  ) {}

  has(uid: Uid): boolean {
    return this.entries.has(uid)
  }

  /** Replaces the set of peers whose lanes are kept. */
  keep(peers: Iterable<Peer>): void {
    if (this.plane.isClosing) return
    for (const entry of this.entries.values()) entry.isKept = false
    for (const peer of peers) {
      const entry = this.entryOf(peer)
      if (entry !== undefined) entry.isKept = true
    }
    this.checkAll()
  }

  /** Makes one attempt to open a lane, without keeping it. */
  open(peer: Peer): void {
    if (this.plane.isClosing || this.entries.has(peer.uid)) return
    const entry = this.entryOf(peer)
    if (entry === undefined) return
    entry.retryAtMs = this.plane.nowMs() + DATA_LIMITS.keptRetryMaxMs
    this.dial(entry)
    this.onChange(entry.association)
  }

  /** The association has gained its control link, or has lost a socket. */
  onChange({ uid }: Association<T, C>): void {
    if (this.entries.has(uid) && !this.plane.isClosing) this.plane.set(this.deadline, this.plane.nowMs())
  }

  private entryOf({ uid, address, nodeId }: Peer): Entry<T, C> | undefined {
    if (!this.entries.has(uid)) {
      const association = this.plane.ensureIfRoom(uid, address, nodeId)
      if (association !== undefined)
        this.entries.set(uid, { association, isKept: false, awaitsLink: false, attempts: 0, retryAtMs: 0 })
    }
    return this.entries.get(uid)
  }

  private checkAll(): void {
    const { plane } = this
    if (plane.isClosing) return
    const nowMs = plane.nowMs()
    let nextMs = nowMs + this.laneIdleMs / 4
    for (const entry of plane.isHeld ? [] : this.entries.values()) {
      const lane = entry.association.ordinary
      if (lane?.socket !== undefined) this.checkOpen(entry, lane, nowMs)
      else {
        this.checkClosed(entry, nowMs)
        if (entry.retryAtMs > nowMs) nextMs = Math.min(nextMs, entry.retryAtMs)
      }
    }
    if (this.entries.size > 0) plane.set(this.deadline, nextMs)
  }

  private checkOpen(entry: Entry<T, C>, lane: Lane<T>, nowMs: number): void {
    entry.awaitsLink = false
    if (nowMs - entry.retryAtMs >= DATA_LIMITS.keptRetryMaxMs) entry.attempts = 0
    // A relayed lane costs a third member, so only traffic keeps it open.
    if (!entry.isKept || !lane.isOpen || lane.socket?.via !== undefined) return
    if (nowMs - lane.usedAtMs < this.laneIdleMs / 2) return
    lane.usedAtMs = nowMs
    lane.repeatAck()
  }

  private checkClosed(entry: Entry<T, C>, nowMs: number): void {
    const isDue = nowMs >= entry.retryAtMs
    if (isDue) {
      if (!entry.isKept) return this.release(entry.association)
      this.startAttempt(entry, nowMs)
    }
    if (isDue || (entry.awaitsLink && entry.association.linked)) this.dial(entry)
  }

  private dial(entry: Entry<T, C>): void {
    const { plane } = this
    const { association } = entry
    // A lane with pending work is reopened anyway.
    if (association.ended !== undefined || association.hasWork) return
    const lane = plane.lane(association, 'ordinary')
    if (lane.isPeerClosing || !plane.hasRoomForLane) return
    entry.awaitsLink = !association.linked
    plane.dials.dial(association, lane)
  }

  private startAttempt(entry: Entry<T, C>, nowMs: number): void {
    const { ended, uid, address, nodeId } = entry.association
    // Any other end means that the incarnation is gone.
    if (ended === 'unreachable' || ended === 'closed')
      entry.association = this.plane.ensureIfRoom(uid, address, nodeId) ?? entry.association
    const capMs = backoffMs(DATA_LIMITS.keptRetryMinMs, DATA_LIMITS.keptRetryMaxMs, entry.attempts++)
    entry.retryAtMs = nowMs + (capMs * (1 + this.random())) / 2
  }

  /** Forgets a peer, and releases its control link unless messages have used it. */
  private release(association: Association<T, C>): void {
    this.entries.delete(association.uid)
    if (association.lanes().some(({ outbox }) => outbox.endPosition > 0)) return
    this.plane.dials.releaseLink(association)
    // No dial follows, so the next request must make its own.
    association.gatedUntilMs = undefined
  }
}

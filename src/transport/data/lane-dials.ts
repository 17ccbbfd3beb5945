/**
 * Gets sockets for the data plane's lanes: requests the control link, dials one lane per peer at a time, and
 * retries with backoff. It also times out an association (the state for one peer) that has had no open lane
 * for `unreachableTimeoutMs`.
 */
import { addressKey, isDialable } from '../../base/address.js'
import { backoffMs } from '../../base/time/delays.js'
import { DATA_LIMITS } from '../limits.js'
import type { DataLane } from '../transport.js'
import type { Association } from './association.js'
import type { LaneDialler } from './data-plane-ports.js'
import type { Lane } from './lane.js'
import type { PlaneTimer } from './plane-timer.js'

export interface DialPorts<T, C> {
  /** The data plane's latest clock reading. */
  turnMs(): number
  random(): number
  associations(): Iterable<Association<T, C>>
  isSelf(association: Association<T, C>): boolean
  isStalled(association: Association<T, C>): boolean
  /** A lane with pending work has lost its socket, or its dial has failed. */
  onFailing(association: Association<T, C>): void
  onReopen(): void
  /** The association has had no socket for `unreachableTimeoutMs`. */
  onTimedOut(association: Association<T, C>): void
}

const DIAL_MAX = 0xffff_ffff

export class LaneDials<T, C> {
  private dialsMade = 0

  constructor(
    private readonly unreachableTimeoutMs: number,
    private readonly transport: LaneDialler,
    private readonly timer: PlaneTimer,
    private readonly ports: DialPorts<T, C>,
  ) {}

  readonly onRetry = (association: Association<T, C>): void => {
    this.ports.onReopen()
    this.openNext(association)
  }

  readonly onUnreachableDeadline = (association: Association<T, C>): void => {
    // No message is waiting, and ending the association would lose the receive position that the peer needs.
    if (association.isOnlyProbed) return
    // Only the event loop of a stalled member is missing, and `maxLoopStallMs` bounds that.
    if (this.ports.isStalled(association)) return this.startUnreachableDeadline(association)
    // Extend the wait once. A socket shows that the peer lives, so its event loop gets as long as for an ack.
    // Otherwise only the local timer lag counts, because the peer's answer may be waiting unread.
    const localLagMs = this.timer.totalLagMs - association.lagAtWaitStartMs
    const extraMs =
      localLagMs >= 0 && association.lanes().some(({ socket }) => socket !== undefined)
        ? DATA_LIMITS.ackTimeoutMs
        : Math.min(localLagMs, this.unreachableTimeoutMs)
    association.lagAtWaitStartMs = Number.POSITIVE_INFINITY
    if (extraMs > 0) this.timer.set(association.unreachableDeadline, this.ports.turnMs() + extraMs)
    else this.ports.onTimedOut(association)
  }

  /**
   * Allocates a dial number. The shared counter makes it outrank sockets that the peer may still hold from an
   * earlier association.
   */
  takeDial(lane: Lane<T>): number {
    this.dialsMade += 1
    lane.dialHighest = Math.min(DIAL_MAX, Math.max(lane.dialHighest + 1, this.dialsMade))
    return lane.dialHighest
  }

  /** Gets a socket for the lane: requests the control link, and dials the lane once the link is up. */
  requestSocket(association: Association<T, C>, lane: Lane<T>): void {
    if (association.ended !== undefined) return
    this.startUnreachableDeadline(association)
    this.dial(association, lane)
    const { awaitedAtMs = Number.NEGATIVE_INFINITY } = association
    if (!lane.isNeeded || this.ports.turnMs() < awaitedAtMs + DATA_LIMITS.awaitedRepeatMs) return
    association.awaitedAtMs = this.ports.turnMs()
    this.transport.noteAwaited?.(association.address)
  }

  /** Like `requestSocket`, but the association does not time out. */
  dial(association: Association<T, C>, lane: Lane<T>): void {
    this.requestLink(association)
    if (!association.linked || association.opening !== undefined || association.isRetrying) return
    association.opening = lane
    lane.needsRedial = false
    this.transport.openLane(association.uid, lane.name, this.takeDial(lane))
  }

  /** Requests the control link until `releaseLink`. */
  requestLink(association: Association<T, C>): void {
    if (association.wanted) return
    if (isDialable(association.address)) {
      association.wanted = true
      this.connect(association)
    } else if (!association.linked) this.transport.seek?.(association.uid)
  }

  /** Dials a relayed lane directly. On success, the direct socket replaces the relayed one. */
  dialDirect(association: Association<T, C>): void {
    const lane = association.lanes().find(({ socket }) => socket?.via !== undefined)
    if (lane !== undefined) this.requestSocket(association, lane)
  }

  /** Dials new sockets for lanes whose sockets may be dead. The old ones stay in use meanwhile. */
  redial(association: Association<T, C>, lanes: readonly Lane<T>[]): void {
    for (const lane of lanes) lane.needsRedial = lane.socket !== undefined
    this.openNext(association)
  }

  openNext(association: Association<T, C>): void {
    for (const lane of association.lanes()) {
      if (lane.socket === undefined ? lane.isNeeded : lane.needsRedial) this.requestSocket(association, lane)
    }
  }

  onFailed(
    association: Association<T, C> | undefined,
    name: DataLane,
    { reason, lookupFailure }: { reason: string; lookupFailure?: string },
  ): void {
    const lane = association?.laneOf(name)
    if (association === undefined || lane === undefined) return
    if (association.opening === lane) association.opening = undefined
    association.onDialFailed(reason, lookupFailure)
    if (lane.socket === undefined) return this.planReopen(association)
    // A lane that stays quiet is dialled again, because the peer's name may get a new address at any time.
    lane.progress.owesRedial = true
    this.openNext(association)
  }

  /**
   * Ends the waits for the peer. An open socket alone proves nothing, because a closing peer drops it at once. Only a
   * socket that the peer has dialled ends the backoff. Otherwise each lane could restart the dial of the other.
   */
  onResumed(association: Association<T, C>, lane: Lane<T>): void {
    if (association.hasUnreachableDeadline) this.timer.clear(association.unreachableDeadline)
    if (!association.isRetrying || lane.dialler !== association.uid) return
    this.timer.clear(association.retry)
    this.openNext(association)
  }

  startUnreachableDeadline(association: Association<T, C>): void {
    if (association.hasUnreachableDeadline || association.hasSocket || this.ports.isSelf(association)) return
    association.lagAtWaitStartMs = this.timer.totalLagMs
    this.timer.set(association.unreachableDeadline, this.ports.turnMs() + this.unreachableTimeoutMs)
  }

  planReopen(association: Association<T, C>): void {
    if (!association.hasWork || association.ended !== undefined) return
    this.startUnreachableDeadline(association)
    this.ports.onFailing(association)
    if (association.isRetrying) return
    const { reopenMinMs, reopenMaxMs } = DATA_LIMITS
    const capMs = backoffMs(reopenMinMs, reopenMaxMs, association.failures)
    association.failures += 1
    this.timer.set(association.retry, this.ports.turnMs() + reopenMinMs / 2 + this.ports.random() * capMs)
  }

  /** Releases the control link, then requests it again for other incarnations at the same address. */
  releaseLink(association: Association<T, C>): void {
    if (!association.wanted) return
    association.wanted = false
    association.awaitedAtMs = undefined
    const name = addressKey(association.address)
    this.transport.disconnect(association.address)
    for (const other of this.ports.associations()) {
      if (other.wanted && addressKey(other.address) === name) this.connect(other)
    }
  }

  private connect(association: Association<T, C>): void {
    if (association.uid === '') this.transport.connect(association.address)
    else this.transport.connect(association.address, association.uid)
  }
}

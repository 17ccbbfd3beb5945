/**
 * Watches the lanes that connect or whose ack is overdue. Only an ack frame counts as progress: handshakes and `resume`
 * frames are small, and also pass a network that drops large packets.
 *
 * A quiet lane first gets a new connection, which repairs a dead one and shows whether the peer responds. If
 * it stays quiet, it is reported as stalled. For a peer that `isExcused`, only lost large packets are
 * reported. Time is counted in ticks, so a local pause is not blamed on a peer.
 */
import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { DATA_LIMITS } from '../limits.js'
import type { StallCause } from '../transport.js'
import type { Association } from './association.js'
import type { Lane } from './lane.js'

export interface HealthPorts<T, C> {
  nowMs(): number
  set(deadline: Deadline, atMs: number): void
  associationOf(lane: Lane<T>): Association<T, C>
  /** False for the loopback lanes, and while this node is closing or does not read its sockets. */
  expectsAcks(association: Association<T, C>): boolean
  /** Whether the peer's silence is already known to the operator, or is of no concern. */
  isExcused(association: Association<T, C>): boolean
  /** Whether the peer is stalled, or this node's event loop has lagged since the last tick. */
  hasLagged(association: Association<T, C>): boolean
  redial(association: Association<T, C>, lane: Lane<T>): void
  queued(association: Association<T, C>, lane: Lane<T>): void
  /** The lane has stalled, or has recovered if its `progress.stall` is undefined. */
  onChange(association: Association<T, C>, lane: Lane<T>): void
}

export class LaneHealth<T, C> {
  /** Changes whenever a lane stalls or ceases to be stalled. */
  version = 0
  /** The redials wanted in this tick. Peers behind a partition must not use up those of the others. */
  private redials = { excused: 0, others: 0 }
  private readonly watched = new Set<Lane<T>>()
  private readonly stalled = new Set<Lane<T>>()
  private readonly deadline = new Deadline(() => this.tick())

  constructor(private readonly ports: HealthPorts<T, C>) {}

  get isClear(): boolean {
    return this.stalled.size === 0
  }

  /** Returns the stalled lanes to a peer. */
  stalledTo(uid: Uid): Lane<T>[] {
    return [...this.stalled].filter((lane) => this.ports.associationOf(lane).uid === uid)
  }

  /** `waitedMs`: for how long the lane has been quiet already, less than one tick. */
  watch(lane: Lane<T>, waitedMs = 0): void {
    lane.isWatched = true
    this.watched.add(lane)
    const firstTickMs = this.ports.nowMs() - waitedMs + DATA_LIMITS.healthTickMs
    if (this.deadline.index < 0) this.ports.set(this.deadline, firstTickMs)
    else if (this.deadline.atMs > firstTickMs) lane.progress.onQuietTick(lane.isOpen)
  }

  /** Forgets a lane whose association has ended. */
  forget(lane: Lane<T>): void {
    this.watched.delete(lane)
    if (this.stalled.delete(lane)) this.version += 1
  }

  private schedule(): void {
    if (this.deadline.index < 0 && this.watched.size > 0)
      this.ports.set(this.deadline, this.ports.nowMs() + DATA_LIMITS.healthTickMs)
  }

  private tick(): void {
    this.redials = { excused: 0, others: 0 }
    for (const lane of [...this.watched]) this.check(this.ports.associationOf(lane), lane)
    this.schedule()
  }

  private check(association: Association<T, C>, lane: Lane<T>): void {
    const { ports } = this
    const { progress } = lane
    if (association.ended !== undefined) return this.forget(lane)
    if (progress.stall !== undefined && progress.quietTicks === 0) this.report(association, lane, undefined)
    if (lane.outbox.awaitsAck) {
      // Without any socket, `unreachableTimeoutMs` applies instead.
      const isConnected = lane.socket !== undefined || association.hasSocket
      if (isConnected && ports.expectsAcks(association)) this.onQuiet(association, lane)
    } else if (progress.stall !== undefined) {
      // Routers avoid the lane, so only a probe can show that it works again.
      lane.asProbe(() => lane.probe())
      ports.queued(association, lane)
    } else {
      lane.isWatched = false
      this.watched.delete(lane)
    }
  }

  private onQuiet(association: Association<T, C>, lane: Lane<T>): void {
    const { progress } = lane
    progress.onQuietTick(lane.isOpen, this.ports.hasLagged(association))
    const { redialTicks } = DATA_LIMITS
    if (progress.openTicks <= redialTicks) progress.owesRedial = progress.openTicks === redialTicks
    progress.owesRedial &&= lane.isOpen
    if (progress.owesRedial) this.redialIfRoom(association, lane)
    if (progress.quietTicks < DATA_LIMITS.stallTicks) return
    const cause = progress.likelyCause(lane.socket !== undefined)
    const isUnreported = cause === 'largePackets' ? progress.stall !== cause : progress.stall === undefined
    if (isUnreported && (cause === 'largePackets' || !this.ports.isExcused(association)))
      this.report(association, lane, cause)
  }

  private redialIfRoom(association: Association<T, C>, lane: Lane<T>): void {
    if (
      ++this.redials[this.ports.isExcused(association) ? 'excused' : 'others'] > DATA_LIMITS.redialsPerTickMax
    )
      return
    lane.progress.owesRedial = false
    this.ports.redial(association, lane)
  }

  private report(association: Association<T, C>, lane: Lane<T>, cause: StallCause | undefined): void {
    lane.progress.stall = cause
    if (cause === undefined) this.stalled.delete(lane)
    else this.stalled.add(lane)
    this.version += 1
    this.ports.onChange(association, lane)
  }
}

/**
 * Moves lanes between processes on one host to Unix sockets. It wraps the transport's sink, and withholds
 * `laneOpened` until the lane has moved or fallen back to TCP. Every lane is first authenticated on TCP, so
 * the control planes need no Unix socket support.
 */
import { formatAddress, type Uid } from '../../base/address.js'
import type { LaneSocket } from '../lane-socket.js'
import { UNIX_LIMITS } from '../limits.js'
import {
  type TransportCounters,
  type TransportEvent,
  type TransportOptions,
  WHY_NOT_UNIX,
} from '../transport.js'
import { LaneMove, type MoveFailure, type UnixPorts } from './lane-move.js'
import { hostTag } from './same-host.js'

type Sink = (batch: readonly TransportEvent[]) => void
type LaneOpened = Extract<TransportEvent, { type: 'laneOpened' }>
type LaneFailed = Extract<TransportEvent, { type: 'laneFailed' }>

export class LaneMover {
  /** The tag for lane hellos. Undefined if Unix sockets are disabled or unsupported. */
  readonly hostTag: string | undefined
  private readonly uid: Uid
  private readonly moves = new Map<LaneMove, LaneOpened>()
  private readonly counts: Record<string, number> = {}
  private sink: Sink | undefined

  constructor(
    options: TransportOptions,
    private readonly ports: UnixPorts,
  ) {
    this.uid = options.identity.uid
    if (options.unixSockets !== true) return
    this.hostTag = hostTag()
    const stays = WHY_NOT_UNIX.map((why) => `lanesNotMoved.${why}`)
    for (const name of ['lanesMoved', ...stays, 'laneMovesFailed', 'laneStrangers']) this.counts[name] = 0
  }

  /** Wraps the sink to intercept same-host lanes. */
  before(sink: Sink): Sink {
    if (this.hostTag === undefined) return sink
    this.sink = sink
    return (batch) => {
      if (!batch.some(mayMove)) return sink(batch)
      for (const event of batch) if (mayMove(event)) this.begin(event)
      const rest = batch.filter((event) => !mayMove(event))
      if (rest.length > 0) sink(rest)
    }
  }

  quarantine(uid: Uid): void {
    for (const [move, lane] of this.moves) {
      if (lane.peer.uid === uid && move.abandon()) setImmediate(() => this.reportFailed(lane, 'handshake'))
    }
  }

  /** Aborts pending moves without events. Lanes that were already reported stay open. */
  close(): void {
    this.sink = undefined
    for (const move of this.moves.keys()) move.abandon()
  }

  /** Returns the transport's counters plus those of the moves. */
  addedTo(counters: TransportCounters): TransportCounters {
    const all = { ...counters }
    for (const [name, count] of Object.entries(this.counts)) all[name] = (all[name] ?? 0) + count
    return all
  }

  private begin(lane: LaneOpened): void {
    if (this.sink === undefined || this.moves.size >= UNIX_LIMITS.movesMax) {
      lane.socket.destroy()
      setImmediate(() => this.reportFailed(lane, 'unreachable'))
      return
    }
    const move: LaneMove = new LaneMove(lane.socket, lane.dialler === this.uid, this.ports, {
      onOpened: (socket) => this.onOpened(lane, socket),
      onFailed: (why) => this.onFailed(lane, move, why),
      onOver: () => this.moves.delete(move),
      onStranger: () => this.count('laneStrangers'),
    })
    this.moves.set(move, lane)
  }

  private onOpened(lane: LaneOpened, socket: LaneSocket): void {
    this.count(socket.whyNotUnix === undefined ? 'lanesMoved' : `lanesNotMoved.${socket.whyNotUnix}`)
    this.sink?.([{ ...lane, socket }])
  }

  private onFailed(lane: LaneOpened, { ends }: LaneMove, why: MoveFailure): void {
    if (why === 'malformed') {
      this.count('badInput.unexpectedFrame')
      const remote = formatAddress(ends?.remote ?? lane.peer.address)
      this.sink?.([{ type: 'badInput', remote, reason: 'unexpectedFrame' }])
    }
    this.reportFailed(lane, why === 'timeout' ? why : 'handshake')
  }

  private reportFailed({ peer, lane, dial, dialler }: LaneOpened, reason: LaneFailed['reason']): void {
    this.count('laneMovesFailed')
    // Only the dialler waits for an outcome. A remote dialler sees the socket close and retries.
    if (dialler !== this.uid) return
    this.count('laneDialsFailed')
    this.sink?.([{ type: 'laneFailed', uid: peer.uid, lane, dial, reason }])
  }

  private count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1
  }
}

function mayMove(event: TransportEvent): event is LaneOpened {
  return event.type === 'laneOpened' && event.isSameHost === true
}

/**
 * Dials data lanes and hands their sockets to the data plane after the handshake. The outcome of a lane does
 * not affect the control link, its backoff or suspicion. Lanes and links do share the adaptive dial timeouts.
 */
import { type Address, NO_UID, type Uid } from '../../base/address.js'
import { encodeFrame, FrameKind } from '../../wire/frame.js'
import { CONTROL_LINK_LIMITS } from '../limits.js'
import type { LaneName } from '../transport.js'
import { type Connection, identityOf, peerHello } from './connection.js'
import type { ConnectionTable } from './connection-table.js'
import type { DialFailure } from './io.js'
import { DIAL_MAX, type PeerTable } from './peers.js'
import type { PlaneContext } from './plane-context.js'

type LaneFailure = DialFailure | 'noLink' | 'handshake'

export class Lanes {
  /** The number of lane dials in flight. */
  private dialing = 0

  constructor(
    private readonly context: PlaneContext,
    private readonly peers: PeerTable,
    private readonly connections: ConnectionTable,
  ) {}

  /** Dials a lane to a linked peer, by default at the address of its link. A sample needs no link. */
  open(uid: Uid, lane: LaneName, dial: number, at?: Address): void {
    const { context } = this
    if (context.closing) return
    const peer = this.peers.get(uid)
    const isSample = uid === NO_UID && at !== undefined
    if (peer?.link === undefined && !isSample) return this.raiseFailed(uid, lane, dial, 'noLink')
    // The peer would reject this dial number.
    if (!(dial >= 1 && dial <= DIAL_MAX)) return this.raiseFailed(uid, lane, dial, 'handshake')
    if (this.dialing >= CONTROL_LINK_LIMITS.laneDialsMax)
      return this.raiseFailed(uid, lane, dial, 'unreachable')
    const address = at ?? peer!.address!
    const connection = this.connections.addLaneDial({ uid, lane, dial, address })
    this.dialing += 1
    if (peer?.link === undefined) return context.push({ type: 'dial', connection: connection.id, address })
    const { id: link, looksUp } = peer.link
    connection.looksUp = looksUp
    context.push({ type: 'dial', connection: connection.id, address, link, ...(looksUp && { looksUp }) })
  }

  /** Dialler: handles a validated ack. */
  onAck(connection: Connection): void {
    // Another incarnation has the address now. In a cluster, the control link detects and reports that.
    if (connection.hello!.uid !== connection.expected) {
      const change = {
        address: connection.address!,
        expected: connection.expected!,
        actual: peerHello(connection),
      }
      if (this.context.isStandalone) this.context.emit({ type: 'identityChanged', ...change })
      this.context.closeGracefully(connection, 'closing')
      return this.onFailure(connection, 'handshake')
    }
    this.dialing -= 1
    connection.hello = this.context.named(connection, connection.hello!)
    this.context.write(connection, encodeFrame(FrameKind.ready, connection.proof))
    this.complete(connection)
  }

  /** Dialler: handles a refusal. A sample that has reached this node itself reports that like any other answer. */
  onRefusal(connection: Connection, isFromSelf: boolean): void {
    const { context } = this
    if (isFromSelf && connection.expected === NO_UID) {
      const actual = identityOf(context.ownHello(connection, connection.address!))
      context.emit({ type: 'identityChanged', address: connection.address!, expected: NO_UID, actual })
    }
    this.onFailure(connection, 'handshake')
  }

  /** Hands the socket to the data plane after the handshake. */
  complete(connection: Connection): void {
    const { context } = this
    this.connections.forget(connection)
    context.counters.lanesOpened += 1
    context.noteHandshake(connection)
    const { hostTag } = context.options
    const isSameHost = hostTag !== undefined && connection.hello!.hostTag === hostTag
    context.push({
      type: 'handOver',
      connection: connection.id,
      peer: peerHello(connection),
      lane: connection.lane!,
      dial: connection.dial,
      dialler: connection.dialUid,
      unread: connection.buffer.takeAll(),
      ...(isSameHost ? { isSameHost } : {}),
    })
  }

  /** Reports a failed dial. The caller has already closed or forgotten the connection. */
  onFailure(connection: Connection, reason: DialFailure | 'handshake'): void {
    this.dialing -= 1
    // Either the link's address or the name may be outdated, so the next dial tries the other.
    const link = this.peers.get(connection.expected!)?.link
    if (link !== undefined) link.looksUp = !connection.looksUp
    const lookup = this.context.lookupOf(connection.address!, reason)
    this.raiseFailed(connection.expected!, connection.lane!, connection.dial, reason, lookup)
  }

  /** Aborts lane handshakes with `uid`. Sends no control frame: the peer may already expect data frames. */
  onQuarantine(uid: Uid): void {
    for (const connection of this.connections.all()) {
      const { phase } = connection
      if (connection.lane === undefined || phase === 'closing') continue
      const isDial = connection.expected === uid
      if (!isDial && connection.hello?.uid !== uid) continue
      if (phase === 'connecting') this.connections.destroy(connection)
      else this.context.closeGracefully(connection, 'closing')
      if (isDial) this.onFailure(connection, 'handshake')
    }
  }

  private raiseFailed(
    uid: Uid,
    lane: LaneName,
    dial: number,
    reason: LaneFailure,
    lookup?: { lookupFailure: string },
  ): void {
    if (uid !== NO_UID) this.context.counters.laneDialsFailed += 1
    this.context.emit({ type: 'laneFailed', uid, lane, dial, reason, ...lookup })
  }
}

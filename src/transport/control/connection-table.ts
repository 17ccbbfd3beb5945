/** Creates, looks up and destroys the connections of one `ControlPlane`. Iterates in creation order. */
import { type Address, formatAddress, type Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { CONTROL_LINK_LIMITS, TRANSPORT_LIMITS } from '../limits.js'
import type { LaneName } from '../transport.js'
import { Connection } from './connection.js'
import type { ConnectionId } from './io.js'
import type { PlaneContext } from './plane-context.js'
import type { Target } from './targets.js'

interface LaneDial {
  readonly uid: Uid
  readonly lane: LaneName
  readonly dial: number
  readonly address: Address
}

export class ConnectionTable {
  private readonly connections = new Map<ConnectionId, Connection>()
  private lastId = 0

  constructor(
    private readonly context: PlaneContext,
    private readonly onDeadline: (connection: Connection) => void,
  ) {}

  get size(): number {
    return this.connections.size
  }

  newId(): ConnectionId {
    this.lastId += 1
    return this.lastId
  }

  get(id: ConnectionId): Connection | undefined {
    return this.connections.get(id)
  }

  all(): IterableIterator<Connection> {
    return this.connections.values()
  }

  /** Adds an outbound control connection. One adaptive timeout covers its connect and its handshake. */
  addDial(target: Target, expected: Uid | undefined): Connection {
    const connection = this.addOutbound(target.address, expected)
    connection.target = target
    return connection
  }

  /** Adds an outbound lane connection, with the same timeout. */
  addLaneDial({ uid, lane, dial, address }: LaneDial): Connection {
    const connection = this.addOutbound(address, uid)
    connection.lane = lane
    connection.dial = dial
    return connection
  }

  /** Adds an inbound connection and starts its handshake timeout. */
  addAccepted(id: ConnectionId, remote: string): Connection {
    const connection = this.add(id, remote, 'awaitHello')
    connection.pendingInbound = true
    this.context.setHandshakeDeadline(connection)
    return connection
  }

  /** Called at a dial's deadline. Sets a later one and returns true if the dial is entitled to more time. */
  extendDial(connection: Connection): boolean {
    const { deadlines, nowMs, options, timeouts } = this.context
    const { remote, startedMs } = connection
    const progress = options.progressOf?.(connection.id)
    const isOpen = connection.phase !== 'connecting'
    if (connection.target !== undefined && this.isAccepted(connection)) connection.target.hasAccepted = true
    // The adapter bounds the lookup.
    const dueMs = progress?.isLookingUp
      ? nowMs + CONTROL_LINK_LIMITS.tickMs
      : startedMs + timeouts.allowedMs(remote, isOpen, progress)
    if (dueMs > nowMs) deadlines.set(connection.deadline, dueMs)
    else timeouts.onTimeout(remote, isOpen, progress)
    return dueMs > nowMs
  }

  /** Whether a dial's TCP connect has succeeded. With TLS, that is before its phase changes. */
  isAccepted({ id, phase }: Connection): boolean {
    return phase !== 'connecting' || this.context.options.progressOf?.(id)?.connectMs !== undefined
  }

  /** Closes immediately, discarding unsent data. */
  destroy(connection: Connection): void {
    this.context.push({ type: 'destroy', connection: connection.id })
    this.forget(connection)
  }

  /** Closes with RST. Used for unanswered dials, because a paused process would never send its FIN. */
  reset(connection: Connection): void {
    this.context.push({ type: 'destroy', connection: connection.id, reset: true })
    this.forget(connection)
  }

  forget(connection: Connection): void {
    this.connections.delete(connection.id)
    this.context.deadlines.clear(connection.deadline)
    if (connection.beatDeadline !== undefined) this.context.deadlines.clear(connection.beatDeadline)
  }

  /** Counts inbound connections without a completed handshake, including those that are draining. */
  countPendingInbound(): number {
    let pending = 0
    for (const connection of this.connections.values()) if (connection.pendingInbound) pending += 1
    return pending
  }

  /** A peer sends its first message as soon as it has connected, so one without it is idle, unless `isPatient`. */
  oldestIdleHandshake(isPatient: boolean): Connection | undefined {
    const { nowMs, options } = this.context
    for (const connection of this.connections.values()) {
      const { id, phase, helloMs, startedMs } = connection
      if (phase !== 'awaitHello' && phase !== 'awaitReady') continue
      const idleMs = phase === 'awaitReady' ? nowMs - helloMs : options.tlsIdleMsOf?.(id)
      const silentMs = idleMs ?? (isPatient ? nowMs - startedMs : Number.POSITIVE_INFINITY)
      if (silentMs >= TRANSPORT_LIMITS.handshakeIdleMs) return connection
    }
    return undefined
  }

  /** Whether an inbound control handshake with `uid` is waiting for its `ready` frame. */
  awaitsReady(uid: Uid): boolean {
    for (const connection of this.connections.values()) {
      if (connection.phase !== 'awaitReady' || connection.lane !== undefined) continue
      if (connection.hello?.uid === uid) return true
    }
    return false
  }

  private addOutbound(address: Address, expected: Uid | undefined): Connection {
    const { nowMs, options } = this.context
    const connection = this.add(this.newId(), formatAddress(address), 'connecting')
    connection.address = address
    connection.expected = expected
    connection.dialUid = this.context.uid
    this.context.deadlines.set(connection.deadline, nowMs + options.dial.connectTimeoutMs)
    return connection
  }

  private add(id: ConnectionId, remote: string, phase: 'connecting' | 'awaitHello'): Connection {
    const connection = new Connection(id, remote, phase, (self) => new Deadline(() => this.onDeadline(self)))
    connection.startedMs = this.context.nowMs
    this.connections.set(id, connection)
    return connection
  }
}

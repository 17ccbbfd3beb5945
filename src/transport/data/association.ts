/**
 * An association is the data plane's state for one peer incarnation: its two lanes and their timers. It
 * outlives sockets, and ends when the peer is gone, stays unreachable, or is evicted while idle.
 */
import type { Address, Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { DataLane, LinkDownReason } from '../transport.js'
import type { Lane } from './lane.js'

/** Why an association has ended. */
export type AssociationEnd = 'unreachable' | 'quarantined' | 'left' | 'peerReset' | 'closed'

/**
 * Why a standalone transport cannot connect to a peer:
 * - `lasting`: a retry fails too, until an operator acts.
 * - `passing`: a retry may succeed.
 * - `slow`: the handshake has timed out, and requests keep waiting.
 */
export interface DialFault {
  readonly kind: 'lasting' | 'passing' | 'slow'
  readonly text: string
}

export function isDataLane(name: unknown): name is DataLane {
  return name === 'ordinary' || name === 'large'
}

export class Association<T, C> {
  /** Empty until a handshake identifies the peer at the address. */
  uid: Uid
  nodeId = ''
  /** Where the peer is dialled. A placeholder if a standalone transport has no name for it. */
  address: Address
  /** On a standalone transport: the address that the peer claimed when it dialled. */
  advertised: Address | undefined
  /** On a standalone transport: the address in `context.from`. */
  fromAddress: Address | undefined
  /** On a standalone transport: the host from which the peer has connected. */
  remoteHost: string | undefined
  /** The messaging layer's state for this peer. */
  client!: C
  ordinary: Lane<T> | undefined
  large: Lane<T> | undefined
  /** Another process has taken its last name, so the association ends with its connections. */
  isDisplaced = false
  /** The data plane has requested a control link. */
  wanted = false
  /** When the transport was last told that messages wait for this peer. */
  awaitedAtMs: number | undefined
  /** The relay monitor is tracking this peer. */
  isWatched = false
  /** The lanes are relayed through other members, so a lane without a socket will soon get one. */
  awaitsRelay = false
  /** Why the association ended. Once set, nothing is sent or received. */
  ended: AssociationEnd | undefined
  /** When the control link is next redialled. Undefined unless a dial has failed since the last link. */
  gatedUntilMs: number | undefined
  /** Set from a failed dial until the next connection. */
  dialFault: DialFault | undefined
  /** The one lane dial in flight. */
  opening: Lane<T> | undefined
  /** Reopen attempts since the last ack. Determines the backoff. */
  failures = 0
  /** The timer's total lag when the wait for a socket began. Infinite once the wait has been extended. */
  lagAtWaitStartMs = 0
  #linked = false
  #protocolVersion = 0
  #hasLinkFailed = false
  #lacksDescriptors = false
  #lookupFailure: string | undefined
  /** Created lazily, because most associations never need them. */
  private lazyRetry: Deadline | undefined
  private lazyUnreachableDeadline: Deadline | undefined

  constructor(
    uid: Uid,
    address: Address,
    private readonly onRetry: (association: Association<T, C>) => void,
    private readonly onUnreachableDeadline: (association: Association<T, C>) => void,
  ) {
    this.uid = uid
    this.address = address
  }

  /** The control link is up. */
  get linked(): boolean {
    return this.#linked
  }

  /** The `protocolVersion` of the latest control link. 0 until this association has had one. */
  get protocolVersion(): number {
    return this.#protocolVersion
  }

  /** The last control link failed, instead of being closed on purpose. */
  get hasLinkFailed(): boolean {
    return this.#hasLinkFailed
  }

  /** The last link or lane dial failed because this process ran out of file descriptors. */
  get lacksDescriptors(): boolean {
    return this.#lacksDescriptors
  }

  /** The error code, if the last dial failed along with the lookup of the peer's name. */
  get lookupFailure(): string | undefined {
    return this.#lookupFailure
  }

  /** The peer's incarnation is now known. `link` is its control link, if one is up. */
  onIdentified(
    uid: Uid,
    link: { readonly nodeId: string; readonly protocolVersion: number } | undefined,
  ): void {
    this.uid = uid
    this.#linked = link !== undefined
    this.#protocolVersion = link?.protocolVersion ?? 0
    if (link !== undefined) this.nodeId = link.nodeId
  }

  onLinkUp(nodeId: string, protocolVersion: number): void {
    this.nodeId = nodeId
    this.#linked = true
    this.#protocolVersion = protocolVersion
    this.gatedUntilMs = undefined
    this.dialFault = undefined
  }

  onLinkDown(reason: LinkDownReason): void {
    this.#linked = false
    this.#hasLinkFailed = reason !== 'goodbye' && reason !== 'disconnected'
    for (const lane of this.lanes()) lane.mayBeHalfOpen = true
  }

  /** The dial of the control link or of a lane has failed. */
  onDialFailed(reason: string, lookupFailure: string | undefined): void {
    this.#lacksDescriptors = reason === 'noDescriptors'
    this.#lookupFailure = lookupFailure
  }

  /** A socket for a lane has connected, so the causes of earlier failures are gone. */
  onLaneOpened(nodeId: string): void {
    this.nodeId = nodeId
    this.#lacksDescriptors = false
    this.#lookupFailure = undefined
    this.dialFault = undefined
  }

  /** The next lane dial. */
  get retry(): Deadline {
    this.lazyRetry ??= new Deadline(() => this.onRetry(this))
    return this.lazyRetry
  }

  /** The `unreachableTimeoutMs` deadline. Runs while work is pending and no lane is open. */
  get unreachableDeadline(): Deadline {
    this.lazyUnreachableDeadline ??= new Deadline(() => this.onUnreachableDeadline(this))
    return this.lazyUnreachableDeadline
  }

  get isRetrying(): boolean {
    return this.lazyRetry !== undefined && this.lazyRetry.index >= 0
  }

  get hasUnreachableDeadline(): boolean {
    return this.lazyUnreachableDeadline !== undefined && this.lazyUnreachableDeadline.index >= 0
  }

  laneOf(name: DataLane): Lane<T> | undefined {
    return name === 'ordinary' ? this.ordinary : this.large
  }

  /**
   * Whether `uid`, which answered at this address, replaces the peer. A peer that is still connected is
   * replaced only by a newer incarnation.
   */
  isReplacedBy(uid: Uid): boolean {
    if (this.uid === '' || this.uid === uid) return false
    return this.uid < uid || (!this.linked && !this.hasSocket)
  }

  /** Returns the lanes created so far. */
  lanes(): Lane<T>[] {
    const lanes: Lane<T>[] = []
    if (this.ordinary !== undefined) lanes.push(this.ordinary)
    if (this.large !== undefined) lanes.push(this.large)
    return lanes
  }

  /** The time of the last traffic, or -Infinity without lanes. */
  get usedAtMs(): number {
    const never = Number.NEGATIVE_INFINITY
    return Math.max(this.ordinary?.usedAtMs ?? never, this.large?.usedAtMs ?? never)
  }

  /** Changes whenever data arrives on a lane. */
  get arrivals(): number {
    return (this.ordinary?.arrivals ?? 0) + (this.large?.arrivals ?? 0)
  }

  /** Whether any lane has received the peer's `resume` on its current socket. */
  get hasSocket(): boolean {
    return this.ordinary?.isOpen === true || this.large?.isOpen === true
  }

  /** Whether any frame is queued or awaits its ack. */
  get hasUnacked(): boolean {
    return this.ordinary?.outbox.awaitsAck === true || this.large?.outbox.awaitsAck === true
  }

  /** Like `hasUnacked`, but ignores trailing probes. */
  get hasUnackedData(): boolean {
    return this.lanes().some(({ outbox, dataEnd }) => outbox.ackedPosition < dataEnd)
  }

  /**
   * Whether only probes are pending and this node has received data. Such an association must not time out:
   * without its receive position, the peer's next message would be lost.
   */
  get isOnlyProbed(): boolean {
    const lanes = this.lanes()
    return (
      this.hasUnacked &&
      !lanes.some(({ isWanted }) => isWanted) &&
      lanes.some(({ hasReceived }) => hasReceived)
    )
  }

  /** Whether any lane has unacknowledged frames or is held open by the messaging layer. */
  get hasWork(): boolean {
    return this.ordinary?.isNeeded === true || this.large?.isNeeded === true
  }
}

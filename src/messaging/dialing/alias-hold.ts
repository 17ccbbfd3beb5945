/**
 * Keeps messages in order across the names of one process. Only a dial shows where a new name leads. If that name may
 * be an alias of another peer, and both get messages of one topic, their calls wait here for the dial, in one queue.
 */
import { type Address, isDialable, sameAddress } from '../../base/address.js'
import { isLoopback } from '../../base/options/checks.js'
import { Deadline } from '../../base/time/deadlines.js'
import { DATA_OVERHEAD_BYTES, DataKind } from '../../wire/data-frame.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { CallHold } from '../peers/frame-writer.js'
import type { PeerLink } from '../peers/peer-link.js'
import { passOn, type Unsent } from '../peers/unsent.js'
import { DIAL_LIMITS } from './limits.js'

const IP_ADDRESS = /:|^[\d.]+$/

interface Held extends Omit<Unsent, 'pending'> {
  link: PeerLink
  /** Set once a request has left the table of its link. */
  pending?: Unsent['pending']
}

export class AliasHold implements CallHold<PeerLink> {
  /** The links whose first dial is in progress, each with the links that may lead to the same process. */
  private readonly unresolved = new Map<PeerLink, Set<PeerLink>>()
  /** A name delays others only once, because it may lead nowhere. */
  private readonly delayed = new WeakSet<PeerLink>()
  /** The links whose `hold` is set. */
  private readonly watched = new Set<PeerLink>()
  /** The links whose calls wait. */
  private readonly holding = new Set<PeerLink>()
  private held: Held[] = []
  private isMoving = false
  private readonly heldBytes = { ordinary: 0, large: 0 }
  private readonly timeout = new Deadline(() => this.release())

  constructor(private readonly endpoint: MessagingEndpoint) {}

  /** A call is about to use this link. */
  onCall(link: PeerLink): void {
    const { uid, address } = link.association
    if (uid !== '' || this.unresolved.has(link) || this.delayed.has(link)) return
    const isLocal = isLoopback(address.host)
    const aliases = new Set<PeerLink>()
    for (const { client, address: name, advertised } of this.endpoint.plane.associations()) {
      const isClaimed = advertised !== undefined && sameAddress(advertised, address)
      if (client === link || !(isClaimed || mayBeAliases(name, address, isLocal))) continue
      aliases.add(client)
      this.unresolved.get(client)?.add(link)
      this.watch(client)
    }
    this.unresolved.set(link, aliases)
    if (aliases.size > 0) this.watch(link)
  }

  takes(link: PeerLink, call: Omit<Unsent, 'pending'>): boolean {
    if (this.isMoving) return false
    if (!this.holding.has(link) && !(call.kind === DataKind.message && this.begin(link, call.topic)))
      return false
    const { options, plane, closeWatchers } = this.endpoint
    this.endpoint.checkLength(call.bytes.length)
    const size = call.bytes.length + DATA_OVERHEAD_BYTES
    const name = call.bytes.length > options.largeMessageBytes ? 'large' : 'ordinary'
    const bytesMax = name === 'large' ? options.largeOutboxBytesMax : options.outboxBytesMax
    const isFull = this.heldBytes[name] > 0 && this.heldBytes[name] + size > bytesMax
    if (call.kind !== DataKind.response && (isFull || this.held.length >= options.outboxMessagesMax))
      throw link.outboxFull(link.lane(name))
    if (this.held.length === 0) {
      plane.set(this.timeout, plane.nowMs() + DIAL_LIMITS.callBackMs)
      closeWatchers.add(this.release)
    }
    this.heldBytes[name] += size
    link.heldBytes += size
    this.held.push({ ...call, bytes: new Uint8Array(call.bytes), link })
    if (link.association.uid === '' && !link.association.hasWork) {
      // The link needs its dial all the same.
      link.lane('ordinary').appendNoOp()
      link.queued(link.lane('ordinary'))
    }
    return true
  }

  /** Runs `handOver`, which ends a link that had no process yet. Its held calls move to the successor too. */
  move(link: PeerLink, handOver: () => void, successor: () => PeerLink): void {
    const moved = this.held.filter((call) => call.link === link)
    for (const call of moved) this.takeRequest(call)
    // The calls in the link's own outbox are older than those held here.
    this.isMoving = true
    handOver()
    this.isMoving = false
    if (!this.holding.has(link)) return
    const next = successor()
    for (const call of moved) call.link = next
    next.heldBytes += link.heldBytes
    this.holding.add(next)
    this.watch(next)
  }

  /** Call it after the dialer has handled a transport event. */
  update(): void {
    for (const link of this.unresolved.keys()) {
      const { ended, uid, gatedUntilMs } = link.association
      if (ended !== undefined || uid !== '' || gatedUntilMs !== undefined) this.unresolved.delete(link)
    }
    if (this.watched.size === 0) return
    const links = this.holding.size > 0 ? this.holding : this.watched
    if (![...links].some((link) => this.unresolved.has(link))) this.release()
  }

  private watch(link: PeerLink): void {
    const { plane } = this.endpoint
    link.hold = this
    this.watched.add(link)
    if (this.timeout.index < 0) plane.set(this.timeout, plane.nowMs() + DIAL_LIMITS.callBackMs)
  }

  /** Whether the message could overtake one of its topic that waits for a dial. */
  private begin(link: PeerLink, topic: string): boolean {
    for (const [waiting, aliases] of this.unresolved) {
      const hasTopic = waiting.association.lanes().some((lane) => lane.knownTopic(topic) !== undefined)
      if (aliases.has(link) && (hasTopic || this.holding.has(waiting))) this.holding.add(waiting).add(link)
    }
    return this.holding.has(link)
  }

  private takeRequest(call: Held): void {
    if (call.kind === DataKind.request) call.pending ??= call.link.requests.take(call.correlation)
  }

  private readonly release = (): void => {
    const { held, endpoint } = this
    const links = [...this.holding]
    for (const link of links) this.delayed.add(link)
    this.held = []
    this.heldBytes.ordinary = this.heldBytes.large = 0
    this.holding.clear()
    endpoint.plane.clear(this.timeout)
    endpoint.closeWatchers.delete(this.release)
    for (const link of links) link.heldBytes = 0
    for (const link of this.watched) {
      link.hold = undefined
      this.unresolved.delete(link)
    }
    this.watched.clear()
    for (const call of held) this.takeRequest(call)
    for (const call of held) {
      const { link, kind, pending, correlation, topic, bytes } = call
      if (kind === DataKind.response) link.inbound.responses.answer(correlation, topic, bytes, false)
      else if (kind === DataKind.message || pending !== undefined) passOn([{ ...call, pending }], link)
    }
    for (const link of links) link.releaseIfLow()
  }
}

/** Two different IP addresses, or two unrelated DNS names, almost always lead to different machines. */
function mayBeAliases(one: Address, other: Address, isOtherLocal: boolean): boolean {
  if (one.port !== other.port || !isDialable(one)) return false
  const [a, b] = [one.host, other.host]
  if (isOtherLocal && isLoopback(a)) return true
  return IP_ADDRESS.test(a) !== IP_ADDRESS.test(b) || a.startsWith(`${b}.`) || b.startsWith(`${a}.`)
}

/**
 * Tells routers that a transport shuts down, as gossip does for a member. The messages travel on the
 * control link, as the byte `NOTICE_TAG` and a number:
 *
 * 1. A caller with a router sends `subscribe` on each new link to an instance, which answers `serving`. During
 *    its `setup`, it first answers `starting`.
 * 2. An instance that shuts down sends `leaving` to its subscribers.
 * 3. The caller stops choosing it, and sends `confirm` once the instance has acknowledged the earlier calls.
 *
 * The instance stays open until then. Otherwise a call in transit would fail as possibly handled.
 */
import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { Transport, TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { PeerLink } from '../peers/peer-link.js'

const NOTICE_TAG = 0x53
const NOTICE = { subscribe: 1, serving: 2, leaving: 3, confirm: 4, starting: 5 } as const

/** The reason with which a transport refuses requests and streams during its shutdown. */
export const SHUTTING_DOWN = 'it is shutting down'

export class ShutdownNotices {
  /** Called when a peer announces its shutdown. */
  onLeaving: ((uid: Uid) => void) | undefined
  /** Called when this node has confirmed that shutdown. */
  onConfirmed: ((uid: Uid) => void) | undefined
  /** Called when a peer has accepted a subscription, and so will not close without notice. */
  onServing: ((uid: Uid) => void) | undefined
  /** Called when a peer has accepted a subscription, but takes no calls until `onServing`. */
  onStarting: ((uid: Uid) => void) | undefined
  /** The linked subscribers that have not confirmed this node's shutdown. */
  readonly #subscribers = new Set<Uid>()
  /** The linked members and clients, which would take a notice for a malformed message of the cluster. */
  readonly #members = new Set<Uid>()
  /** The pending confirmations. */
  readonly #confirming = new Map<Uid, Deadline>()
  #state: 'starting' | 'serving' | 'leaving' = 'serving'

  constructor(
    private readonly plane: MessagingEndpoint['plane'],
    private readonly transport: Pick<Transport, 'send'>,
  ) {}

  get isConfirmed(): boolean {
    return this.#subscribers.size === 0
  }

  /** Asks a linked peer to announce its shutdown. The subscription ends with the link. False for a member. */
  subscribe(uid: Uid): boolean {
    if (this.#members.has(uid)) return false
    this.#send(uid, NOTICE.subscribe)
    return true
  }

  /** Keeps routers from choosing this node, until the returned function is called. */
  announceStart(): () => void {
    this.#state = 'starting'
    return () => {
      if (this.#state !== 'starting') return
      this.#state = 'serving'
      for (const uid of this.#subscribers) this.#send(uid, NOTICE.serving)
    }
  }

  /** Announces this node's shutdown to current and later subscribers. */
  announce(self: Uid): void {
    this.#state = 'leaving'
    this.onLeaving?.(self)
    for (const uid of this.#subscribers) this.#send(uid, NOTICE.leaving)
  }

  onTransportEvent(event: TransportEvent): void {
    if (event.type === 'linkUp' && event.hasSystemLanes === true) this.#members.add(event.peer.uid)
    else if (event.type === 'message' && event.bytes.length === 2 && event.bytes[0] === NOTICE_TAG)
      this.#onNotice(event.uid, event.bytes[1])
    else if (event.type === 'linkDown') {
      this.#subscribers.delete(event.uid)
      this.#members.delete(event.uid)
      this.#stopConfirming(event.uid)
    }
  }

  #onNotice(uid: Uid, notice: number | undefined): void {
    if (notice === NOTICE.subscribe) {
      this.#subscribers.add(uid)
      this.#send(uid, NOTICE[this.#state])
    } else if (notice === NOTICE.serving) this.onServing?.(uid)
    else if (notice === NOTICE.starting) this.onStarting?.(uid)
    else if (notice === NOTICE.confirm) this.#subscribers.delete(uid)
    else if (notice === NOTICE.leaving) {
      this.onLeaving?.(uid)
      this.#confirm(uid)
    }
  }

  #confirm(uid: Uid): void {
    if (this.#confirming.has(uid)) return
    const { plane } = this
    const link = plane.get(uid)?.client
    let hasArrived = link === undefined ? () => true : undefined
    const check = new Deadline(() => {
      // A large message has no position until all of it is in the outbox.
      if (link?.waitingBytes === 0) hasArrived ??= arrivalAt(link)
      if (hasArrived?.() !== true) return plane.set(check, plane.nowMs() + MESSAGING_LIMITS.drainPollMs)
      this.#confirming.delete(uid)
      this.#send(uid, NOTICE.confirm)
      this.onConfirmed?.(uid)
    })
    this.#confirming.set(uid, check)
    check.run()
  }

  #stopConfirming(uid: Uid): void {
    const check = this.#confirming.get(uid)
    if (check !== undefined) this.plane.clear(check)
    this.#confirming.delete(uid)
  }

  /** A notice that finds no link is not lost for good: the caller subscribes again on the next link. */
  #send(uid: Uid, notice: number): void {
    if (!this.plane.isClosing) this.transport.send(uid, Uint8Array.of(NOTICE_TAG, notice))
  }
}

/** Returns a predicate that becomes true once the peer has acknowledged everything queued so far. */
function arrivalAt({ association }: PeerLink): () => boolean {
  const marks = association.lanes().map(({ outbox, dataEnd }) => ({ outbox, dataEnd, epoch: outbox.epoch }))
  return () =>
    association.ended !== undefined ||
    marks.every(
      ({ outbox, dataEnd, epoch }) =>
        outbox.epoch !== epoch || !outbox.awaitsAck || outbox.ackedPosition >= dataEnd,
    )
}

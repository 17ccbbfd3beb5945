/**
 * Fans events out to subscribers. Each event is serialized once, and events are sent in batches. A subscriber
 * gets a snapshot and then each later event that matches its filter once, because it is added in the same
 * turn as the snapshot. One that reads too slowly is disconnected.
 */
import diagnostics from 'node:diagnostics_channel'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { eventJson } from '../../cluster/events/json.js'
import type { ErrorBoundary } from './error-boundary.js'
import type { Subscription } from './exchange.js'
import type { ManagementLimits } from './limits.js'

/** Close codes of RFC 6455. */
export const ENDED = { goingAway: 1001, policy: 1008, fault: 1011, tooSlow: 1013 } as const

const FAULT = 'internal server error: events may be missing; reconnect for a new snapshot'

/** A subscriber's connection, implemented by each HTTP server in `hosts/`. */
export interface Subscriber {
  readonly subscription: Subscription
  readonly medium: Medium
  /** Sends the snapshot, and starts delivering events. */
  begin(snapshot: string): void
  /** The number of bytes queued for the client. */
  backlogBytes(): number
  /** Sends a keep-alive. A WebSocket that has missed too many pings is terminated. */
  beat(): void
  /** Closes the connection with a reason. */
  end(code: number, reason: string): void
}

/** Subscribers with the same filter and format. */
export interface Audience {
  readonly subscription: Subscription
  readonly subscribers: ReadonlySet<Subscriber>
}

/** Broadcasts events in one format. */
export interface Medium {
  broadcast(audience: Audience, texts: readonly string[]): void
}

interface Group extends Audience {
  readonly medium: Medium
  readonly subscribers: Set<Subscriber>
}

export class SharedEventFeed {
  readonly #groups: Group[] = []
  /** Each subscriber's backlog limit, which includes the size of its snapshot. */
  readonly #backlogMax = new Map<Subscriber, number>()
  #pending: { readonly type: string; readonly text: string }[] = []
  #uid: string | undefined
  #timer: NodeJS.Timeout | undefined
  #heartbeat: NodeJS.Timeout | undefined
  #sentAtMs = Number.NEGATIVE_INFINITY
  #dismissedSlowCount = 0
  #sent = 0

  constructor(
    private readonly limits: ManagementLimits,
    private readonly boundary: ErrorBoundary,
  ) {}

  get size(): number {
    return this.#backlogMax.size
  }

  get isFull(): boolean {
    return this.size >= this.limits.subscribersMax
  }

  /** `uid` identifies the node, and `snapshot` is its current state as a stream item. */
  add(subscriber: Subscriber, uid: string, snapshot: string): void {
    // The snapshot already reflects pending events, so send them only to existing subscribers.
    this.#flush()
    if (this.size === 0) this.#startListening(uid)
    this.#groupOf(subscriber).subscribers.add(subscriber)
    this.#backlogMax.set(subscriber, this.limits.backlogBytesMax + Buffer.byteLength(snapshot))
    subscriber.begin(snapshot)
  }

  remove(subscriber: Subscriber): void {
    if (!this.#backlogMax.delete(subscriber)) return
    const group = this.#groupOf(subscriber)
    group.subscribers.delete(subscriber)
    if (group.subscribers.size === 0) this.#groups.splice(this.#groups.indexOf(group), 1)
    if (this.size === 0) this.#stopListening()
  }

  /** Flushes pending events and disconnects all subscribers. */
  end(reason: string): void {
    this.#flush()
    this.#dismiss(this.#backlogMax.keys(), ENDED.goingAway, reason)
  }

  counters(): Record<string, number> {
    return { eventsTold: this.#sent, subscribersCutOff: this.#dismissedSlowCount }
  }

  #dismiss(subscribers: Iterable<Subscriber>, code: number, reason: string): void {
    for (const subscriber of [...subscribers]) {
      this.remove(subscriber)
      this.boundary.contain(() => subscriber.end(code, reason))
    }
  }

  /** After an error, disconnects the subscribers that may have missed events. */
  #contain(concerned: Iterable<Subscriber>, run: () => void): void {
    this.boundary.contain(run, () => this.#dismiss(concerned, ENDED.fault, FAULT))
  }

  #groupOf({ medium, subscription }: Subscriber): Group {
    const { topic } = subscription
    const known = this.#groups.find((group) => group.medium === medium && group.subscription.topic === topic)
    if (known !== undefined) return known
    const group = { medium, subscription, subscribers: new Set<Subscriber>() }
    this.#groups.push(group)
    return group
  }

  #startListening(uid: string): void {
    this.#uid = uid
    diagnostics.subscribe(EVENT_CHANNEL, this.#onEvent)
    this.#heartbeat = setInterval(() => this.#beat(), this.limits.heartbeatMs).unref()
  }

  #stopListening(): void {
    diagnostics.unsubscribe(EVENT_CHANNEL, this.#onEvent)
    clearInterval(this.#heartbeat)
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#pending = []
  }

  readonly #onEvent = (message: unknown): void => {
    const { uid, event } = message as DiagnosticsMessage
    if (uid !== this.#uid) return
    // Follow the node to its next incarnation.
    if (event.type === 'rejoining') this.#uid = event.uid
    this.#contain(this.#backlogMax.keys(), () => {
      this.#pending.push({ type: event.type, text: eventJson(event) })
    })
    // The application may exit as soon as it gets this event.
    if (event.type === 'closed') this.#flush()
    if (this.#timer !== undefined || this.#pending.length === 0) return
    const waitMs = this.#sentAtMs + this.limits.tellIntervalMs - performance.now()
    this.#timer = setTimeout(() => this.#flush(), Math.max(0, waitMs)).unref()
  }

  #flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const items = this.#pending
    if (items.length === 0) return
    this.#pending = []
    this.#sentAtMs = performance.now()
    this.#sent += items.length
    // Iterate over a copy, because a failed write can remove a group.
    for (const group of [...this.#groups]) {
      const { types } = group.subscription
      const wanted = types === undefined ? items : items.filter(({ type }) => types.has(type))
      const texts = wanted.map(({ text }) => text)
      if (texts.length > 0) this.#contain(group.subscribers, () => group.medium.broadcast(group, texts))
    }
    this.#dismissSlow()
  }

  #dismissSlow(): void {
    const why = 'too slow: the event backlog is full; reconnect for a new snapshot'
    for (const [subscriber, max] of [...this.#backlogMax])
      this.#contain([subscriber], () => {
        if (subscriber.backlogBytes() <= max) return
        this.#dismissedSlowCount += 1
        this.#dismiss([subscriber], ENDED.tooSlow, why)
      })
  }

  #beat(): void {
    for (const subscriber of [...this.#backlogMax.keys()])
      this.#contain([subscriber], () => subscriber.beat())
  }
}

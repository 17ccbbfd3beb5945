/**
 * Events to many who follow them. Each event becomes text once, whoever listens; what happens within `tellIntervalMs` leaves
 * together. A subscriber gets a snapshot, then every event after it, none twice: both are taken in one turn, in which no event happens.
 */
import diagnostics from 'node:diagnostics_channel'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { eventJson } from '../../cluster/events/json.js'
import type { Subscription } from './exchange.js'
import type { ManagementLimits } from './limits.js'
import type { Mishaps } from './mishaps.js'

/** Close codes of RFC 6455. */
export const ENDED = { goingAway: 1001, policy: 1008, fault: 1011, tooSlow: 1013 } as const

const FAULT = 'the server has failed: events would have been lost; ask again for a new snapshot'

/** One who follows, as its host sees it. */
export interface Subscriber {
  readonly subscription: Subscription
  readonly medium: Medium
  /** Is told of everything from now on, after this item, which is for it alone. */
  begin(snapshot: string): void
  /** Bytes that it has yet to take. */
  backlogBytes(): number
  /** A sign of life; ends whoever has not answered the last ones, where there are answers. */
  beat(): void
  /** Says why, and nothing more. */
  end(code: number, reason: string): void
}

/** Those who want the same, in the same form. */
export interface Audience {
  readonly subscription: Subscription
  readonly subscribers: ReadonlySet<Subscriber>
}

/** How a host says the same to many: one for each form that a subscription can have. */
export interface Medium {
  tell(audience: Audience, texts: readonly string[]): void
}

interface Group extends Audience {
  readonly medium: Medium
  readonly subscribers: Set<Subscriber>
}

export class SharedEventFeed {
  readonly #limits: ManagementLimits
  readonly #mishaps: Mishaps
  readonly #groups: Group[] = []
  /** What each may have waiting: more for who got a large snapshot. */
  readonly #backlogMax = new Map<Subscriber, number>()
  #pending: { readonly type: string; readonly text: string }[] = []
  #uid: string | undefined
  #timer: NodeJS.Timeout | undefined
  #heartbeat: NodeJS.Timeout | undefined
  #toldAtMs = Number.NEGATIVE_INFINITY
  #cutOff = 0
  #told = 0

  constructor(limits: ManagementLimits, mishaps: Mishaps) {
    this.#mishaps = mishaps
    this.#limits = limits
  }

  get size(): number {
    return this.#backlogMax.size
  }

  get isFull(): boolean {
    return this.size >= this.#limits.subscribersMax
  }

  /** `uid` is that of the node whose events these are, `snapshot` its state now, as an item. */
  add(subscriber: Subscriber, uid: string, snapshot: string): void {
    // What happened before is in the snapshot: it goes to the others first.
    this.#flush()
    if (this.size === 0) this.#open(uid)
    this.#groupOf(subscriber).subscribers.add(subscriber)
    this.#backlogMax.set(subscriber, this.#limits.backlogBytesMax + Buffer.byteLength(snapshot))
    subscriber.begin(snapshot)
  }

  remove(subscriber: Subscriber): void {
    if (!this.#backlogMax.delete(subscriber)) return
    const group = this.#groupOf(subscriber)
    group.subscribers.delete(subscriber)
    if (group.subscribers.size === 0) this.#groups.splice(this.#groups.indexOf(group), 1)
    if (this.size === 0) this.#shut()
  }

  /** Tells what there still is, and ends them all. */
  end(reason: string): void {
    this.#flush()
    this.#dismiss(this.#backlogMax.keys(), ENDED.goingAway, reason)
  }

  counters(): Record<string, number> {
    return { eventsTold: this.#told, subscribersCutOff: this.#cutOff }
  }

  #dismiss(subscribers: Iterable<Subscriber>, code: number, reason: string): void {
    for (const subscriber of [...subscribers]) {
      this.remove(subscriber)
      this.#mishaps.contain(() => subscriber.end(code, reason))
    }
  }

  /** Whoever may have missed something by an error is told so. */
  #contain(concerned: Iterable<Subscriber>, run: () => void): void {
    this.#mishaps.contain(run, () => this.#dismiss(concerned, ENDED.fault, FAULT))
  }

  #groupOf({ medium, subscription }: Subscriber): Group {
    const { topic } = subscription
    const known = this.#groups.find((group) => group.medium === medium && group.subscription.topic === topic)
    if (known !== undefined) return known
    const group = { medium, subscription, subscribers: new Set<Subscriber>() }
    this.#groups.push(group)
    return group
  }

  #open(uid: string): void {
    this.#uid = uid
    diagnostics.subscribe(EVENT_CHANNEL, this.#note)
    this.#heartbeat = setInterval(() => this.#beat(), this.#limits.heartbeatMs).unref()
  }

  #shut(): void {
    diagnostics.unsubscribe(EVENT_CHANNEL, this.#note)
    clearInterval(this.#heartbeat)
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#pending = []
  }

  readonly #note = (message: unknown): void => {
    const { uid, event } = message as DiagnosticsMessage
    if (uid !== this.#uid) return
    // The same node goes on as another incarnation.
    if (event.type === 'rejoining') this.#uid = event.uid
    this.#contain(this.#backlogMax.keys(), () => {
      this.#pending.push({ type: event.type, text: eventJson(event) })
    })
    if (this.#timer !== undefined || this.#pending.length === 0) return
    const waitMs = this.#toldAtMs + this.#limits.tellIntervalMs - performance.now()
    this.#timer = setTimeout(() => this.#flush(), Math.max(0, waitMs)).unref()
  }

  #flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const items = this.#pending
    if (items.length === 0) return
    this.#pending = []
    this.#toldAtMs = performance.now()
    this.#told += items.length
    // Whoever is found to have gone meanwhile leaves its group.
    for (const group of [...this.#groups]) {
      const { types } = group.subscription
      const wanted = types === undefined ? items : items.filter(({ type }) => types.has(type))
      const texts = wanted.map(({ text }) => text)
      if (texts.length > 0) this.#contain(group.subscribers, () => group.medium.tell(group, texts))
    }
    this.#cutSlow()
  }

  #cutSlow(): void {
    const why = 'too slow: events would have been lost; ask again for a new snapshot'
    for (const [subscriber, max] of [...this.#backlogMax])
      this.#contain([subscriber], () => {
        if (subscriber.backlogBytes() <= max) return
        this.#cutOff += 1
        this.#dismiss([subscriber], ENDED.tooSlow, why)
      })
  }

  #beat(): void {
    for (const subscriber of [...this.#backlogMax.keys()])
      this.#contain([subscriber], () => subscriber.beat())
  }
}

/**
 * Models a SWIM member (Das, Gupta and Motivala, "SWIM: Scalable Weakly-consistent Infection-style Process
 * Group Membership Protocol", DSN 2002). Each period it probes one member in shuffled round-robin order
 * (4.3), directly and then through k relays (3.1). A suspect is declared dead unless it refutes with a higher
 * incarnation (4.2). The settings enable Lifeguard's three extensions.
 *
 * As in memberlist, and unlike in the paper, a member can also refute being declared dead.
 */
import { randomInteger } from '../../../../base/time/random.js'
import type { Timer } from '../../../../base/time/virtual-clock.js'
import type { Port, Process } from '../datagram-world.js'
import { type SwimSettings, suspicionMs } from './settings.js'

type Status = 'alive' | 'suspect' | 'dead'

interface Update {
  readonly subject: number
  readonly status: Status
  readonly incarnation: number
  /** The originator. A suspicion from a second originator is a confirmation. */
  readonly from: number
}

const NO_UPDATES: readonly Update[] = []
const NOT_QUEUED = -1

/**
 * SWIM's queue of membership updates to piggyback (section 4.1 of the paper). It keeps the latest update per
 * member and sends it `ceil(retransmit * log10(n + 1))` times, least-sent first.
 */
class UpdateQueue {
  /** Indexed by transmission count, then by subject. */
  private readonly bySendCount: readonly Map<number, Update>[]
  /** The transmission count of each subject's update. */
  private readonly sendCounts: Int8Array
  private count = 0

  constructor(
    retransmit: number,
    members: number,
    private readonly updatesMax: number,
  ) {
    this.bySendCount = Array.from(
      { length: Math.ceil(retransmit * Math.log10(members + 1)) },
      () => new Map(),
    )
    this.sendCounts = new Int8Array(members).fill(NOT_QUEUED)
  }

  get isEmpty(): boolean {
    return this.count === 0
  }

  /** Replaces any queued update about the same member. */
  add(update: Update): void {
    this.remove(update.subject)
    this.put(update, 0)
  }

  /** Returns the updates for the next message and counts their transmission. */
  take(): readonly Update[] {
    if (this.count === 0) return NO_UPDATES
    const taken: Update[] = []
    for (const updates of this.bySendCount) {
      for (const update of updates.values()) {
        if (taken.length === this.updatesMax) break
        taken.push(update)
      }
    }
    for (const update of taken) {
      const sent = this.sendCounts[update.subject]! + 1
      this.remove(update.subject)
      if (sent < this.bySendCount.length) this.put(update, sent)
    }
    return taken
  }

  private put(update: Update, sent: number): void {
    this.bySendCount[sent]!.set(update.subject, update)
    this.sendCounts[update.subject] = sent
    this.count += 1
  }

  private remove(subject: number): void {
    const sent = this.sendCounts[subject]!
    if (sent === NOT_QUEUED) return
    this.bySendCount[sent]!.delete(subject)
    this.sendCounts[subject] = NOT_QUEUED
    this.count -= 1
  }
}

export type SwimMessage =
  /** `number` identifies the probe. `pingFor` requests an indirect probe, and `noAnswer` is a nack. */
  | {
      readonly kind: 'ping' | 'answer' | 'noAnswer'
      readonly number: number
      readonly updates: readonly Update[]
    }
  | {
      readonly kind: 'pingFor'
      readonly number: number
      readonly target: number
      readonly updates: readonly Update[]
    }
  | { readonly kind: 'gossip'; readonly updates: readonly Update[] }

/** Sizes measured in the paper: 15 B per message and 20 B per update. */
const MESSAGE_BYTES = 15
const UPDATE_BYTES = 20
/** A relay sends a nack after this share of the probe timeout. */
const NACK_AFTER_SHARE = 0.8

interface Probe {
  readonly target: number
  readonly number: number
  answered: boolean
  /** Relays that have not sent a nack. */
  silentRelays: number
  relaysAsked: number
}

interface Suspicion {
  readonly sinceMs: number
  readonly confirmedBy: Set<number>
  timer: Timer
}

export class SwimNode implements Process<SwimMessage> {
  private readonly statuses: Status[]
  private readonly incarnations: Int32Array
  private readonly suspicions = new Map<number, Suspicion>()
  private readonly updates: UpdateQueue
  private readonly order: number[]
  private next = 0
  private probe: Probe | undefined
  private lastNumber = 0
  /** The requester of each pending indirect probe. */
  private readonly relayed = new Map<number, { readonly asker: number; readonly number: number }>()
  /** Lifeguard's local health score; 0 is healthy. */
  private health = 0

  constructor(
    private readonly port: Port<SwimMessage>,
    private readonly settings: SwimSettings,
  ) {
    this.statuses = new Array(port.size).fill('alive')
    this.incarnations = new Int32Array(port.size)
    this.updates = new UpdateQueue(settings.retransmit, port.size, settings.updatesMax)
    this.order = Array.from({ length: port.size }, (_, node) => node).filter((node) => node !== port.self)
    this.shuffle()
  }

  start(): void {
    const { port, settings } = this
    port.after(port.random() * settings.periodMs, () => this.period())
    port.after(port.random() * settings.gossip.everyMs, () => this.gossip())
  }

  receive(from: number, message: SwimMessage): void {
    for (const update of message.updates) this.learn(update)
    switch (message.kind) {
      case 'ping':
        return this.send(from, {
          kind: 'answer',
          number: message.number,
          updates: this.updatesFor(from, false),
        })
      case 'pingFor':
        return this.pingFor(from, message.number, message.target)
      case 'answer':
        return this.onAnswer(message.number)
      case 'noAnswer':
        if (this.probe?.number === message.number) this.probe.silentRelays -= 1
    }
  }

  subjects(): readonly number[] {
    return this.order
  }

  /**
   * Starts a period. As in memberlist, its deadline is set before sending, so a blocked sender can miss it.
   */
  private period(): void {
    const { port, settings } = this
    const factor = this.health + 1
    const endsMs = port.nowMs() + settings.periodMs * factor
    const target = this.pickNext()
    port.whenFree(() => {
      if (target !== undefined)
        this.probeDirectly(target, settings.answerWithinMs * (settings.stretchesAnswer ? factor : 1))
      port.after(endsMs - port.nowMs(), () => {
        this.endPeriod()
        this.period()
      })
    })
  }

  private probeDirectly(target: number, answerWithinMs: number): void {
    const probe = { target, number: ++this.lastNumber, answered: false, silentRelays: 0, relaysAsked: 0 }
    this.probe = probe
    this.send(target, {
      kind: 'ping',
      number: probe.number,
      updates: this.updatesFor(target, this.settings.notifiesSuspects),
    })
    this.port.after(answerWithinMs, () => this.probeIndirectly(probe))
  }

  private probeIndirectly(probe: Probe): void {
    if (probe.answered || this.probe !== probe) return
    const { number, target } = probe
    for (const relay of this.pickOthers(this.settings.relays, target)) {
      probe.relaysAsked += 1
      probe.silentRelays += 1
      this.send(relay, { kind: 'pingFor', number, target, updates: this.updates.take() })
    }
  }

  /** Ends the period and suspects the target if it has not replied. */
  private endPeriod(): void {
    const { probe, settings } = this
    if (probe === undefined) return
    this.probe = undefined
    if (probe.answered) return this.adjustHealth(-1)
    const probePenalty = settings.countsOnlySilentRelays && probe.relaysAsked > 0 ? 0 : 1
    this.adjustHealth(probePenalty + probe.silentRelays)
    const incarnation = this.incarnations[probe.target]!
    this.port.suspects(probe.target, true)
    this.learn({ subject: probe.target, status: 'suspect', incarnation, from: this.port.self })
  }

  private pingFor(asker: number, number: number, target: number): void {
    const relayProbeNumber = ++this.lastNumber
    this.relayed.set(relayProbeNumber, { asker, number })
    this.send(target, {
      kind: 'ping',
      number: relayProbeNumber,
      updates: this.updatesFor(target, this.settings.notifiesSuspects),
    })
    this.port.after(this.settings.answerWithinMs * NACK_AFTER_SHARE, () => {
      if (this.relayed.delete(relayProbeNumber) && this.settings.healthMax > 0)
        this.send(asker, { kind: 'noAnswer', number, updates: NO_UPDATES })
    })
  }

  private onAnswer(number: number): void {
    const relayed = this.relayed.get(number)
    if (relayed !== undefined) {
      this.relayed.delete(number)
      this.send(relayed.asker, { kind: 'answer', number: relayed.number, updates: this.updates.take() })
    } else if (this.probe?.number === number) {
      this.probe.answered = true
      this.port.suspects(this.probe.target, false)
    }
  }

  // --- membership state

  private learn(update: Update): void {
    const { subject, status, incarnation } = update
    if (subject === this.port.self) return this.refute(update)
    const knownIncarnation = this.incarnations[subject]!
    const current = this.statuses[subject]!
    if (status === 'alive') {
      if (incarnation > knownIncarnation) this.accept(update)
    } else if (incarnation < knownIncarnation || current === 'dead') {
      return
    } else if (status === 'suspect' && current === 'suspect' && incarnation === knownIncarnation) {
      this.confirm(update)
    } else {
      this.accept(update)
    }
  }

  private accept(update: Update): void {
    const { subject, status, incarnation } = update
    this.statuses[subject] = status
    this.incarnations[subject] = incarnation
    this.updates.add(update)
    this.suspicions.get(subject)?.timer.cancel()
    this.suspicions.delete(subject)
    if (status === 'suspect') this.startSuspicion(update)
    if (status === 'alive') this.port.suspects(subject, false)
    this.port.misses(subject, status === 'dead')
  }

  private startSuspicion({ subject, from }: Update): void {
    const sinceMs = this.port.nowMs()
    const lastsMs = suspicionMs(this.settings, this.port.size, 0)
    const timer = this.port.after(lastsMs, () => this.declareDead(subject))
    this.suspicions.set(subject, { sinceMs, confirmedBy: new Set([from]), timer })
  }

  /** Shortens the suspicion timeout on an independent confirmation. */
  private confirm(update: Update): void {
    const suspicion = this.suspicions.get(update.subject)
    const { confirmations } = this.settings
    if (suspicion === undefined || suspicion.confirmedBy.has(update.from)) return
    if (suspicion.confirmedBy.size > confirmations) return
    suspicion.confirmedBy.add(update.from)
    this.updates.add(update)
    const lastsMs = suspicionMs(this.settings, this.port.size, suspicion.confirmedBy.size - 1)
    suspicion.timer.cancel()
    suspicion.timer = this.port.after(suspicion.sinceMs + lastsMs - this.port.nowMs(), () =>
      this.declareDead(update.subject),
    )
  }

  private declareDead(subject: number): void {
    this.accept({ subject, status: 'dead', incarnation: this.incarnations[subject]!, from: this.port.self })
  }

  /** Refutes a suspicion of this member by raising its incarnation. */
  private refute({ status, incarnation }: Update): void {
    const { self } = this.port
    if (status === 'alive' || incarnation < this.incarnations[self]!) return
    this.incarnations[self] = incarnation + 1
    this.adjustHealth(1)
    this.updates.add({ subject: self, status: 'alive', incarnation: incarnation + 1, from: self })
  }

  private adjustHealth(change: number): void {
    this.health = Math.min(Math.max(0, this.health + change), this.settings.healthMax)
  }

  // --- messages

  /**
   * Returns the updates to piggyback, plus the receiver's own status if it is dead or (with `suspicions`)
   * suspect.
   */
  private updatesFor(to: number, suspicions: boolean): readonly Update[] {
    const updates = this.updates.take()
    const status = this.statuses[to]!
    const includesStatus = status === 'dead' || (status === 'suspect' && suspicions)
    if (!includesStatus || updates.some(({ subject }) => subject === to)) return updates
    return [...updates, { subject: to, status, incarnation: this.incarnations[to]!, from: this.port.self }]
  }

  private send(to: number, message: SwimMessage): void {
    this.port.send(to, message, MESSAGE_BYTES + UPDATE_BYTES * message.updates.length)
  }

  private gossip(): void {
    const { everyMs, to } = this.settings.gossip
    if (!this.updates.isEmpty)
      for (const other of this.pickOthers(to, this.port.self))
        this.send(other, { kind: 'gossip', updates: this.updates.take() })
    this.port.after(everyMs, () => this.gossip())
  }

  // --- target selection

  private pickNext(): number | undefined {
    for (let tried = 0; tried < this.order.length; tried++) {
      if (this.next === this.order.length) this.shuffle()
      const target = this.order[this.next++]!
      if (this.statuses[target] !== 'dead') return target
    }
    return undefined
  }

  private shuffle(): void {
    const { order, port } = this
    for (let last = order.length - 1; last > 0; last--) {
      const other = randomInteger(port.random, 0, last)
      const moved = order[last]!
      order[last] = order[other]!
      order[other] = moved
    }
    this.next = 0
  }

  /** Picks up to `count` random members that are not dead, excluding this one and `except`. */
  private pickOthers(count: number, except: number): number[] {
    const others = this.order.filter((node) => node !== except && this.statuses[node] !== 'dead')
    const picked: number[] = []
    while (picked.length < count && others.length > 0)
      picked.push(...others.splice(randomInteger(this.port.random, 0, others.length - 1), 1))
    return picked
  }
}

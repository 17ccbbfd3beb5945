/**
 * Models an Akka or Pekko member with default settings, following "Failure Detector", "Gossip" and "Split
 * Brain Resolver" in the reference documentation.
 *
 * Every second, a member probes its 9 successors on a ring, evaluates phi (threshold 8, pause 3 s), and
 * gossips, preferably with a member that has not seen its view. It gossips three times as often until half of
 * the members have seen that view. One observer suffices to mark a member unreachable. When the unreachable
 * set has been stable for 20 s, the first reachable member removes it, if it is a minority and `removes` is
 * set. Waiting for convergence, joining and down-all-when-unstable are not modelled.
 */

import { randomInteger } from '../../../../base/time/random.js'
import { PhiAkkaDetector, type PhiAkkaOptions } from '../../../../transport/detectors/phi-akka.js'
import type { Port, Process } from '../datagram-world.js'
import { ringOf } from '../rings.js'

export interface AkkaSettings {
  readonly intervalMs: number
  /** Whether unreachable members are removed in the end. */
  readonly removes: boolean
  /** `gossip-interval` and `unreachable-nodes-reaper-interval`. Default: 1000. */
  readonly tickMs?: number | undefined
  /** Overrides of Akka's defaults. */
  readonly phi?: Partial<PhiAkkaOptions>
}

/** One observer's immutable reachability record. */
interface ReachabilityRecord {
  readonly version: number
  readonly unreachable: readonly number[]
}

/** Immutable, so that members with equal views can share one object. */
interface View {
  readonly rows: readonly ReachabilityRecord[]
  readonly removed: readonly number[]
}

interface Gossip {
  readonly kind: 'gossip'
  readonly view: View
  readonly seen: ReadonlySet<number>
  readonly wantsAnswer: boolean
}

export type AkkaMessage = { readonly kind: 'beat' | 'answer' } | Gossip

const MONITORED = 9
const PHI = { phiThreshold: 8, acceptablePauseMs: 3000, minStdDeviationMs: 100, windowSize: 1000 }
const TICK_MS = 1000
/** `gossip-different-view-probability`. */
const UNSEEN_PROBABILITY = 0.8
const STABLE_AFTER_MS = 20_000

/** Estimated sizes of a heartbeat, and of each member's version and status in gossip. */
const BEAT_BYTES = 60
const VERSION_BYTES = 8
const MEMBER_BYTES = 40

export class AkkaNode implements Process<AkkaMessage> {
  private readonly detectors = new Map<number, PhiAkkaDetector>()
  private readonly reportedMissing: Uint8Array
  private readonly tickMs: number
  private view: View
  /** The members that are known to have this view. */
  private seen: ReadonlySet<number>
  private stableSinceMs = 0

  constructor(
    private readonly port: Port<AkkaMessage>,
    private readonly settings: AkkaSettings,
  ) {
    this.tickMs = settings.tickMs ?? TICK_MS
    const allNodes = Array.from({ length: port.size }, (_, node) => node)
    for (const subject of subjectsOf(port.size, port.self))
      this.detectors.set(
        subject,
        new PhiAkkaDetector({ ...PHI, ...settings.phi, expectedIntervalMs: settings.intervalMs }),
      )
    this.view = { rows: allNodes.map(() => ({ version: 0, unreachable: [] })), removed: [] }
    this.seen = new Set(allNodes)
    this.reportedMissing = new Uint8Array(port.size)
  }

  start(): void {
    const { port, settings } = this
    for (const detector of this.detectors.values()) detector.heartbeat(port.nowMs())
    this.repeat(settings.intervalMs, () => this.beat())
    this.repeat(this.tickMs, () => this.reap())
    this.repeat(this.tickMs, () => this.gossipRound())
  }

  receive(from: number, message: AkkaMessage): void {
    // Inform a removed member of its removal, so that it stops.
    if (this.view.removed.includes(from)) return this.sendView(from, false)
    switch (message.kind) {
      case 'beat':
        return this.port.send(from, { kind: 'answer' }, BEAT_BYTES)
      case 'answer':
        return this.onAnswer(from)
      case 'gossip':
        if (this.view.rows[this.port.self]!.unreachable.includes(from)) return
        this.merge(message)
        if (message.wantsAnswer && (message.view !== this.view || message.seen.size < this.seen.size))
          this.sendView(from, false)
    }
  }

  subjects(): readonly number[] {
    return [...this.detectors.keys()]
  }

  private repeat(everyMs: number, run: () => void): void {
    const turn = (): void => {
      if (this.view.removed.includes(this.port.self)) return
      run()
      this.port.after(everyMs, turn)
    }
    this.port.after(this.port.random() * everyMs, turn)
  }

  private beat(): void {
    for (const subject of this.detectors.keys())
      if (!this.view.removed.includes(subject)) this.port.send(subject, { kind: 'beat' }, BEAT_BYTES)
  }

  private onAnswer(from: number): void {
    const nowMs = this.port.nowMs()
    const detector = this.detectors.get(from)
    // The interval that ends a suspicion is not learned.
    detector?.heartbeat(nowMs, 0, 0, !detector.suspects(nowMs))
  }

  /** Akka's "unreachable nodes reaper": evaluates the detectors and updates this node's own record. */
  private reap(): void {
    const nowMs = this.port.nowMs()
    const { self } = this.port
    const unreachable = [...this.detectors]
      .filter(([, detector]) => detector.suspects(nowMs))
      .map(([node]) => node)
    for (const subject of this.detectors.keys()) this.port.suspects(subject, unreachable.includes(subject))
    const { version, unreachable: known } = this.view.rows[self]!
    if (unreachable.join() !== known.join())
      this.adoptView({ ...this.view, rows: this.view.rows.with(self, { version: version + 1, unreachable }) })
    this.removeUnreachableIfStable()
  }

  private gossipRound(): void {
    const isSeenByMinority = () =>
      this.seen.size < Math.floor((this.port.size - this.view.removed.length) / 2)
    this.gossip()
    if (!isSeenByMinority()) return
    for (const third of [1, 2])
      this.port.after((third * this.tickMs) / 3, () => {
        if (isSeenByMinority()) this.gossip()
      })
  }

  private gossip(): void {
    const { port, view } = this
    const absent = new Set([port.self, ...view.removed, ...view.rows[port.self]!.unreachable])
    const others = view.rows.map((_, node) => node).filter((node) => !absent.has(node))
    const unseen = others.filter((node) => !this.seen.has(node))
    const targets = unseen.length > 0 && port.random() < UNSEEN_PROBABILITY ? unseen : others
    if (targets.length > 0) this.sendView(targets[randomInteger(port.random, 0, targets.length - 1)]!, true)
  }

  /** Sends the view. Until the first reachability change, only the versions count as traffic. */
  private sendView(to: number, wantsAnswer: boolean): void {
    const isQuiet = this.view.rows.every(({ version }) => version === 0)
    const bytes = this.port.size * (isQuiet ? VERSION_BYTES : VERSION_BYTES + MEMBER_BYTES)
    this.port.send(to, { kind: 'gossip', view: this.view, seen: this.seen, wantsAnswer }, bytes)
  }

  private merge({ view: other, seen }: Gossip): void {
    if (isSame(other, this.view)) {
      this.view = other
      if (this.seen.size < this.port.size) this.seen = new Set([...this.seen, ...seen])
      return
    }
    const { rows, removed } = this.view
    const merged = {
      rows: rows.map((row, node) => (other.rows[node]!.version > row.version ? other.rows[node]! : row)),
      removed: [...new Set([...removed, ...other.removed])].sort((a, b) => a - b),
    }
    if (isSame(merged, other)) this.adoptView(other, seen)
    else if (!isSame(merged, this.view)) this.adoptView(merged)
  }

  private adoptView(view: View, seen: Iterable<number> = []): void {
    const before = this.unreachable()
    this.view = view
    this.seen = new Set(seen).add(this.port.self)
    const after = this.unreachable()
    if (before.join() !== after.join()) this.stableSinceMs = this.port.nowMs()
    const missed = new Set(this.settings.removes ? view.removed : after)
    for (let node = 0; node < this.port.size; node++) {
      if (missed.has(node) !== (this.reportedMissing[node] === 1)) this.port.misses(node, missed.has(node))
      this.reportedMissing[node] = missed.has(node) ? 1 : 0
    }
  }

  /** Returns the members that any remaining member considers unreachable. */
  private unreachable(): number[] {
    const { rows, removed } = this.view
    const suspected = rows.flatMap((row, observer) => (removed.includes(observer) ? [] : row.unreachable))
    return [...new Set(suspected)].filter((node) => !removed.includes(node)).sort((a, b) => a - b)
  }

  private removeUnreachableIfStable(): void {
    const { port, settings, view } = this
    if (!settings.removes || port.nowMs() - this.stableSinceMs < STABLE_AFTER_MS) return
    const unreachable = this.unreachable()
    if (unreachable.length === 0 || unreachable.length * 2 >= port.size - view.removed.length) return
    const first = view.rows.findIndex(
      (_, node) => !unreachable.includes(node) && !view.removed.includes(node),
    )
    if (first === port.self)
      this.adoptView({ ...view, removed: [...view.removed, ...unreachable].sort((a, b) => a - b) })
  }
}

/** Returns the observer's successors on the ring. */
function subjectsOf(size: number, observer: number): number[] {
  const ring = ringOf(
    Array.from({ length: size }, (_, node) => node),
    0,
  )
  const place = ring.indexOf(observer)
  return Array.from({ length: Math.min(MONITORED, size - 1) }, (_, step) => ring[(place + step + 1) % size]!)
}

function isSame(a: View, b: View): boolean {
  return (
    a.removed.join() === b.removed.join() &&
    a.rows.every(({ version }, node) => version === b.rows[node]!.version)
  )
}

/**
 * Models a Rapid member with K = 10, H = 9 and L = 3 (Suresh, Malkhi, Gopalan, Carreiro and Lokhandwala,
 * "Stable and Consistent Membership at Scale with Rapid", USENIX ATC 2018). A member raises an irrevocable
 * alert when 4 of its last 10 probes of a subject fail (section 6). It broadcasts alerts in batches of 100
 * ms, and reinforces alerts about undecided subjects (4.2).
 *
 * Consensus is simplified. Three quarters of identical votes decide, as in Fast Paxos (4.3). Otherwise the
 * lowest-numbered voter picks the most common proposal, without classic Paxos rounds. Removed members do not
 * rejoin.
 */
import type { Port, Process } from '../datagram-world.js'
import { type Configuration, OBSERVERS } from './configuration.js'

/** `view` is the number of the sender's configuration. A `cut` is a set of members to remove together. */
export type RapidMessage =
  | { readonly kind: 'probe' | 'answer'; readonly view: number }
  | { readonly kind: 'alerts'; readonly view: number; readonly subjects: readonly number[] }
  | { readonly kind: 'vote'; readonly view: number; readonly cut: readonly number[] }
  | { readonly kind: 'decision'; readonly view: number; readonly next: Configuration }

const PROBES = 10
const FAILED_MAX = 4
const BATCH_MS = 100
/** After a subject has been undecided for this long, all its observers raise an alert. */
const REINFORCE_AFTER_MS = 10_000
/** How long to wait for the votes of three quarters. */
const RECOVER_AFTER_MS = 1000

/** Estimated sizes of a probe, alert or vote entry, and of the message frame. */
const ENTRY_BYTES = 20
const FRAME_BYTES = 20

/** Probe history of one subject. */
interface Watch {
  probes: number
  /** The numbers of the failed probes that still count. */
  failures: number[]
  answered: boolean
  hasAlerted: boolean
}

export class RapidNode implements Process<RapidMessage> {
  private configuration: Configuration
  private cutDetector: CutDetector
  private watches = new Map<number, Watch>()
  private unsentAlerts: number[] = []
  private voters = new Set<number>()
  /** Vote counts, keyed by the comma-separated members of the proposal. */
  private votesByProposal = new Map<string, number>()
  private undecidedSinceMs: number | undefined

  constructor(
    private readonly port: Port<RapidMessage>,
    private readonly intervalMs: number,
    first: Configuration,
    /** Overrides the failed probes needed for an alert, the number of recent probes that count, and L. */
    private readonly tuning: {
      readonly failedMax?: number
      readonly probes?: number
      readonly low?: number
    } = {},
  ) {
    this.configuration = first
    this.cutDetector = new CutDetector(first, tuning.low)
    this.watchSubjects()
  }

  start(): void {
    this.port.after(this.port.random() * this.intervalMs, () => this.tick())
  }

  receive(from: number, message: RapidMessage): void {
    const { number } = this.configuration
    if (message.kind === 'probe') {
      this.send(from, { kind: 'answer', view: number }, 1)
    } else if (message.kind === 'answer') {
      const watch = this.watches.get(from)
      if (watch !== undefined) watch.answered = true
    }
    // Send the current configuration to an outdated sender. This also informs removed members.
    if (message.view < number) this.sendView(from)
    if (message.view !== number) {
      if (message.kind === 'decision' && message.next.number > number) this.installConfiguration(message.next)
      return
    }
    if (message.kind === 'alerts') this.onAlerts(from, message.subjects)
    else if (message.kind === 'vote') this.onVote(from, message.cut)
    else if (message.kind === 'decision') this.installConfiguration(message.next)
  }

  subjects(): readonly number[] {
    return this.configuration.subjectsOf(this.port.self)
  }

  private get isMember(): boolean {
    return this.configuration.has(this.port.self)
  }

  // --- edges

  private tick(): void {
    if (!this.isMember) return
    const { failedMax = FAILED_MAX, probes = PROBES } = this.tuning
    for (const [subject, watch] of this.watches) {
      watch.probes += 1
      if (!watch.answered && !watch.hasAlerted) {
        watch.failures = [...watch.failures, watch.probes].filter((probe) => probe > watch.probes - probes)
        if (watch.failures.length >= failedMax) this.alert(subject)
      }
      watch.answered = false
      this.send(subject, { kind: 'probe', view: this.configuration.number }, 1)
    }
    this.reinforce()
    this.port.after(this.intervalMs, () => this.tick())
  }

  private alert(subject: number): void {
    this.watches.get(subject)!.hasAlerted = true
    this.port.suspects(subject, true)
    if (this.unsentAlerts.length === 0) this.port.after(BATCH_MS, () => this.sendAlerts())
    this.unsentAlerts.push(subject)
  }

  private sendAlerts(): void {
    const subjects = this.unsentAlerts
    this.unsentAlerts = []
    if (subjects.length === 0) return
    this.broadcast({ kind: 'alerts', view: this.configuration.number, subjects }, subjects.length)
    this.onAlerts(this.port.self, subjects)
  }

  private onAlerts(observer: number, subjects: readonly number[]): void {
    for (const subject of subjects) this.cutDetector.alert(subject, observer)
    const cut = this.cutDetector.cut()
    const { number } = this.configuration
    if (cut.length === 0 || this.voters.has(this.port.self)) return
    this.broadcast({ kind: 'vote', view: number, cut }, cut.length)
    this.port.after(RECOVER_AFTER_MS, () => this.recover(number))
    this.onVote(this.port.self, cut)
  }

  private reinforce(): void {
    const undecided = this.cutDetector.undecided()
    if (undecided.length === 0) this.undecidedSinceMs = undefined
    else this.undecidedSinceMs ??= this.port.nowMs()
    if (this.port.nowMs() - (this.undecidedSinceMs ?? this.port.nowMs()) < REINFORCE_AFTER_MS) return
    for (const subject of undecided) if (this.watches.get(subject)?.hasAlerted === false) this.alert(subject)
  }

  // --- views

  private onVote(from: number, cut: readonly number[]): void {
    this.voters.add(from)
    const identicalVotes = (this.votesByProposal.get(cut.join()) ?? 0) + 1
    this.votesByProposal.set(cut.join(), identicalVotes)
    if (identicalVotes * 4 >= this.configuration.members.length * 3)
      this.installConfiguration(this.configuration.without(cut))
  }

  /** Fallback: given a majority of votes, the lowest-numbered voter picks the most common proposal. */
  private recover(number: number): void {
    const { configuration, port, voters } = this
    if (configuration.number !== number) return
    port.after(RECOVER_AFTER_MS, () => this.recover(number))
    if (voters.size * 2 <= configuration.members.length || Math.min(...voters) !== port.self) return
    const [topProposal] = [...this.votesByProposal].sort(([a, m], [b, n]) => n - m || a.localeCompare(b))[0]!
    const next = configuration.without(topProposal.split(',').map(Number))
    this.broadcast({ kind: 'decision', view: number, next }, next.members.length)
    this.installConfiguration(next)
  }

  private installConfiguration(next: Configuration): void {
    const { port, configuration } = this
    for (const member of configuration.members) if (!next.has(member)) port.misses(member, true)
    for (const subject of this.watches.keys()) if (next.has(subject)) port.suspects(subject, false)
    this.configuration = next
    this.cutDetector = new CutDetector(next, this.tuning.low)
    this.unsentAlerts = []
    this.voters = new Set()
    this.votesByProposal = new Map()
    this.undecidedSinceMs = undefined
    this.watchSubjects()
  }

  private watchSubjects(): void {
    const subjects = new Set(this.configuration.subjectsOf(this.port.self))
    this.watches = new Map(
      [...subjects].map((subject) => [
        subject,
        { probes: 0, failures: [], answered: true, hasAlerted: false },
      ]),
    )
  }

  private sendView(to: number): void {
    const next = this.configuration
    this.send(to, { kind: 'decision', view: next.number, next }, next.members.length)
  }

  private broadcast(message: RapidMessage, entries: number): void {
    for (const member of this.configuration.members)
      if (member !== this.port.self) this.send(member, message, entries)
  }

  private send(to: number, message: RapidMessage, entries: number): void {
    this.port.send(to, message, FRAME_BYTES + ENTRY_BYTES * entries)
  }
}

/** The watermarks H and L. */
const HIGH = 9
const LOW = 3

/**
 * Rapid's multi-process cut detection (section 4.2). It delays a proposal while any member has at least L but
 * fewer than H alerts, so that members that fail together are removed together. In Rapid, a cut is the set of
 * members that one view change removes.
 */
export class CutDetector {
  /** The observers that have raised an alert about each subject in this configuration. */
  private readonly alertsBySubject = new Map<number, Set<number>>()

  constructor(
    private readonly configuration: Configuration,
    private readonly low = LOW,
  ) {}

  alert(subject: number, observer: number): void {
    const known = this.alertsBySubject.get(subject)
    if (known === undefined) this.alertsBySubject.set(subject, new Set([observer]))
    else known.add(observer)
  }

  /** Returns the members with at least L but fewer than H alerts. */
  undecided(): number[] {
    return this.withAlerts(this.low, HIGH - 1)
  }

  /** Returns the members to remove together, or none while any member is undecided. */
  cut(): number[] {
    this.addImplicitAlerts()
    if (this.undecided().length > 0) return []
    return this.withAlerts(HIGH, OBSERVERS).sort((a, b) => a - b)
  }

  /** Adds implicit alerts between suspects, because a failed observer cannot send its own. */
  private addImplicitAlerts(): void {
    const suspects = new Set(this.withAlerts(this.low, OBSERVERS))
    if (suspects.size < 2) return
    for (const subject of suspects)
      for (const observer of this.configuration.observersOf(subject))
        if (suspects.has(observer)) this.alert(subject, observer)
  }

  private withAlerts(least: number, most: number): number[] {
    return [...this.alertsBySubject]
      .filter(([, { size }]) => size >= least && size <= most)
      .map(([subject]) => subject)
  }
}

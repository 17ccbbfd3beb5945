/**
 * Tracks the discovered contact points: the latest answer of each, and when to probe it next. An answer is
 * valid until the next one is overdue or a probe fails. Does no I/O.
 */
import { type Address, formatAddress, type Uid } from '../../base/address.js'
import { backoffMs } from '../../base/time/delays.js'
import type { ContactAnswer } from './contact.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

export interface ContactPoint {
  readonly address: Address
  /** Undefined before the first probe, and after a failed one. */
  answer: ContactAnswer | undefined
  freshUntilMs: number
  askedMs: number
  /** A probe is in flight. */
  isAsked: boolean
  /** The connection is kept open for the next probe. */
  isOpen: boolean
  dueMs: number
  /** The probe may be sent this much earlier, together with others. */
  slackMs: number
  /** Consecutive failed probes, and the reason for the latest. */
  failures: number
  fault: string
  /**
   * The latest probe failed over a token or a certificate. `foundAloneAfterMs` does not pass over such a
   * contact point (F4 in docs/internals/rules.md).
   */
  isRejected?: boolean
  isSelf: boolean
}

export interface ProbeTimes {
  readonly probeIntervalMs: number
  readonly probeTimeoutMs: number
  readonly random: () => number
}

/** Probes are spread over this share of the interval, so that nodes do not probe in step. */
const JITTER = 0.2
/** Probes that are due within this share of the interval are batched, to save wake-ups. */
const SLACK = 0.1
/** While another node is the expected founder, the rest are probed only once in this many intervals. */
const BYSTANDER_INTERVALS = 4

export class ContactPoints {
  private readonly points = new Map<string, ContactPoint>()
  private expectedFounder: Uid | undefined

  constructor(private readonly times: ProbeTimes) {}

  /** In order of discovery. */
  all(): readonly ContactPoint[] {
    return [...this.points.values()]
  }

  others(): readonly ContactPoint[] {
    return this.all().filter((point) => !point.isSelf)
  }

  get(address: Address): ContactPoint | undefined {
    return this.points.get(formatAddress(address))
  }

  /** Applies a lookup result. Returns the dropped contact points, and whether the list has changed. */
  replace(
    addresses: readonly Address[],
    nowMs: number,
  ): { gone: readonly ContactPoint[]; hasChanged: boolean } {
    const listed = new Map(addresses.map((address) => [formatAddress(address), address]))
    const gone = [...this.points].filter(([key]) => !listed.has(key))
    for (const [key] of gone) this.points.delete(key)
    const added = [...listed].filter(([key]) => !this.points.has(key))
    for (const [key, address] of added) this.points.set(key, newPoint(address, nowMs))
    return { gone: gone.map(([, point]) => point), hasChanged: gone.length + added.length > 0 }
  }

  /** The contact points to probe now. At most `dialsMax` new connections are opened at a time. */
  due(nowMs: number): readonly ContactPoint[] {
    let dials = this.pendingDials()
    return this.all()
      .filter((point) => !point.isAsked && !point.isSelf && point.dueMs - point.slackMs <= nowMs)
      .sort((a, b) => a.dueMs - b.dueMs)
      .filter((point) => point.isOpen || dials++ < BOOTSTRAP_LIMITS.dialsMax)
  }

  /** When the next probe is due, not counting those that wait for a free dial slot. */
  nextDueMs(): number {
    const canDial = this.pendingDials() < BOOTSTRAP_LIMITS.dialsMax
    let firstMs = Number.POSITIVE_INFINITY
    for (const { isAsked, isSelf, isOpen, dueMs } of this.points.values())
      if (!isAsked && !isSelf && (isOpen || canDial) && dueMs < firstMs) firstMs = dueMs
    return firstMs
  }

  asked(point: ContactPoint, nowMs: number): void {
    point.isAsked = true
    point.askedMs = nowMs
  }

  answered(point: ContactPoint, answer: ContactAnswer, nowMs: number): void {
    const isBystander = this.expectedFounder !== undefined && this.expectedFounder !== answer.uid
    const intervals = (isBystander ? BYSTANDER_INTERVALS : 1) * (1 + JITTER * this.times.random())
    const waitMs = Math.min(this.intervalMs() * intervals, BOOTSTRAP_LIMITS.probeIntervalMaxMs)
    point.isAsked = false
    point.isOpen = waitMs <= BOOTSTRAP_LIMITS.silenceMaxMs
    point.answer = answer
    point.failures = 0
    point.fault = ''
    point.dueMs = nowMs + waitMs
    point.slackMs = point.isOpen ? waitMs * SLACK : 0
    point.freshUntilMs = point.dueMs + this.times.probeTimeoutMs
  }

  /** Discards the previous answer, and backs off exponentially with jitter. */
  failed(point: ContactPoint, fault: string, nowMs: number, isRejected = false): void {
    point.isRejected = isRejected
    point.isAsked = false
    point.isOpen = false
    point.answer = undefined
    point.fault = fault
    point.failures += 1
    const intervalMs = this.intervalMs()
    const ceilingMs = Math.max(intervalMs, BOOTSTRAP_LIMITS.backoffMaxMs)
    const delayMs = backoffMs(intervalMs, ceilingMs, point.failures - 1)
    point.dueMs = nowMs + delayMs * (0.5 + 0.5 * this.times.random())
    point.slackMs = 0
  }

  /** Brings the next probe forward, to no less than `gapMs` after the previous one. */
  hasten(point: ContactPoint, gapMs: number): void {
    const soonMs = point.askedMs + Math.max(gapMs, BOOTSTRAP_LIMITS.wakeGapMs)
    if (soonMs >= point.dueMs) return
    point.dueMs = soonMs
    point.slackMs = 0
  }

  /** Sets the other node that is expected to found the cluster. Only that one is then probed often. */
  expectFounder(founder: Uid | undefined): void {
    if (founder === this.expectedFounder) return
    this.expectedFounder = founder
    if (founder === undefined) for (const point of this.points.values()) this.hasten(point, this.intervalMs())
  }

  /** The valid answers, one per node. */
  fresh(nowMs: number): readonly ContactAnswer[] {
    const byUid = new Map<Uid, ContactAnswer>()
    for (const { answer, freshUntilMs } of this.others())
      if (answer !== undefined && nowMs <= freshUntilMs && !byUid.has(answer.uid))
        byUid.set(answer.uid, answer)
    return [...byUid.values()]
  }

  /** Whether the first probe of some contact point is still outstanding. */
  hasUnasked(): boolean {
    return this.others().some(({ answer, failures }) => answer === undefined && failures === 0)
  }

  /** The contact points without a valid answer. */
  silent(nowMs: number): readonly ContactPoint[] {
    return this.others().filter((point) => point.answer === undefined || nowMs > point.freshUntilMs)
  }

  /**
   * `probeIntervalMs`, stretched for long lists, because the total number of probes is quadratic. It stays
   * below the idle timeout of connections unless the probe rate would then exceed `probesPerSecondMax`.
   */
  intervalMs(): number {
    const { probesPerSecondMax: perSecond, probeIntervalMaxMs, silenceMaxMs } = BOOTSTRAP_LIMITS
    const roundSeconds = this.points.size / perSecond
    const wantedMs = Math.max(this.times.probeIntervalMs, 1000 * roundSeconds ** 2)
    const withinIdleTimeoutMs = Math.min(wantedMs, silenceMaxMs / (1 + JITTER))
    return Math.min(probeIntervalMaxMs, Math.max(withinIdleTimeoutMs, 1000 * roundSeconds))
  }

  private pendingDials(): number {
    return this.all().filter((point) => point.isAsked && !point.isOpen).length
  }
}

function newPoint(address: Address, nowMs: number): ContactPoint {
  return {
    address,
    answer: undefined,
    freshUntilMs: 0,
    askedMs: Number.NEGATIVE_INFINITY,
    isAsked: false,
    isOpen: false,
    dueMs: nowMs,
    slackMs: 0,
    failures: 0,
    fault: 'not asked yet',
    isSelf: false,
  }
}

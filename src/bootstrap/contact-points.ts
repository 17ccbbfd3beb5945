/**
 * The contact points that discovery has named, what each said last, and when each is to be asked again. Pure: times are arguments.
 *
 * An answer counts until the next one is overdue, and not at all once a later question has failed. Its life so follows from the
 * interval by which it was planned: no setting of one can outrun the other.
 */
import { type Address, formatAddress, type Uid } from '../core/model/address.js'
import type { ContactAnswer } from './contact.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

export interface ContactPoint {
  readonly address: Address
  /** Undefined: never asked, or the last question failed. */
  answer: ContactAnswer | undefined
  /** The answer is of no use after this. */
  freshUntilMs: number
  /** When it was asked last. */
  askedMs: number
  /** A question is under way. */
  isAsked: boolean
  /** Its connection is open, so that asking again costs none. */
  isOpen: boolean
  dueMs: number
  /** By so much earlier it may be asked along with others. */
  slackMs: number
  /** In a row. */
  failures: number
  /** Of the last question. */
  fault: string
  /** F4: the latest probe failed over a token or a certificate. */
  isRejected?: boolean
  /** It is this node itself. */
  isSelf: boolean
}

export interface ProbeTimes {
  readonly probeIntervalMs: number
  readonly probeTimeoutMs: number
  readonly random: () => number
}

/** Questions are spread over this share of the interval, so that nodes that start together do not ask together. */
const JITTER = 0.2
/** Who is due within this share of the interval is asked along with others: waking up costs more than a question. */
const SLACK = 0.1
/** A node that leaves the founding to another asks the rest after so many intervals. */
const BYSTANDER_INTERVALS = 4

export class ContactPoints {
  readonly #times: ProbeTimes
  readonly #points = new Map<string, ContactPoint>()
  #founder: Uid | undefined

  constructor(times: ProbeTimes) {
    this.#times = times
  }

  /** In the order in which they were named. */
  all(): readonly ContactPoint[] {
    return [...this.#points.values()]
  }

  /** All but this node's own. */
  others(): readonly ContactPoint[] {
    return this.all().filter((point) => !point.isSelf)
  }

  get(address: Address): ContactPoint | undefined {
    return this.#points.get(formatAddress(address))
  }

  /**
   * Takes over a new list. Returns who was dropped, and whether anything changed. `kept` stays for as long as it answers, listed or not.
   */
  replace(
    addresses: readonly Address[],
    nowMs: number,
  ): { gone: readonly ContactPoint[]; hasChanged: boolean } {
    const listed = new Map(addresses.map((address) => [formatAddress(address), address]))
    const gone = [...this.#points].filter(([key]) => !listed.has(key))
    for (const [key] of gone) this.#points.delete(key)
    const fresh = [...listed].filter(([key]) => !this.#points.has(key))
    for (const [key, address] of fresh) this.#points.set(key, newPoint(address, nowMs))
    return { gone: gone.map(([, point]) => point), hasChanged: gone.length + fresh.length > 0 }
  }

  /** Who is to be asked now. Only so many connections are being opened at once; open ones do not wait for that. */
  due(nowMs: number): readonly ContactPoint[] {
    let dials = this.#dials()
    return this.all()
      .filter((point) => !point.isAsked && !point.isSelf && point.dueMs - point.slackMs <= nowMs)
      .sort((a, b) => a.dueMs - b.dueMs)
      .filter((point) => point.isOpen || dials++ < BOOTSTRAP_LIMITS.dialsMax)
  }

  /** When `due` next has somebody. Whoever waits for a connection of others is told by their answers. */
  nextDueMs(): number {
    const canDial = this.#dials() < BOOTSTRAP_LIMITS.dialsMax
    let firstMs = Number.POSITIVE_INFINITY
    for (const { isAsked, isSelf, isOpen, dueMs } of this.#points.values())
      if (!isAsked && !isSelf && (isOpen || canDial) && dueMs < firstMs) firstMs = dueMs
    return firstMs
  }

  asked(point: ContactPoint, nowMs: number): void {
    point.isAsked = true
    point.askedMs = nowMs
  }

  answered(point: ContactPoint, answer: ContactAnswer, nowMs: number): void {
    const isBystander = this.#founder !== undefined && this.#founder !== answer.uid
    const intervals = (isBystander ? BYSTANDER_INTERVALS : 1) * (1 + JITTER * this.#times.random())
    const waitMs = Math.min(this.intervalMs() * intervals, BOOTSTRAP_LIMITS.probeIntervalMaxMs)
    point.isAsked = false
    point.isOpen = waitMs <= BOOTSTRAP_LIMITS.silenceMaxMs
    point.answer = answer
    point.failures = 0
    point.fault = ''
    point.dueMs = nowMs + waitMs
    point.slackMs = point.isOpen ? waitMs * SLACK : 0
    point.freshUntilMs = point.dueMs + this.#times.probeTimeoutMs
  }

  /** Exponential, with half of it drawn at random. What it said before is void. */
  failed(point: ContactPoint, fault: string, nowMs: number, isRejected = false): void {
    point.isRejected = isRejected
    point.isAsked = false
    point.isOpen = false
    point.answer = undefined
    point.fault = fault
    point.failures += 1
    const intervalMs = this.intervalMs()
    const ceilingMs = Math.max(intervalMs, BOOTSTRAP_LIMITS.backoffMaxMs)
    const backoffMs = Math.min(ceilingMs, intervalMs * 2 ** (Math.min(point.failures, 32) - 1))
    point.dueMs = nowMs + backoffMs * (0.5 + 0.5 * this.#times.random())
    point.slackMs = 0
  }

  /** Brings the next question forward, but never closer to the last one than `gapMs`. */
  hasten(point: ContactPoint, gapMs: number): void {
    const soonMs = point.askedMs + Math.max(gapMs, BOOTSTRAP_LIMITS.wakeGapMs)
    if (soonMs >= point.dueMs) return
    point.dueMs = soonMs
    point.slackMs = 0
  }

  /**
   * Leaves the founding to another node, or to none. As long as there is one, only that is asked often: it tells all others when it has founded the
   * cluster.
   */
  leaveTo(founder: Uid | undefined): void {
    if (founder === this.#founder) return
    this.#founder = founder
    if (founder === undefined)
      for (const point of this.#points.values()) this.hasten(point, this.intervalMs())
  }

  /** The newest usable answer of each node, of several addresses of one node the first. */
  fresh(nowMs: number): readonly ContactAnswer[] {
    const byUid = new Map<Uid, ContactAnswer>()
    for (const { answer, freshUntilMs } of this.others())
      if (answer !== undefined && nowMs <= freshUntilMs && !byUid.has(answer.uid))
        byUid.set(answer.uid, answer)
    return [...byUid.values()]
  }

  /** Somebody has neither answered nor failed to. */
  hasUnasked(): boolean {
    return this.others().some(({ answer, failures }) => answer === undefined && failures === 0)
  }

  /** Who has no usable answer. */
  silent(nowMs: number): readonly ContactPoint[] {
    return this.others().filter((point) => point.answer === undefined || nowMs > point.freshUntilMs)
  }

  /**
   * As set, or what the number of contact points asks for: all nodes together ask its square. But no longer than connections stay
   * open, unless there are too many to ask all of them so often.
   */
  intervalMs(): number {
    const { probesPerSecondMax: perSecond, probeIntervalMaxMs, silenceMaxMs } = BOOTSTRAP_LIMITS
    const share = this.#points.size / perSecond
    const wantedMs = Math.max(this.#times.probeIntervalMs, 1000 * share ** 2)
    const keptMs = Math.min(wantedMs, silenceMaxMs / (1 + JITTER))
    return Math.min(probeIntervalMaxMs, Math.max(keptMs, 1000 * share))
  }

  #dials(): number {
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

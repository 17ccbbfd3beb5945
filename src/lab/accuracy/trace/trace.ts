/**
 * The in-memory form of a trace: the send and arrival time of each heartbeat on each link. A detector sees
 * nothing else, so all detectors can be compared on the same trace.
 */
import { SkeinError } from '../../../base/errors.js'
import { TRACE_LIMITS } from './limits.js'

/** Identifies a directed link from a subject to its observer. */
export interface LinkInfo {
  readonly observer: string
  readonly subject: string
  /** The nominal heartbeat interval. */
  readonly intervalMs: number
  /** True if both ends use one clock, so that `arrived - sent` is the delay. */
  readonly oneClock: boolean
}

/** Heartbeat `i` has sequence number `firstSequence + i`. Lost heartbeats are included. */
export interface LinkTrace extends LinkInfo {
  readonly firstSequence: number
  /** On the subject's clock. */
  readonly sentMs: Float64Array
  /** On the observer's clock, or Infinity if lost. */
  readonly arrivedMs: Float64Array
  /** Observer pauses as sorted (from, until) pairs on the observer's clock. */
  readonly pausesMs: Float64Array
  /** How many of the lost heartbeats follow only from gaps in the times. Absent if there are none. */
  readonly inferredLosses?: number
}

export interface Trace {
  readonly title: string
  readonly links: readonly LinkTrace[]
  /** Set if the source did not record one-way send and arrival times. */
  readonly timing?: 'arrivals' | 'round trips'
  /** What the reader had to assume about the file, one sentence each. */
  readonly assumptions?: readonly string[]
  /** Why the losses in `links` cannot be believed, each with its remedy. */
  readonly doubts?: readonly string[]
}

/** Small, because a file may declare many empty links. */
const FIRST_CAPACITY = 16

/**
 * Collects the heartbeats of one link and sorts them by sequence number. If `intervalMs` is 0, it is inferred
 * from the send times.
 */
export class LinkBuilder {
  private sequences = new Float64Array(FIRST_CAPACITY)
  private sentMs = new Float64Array(FIRST_CAPACITY)
  private arrivedMs = new Float64Array(FIRST_CAPACITY)
  private count = 0
  private isSorted = true
  /** Set by `finish` if a sequence number has two send times, which suggests that links were mixed. */
  sentTwice: number | undefined

  constructor(private readonly info: LinkInfo) {}

  /** Pass Infinity as `arrivedMs` for a lost heartbeat. */
  add(sequence: number, sentMs: number, arrivedMs: number): void {
    if (this.count === this.sequences.length) this.grow()
    if (this.count > 0 && sequence <= this.sequences[this.count - 1]!) this.isSorted = false
    this.sequences[this.count] = sequence
    this.sentMs[this.count] = sentMs
    this.arrivedMs[this.count] = arrivedMs
    this.count += 1
  }

  /** How many heartbeats `finish` will give, lost ones included. */
  get span(): number {
    let [least, most] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
    for (let row = 0; row < this.count; row += 1) {
      least = Math.min(least, this.sequences[row]!)
      most = Math.max(most, this.sequences[row]!)
    }
    return this.count === 0 ? 0 : most - least + 1
  }

  /**
   * Fills missing sequence numbers with lost heartbeats, and keeps the earliest arrival of a duplicate.
   * Throws `ERR_SKEIN_TRACE` for a gap above `gapBeatsMax`.
   */
  finish(pausesMs: Float64Array = new Float64Array()): LinkTrace {
    const order = this.isSorted ? undefined : this.sortedOrder()
    const at = (index: number) => (order === undefined ? index : order[index]!)
    const firstSequence = this.count === 0 ? 0 : this.sequences[at(0)]!
    const length = this.count === 0 ? 0 : this.sequences[at(this.count - 1)]! - firstSequence + 1
    if (length - this.count > TRACE_LIMITS.beatsMax) throw this.impossibleGap(length - this.count)
    const sentMs = new Float64Array(length)
    const arrivedMs = new Float64Array(length).fill(Number.POSITIVE_INFINITY)
    let filled = 0
    for (let index = 0; index < this.count; index += 1) {
      const row = at(index)
      const beat = this.sequences[row]! - firstSequence
      if (beat < filled) {
        if (sentMs[beat] !== this.sentMs[row]) this.sentTwice ??= this.sequences[row]
        arrivedMs[beat] = Math.min(arrivedMs[beat]!, this.arrivedMs[row]!)
        continue
      }
      if (beat - filled > TRACE_LIMITS.gapBeatsMax) throw this.impossibleGap(beat - filled)
      fillEvenly(sentMs, filled, beat, this.sentMs[row]!)
      sentMs[beat] = this.sentMs[row]!
      arrivedMs[beat] = this.arrivedMs[row]!
      filled = beat + 1
    }
    const intervalMs = this.info.intervalMs > 0 ? this.info.intervalMs : meanGap(sentMs)
    return { ...this.info, intervalMs, firstSequence, sentMs, arrivedMs, pausesMs }
  }

  private sortedOrder(): Uint32Array {
    const order = new Uint32Array(this.count).map((_, index) => index)
    return order.sort((a, b) => this.sequences[a]! - this.sequences[b]! || a - b)
  }

  private grow(): void {
    const grown = (from: Float64Array) => {
      const to = new Float64Array(from.length * 2)
      to.set(from)
      return to
    }
    this.sequences = grown(this.sequences)
    this.sentMs = grown(this.sentMs)
    this.arrivedMs = grown(this.arrivedMs)
  }

  private impossibleGap(beats: number): SkeinError {
    return new SkeinError(
      'ERR_SKEIN_TRACE',
      `${this.info.observer} is missing ${beats} consecutive heartbeats from ${this.info.subject}, too many for packet loss. ` +
        'Record each incarnation as a separate link.',
    )
  }
}

/** Intervals within this factor count as equal. */
const SAME_INTERVAL = 1.05

/** Uses the median gap if pauses of the sender have distorted the mean. Only for a sender that never catches up. */
export function withUsualInterval(link: LinkTrace, medianGapMs: number): LinkTrace {
  return link.intervalMs > SAME_INTERVAL * medianGapMs ? { ...link, intervalMs: medianGapMs } : link
}

/** Gives links with similar intervals their median interval, so that they are evaluated together. */
export function withCommonIntervals(links: readonly LinkTrace[]): LinkTrace[] {
  const groups: number[][] = []
  for (const ms of links.map(({ intervalMs }) => intervalMs).sort((a, b) => a - b)) {
    const last = groups.at(-1)
    if (last !== undefined && ms <= SAME_INTERVAL * last[0]!) last.push(ms)
    else groups.push([ms])
  }
  const common = new Map(
    groups.flatMap((group) => group.map((ms) => [ms, group[group.length >> 1]!] as const)),
  )
  return links.map((link) => ({ ...link, intervalMs: common.get(link.intervalMs)! }))
}

/**
 * Interpolates the send times of the heartbeats from `from` to just before `until`, which was sent at
 * `untilMs`.
 */
function fillEvenly(sentMs: Float64Array, from: number, until: number, untilMs: number): void {
  if (from === until) return
  const beforeMs = sentMs[from - 1]!
  const stepMs = (untilMs - beforeMs) / (until - from + 1)
  for (let beat = from; beat < until; beat += 1) sentMs[beat] = beforeMs + stepMs * (beat - from + 1)
}

/** Uses the mean, because catch-up bursts would shift the median. */
function meanGap(sentMs: Float64Array): number {
  return sentMs.length < 2 ? 0 : (sentMs.at(-1)! - sentMs[0]!) / (sentMs.length - 1)
}

/**
 * A trace: when each beat of a link was sent and when it arrived. Recorded or synthesised, this is all that a detector of one
 * peer ever sees, so that any number of them can be compared on the same beats.
 */
import { SkeinError } from '../../../errors.js'
import { TRACE_LIMITS } from './limits.js'

/** Who watches whom. */
export interface LinkInfo {
  readonly observer: string
  readonly subject: string
  /** How often the subject means to beat. */
  readonly intervalMs: number
  /** Both ends read one clock, so that `arrived - sent` is the delay. Otherwise only differences of each column mean anything. */
  readonly oneClock: boolean
}

/** Beat `i` has the sequence number `firstSequence + i`; lost ones are there, too. */
export interface LinkTrace extends LinkInfo {
  readonly firstSequence: number
  /** On the subject's clock. */
  readonly sentMs: Float64Array
  /** On the observer's clock; Infinity: lost. */
  readonly arrivedMs: Float64Array
  /** Times during which the observer itself did not run, in pairs (from, until), rising, on its own clock. */
  readonly pausesMs: Float64Array
}

export interface Trace {
  readonly title: string
  readonly links: readonly LinkTrace[]
  /** Where times of sending were not recorded, but made up from what was. */
  readonly timing?: 'arrivals' | 'round trips'
}

/** Small, since a file may declare many links and have nothing of them. */
const FIRST_CAPACITY = 16

/** Collects the beats of one link in any order, and puts them in order of their sequence numbers. An `intervalMs` of 0 is not known, and taken from the beats. */
export class LinkBuilder {
  private readonly info: LinkInfo
  private sequences = new Float64Array(FIRST_CAPACITY)
  private sentMs = new Float64Array(FIRST_CAPACITY)
  private arrivedMs = new Float64Array(FIRST_CAPACITY)
  private count = 0
  private isSorted = true
  /** After `finish`: a sequence number that was sent at two different times, as where several links are mixed. */
  sentTwice: number | undefined

  constructor(info: LinkInfo) {
    this.info = info
  }

  /** `arrivedMs` Infinity: lost. */
  add(sequence: number, sentMs: number, arrivedMs: number): void {
    if (this.count === this.sequences.length) this.grow()
    if (this.count > 0 && sequence <= this.sequences[this.count - 1]!) this.isSorted = false
    this.sequences[this.count] = sequence
    this.sentMs[this.count] = sentMs
    this.arrivedMs[this.count] = arrivedMs
    this.count += 1
  }

  /** How many beats `finish` will give, lost ones included. */
  get span(): number {
    let [least, most] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
    for (let row = 0; row < this.count; row += 1) {
      least = Math.min(least, this.sequences[row]!)
      most = Math.max(most, this.sequences[row]!)
    }
    return this.count === 0 ? 0 : most - least + 1
  }

  /**
   * Numbers that are missing stand for lost beats, sent evenly between their neighbours. Of two beats with one number the
   * first to arrive counts. Throws `ERR_SKEIN_TRACE` for a gap that no loss explains.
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
      `${this.info.observer} misses ${beats} beats of ${this.info.subject} in a row: that is no loss. ` +
        'Record each incarnation of a subject as a link of its own.',
    )
  }
}

/** Intervals that were taken from the beats and differ by no more than this are one interval. */
const SAME_INTERVAL = 1.05

/** Each link with the median interval of those that beat about as often as it does, so that they are judged together. */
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

/** Send times for the beats from `from` up to `until`, whose own is `untilMs`. */
function fillEvenly(sentMs: Float64Array, from: number, until: number, untilMs: number): void {
  if (from === until) return
  const beforeMs = sentMs[from - 1]!
  const stepMs = (untilMs - beforeMs) / (until - from + 1)
  for (let beat = from; beat < until; beat += 1) sentMs[beat] = beforeMs + stepMs * (beat - from + 1)
}

/** Late beats that are caught up with leave it as it is; they would move the median. */
function meanGap(sentMs: Float64Array): number {
  return sentMs.length < 2 ? 0 : (sentMs.at(-1)! - sentMs[0]!) / (sentMs.length - 1)
}

/**
 * Summarises repetitive log lines. The first event of a *series* is logged as usual, and the rest become one line
 * per time window. Listeners still get every event.
 */
import type { ShellClock } from '../../base/time/clock.js'
import type { EventText } from './event-text.js'

/** A summary names at most this many topics. */
const SUBJECTS_MAX = 8
/** A series logs the first event of this many variants. */
const VARIANTS_MAX = 5
/** Events of further series are logged individually. */
const SERIES_MAX = 1024

export interface Series {
  readonly level: EventText['level']
  readonly windowMs: number
  /** The length of the windows after the first, for a series with long gaps. */
  readonly laterWindowMs?: number
  /** Describes `count` repeats. Without a `key`, events with the same description form one series. */
  readonly describe: (count: number, subjects?: string) => string
  /** What this event is about, if that varies within the series, and how many repeats it stands for. */
  readonly subject?: string
  readonly weight?: number
  readonly key?: string
  /** Distinguishes events of one series that each deserve a line of their own, once. */
  readonly variant?: string
}

interface Window {
  readonly series: Series
  readonly subjects: Set<string>
  readonly variants: Set<string | undefined>
  /** That of the latest event. */
  describe: Series['describe']
  readonly timer: { cancel(): void }
  count: number
}

export class Repeats {
  readonly #windows = new Map<string, Window>()
  readonly #clock: Pick<ShellClock, 'schedule'>
  readonly #write: (line: EventText, repeats: number) => void
  #isClosed = false

  constructor(clock: Pick<ShellClock, 'schedule'>, write: (line: EventText, repeats: number) => void) {
    this.#clock = clock
    this.#write = write
  }

  /** Writes the pending summaries. Later events are logged individually. */
  close(): void {
    this.#isClosed = true
    for (const key of this.#windows.keys()) this.#flush(key)
  }

  /** Call this for every event. Returns true if a later summary covers the event. */
  covers(series: Series | undefined): boolean {
    if (series === undefined || this.#isClosed) return false
    const key = series.key ?? series.describe(0)
    const window = this.#windows.get(key)
    if (window === undefined) {
      if (this.#windows.size < SERIES_MAX) this.#open(key, series, new Set([series.variant]))
      return false
    }
    const { subjects, variants } = window
    if (!variants.has(series.variant) && variants.size < VARIANTS_MAX) {
      variants.add(series.variant)
      return false
    }
    window.describe = series.describe
    window.count += series.weight ?? 1
    if (series.subject !== undefined && !subjects.has(series.subject))
      subjects.add(subjects.size < SUBJECTS_MAX ? series.subject : 'other topics')
    return true
  }

  #open(key: string, series: Series, variants: Window['variants']): void {
    const timer = this.#clock.schedule(series.windowMs, () => this.#flush(key))
    this.#windows.set(key, {
      series,
      count: 0,
      subjects: new Set(),
      variants,
      describe: series.describe,
      timer,
    })
  }

  /** A series ends after a window without repeats, unless a longer `laterWindowMs` is still to come. */
  #flush(key: string): void {
    const { series, count, subjects, variants, describe, timer } = this.#windows.get(key)!
    timer.cancel()
    this.#windows.delete(key)
    const { laterWindowMs = series.windowMs } = series
    const continues = count > 0 || laterWindowMs > series.windowMs
    if (continues && !this.#isClosed) this.#open(key, { ...series, windowMs: laterWindowMs }, variants)
    if (count > 0)
      this.#write({ level: series.level, text: describe(count, [...subjects].join(', ')) }, count)
  }
}

/**
 * Summarises repetitive log lines: shard starts and stops, failed dials, rejected connections and dead
 * letters. The first event of a series is logged as usual, and the rest become one line per time window.
 * Listeners still get every event.
 */
import { formatAddress } from '../../core/model/address.js'
import type { ShellClock } from '../../time/clock.js'
import { fateText, topicText } from '../text/dead-letters.js'
import { type EventText, letterPeerText } from '../text/events.js'
import type { ShellEvent } from './events.js'

const SHARD_WINDOW_MS = 1000
const DIAL_WINDOW_MS = 30_000
const DEAD_LETTER_WINDOW_MS = 10_000
/** A summary names at most this many topics. */
const SUBJECTS_MAX = 8
const PROBE_WINDOW_MS = 600_000
/** Events of further series are logged individually. */
const SERIES_MAX = 1024

interface Series {
  readonly level: EventText['level']
  readonly windowMs: number
  /** The length of the windows after the first, for a series with long gaps. */
  readonly laterWindowMs?: number
  /** Describes `count` repeats. Events with the same description form one series. */
  readonly describe: (count: number, subjects?: string) => string
  /** What this event is about, if that varies within the series, and how many repeats it stands for. */
  readonly subject?: string
  readonly weight?: number
}

interface Window {
  readonly series: Series
  readonly subjects: Set<string>
  readonly timer: { cancel(): void }
  count: number
}

function seriesOf(event: ShellEvent): Series | undefined {
  if (event.type === 'gated' || event.type === 'refused') {
    const outcome = event.type === 'gated' ? 'failed' : 'rejected'
    const lookup = event.type === 'gated' ? event.lookupFailure : undefined
    const why = lookup === undefined ? event.reason : `DNS lookup: ${lookup}`
    const describe = (count: number) =>
      `${count} more connection attempt(s) to ${formatAddress(event.address)} ${outcome} (${why})`
    return { level: event.type === 'gated' ? 'info' : 'warn', windowMs: DIAL_WINDOW_MS, describe }
  }
  if (event.type === 'connectionRejected') return rejectionSeries(event)
  if (event.type === 'deadLetter') return event.reason === 'closed' ? undefined : deadLetterSeries(event)
  if (event.type !== 'unitStarted' && event.type !== 'unitStopped') return undefined
  const name = /^(.+)#\d+$/.exec(event.unit)?.[1]
  if (name === undefined) return undefined
  const [verb, reason] = event.type === 'unitStarted' ? ['started', ''] : ['stopped', ` (${event.reason})`]
  const describe = (count: number) => `${verb} ${count} more shard(s) of ${name} on this node${reason}`
  return { level: 'info', windowMs: SHARD_WINDOW_MS, describe }
}

function deadLetterSeries(letter: Extract<ShellEvent, { type: 'deadLetter' }>): Series {
  const fate = fateText(letter, letterPeerText(letter), 'were')
  const describe = (count: number, topics = '') => `${count} more message(s) (${topics}) ${fate}`
  // The entities of a sharded type count as one subject.
  const topic = letter.topic.replace(/^(skein:unit\/[^#]*)#.*$/s, '$1')
  const subject = topic === '' ? 'other topics' : topicText(topic)
  return { level: 'warn', windowMs: DEAD_LETTER_WINDOW_MS, describe, subject, weight: letter.count }
}

/** The rejections that health checks and scans cause. They come from many hosts, often a minute apart. */
const PROBE_REASONS: ReadonlySet<string> = new Set([
  'frameTooLarge',
  'frameTooShort',
  'badMagic',
  'truncatedFrame',
  'handshakeTimeout',
  'tooManyConnections',
])

function rejectionSeries(event: Extract<ShellEvent, { type: 'connectionRejected' }>): Series {
  const { reason, certificate, secrets, node, remote } = event
  const what = event.isHttp === true ? 'HTTP request(s)' : 'connection(s)'
  const why = event.isHttp === true ? '' : ` (${[reason, certificate ?? secrets].filter(Boolean).join(', ')})`
  if (PROBE_REASONS.has(reason) || certificate === 'missing') {
    const describe = (count: number) => `closed ${count} more ${what} to the cluster port${why}`
    return { level: 'warn', windowMs: DIAL_WINDOW_MS, laterWindowMs: PROBE_WINDOW_MS, describe }
  }
  const peer = node?.nodeId ?? remote.replace(/:\d+$/, '')
  const describe = (count: number) => `closed ${count} more ${what} with ${peer}${why}`
  return { level: 'warn', windowMs: DIAL_WINDOW_MS, describe }
}

export class RepeatSummary {
  readonly #windows = new Map<string, Window>()
  readonly #clock: ShellClock
  readonly #write: (line: EventText, repeats: number) => void
  #isClosed = false

  constructor(clock: ShellClock, write: (line: EventText, repeats: number) => void) {
    this.#clock = clock
    this.#write = write
  }

  /** Call this for every event. Returns true if a later summary covers the event. `closed` flushes. */
  absorbs(event: ShellEvent): boolean {
    if (event.type === 'closed') {
      this.#isClosed = true
      for (const key of this.#windows.keys()) this.#flush(key)
    }
    const series = seriesOf(event)
    if (series === undefined || this.#isClosed) return false
    const key = series.describe(0)
    const window = this.#windows.get(key)
    if (window === undefined) {
      if (this.#windows.size < SERIES_MAX) this.#open(key, series)
      return false
    }
    const { subjects } = window
    window.count += series.weight ?? 1
    if (series.subject !== undefined && !subjects.has(series.subject))
      subjects.add(subjects.size < SUBJECTS_MAX ? series.subject : 'other topics')
    return true
  }

  #open(key: string, series: Series): void {
    const timer = this.#clock.schedule(series.windowMs, () => this.#flush(key))
    this.#windows.set(key, { series, count: 0, subjects: new Set(), timer })
  }

  /** A series ends after a window without repeats, unless a longer `laterWindowMs` is still to come. */
  #flush(key: string): void {
    const { series, count, subjects, timer } = this.#windows.get(key)!
    timer.cancel()
    this.#windows.delete(key)
    const { laterWindowMs = series.windowMs } = series
    const continues = count > 0 || laterWindowMs > series.windowMs
    if (continues && !this.#isClosed) this.#open(key, { ...series, windowMs: laterWindowMs })
    if (count > 0)
      this.#write({ level: series.level, text: series.describe(count, [...subjects].join(', ')) }, count)
  }
}

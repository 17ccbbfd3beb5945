/**
 * Summarises repetitive log lines: shard starts and stops, failed dials, rejected connections, dead letters and
 * errors that reached their caller. The first event of a series is logged as usual, and the rest become one line
 * per time window. Listeners still get every event.
 */
import { formatAddress } from '../../core/model/address.js'
import type { ShellClock } from '../../time/clock.js'
import { fateText, topicText } from '../text/dead-letters.js'
import { type EventText, letterPeerText } from '../text/events.js'
import { signatureOf } from './error-signature.js'
import type { EventOf, ShellEvent } from './events.js'

const SHARD_WINDOW_MS = 1000
const DIAL_WINDOW_MS = 30_000
const DEAD_LETTER_WINDOW_MS = 10_000
/** A summary names at most this many topics. */
const SUBJECTS_MAX = 8
const PROBE_WINDOW_MS = 600_000
const ERROR_WINDOW_MS = 10_000
const LATER_ERROR_WINDOW_MS = 60_000
/** A series logs the first event of this many variants. */
const VARIANTS_MAX = 5
/** Events of further series are logged individually. */
const SERIES_MAX = 1024

interface Series {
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

function seriesOf(event: ShellEvent): Series | undefined {
  if (event.type === 'gated' || event.type === 'refused') {
    const outcome = event.type === 'gated' ? 'failed' : 'rejected'
    const lookup = event.type === 'gated' ? event.lookupFailure : undefined
    const why = lookup === undefined ? event.reason : `DNS lookup: ${lookup}`
    const describe = (count: number) =>
      `${count} more connection attempt(s) to ${formatAddress(event.address)} ${outcome} (${why})`
    return { level: event.type === 'gated' ? 'info' : 'warn', windowMs: DIAL_WINDOW_MS, describe }
  }
  if (event.type === 'handlerFailed') return errorSeries(event)
  if (event.type === 'connectionRejected') return rejectionSeries(event)
  if (event.type === 'deadLetter') return event.reason === 'closed' ? undefined : deadLetterSeries(event)
  if (event.type !== 'unitStarted' && event.type !== 'unitStopped') return undefined
  const name = /^(.+)#\d+$/.exec(event.unit)?.[1]
  if (name === undefined) return undefined
  const [verb, reason] = event.type === 'unitStarted' ? ['started', ''] : ['stopped', ` (${event.reason})`]
  const describe = (count: number) => `${verb} ${count} more shard(s) of ${name} on this node${reason}`
  return { level: 'info', windowMs: SHARD_WINDOW_MS, describe }
}

/** The entities of a sharded type count as one subject. */
function withoutEntity(topic: string): string {
  return topic.replace(/^(skein:unit\/[^#]*)#.*$/s, '$1')
}

function errorSeries({ topic, error }: EventOf<'handlerFailed'>): Series {
  const source = topicText(withoutEntity(topic))
  const { origin, message, pattern } = signatureOf(error)
  return {
    level: 'warn',
    windowMs: ERROR_WINDOW_MS,
    laterWindowMs: LATER_ERROR_WINDOW_MS,
    key: `${source} ${origin}`,
    variant: pattern,
    describe: (count) =>
      `the handler of ${source} failed ${count} more time(s), most recently with ${message}`,
  }
}

function deadLetterSeries(letter: Extract<ShellEvent, { type: 'deadLetter' }>): Series {
  const fate = fateText(letter, letterPeerText(letter), 'were')
  const describe = (count: number, topics = '') => `${count} more message(s) (${topics}) ${fate}`
  const topic = withoutEntity(letter.topic)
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

/**
 * Reads the output of `ping`. Each reply is a heartbeat sent at the time of its request, as a probing detector
 * would see it. Each run is a link. Sequence numbers reveal the losses between replies, and ping's title and
 * summary reveal those before the first reply and after the last.
 */
import { BadText } from '../../../base/options/text-file.js'
import { TRACE_LIMITS } from './limits.js'
import { PING_COMMANDS, type PingReply, pingLineOf } from './ping-lines.js'
import { type Caveats, SEQUENCE_MODULUS, type ToolBeat, type ToolRows, unwrapped } from './reader.js'

const DEFAULT_INTERVAL_US = 1e6
const NO_SUMMARY =
  'A run of ping has no summary, so losses after its last line are unknown. Use -c, or stop ping with Ctrl-C.'
const OTHER_SUMMARY = `The replies in the file differ from ping's own summary, so a missing line may be no loss. Use the unchanged output of ${PING_COMMANDS}.`
const DAY_US = 86_400e6
/** A time of day that is earlier by more than this is on the next day. Less is a change of the clock. */
const STEP_BACK_MAX_US = 7200e6

interface Probe {
  readonly sequence: number
  readonly sentUs: number
}

interface Run {
  readonly link: string
  subject: string
  /** The number of the first request, if the file has the run's title. */
  readonly firstSequence: number | undefined
  /** The replies with the lowest and the highest sequence number. */
  first?: Probe
  last?: Probe
  /** Excludes duplicates. */
  replies: number
  /** The highest sequence number of a timeout or error line. */
  unanswered?: number
  summary?: { readonly transmitted: number; readonly received: number }
}

export class PingRows implements ToolRows {
  readonly timing = 'round trips'
  readonly #runs: Run[] = []
  /** The latest run of each address, until its summary. Several pings may write to one file at once. */
  readonly #open = new Map<string, Run>()
  #sequenceName = 'icmp_seq'
  /** The arrival of the previous reply without a date, from the midnight before the first. */
  #datedUs: number | undefined

  read(text: string): ToolBeat | undefined {
    const line = pingLineOf(text)
    if (line?.kind === 'reply') return this.#readReply(line.isTimeOfDay ? this.#dated(line) : line)
    if (line?.kind === 'title') this.#begin(line.address, line.firstSequence)
    else if (line?.kind === 'summary') this.#end(line)
    else if (line?.name === this.#sequenceName) this.#readUnanswered(line.sequence)
    return undefined
  }

  /** Returns the first and the last request of each run, if they got no reply. */
  finish({ assumptions, doubts }: Caveats): ToolBeat[] {
    const intervalsUs = this.#runs.flatMap((run) => intervalUsOf(run) ?? []).sort((a, b) => a - b)
    const usualUs = intervalsUs[intervalsUs.length >> 1] ?? DEFAULT_INTERVAL_US
    return this.#runs.flatMap((run) => {
      const requests = requestsOf(run)
      if (requests === undefined) doubts.add(OTHER_SUMMARY)
      else if (run.summary === undefined) assumptions.add(NO_SUMMARY)
      return (requests ?? []).flatMap((sequence) => lostBeat(run, sequence, intervalUsOf(run) ?? usualUs))
    })
  }

  #begin(address: string, firstSequence?: number): Run {
    if (this.#runs.length === TRACE_LIMITS.linksMax)
      throw new BadText(`more than ${TRACE_LIMITS.linksMax} runs of ping`)
    const run = { link: `${this.#runs.length}`, subject: address, firstSequence, replies: 0 }
    this.#runs.push(run)
    this.#open.delete(address)
    this.#open.set(address, run)
    return run
  }

  /** A summary names no address, so it belongs to the latest run with its number of replies, if there is one. */
  #end(summary: NonNullable<Run['summary']>): void {
    const open = [...this.#open]
    const [address, run] =
      open.findLast(([, { replies }]) => replies === summary.received) ?? open.at(-1) ?? []
    if (run === undefined) return
    run.summary = summary
    this.#open.delete(address!)
  }

  /** Adds the days that have passed, so that a run can cross midnight. */
  #dated(reply: PingReply): PingReply {
    const earliestUs = this.#datedUs === undefined ? 0 : this.#datedUs - STEP_BACK_MAX_US
    const daysUs = DAY_US * Math.ceil((earliestUs - reply.arrivedUs) / DAY_US)
    this.#datedUs = reply.arrivedUs + daysUs
    return { ...reply, sentUs: reply.sentUs + daysUs, arrivedUs: this.#datedUs }
  }

  #readUnanswered(seen: number): void {
    const run = this.#runs.at(-1)
    if (run === undefined) return
    const highest = Math.max(run.unanswered ?? 0, run.last?.sequence ?? 0)
    run.unanswered = Math.max(highest, unwrapped(seen, highest))
  }

  #readReply(reply: PingReply): ToolBeat {
    const { address, subject, sentUs, arrivedUs, hasRemark } = reply
    const open = this.#open.get(address)
    const run = open === undefined || isRestart(open, reply) ? this.#begin(address) : open
    const sequence = unwrapped(reply.sequence, run.last?.sequence ?? reply.sequence)
    const isHighest = run.last === undefined || sequence > run.last.sequence
    this.#sequenceName = reply.name
    if (run.first === undefined) run.subject = subject
    if (run.first === undefined || sequence < run.first.sequence) run.first = { sequence, sentUs }
    if (isHighest) run.last = { sequence, sentUs }
    if (isHighest || !hasRemark) run.replies += 1
    return { link: run.link, observer: 'ping', subject: run.subject, sequence, sentUs, arrivedUs }
  }
}

/** Detects a new run without a title: its request has an earlier number, but was sent later. */
function isRestart({ last }: Run, { sequence, sentUs, hasRemark }: PingReply): boolean {
  if (last === undefined || hasRemark) return false
  return unwrapped(sequence, last.sequence) <= last.sequence && sentUs > last.sentUs
}

function intervalUsOf({ first, last }: Run): number | undefined {
  if (first === undefined || last === undefined || last.sentUs <= first.sentUs) return undefined
  return (last.sentUs - first.sentUs) / (last.sequence - first.sequence)
}

/** The known numbers of the run's first and last request. Undefined if its summary contradicts its lines. */
function requestsOf({ firstSequence, first, last, replies, unanswered, summary }: Run): number[] | undefined {
  const from = Math.min(firstSequence ?? 1, first?.sequence ?? 1)
  if (summary !== undefined) {
    const until = from + summary.transmitted - 1
    if (summary.received === replies && (last?.sequence ?? from - 1) <= until)
      return until < from ? [] : [from, until]
    // The end of a longer run is complete in itself if no more of its requests are missing than ping lost.
    const missing = first === undefined ? 0 : last!.sequence - first.sequence + 1 - replies
    return replies < summary.received && missing <= summary.transmitted - summary.received ? [] : undefined
  }
  const hasStart =
    firstSequence !== undefined && (first?.sequence ?? unanswered ?? SEQUENCE_MODULUS) < SEQUENCE_MODULUS / 2
  return [...(hasStart ? [from] : []), ...(unanswered === undefined ? [] : [unanswered])]
}

/** Extrapolates the send time. Returns nothing for a request between the first and the last reply. */
function lostBeat({ link, subject, first, last }: Run, sequence: number, intervalUs: number): ToolBeat[] {
  if (first !== undefined && sequence >= first.sequence && sequence <= last!.sequence) return []
  const nearest = (first !== undefined && sequence < first.sequence ? first : last) ?? {
    sequence: 0,
    sentUs: 0,
  }
  const sentUs = Math.round(nearest.sentUs + (sequence - nearest.sequence) * intervalUs)
  return [{ link, observer: 'ping', subject, sequence, sentUs, arrivedUs: Number.POSITIVE_INFINITY }]
}

/** Generates the trace of one link from models of stalls, loss and delay. */
import { forkRandom, type Random } from '../../../base/time/random.js'
import type { Delay, DelayModel } from './delay.js'
import type { LossModel } from './loss.js'
import { type StallModel, wakingTimes } from './stalls.js'
import type { LinkTrace } from './trace.js'

export interface LinkPlan {
  readonly beats: number
  readonly intervalMs: number
  readonly delay: DelayModel
  readonly loss: LossModel
  /**
   * `datagrams` can be reordered; `ordered` datagrams cannot. A `stream` retransmits and has head-of-line
   * blocking, like TCP.
   */
  readonly carrier: 'datagrams' | 'ordered' | 'stream'
  /** Pauses the sender. */
  readonly subjectStalls?: StallModel
  /** Pauses the observer. The trace records these pauses. */
  readonly observerStalls?: StallModel
  /** Pauses both ends, as on a shared machine. If it yields any stall, the two models above are ignored. */
  readonly sharedStalls?: StallModel
  /** After a stall, the sender sends all overdue heartbeats (`catchUp`) or just one (`skip`, like skein). */
  readonly afterStall: 'catchUp' | 'skip'
}

/** Linux retransmits after the round trip plus this time, and doubles the timeout with each attempt. */
const RETRANSMIT_AFTER_MS = 200
const RETRANSMIT_AFTER_MS_MAX = 120_000

export function synthesise(plan: LinkPlan, random: Random): LinkTrace {
  const { beats, intervalMs } = plan
  const spanMs = beats * intervalMs
  const [delayRandom, lossRandom, subjectRandom, observerRandom, sharedRandom] = Array.from(
    { length: 5 },
    () => forkRandom(random),
  ) as [Random, Random, Random, Random, Random]
  const stalls = (model: StallModel | undefined, draws: Random) =>
    model?.(spanMs, draws) ?? new Float64Array()
  const shared = stalls(plan.sharedStalls, sharedRandom)
  const subject = stalls(plan.subjectStalls, subjectRandom)
  const observer = stalls(plan.observerStalls, observerRandom)
  const sentMs = sendTimes(plan, shared.length > 0 ? shared : subject)
  const loss = plan.loss(beats, lossRandom)
  const delay = plan.delay(delayRandom)
  const lostAt = (ms: number) => {
    const probability = loss[Math.floor(ms / intervalMs)] ?? 0
    return probability > 0 && lossRandom() < probability
  }
  const arrivedMs =
    plan.carrier === 'stream' ? overStream(sentMs, delay, lostAt) : asDatagrams(sentMs, delay, lostAt)
  if (plan.carrier === 'ordered') keepOrder(arrivedMs)
  return {
    observer: 'observer',
    subject: 'subject',
    intervalMs,
    oneClock: true,
    firstSequence: 0,
    sentMs,
    arrivedMs,
    pausesMs: shared.length > 0 ? shared : observer,
  }
}

function sendTimes({ beats, intervalMs, afterStall }: LinkPlan, stalls: Float64Array): Float64Array {
  const wakes = wakingTimes(stalls)
  const sentMs = new Float64Array(beats)
  let dueMs = 0
  for (let beat = 0; beat < beats; beat += 1) {
    const nowMs = wakes(dueMs)
    sentMs[beat] = nowMs
    dueMs += intervalMs
    if (afterStall === 'skip' && dueMs <= nowMs) dueMs = nowMs + intervalMs
  }
  return sentMs
}

function asDatagrams(sentMs: Float64Array, delay: Delay, lostAt: (ms: number) => boolean): Float64Array {
  return sentMs.map((ms) => {
    const delayMs = delay(ms)
    return lostAt(ms) ? Number.POSITIVE_INFINITY : ms + delayMs
  })
}

function keepOrder(arrivedMs: Float64Array): void {
  let lastMs = Number.NEGATIVE_INFINITY
  for (let beat = 0; beat < arrivedMs.length; beat += 1) {
    if (arrivedMs[beat] === Number.POSITIVE_INFINITY) continue
    lastMs = Math.max(lastMs, arrivedMs[beat]!)
    arrivedMs[beat] = lastMs
  }
}

/**
 * Models TCP: a lost segment is retransmitted until it arrives, and later heartbeats queue behind it. Fast
 * retransmit is ignored, because heartbeats are too sparse to produce three duplicate acks in time.
 */
function overStream(sentMs: Float64Array, delay: Delay, lostAt: (ms: number) => boolean): Float64Array {
  const arrivedMs = new Float64Array(sentMs.length)
  let readMs = Number.NEGATIVE_INFINITY
  let repairedMs = Number.NEGATIVE_INFINITY
  for (let beat = 0; beat < sentMs.length; beat += 1) {
    const ms = sentMs[beat]!
    const delayMs = delay(ms)
    let atMs = ms + delayMs
    if (lostAt(ms)) {
      // If an earlier loss is still being repaired, this segment is resent one round trip after that repair.
      if (ms < repairedMs) atMs = repairedMs + 3 * delayMs
      else {
        repairedMs = successfulRetransmitAtMs(ms, 2 * delayMs, lostAt)
        atMs = repairedMs + delayMs
      }
    }
    readMs = Math.max(readMs, atMs)
    arrivedMs[beat] = readMs
  }
  return arrivedMs
}

function successfulRetransmitAtMs(
  sentMs: number,
  roundTripMs: number,
  lostAt: (ms: number) => boolean,
): number {
  let waitMs = roundTripMs + RETRANSMIT_AFTER_MS
  let againMs = sentMs + waitMs
  while (lostAt(againMs)) {
    waitMs = Math.min(2 * waitMs, RETRANSMIT_AFTER_MS_MAX)
    againMs += waitMs
  }
  return againMs
}

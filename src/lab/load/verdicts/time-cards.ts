/** Builds the summary cards for the detection and failover times, each beside its bound. */
import { timeText } from '../../../operate/page/format.js'
import type { Answer } from '../report/report-data.js'
import type { LoadResult } from '../result.js'
import type { NameOf } from './format.js'
import { detectionMsOf, faultOf } from './story.js'

interface Timed {
  readonly name: string
  /** Infinity if the wait never ended. */
  readonly ms: number
  readonly text: string
  readonly boundMs: number | undefined
}

/** Omits a card if no scenario tested its time. */
export function timeCards(results: readonly LoadResult[], nameOf: NameOf): Answer[] {
  const detections = results.flatMap((result): Timed[] => {
    const ms = detectionMsOf(result)
    if (ms === undefined) return []
    const time = Number.isNaN(ms)
      ? { ms: Number.POSITIVE_INFINITY, text: 'Incomplete' }
      : { ms, text: timeText(ms) }
    return [{ name: nameOf(result), ...time, boundMs: result.timeline.bounds?.detectionMs }]
  })
  const failovers = results.flatMap((result): Timed[] => {
    const { ownerlessMs: ms = 0, withoutOwner = 0 } = result.units ?? {}
    const hasMoved = result.timeline.events.some(({ kind }) => kind === 'moved')
    if (faultOf(result) === undefined || (!hasMoved && withoutOwner === 0)) return []
    const time =
      withoutOwner > 0
        ? { ms: Number.POSITIVE_INFINITY, text: `Unfinished after ${timeText(ms)}` }
        : { ms, text: timeText(ms) }
    return [{ name: nameOf(result), ...time, boundMs: result.timeline.bounds?.failoverMs }]
  })
  return [
    ...cardOf(
      'Detection time',
      detections,
      'the time until every node knew of the failure.',
      "The bound is the nodes' longest heartbeat timeout, without the time to spread the news.",
    ),
    ...cardOf(
      'Failover time',
      failovers,
      'the longest time for which a unit of work, such as a singleton or a shard, had no owner.',
      "The bound follows from the nodes' lease time.",
    ),
  ]
}

/** The headline has the worst scenario: one that exceeded its bound, or else the slowest. */
function cardOf(question: string, all: readonly Timed[], meaning: string, aboutBound: string): Answer[] {
  const isOver = ({ ms, boundMs = Number.MAX_VALUE }: Timed): boolean => ms > boundMs
  const sorted = all.toSorted((a, b) => Number(isOver(b)) - Number(isOver(a)) || b.ms - a.ms || 0)
  const [worst] = sorted
  if (worst === undefined) return []
  const textOf = (one: Timed): string =>
    one.boundMs === undefined || !Number.isFinite(one.ms)
      ? one.text
      : `${one.text} (${isOver(one) ? 'over its bound of' : 'bound:'} ${timeText(one.boundMs)})`
  const hasBound = all.some(({ boundMs }) => boundMs !== undefined)
  const details = [
    `In ${worst.name}: ${meaning}`,
    ...(hasBound ? [aboutBound] : []),
    ...(all.length === 1 ? [] : sorted.map((one) => `${one.name}: ${textOf(one)}`)),
  ]
  return [{ question, answer: textOf(worst), details, isBad: isOver(worst) }]
}

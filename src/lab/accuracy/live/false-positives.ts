/** Extracts false positives from the events of a run in which no node failed. */
import type { DetectorEvent, DetectorEventKind } from './host-protocol.js'

export interface FalsePositive {
  readonly fromMs: number
  readonly untilMs: number
  /** A node id. At level `cluster`, the first node that reported the subject. */
  readonly observer: string
  readonly subject: string
}

const START_AND_END_EVENTS = {
  link: ['suspected', 'trusted'],
  cluster: ['unreachable', 'reachable'],
} as const satisfies Record<string, readonly [DetectorEventKind, DetectorEventKind]>

/**
 * At level `link`, each observer's suspicion counts separately. At level `cluster`, a false positive lasts
 * from the first `unreachable` event until the last `reachable`. Open ones end at `untilMs`.
 */
export function falsePositivesOf(
  events: readonly DetectorEvent[],
  level: 'link' | 'cluster',
  untilMs: number,
): FalsePositive[] {
  const [begins, ends] = START_AND_END_EVENTS[level]
  const open = new Map<string, { fromMs: number; observer: string; subject: string; wrong: Set<string> }>()
  const mistakes: FalsePositive[] = []
  const close = (key: string, atMs: number): void => {
    const { fromMs, observer, subject } = open.get(key)!
    mistakes.push({ fromMs, untilMs: atMs, observer, subject })
    open.delete(key)
  }
  for (const { atMs, kind, observer, subject } of events) {
    const key = level === 'link' ? `${observer} ${subject}` : subject
    const ongoing = open.get(key)
    if (kind === begins) {
      if (ongoing === undefined)
        open.set(key, { fromMs: atMs, observer, subject, wrong: new Set([observer]) })
      else ongoing.wrong.add(observer)
    } else if (kind === ends && ongoing !== undefined) {
      ongoing.wrong.delete(observer)
      if (ongoing.wrong.size === 0) close(key, atMs)
    }
  }
  for (const key of [...open.keys()]) close(key, untilMs)
  return mistakes.sort((a, b) => a.fromMs - b.fromMs)
}

/** Draws the timeline of a test, and marks its events in other plots. Rows are text, so they wrap. */
import * as Plot from '@observablehq/plot'
import { element } from '../../../../operate/page/element.js'
import { prose } from '../../../report/page/prose.js'
import type { LoadResult } from '../../result.js'
import { outcomeText, scenarioText } from '../../verdicts/format.js'
import { type Happening, happeningsOf, testTimeText } from '../../verdicts/story.js'

const TICKS_MAX = 5
/** The events that other plots mark, with the name in their key. A fault has its own text. */
const MARKED: Readonly<Partial<Record<Happening['kind'], string>>> = {
  fault: '',
  detected: 'detected',
  downed: 'downed',
  moved: 'units moved',
  joined: 'joined',
}

/** Returns one timeline for each cluster of a sweep. */
export function timelines(results: readonly LoadResult[]): HTMLElement[] {
  const sizes = [...new Set(results.map(({ size }) => size))]
  return sizes.flatMap((size) => [
    ...(sizes.length > 1 ? [element('h3', {}, `${size} nodes`)] : []),
    timelineOf(results.filter((result) => result.size === size)),
  ])
}

function timelineOf(results: readonly LoadResult[]): HTMLElement {
  const endMs = Math.max(1000, ...results.map(({ timeline }) => timeline.startMs + timeline.durationMs))
  const percent = (ms: number): string => `${(100 * Math.min(Math.max(ms, 0), endMs)) / endMs}%`
  const rows = results.flatMap((result) => {
    const { startMs, durationMs } = result.timeline
    const row = (
      { fromMs, untilMs, atMs, text, nodes }: Omit<Happening, 'kind'>,
      kind: string,
    ): HTMLElement =>
      element(
        'li',
        { class: kind, title: nodes.join(', ') || undefined },
        element('time', {}, testTimeText(result, atMs)),
        element('span', {}, ...prose(text)),
        element(
          'div',
          { class: 'track' },
          element('i', {
            style: `left:${percent(startMs + fromMs)};width:${percent(Math.min(untilMs, endMs - startMs) - fromMs)}`,
          }),
        ),
      )
    const { scenario } = result.line
    const name = scenarioText(scenario)
    const text = `${name === scenario ? name : `${name} (${scenario})`}: ${outcomeText(result)}`
    return [
      row({ fromMs: 0, untilMs: durationMs, atMs: 0, text, nodes: [] }, 'step'),
      ...happeningsOf(result).map((happening) => row(happening, happening.kind)),
    ]
  })
  const ticks = ticksUntil(endMs).map((ms) =>
    element('span', { style: `left:${percent(ms)}` }, `${ms / 1000} s`),
  )
  const axis = element(
    'li',
    { class: 'axis', 'aria-hidden': 'true' },
    element('div', { class: 'track' }, ...ticks),
  )
  return element('ol', { class: 'timeline' }, axis, ...rows)
}

/** Omits a tick whose label would pass the end. */
function ticksUntil(endMs: number): number[] {
  const power = 10 ** Math.floor(Math.log10(endMs / TICKS_MAX))
  const stepMs = [1, 2, 5, 10].map((digit) => digit * power).find((ms) => endMs / ms <= TICKS_MAX)!
  return Array.from({ length: Math.floor((0.88 * endMs) / stepMs) + 1 }, (_, i) => i * stepMs)
}

/** Marks the events within `domain`, which is in seconds from `originMs` of the scenario. */
export function eventMarks(
  result: LoadResult,
  originMs: number,
  [from, until]: readonly number[],
): { readonly rules: () => Plot.Markish[]; readonly keys: HTMLElement[] } {
  const marks = happeningsOf(result)
    .filter(({ kind }, i, all) => kind in MARKED && all.findIndex((other) => other.kind === kind) === i)
    .map(({ kind, text, atMs }) => ({ kind, name: MARKED[kind] || text, second: (atMs - originMs) / 1000 }))
    .filter(({ second }) => second >= from! && second <= until!)
  return {
    rules: () =>
      marks.map(({ kind, second }) =>
        Plot.ruleX([second], {
          stroke: `var(--${kind})`,
          strokeWidth: 1.5,
          strokeDasharray: kind === 'fault' ? 'none' : '4 3',
        }),
      ),
    keys: marks.map(({ kind, name }) => element('span', { class: `key rule ${kind}` }, name)),
  }
}

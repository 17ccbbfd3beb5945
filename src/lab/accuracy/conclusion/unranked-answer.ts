/** Summarises results that have no rival: live skein nodes, or a single detector. */
import type { AccuracyResult } from '../result.js'
import { falsePositivesText, timeText } from '../summary/format.js'
import { conditionsText, type Panel, widestViews } from '../summary/panel.js'
import { ALL_OF, type Answer } from './answer.js'
import { tradeOffOf } from './example.js'

/** Returns undefined without panels. */
export function unrankedAnswer(all: readonly Panel[]): Answer | undefined {
  const panels = widestViews(all)
  if (panels.length === 0) return undefined
  const isLive = panels.every(({ engine }) => engine === 'C')
  const runs = panels.flatMap((panel) => panel.series.map(({ standard }) => ({ panel, standard })))
  const names = [...new Set(runs.map(({ standard }) => standard.detector))]
  const subject = isLive ? 'live skein nodes' : ALL_OF.format(names.map((name) => `"${name}"`))
  const replayed = panels.find(({ engine }) => engine === 'A')
  return {
    question: `What was measured for ${subject}?`,
    best: [],
    sentences: [
      `With default settings, ${subject} ${outcomeText(runs.map(({ standard }) => standard))}.`,
      ...(isLive ? [] : ['Nothing is ranked, because no two ran under equal conditions.']),
    ],
    tables: [
      {
        title: 'Results with default settings',
        headings: ['Case', 'Detector', 'Median detection', 'False positives/day'],
        rows: runs.map(({ panel, standard }) => [
          `${panel.scenario.id} ${conditionsText(panel)}`,
          standard.detector,
          timeText(standard.tdP50Ms),
          falsePositivesText(standard),
        ]),
        note: '< marks an upper bound: no false positive was observed.',
      },
    ],
    plot: replayed && tradeOffOf(replayed, { named: names, owns: [], recommended: undefined }),
  }
}

function outcomeText(results: readonly AccuracyResult[]): string {
  const timesMs = results.map(({ tdP50Ms }) => tdP50Ms).filter(Number.isFinite)
  const times = [...new Set(timesMs.sort((a, b) => a - b).map(timeText))]
  const count = results.reduce((sum, { mistakes = 0 }) => sum + mistakes, 0)
  const mistakes = `had ${count.toLocaleString('en')} false positive${count === 1 ? '' : 's'}`
  if (times.length === 0) return mistakes
  const range = times.length > 1 ? `${times[0]} to ${times.at(-1)}, depending on the case` : times[0]
  return `detected a failure after a median of ${range}, and ${mistakes}`
}

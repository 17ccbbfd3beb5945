/** Chooses the question that a run answers first. Every other ranking becomes a further answer. */
import type { AccuracyResult, Recommendation } from '../result.js'
import { falsePositivesText, timeText } from '../summary/format.js'
import { conditionsText, type Panel, panelsOf, widestViews } from '../summary/panel.js'
import { ALL_OF, type Answer, type Conclusion, type Framing } from './answer.js'
import { tradeOffOf } from './example.js'
import { ownAmong, rankedAnswer } from './ranked-answer.js'
import { inputOf, settingsAnswer } from './settings-answer.js'
import { systemsAnswer } from './systems-answer.js'
import { contestsOf } from './tally.js'

export interface Findings {
  readonly results: readonly AccuracyResult[]
  readonly recommendations?: readonly Recommendation[]
  readonly isQuick?: boolean | undefined
  readonly isIncomplete?: boolean
}

type Question = (framing: Framing) => Answer | undefined

/** The user's own detector comes first, and then the user's trace. Returns undefined without results. */
export function conclusionOf(findings: Findings): Conclusion | undefined {
  const { results, recommendations = [], isQuick = false, isIncomplete = false } = findings
  const panels = panelsOf(results)
  const replays = contestsOf(panels, 'A')
  const detectors: Question = (framing) => rankedAnswer(replays, framing)
  const settings = recommendations
    .toSorted((a, b) => b.beats - a.beats)
    .map((recommendation): Question => {
      const intervalOf = ({ parameters }: AccuracyResult) => parameters?.['intervalMs']
      const panel = panels.find(
        ({ series }) => intervalOf(series[0]!.standard) === intervalOf(recommendation.result),
      )
      return () => settingsAnswer(recommendation, panel, recommendations.length > 1)
    })
  const others: Question[] = [...settings, (framing) => systemsAnswer(results, framing)]
  const questions: Question[] = [
    ...(ownAmong(replays).length > 0 ? [detectors, ...others] : [...others, detectors]),
    (framing) => rankedAnswer(contestsOf(panels, 'B'), framing),
    ({ isMain }) => unrankedAnswer(isMain ? panels : panels.filter(({ engine }) => engine === 'C')),
  ]
  const answers: Answer[] = []
  for (const question of questions) {
    const answer = question({ isMain: answers.length === 0, isQuick, isIncomplete })
    if (answer !== undefined) answers.push(answer)
  }
  const [main, ...further] = answers
  return main && { ...main, input: [...new Set(recommendations.flatMap(inputOf))], further }
}

// Summarises results that have no rival: live skein nodes, or a single detector.

/** Returns undefined without panels. */
function unrankedAnswer(all: readonly Panel[]): Answer | undefined {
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

/** Chooses the question that a run answers first. Every other ranking becomes a further answer. */
import type { AccuracyResult, Recommendation } from '../result.js'
import { panelsOf } from '../summary/panel.js'
import type { Answer, Conclusion, Framing } from './answer.js'
import { ownAmong, rankedAnswer } from './ranked-answer.js'
import { inputOf, settingsAnswer } from './settings-answer.js'
import { systemsAnswer } from './systems-answer.js'
import { contestsOf } from './tally.js'
import { unrankedAnswer } from './unranked-answer.js'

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

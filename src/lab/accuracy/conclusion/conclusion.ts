/** Chooses the question that a run answers first. Every other ranking becomes a further answer. */

import { detectorNamed } from '../../detectors/catalogue.js'
import { groupBy } from '../../report/group.js'
import type { AccuracyResult, Recommendation } from '../result.js'
import { falsePositivesText, timeText } from '../summary/format.js'
import { conditionsText, type Panel, panelsOf, widestViews } from '../summary/panel.js'
import {
  ALL_OF,
  ANY_OF,
  type Answer,
  type Conclusion,
  certaintyText,
  type Framing,
  type Table,
} from './answer.js'
import { costText, hasTimes, tradeOffOf } from './example.js'
import { inputOf, settingsAnswer } from './settings-answer.js'
import { systemsAnswer } from './systems-answer.js'
import { aheadOf, beats, type Contest, contestsOf, entrantsOf, headToHead, leadersOf } from './tally.js'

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

// Answers which replayed detector (engine A) or simulated protocol (engine B) is best.

const KINDS = {
  A: {
    noun: 'detector',
    question: 'Which detector is best on a single link?',
    measure: 'By how fast they detect a crash at an equal rate of false positives',
  },
  B: {
    noun: 'protocol',
    question: 'Which membership protocol is best at an equal message rate?',
    measure: 'By detection time and false positives',
  },
} as const
/** A longer list of names ends with a count. */
const NAMES_MAX = 3
const SIGNIFICANCE = 'counts a difference only if it is significant at 95%'

/** Returns the detectors from the user's modules. */
function ownAmong(contests: readonly Contest[]): string[] {
  const replayed = contests.filter(({ panel }) => panel.engine === 'A')
  return entrantsOf(replayed).filter((name) => detectorNamed(name) === undefined)
}

/** `contests` belong to one engine. Returns undefined if there are none. */
function rankedAnswer(contests: readonly Contest[], framing: Framing): Answer | undefined {
  if (contests.length === 0) return undefined
  const { noun, question, measure } = KINDS[contests[0]!.panel.engine as keyof typeof KINDS]
  const names = entrantsOf(contests)
  const owns = ownAmong(contests).sort((a, b) => aheadOf(contests, a).length - aheadOf(contests, b).length)
  const [own] = owns
  const rank = (name: string): number => (name === 'skein' ? 0 : owns.includes(name) ? 1 : 2)
  const best = leadersOf(contests).sort((a, b) => rank(a) - rank(b))
  const first = best[0] ?? names.toSorted((a, b) => rank(a) - rank(b))[0]!
  const rivals = own === undefined ? [] : [own, ...aheadOf(contests, own).slice(0, 1)]
  const named = [...new Set([first, ...rivals, ...names.filter((name) => name === 'skein')])]
  const example = exampleAmong(contests, own ?? first, named).panel
  return {
    question,
    best,
    sentences: [
      firstText(best, `${names.length} ${noun}s`, framing),
      `${measure}, ${recordText(contests, first, noun)}.`,
      ...(own === undefined ? [] : [ownText(contests, own, owns.length)]),
      ...(framing.isMain ? costText(example, named) : []),
      certaintyText(SIGNIFICANCE, framing),
    ],
    tables: [
      tallyTable(contests, own ?? (names.includes('skein') ? 'skein' : first), best),
      ...scenarioTable(contests),
    ],
    plot: tradeOffOf(example, { named, owns, recommended: framing.isMain ? best[0] : undefined }),
  }
}

function firstText(best: readonly string[], field: string, { isMain }: Framing): string {
  const [first, ...tied] = best
  if (first === undefined) return `It is a tie: each of the ${field} is behind another.`
  if (!isMain)
    return `${namesText(best)} ${tied.length === 0 ? 'ranks first' : 'are tied for first'} among ${field}.`
  if (tied.length === 0) return `Recommended: "${first}", which ranks first among ${field}.`
  if (first === 'skein')
    return `Recommended: "skein", the default, which is tied for first with ${namesText(tied)}.`
  return `Recommended: ${namesText(best, ANY_OF)}, which are tied for first among ${field}.`
}

function recordText(contests: readonly Contest[], name: string, noun: string): string {
  const entered = contests.filter(({ beatenBy }) => beatenBy.has(name))
  const lost = entered.filter(({ beatenBy }) => beatenBy.get(name)!.length > 0).length
  const won = entered.filter((contest) => beatsAny(contest, name)).length
  if (lost > 0)
    return `"${name}" beats another ${noun} in ${won} of ${casesText(entered)}, and is beaten in ${lost}`
  const unbeaten = `no ${noun} beats "${name}"`
  if (entered.length === 1) return won === 0 ? unbeaten : `${unbeaten}, and it beats another`
  return `${unbeaten} in any of ${casesText(entered)}${won === 0 ? '' : `, and it beats another in ${won}`}`
}

function ownText(contests: readonly Contest[], own: string, count: number): string {
  const ahead = aheadOf(contests, own)
  const others = entrantsOf(contests).filter((name) => name !== own && !ahead.includes(name))
  const behind = others.filter((name) => aheadOf(contests, name).includes(own))
  const tied = others.filter((name) => !behind.includes(name))
  const parts = [
    ...(ahead.length === 0 ? [] : [`behind ${namesText(ahead)} (${deficitText(contests, own, ahead)})`]),
    ...(behind.length === 0 ? [] : [`ahead of ${namesText(behind)}`]),
    ...(tied.length === 0 ? [] : [`not proven better or worse than ${namesText(tied)}`]),
  ]
  // Ties are not transitive, which would otherwise read as a contradiction.
  const why = parts.length > 1 && tied.length > 0 ? ': each pair is tested separately' : ''
  return `Your ${count > 1 ? 'best ' : ''}detector "${own}" is ${parts.join(', and ')}${why}.`
}

function deficitText(contests: readonly Contest[], own: string, ahead: readonly string[]): string {
  const { better, worse } = headToHead(contests, own, ahead[0]!)
  const rival = ahead.length > 1 ? ` than "${ahead[0]}"` : ''
  return `clearly worse${rival} in ${worse} of ${casesText(contests)}, better in ${better}`
}

/**
 * Prefers a case that has detection times for `named`, and is typical of `subject`: it is beaten there only if it
 * is behind another overall.
 */
function exampleAmong(contests: readonly Contest[], subject: string, named: readonly string[]): Contest {
  const isBehind = aheadOf(contests, subject).length > 0
  const isBeaten = ({ beatenBy }: Contest): boolean => (beatenBy.get(subject)?.length ?? 0) > 0
  const scoreOf = (contest: Contest): number =>
    4 * Number(hasTimes(contest.panel, named)) +
    2 * Number(isBeaten(contest) === isBehind) +
    Number(beatsAny(contest, subject))
  const scores = contests.map(scoreOf)
  return contests[scores.indexOf(Math.max(...scores))]!
}

function tallyTable(contests: readonly Contest[], reference: string, best: readonly string[]): Table {
  const isReplay = contests[0]!.panel.engine === 'A'
  const rows = entrantsOf(contests)
    .map((name) => ({ name, ahead: aheadOf(contests, name) }))
    .sort((a, b) => a.ahead.length - b.ahead.length)
    .map(({ name, ahead }) => {
      const { better, worse, alike, undecided } = headToHead(contests, name, reference)
      const counts = [better, worse, ...(isReplay ? [alike] : []), undecided]
      const place = best.length === 1 ? 'first' : 'tied for first'
      const rest = ahead.length > 1 ? ` and ${ahead.length - 1} more` : ''
      return [
        name,
        ...counts.map((count) => (name === reference ? '–' : String(count))),
        ahead.length === 0 ? place : `behind ${ahead[0]}${rest}`,
      ]
    })
  return {
    title: `Number of cases in which each is better or worse than "${reference}"`,
    headings: [
      ...[isReplay ? 'Detector' : 'Protocol', 'Better', 'Worse'],
      ...[...(isReplay ? ['Alike'] : []), 'No clear difference', 'Overall'],
    ],
    rows,
    note: `${isReplay ? 'Alike: their numbers of false positives differ by at most 10%. ' : ''}One is behind another if it is worse than that one in more cases than it is better. Tied means that this sample shows no such lead.`,
  }
}

function scenarioTable(contests: readonly Contest[]): Table[] {
  const rows = [...groupBy(contests, ({ panel }) => panel.scenario)].map(([{ id, title }, own]) => {
    const leaders = leadersOf(own)
    const others = entrantsOf(own).filter((name) => !leaders.includes(name))
    const tie = others.length === 0 ? 'all tied' : `all but ${others.join(', ')}`
    return [`${id} ${title}`, others.length < leaders.length ? tie : leaders.join(', ') || 'none']
  })
  if (rows.length === 1) return []
  return [
    {
      title: 'Another question: Which is first in one scenario alone?',
      headings: ['Scenario', 'First, or tied for first'],
      rows,
    },
  ]
}

function beatsAny(contest: Contest, name: string): boolean {
  return [...contest.beatenBy.keys()].some((other) => beats(contest, name, other))
}

function casesText({ length }: readonly Contest[]): string {
  return `${length} case${length === 1 ? '' : 's'}`
}

/** Quotes the names, because some are ordinary words. */
function namesText(names: readonly string[], list = ALL_OF): string {
  const quoted = names.map((name) => `"${name}"`)
  const rest = names.length - NAMES_MAX
  return list.format(rest > 1 ? [...quoted.slice(0, NAMES_MAX), `${rest} others`] : quoted)
}

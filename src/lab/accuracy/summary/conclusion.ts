/** Condenses the results to the detectors and protocols that lead or tie in each scenario. */
import type { EngineName } from '../result.js'
import type { Scenario } from '../scenarios.js'
import { groupBy } from './group.js'
import { errsAlike } from './paired.js'
import { type Panel, widestViews } from './panel.js'
import { leadersOf, type Standing, standingsOf } from './standing.js'

export interface Ranking {
  /** The number of cases that allow a comparison. */
  readonly cases: number
  /** The names that are unbeaten in the most cases. */
  readonly leaders: readonly string[]
  /** The number of cases in which each leader is unbeaten. */
  readonly leadingCases: number
  readonly others: readonly string[]
}

export interface Conclusion {
  readonly overall: Ranking
  readonly scenarios: readonly (Ranking & { readonly scenario: Scenario })[]
}

/** Returns undefined if the engine compared nothing. */
export function conclusionOf(panels: readonly Panel[], engine: EngineName): Conclusion | undefined {
  const cases = widestViews(panels)
    .filter((panel) => panel.engine === engine)
    .map((panel) => ({ panel, leaders: leadersOf(panel) }))
    .filter(({ leaders }) => leaders.length > 0)
  if (cases.length === 0) return undefined
  return {
    overall: rank(cases),
    scenarios: [...groupBy(cases, ({ panel }) => panel.scenario)].map(([scenario, own]) => ({
      scenario,
      ...rank(own),
    })),
  }
}

/** The number of replayed cases by how a detector compares with skein's. */
export interface HeadToHead {
  readonly detector: string
  readonly better: number
  readonly worse: number
  /** Both had the same false positives. */
  readonly alike: number
  /** They differed, but not significantly. */
  readonly undecided: number
}

export function againstSkein(panels: readonly Panel[]): HeadToHead[] {
  const outcomes = panels
    .filter(({ engine }) => engine === 'A')
    .map(standingsOf)
    .flatMap((standings) => {
      const skein = standings.find(({ series }) => series.detector === 'skein')
      if (skein === undefined) return []
      return standings
        .filter((other) => other !== skein)
        .map((other) => ({ detector: other.series.detector, outcome: outcomeOf(other, skein) }))
    })
  return [...groupBy(outcomes, ({ detector }) => detector)].map(([detector, own]) => {
    const counts = { detector, better: 0, worse: 0, alike: 0, undecided: 0 }
    for (const { outcome } of own) counts[outcome] += 1
    return counts
  })
}

function outcomeOf(own: Standing, other: Standing): Exclude<keyof HeadToHead, 'detector'> {
  if (other.beatenBy.includes(own.series.detector)) return 'better'
  if (own.beatenBy.includes(other.series.detector)) return 'worse'
  return errsAlike(own.series, other.series) ? 'alike' : 'undecided'
}

function rank(cases: readonly { panel: Panel; leaders: readonly string[] }[]): Ranking {
  const names = [...new Set(cases.flatMap(({ panel }) => panel.series.map(({ detector }) => detector)))]
  const score = (name: string) => cases.filter(({ leaders }) => leaders.includes(name)).length
  const leadingCases = Math.max(...names.map(score))
  return {
    cases: cases.length,
    leadingCases,
    leaders: names.filter((name) => score(name) === leadingCases),
    others: names.filter((name) => score(name) < leadingCases),
  }
}

/** Counts in how many cases each detector or protocol beats each other one. All rankings derive from that. */
import type { EngineName } from '../result.js'
import { errsAlike } from '../summary/paired.js'
import { type Panel, widestViews } from '../summary/panel.js'
import { beatenByOf } from '../summary/standing.js'

/** A case that allows a comparison. */
export interface Contest {
  readonly panel: Panel
  /** For each entrant, those that are significantly better. */
  readonly beatenBy: ReadonlyMap<string, readonly string[]>
}

/** The number of cases by how one entrant compares with another. */
export interface HeadToHead {
  readonly better: number
  readonly worse: number
  /** Both had the same false positives. */
  readonly alike: number
  /** They differed, but not significantly. */
  readonly undecided: number
}

export function contestsOf(panels: readonly Panel[], engine: EngineName): Contest[] {
  return widestViews(panels)
    .filter((panel) => panel.engine === engine)
    .map((panel) => ({ panel, beatenBy: beatenByOf(panel) }))
    .filter(({ beatenBy }) => beatenBy.size > 1)
}

export function entrantsOf(contests: readonly Contest[]): string[] {
  return [...new Set(contests.flatMap(({ beatenBy }) => [...beatenBy.keys()]))]
}

export function beats({ beatenBy }: Contest, own: string, other: string): boolean {
  return beatenBy.get(other)?.includes(own) === true
}

export function headToHead(contests: readonly Contest[], own: string, other: string): HeadToHead {
  const counts = { better: 0, worse: 0, alike: 0, undecided: 0 }
  for (const contest of contests) {
    const [a, b] = [own, other].map((name) => contest.panel.series.find(({ detector }) => detector === name))
    if (!contest.beatenBy.has(own) || !contest.beatenBy.has(other)) continue
    if (beats(contest, own, other)) counts.better += 1
    else if (beats(contest, other, own)) counts.worse += 1
    else counts[errsAlike(a!, b!) ? 'alike' : 'undecided'] += 1
  }
  return counts
}

/** Returns the entrants that beat `name` in more cases than it beats them, the widest margin first. */
export function aheadOf(contests: readonly Contest[], name: string): string[] {
  const marginOf = (other: string): number =>
    contests.reduce((sum, one) => sum + Number(beats(one, other, name)) - Number(beats(one, name, other)), 0)
  return entrantsOf(contests)
    .filter((other) => marginOf(other) > 0)
    .sort((a, b) => marginOf(b) - marginOf(a))
}

/** Returns the entrants that nobody is ahead of. Empty if each is behind another. */
export function leadersOf(contests: readonly Contest[]): string[] {
  return entrantsOf(contests).filter((name) => aheadOf(contests, name).length === 0)
}

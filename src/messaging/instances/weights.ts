/**
 * Estimates the weights that a balancer gives its instances, from the samples of its address. An instance has the
 * *usual* weight of 1, unless chance cannot explain how often it answers.
 *
 * Each instance has a long and a short tally. If the short one contradicts the earlier answers, the weight has changed, and
 * the short tally replaces the long one.
 */
import type { Uid } from '../../base/address.js'
import { WEIGHT_LIMITS as LIMITS } from './limits.js'

/** The answers of one instance, those that an even balancer would have given it, and all samples. Older ones fade. */
interface Tally {
  samples: number
  answers: number
  expected: number
}

interface Tallies {
  long: Tally
  readonly short: Tally
}

export class Weights {
  /** The instances whose weight is not the usual one. */
  unusual: ReadonlyMap<Uid, number> = new Map()
  /** True while further samples may soon show an unusual weight of a new instance, or a change. */
  isOpen = false
  /** The least recently compared come first. A rare instance keeps its tallies while the router forgets it. */
  readonly #tallies = new Map<Uid, Tallies>()

  /** Counts an answer, if it is from one of the instances that the router uses. */
  count(answered: Uid, used: readonly Uid[]): void {
    const isCounted = used.length > 1 && used.includes(answered)
    this.isOpen = false
    const tallies = used.map((uid) => {
      const both = this.#talliesOf(uid)
      if (isCounted) this.#add(both, Number(uid === answered), 1 / used.length)
      return both.long
    })
    const ratios = used.flatMap((uid, at) =>
      used.length > 1 && chanceOf(tallies[at]!, 1) < LIMITS.chance
        ? [[uid, ratioOf(tallies[at]!)] as const]
        : [],
    )
    // The others share the rest evenly.
    const others = tallies.filter((_, at) => !ratios.some(([uid]) => uid === used[at]))
    const usual = others.length === 0 ? 1 : ratioOf(sumOf(others))
    this.unusual = new Map(ratios.map(([uid, ratio]) => [uid, ratio / usual]))
  }

  /** How often the instance answers, as a multiple of an even share. */
  ratioOf(uid: Uid): number {
    const long = this.#tallies.get(uid)?.long
    return long !== undefined && chanceOf(long, 1) < LIMITS.chance ? ratioOf(long) : 1
  }

  #add(both: Tallies, answers: number, expected: number): void {
    const { long, short } = both
    add(long, answers, expected, LIMITS.longAnswers)
    add(short, answers, expected, LIMITS.shortAnswers)
    const earlier = { answers: long.answers - short.answers, expected: long.expected - short.expected }
    const ofChange = earlier.expected < LIMITS.shortAnswers ? 1 : chanceOf(short, ratioOf(earlier))
    const ofDeviation = long.expected < LIMITS.openAnswers ? chanceOf(long, 1) : 1
    if (ofChange < LIMITS.chance) both.long = { ...short }
    this.isOpen ||= Math.min(ofChange, ofDeviation) < LIMITS.openChance
  }

  #talliesOf(uid: Uid): Tallies {
    const all = this.#tallies
    const both = all.get(uid) ?? { long: sumOf([]), short: sumOf([]) }
    all.delete(uid)
    all.set(uid, both)
    if (all.size > LIMITS.talliesMax) all.delete(all.keys().next().value!)
    return both
  }
}

function add(tally: Tally, answers: number, expected: number, expectedMax: number): void {
  const kept = Math.min(1, expectedMax / (tally.expected + expected))
  tally.samples = (tally.samples + 1) * kept
  tally.answers = (tally.answers + answers) * kept
  tally.expected = (tally.expected + expected) * kept
}

function sumOf(tallies: readonly Tally[]): Tally {
  const sum = (field: keyof Tally) => tallies.reduce((total, tally) => total + tally[field], 0)
  return { samples: sum('samples'), answers: sum('answers'), expected: sum('expected') }
}

/** One more answer on both sides keeps it above 0. */
function ratioOf({ answers, expected }: Omit<Tally, 'samples'>): number {
  return (answers + 1) / (expected + 1)
}

/** The Chernoff bound on the probability of so large a deviation, if the true ratio is `ratio`. */
function chanceOf({ samples, answers, expected }: Tally, ratio: number): number {
  const mean = Math.min(expected * ratio, samples * LIMITS.shareMax)
  const term = (seen: number, due: number) => (seen > 0 ? seen * Math.log(seen / due) : 0)
  return Math.exp(-term(answers, mean) - term(samples - answers, samples - mean))
}

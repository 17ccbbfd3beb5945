/**
 * What happens to real fleets, as stories of several faults that belong together: a cut during which somebody is restarted, joins or is marked as down, a cut
 * that moves, a rolling restart. Faults that are drawn one by one hardly ever come together like this.
 */
import { pick, type Random, randomInteger } from '../../../time/random.js'
import type { Fault, FaultKind } from './plan.js'

/** The cluster that a story is about. */
export interface Cast {
  readonly nodes: number
  readonly seeds: number
  /** The number that the next newcomer has. */
  readonly next: number
}

/** Times are since its beginning. */
export interface Story {
  readonly faults: readonly Fault[]
  readonly lastsMs: number
  /** How many newcomers it has. */
  readonly joins?: number
}

type Teller = (random: Random, cast: Cast) => Story

function fault(
  kind: FaultKind,
  atMs: number,
  forMs: number,
  nodes: readonly number[],
  others: readonly number[] = [],
): Fault {
  return { kind, atMs, forMs, nodes, others }
}

/** One of them at least, and not all where there are several. */
function part(random: Random, { nodes }: Cast): readonly number[] {
  const numbers = Array.from({ length: nodes }, (_, i) => i + 1)
  const first = pick(random, numbers)
  const size = randomInteger(random, 1, Math.max(1, nodes - 1))
  return numbers.map((_, i) => ((first - 1 + i) % nodes) + 1).slice(0, size)
}

function outsideOf(nodes: readonly number[], { nodes: count }: Cast): readonly number[] {
  return Array.from({ length: count }, (_, i) => i + 1).filter((n) => !nodes.includes(n))
}

function cutMs(random: Random): number {
  return randomInteger(random, 15_000, 60_000)
}

/** Within a cut, often in the moments in which it is noticed and decided upon. */
function within(random: Random, lastsMs: number): number {
  return random() < 0.6 ? randomInteger(random, 0, 15_000) : randomInteger(random, 0, lastsMs)
}

const restartInCut: Teller = (random, cast) => {
  const nodes = part(random, cast)
  const forMs = cutMs(random)
  const victims = random() < 0.5 ? nodes : outsideOf(nodes, cast)
  const restarts = victims
    .filter(() => random() < 0.6)
    .map((n) => fault('crash', within(random, forMs), randomInteger(random, 500, 10_000), [n]))
  return { faults: [fault('cut', 0, forMs, nodes), ...restarts], lastsMs: forMs }
}

const seedsCutOff: Teller = (random, cast) => {
  const seeds = Array.from({ length: Math.min(cast.seeds, cast.nodes) }, (_, i) => i + 1)
  const forMs = cutMs(random)
  return { faults: [fault('cut', 0, forMs, seeds)], lastsMs: forMs }
}

/** One cut ends and the next begins, at the same time or nearly so. */
const movingCut: Teller = (random, cast) => {
  const faults: Fault[] = []
  let atMs = 0
  for (let left = randomInteger(random, 2, 4); left > 0; left--) {
    const forMs = randomInteger(random, 2000, 20_000)
    faults.push(fault('cut', atMs, forMs, part(random, cast)))
    atMs += Math.max(0, forMs + randomInteger(random, -1000, 300))
  }
  const last = faults.at(-1) as Fault
  const calmMs = randomInteger(random, 10_000, 30_000)
  return { faults: faults.with(-1, { ...last, forMs: last.forMs + calmMs }), lastsMs: atMs + calmMs }
}

const rollingRestart: Teller = (random, { nodes }) => {
  const gapMs = randomInteger(random, 2000, 10_000)
  const downMs = randomInteger(random, 500, 3000)
  const kind = pick(random, ['crash', 'restart', 'move'] as const)
  const faults = Array.from({ length: nodes }, (_, i) => fault(kind, i * gapMs, downMs, [i + 1]))
  return { faults, lastsMs: nodes * gapMs + downMs }
}

const allRestart: Teller = (random, { nodes }) => {
  const faults = Array.from({ length: nodes }, (_, i) =>
    fault('crash', randomInteger(random, 0, 500), randomInteger(random, 500, 12_000), [i + 1]),
  )
  return { faults, lastsMs: 15_000 }
}

const joinInCut: Teller = (random, cast) => {
  const forMs = cutMs(random)
  const joins = randomInteger(random, 1, 3)
  const faults = Array.from({ length: joins }, (_, i) =>
    fault('join', Math.max(0, within(random, forMs) - 500), 0, [cast.next + i]),
  )
  return { faults: [fault('cut', 400, forMs, part(random, cast)), ...faults], lastsMs: forMs, joins }
}

/** An operator at one side marks somebody of the other one as down. */
const orderInCut: Teller = (random, cast) => {
  const nodes = part(random, cast)
  const others = outsideOf(nodes, cast)
  const forMs = cutMs(random)
  const cut = fault('cut', 0, forMs, nodes)
  if (others.length === 0) return { faults: [cut], lastsMs: forMs }
  const [named, by] = random() < 0.5 ? [nodes, others] : [others, nodes]
  return {
    faults: [cut, fault('down', within(random, forMs), 0, [pick(random, named)], [pick(random, by)])],
    lastsMs: forMs,
  }
}

const copyInCut: Teller = (random, cast) => {
  const nodes = part(random, cast)
  const forMs = cutMs(random)
  return {
    faults: [fault('cut', 0, forMs, nodes), fault('copy', within(random, forMs), 0, [pick(random, nodes)])],
    lastsMs: forMs,
  }
}

const pauseInCut: Teller = (random, cast) => {
  const nodes = part(random, cast)
  const forMs = cutMs(random)
  const pause = fault('pause', within(random, forMs), cutMs(random), [pick(random, nodes)])
  return {
    faults: [fault('cut', 0, forMs, nodes), pause],
    lastsMs: Math.max(forMs, pause.atMs + pause.forMs),
  }
}

/** Some hear nothing, or lose a part of it, while all others hear them. */
const oneWay: Teller = (random, cast) => {
  const nodes = part(random, cast)
  const forMs = cutMs(random)
  return { faults: [fault(pick(random, ['deaf', 'lossIn'] as const), 0, forMs, nodes)], lastsMs: forMs }
}

/** The processes of many are dead for long. */
const manyDie: Teller = (random, cast) => {
  const forMs = randomInteger(random, 30_000, 60_000)
  return { faults: part(random, cast).map((n) => fault('crash', 0, forMs, [n])), lastsMs: forMs }
}

/** The date of a host is wrong at one start, and put right before the next. */
const wrongDate: Teller = (random, { nodes }) => {
  const node = [randomInteger(random, 1, nodes)]
  const byMs = randomInteger(random, 60_000, 6 * 3_600_000)
  const [first, then] =
    random() < 0.5 ? (['dateAhead', 'dateBack'] as const) : (['dateBack', 'dateAhead'] as const)
  const downMs = randomInteger(random, 500, 3000)
  const faults = [
    fault(first, 0, byMs, node),
    fault('crash', 100, downMs, node),
    fault(then, 15_000, byMs, node),
    fault('crash', 15_100, downMs, node),
  ]
  return { faults, lastsMs: 20_000 }
}

export const STORIES: readonly Teller[] = [
  restartInCut,
  restartInCut,
  seedsCutOff,
  movingCut,
  movingCut,
  rollingRestart,
  allRestart,
  joinInCut,
  orderInCut,
  copyInCut,
  pauseInCut,
  oneWay,
  manyDie,
  wrongDate,
]

/** One after the other, with time between them for the cluster to become whole. */
export function drawStories(random: Random, cast: Cast, faultsMs: number): Fault[] {
  const faults: Fault[] = []
  let { next } = cast
  let atMs = randomInteger(random, 0, 15_000)
  while (atMs < faultsMs) {
    const story = pick(random, STORIES)(random, { ...cast, next })
    next += story.joins ?? 0
    const startMs = atMs
    faults.push(...story.faults.map((one) => ({ ...one, atMs: startMs + one.atMs })))
    atMs += story.lastsMs + randomInteger(random, 3000, 40_000)
  }
  return faults.sort((a, b) => a.atMs - b.atMs)
}

/**
 * Incidents: related faults as they occur in production, such as a restart during a partition, a moving
 * partition or a rolling restart. Independent random faults rarely combine like this.
 */
import { pick, type Random, randomInteger } from '../../../base/time/random.js'
import type { Fault, FaultKind } from './plan.js'

export interface ClusterShape {
  readonly nodes: number
  readonly seeds: number
  /** The number of the next node to join. */
  readonly next: number
}

/** Times are relative to the start of the incident. */
export interface Incident {
  readonly faults: readonly Fault[]
  readonly lastsMs: number
  /** How many nodes join. */
  readonly joins?: number
}

type DrawIncident = (random: Random, shape: ClusterShape) => Incident

export function fault(
  kind: FaultKind,
  atMs: number,
  forMs: number,
  nodes: readonly number[],
  others: readonly number[] = [],
): Fault {
  return { kind, atMs, forMs, nodes, others }
}

/** Picks at least one node, and not all if there are several. */
function drawSubset(random: Random, { nodes }: ClusterShape): readonly number[] {
  const numbers = Array.from({ length: nodes }, (_, i) => i + 1)
  const first = pick(random, numbers)
  const size = randomInteger(random, 1, Math.max(1, nodes - 1))
  return numbers.map((_, i) => ((first - 1 + i) % nodes) + 1).slice(0, size)
}

function outsideOf(nodes: readonly number[], { nodes: count }: ClusterShape): readonly number[] {
  return Array.from({ length: count }, (_, i) => i + 1).filter((n) => !nodes.includes(n))
}

function partitionMs(random: Random): number {
  return randomInteger(random, 15_000, 60_000)
}

/** A time during a partition, biased towards its detection and the downing decision. */
function drawTimeWithin(random: Random, lastsMs: number): number {
  return random() < 0.6 ? randomInteger(random, 0, 15_000) : randomInteger(random, 0, lastsMs)
}

const restartInPartition: DrawIncident = (random, shape) => {
  const nodes = drawSubset(random, shape)
  const forMs = partitionMs(random)
  const victims = random() < 0.5 ? nodes : outsideOf(nodes, shape)
  const restarts = victims
    .filter(() => random() < 0.6)
    .map((n) => fault('crash', drawTimeWithin(random, forMs), randomInteger(random, 500, 10_000), [n]))
  return { faults: [fault('cut', 0, forMs, nodes), ...restarts], lastsMs: forMs }
}

const seedsCutOff: DrawIncident = (random, shape) => {
  const seeds = Array.from({ length: Math.min(shape.seeds, shape.nodes) }, (_, i) => i + 1)
  const forMs = partitionMs(random)
  return { faults: [fault('cut', 0, forMs, seeds)], lastsMs: forMs }
}

/** One partition heals at about the time the next begins. */
const movingPartition: DrawIncident = (random, shape) => {
  const faults: Fault[] = []
  let atMs = 0
  for (let left = randomInteger(random, 2, 4); left > 0; left--) {
    const forMs = randomInteger(random, 2000, 20_000)
    faults.push(fault('cut', atMs, forMs, drawSubset(random, shape)))
    atMs += Math.max(0, forMs + randomInteger(random, -1000, 300))
  }
  const last = faults.at(-1) as Fault
  const calmMs = randomInteger(random, 10_000, 30_000)
  return { faults: faults.with(-1, { ...last, forMs: last.forMs + calmMs }), lastsMs: atMs + calmMs }
}

const rollingRestart: DrawIncident = (random, { nodes }) => {
  const gapMs = randomInteger(random, 2000, 10_000)
  const downMs = randomInteger(random, 500, 3000)
  const kind = pick(random, ['crash', 'restart', 'move'] as const)
  const faults = Array.from({ length: nodes }, (_, i) => fault(kind, i * gapMs, downMs, [i + 1]))
  return { faults, lastsMs: nodes * gapMs + downMs }
}

const allRestart: DrawIncident = (random, { nodes }) => {
  const faults = Array.from({ length: nodes }, (_, i) =>
    fault('crash', randomInteger(random, 0, 500), randomInteger(random, 500, 12_000), [i + 1]),
  )
  return { faults, lastsMs: 15_000 }
}

const joinInPartition: DrawIncident = (random, shape) => {
  const forMs = partitionMs(random)
  const joins = randomInteger(random, 1, 3)
  const faults = Array.from({ length: joins }, (_, i) =>
    fault('join', Math.max(0, drawTimeWithin(random, forMs) - 500), 0, [shape.next + i]),
  )
  return { faults: [fault('cut', 400, forMs, drawSubset(random, shape)), ...faults], lastsMs: forMs, joins }
}

/** An operator on one side downs a member of the other. */
const downInPartition: DrawIncident = (random, shape) => {
  const nodes = drawSubset(random, shape)
  const others = outsideOf(nodes, shape)
  const forMs = partitionMs(random)
  const cut = fault('cut', 0, forMs, nodes)
  if (others.length === 0) return { faults: [cut], lastsMs: forMs }
  const [named, by] = random() < 0.5 ? [nodes, others] : [others, nodes]
  return {
    faults: [cut, fault('down', drawTimeWithin(random, forMs), 0, [pick(random, named)], [pick(random, by)])],
    lastsMs: forMs,
  }
}

const copyInPartition: DrawIncident = (random, shape) => {
  const nodes = drawSubset(random, shape)
  const forMs = partitionMs(random)
  return {
    faults: [
      fault('cut', 0, forMs, nodes),
      fault('copy', drawTimeWithin(random, forMs), 0, [pick(random, nodes)]),
    ],
    lastsMs: forMs,
  }
}

const pauseInPartition: DrawIncident = (random, shape) => {
  const nodes = drawSubset(random, shape)
  const forMs = partitionMs(random)
  const pause = fault('pause', drawTimeWithin(random, forMs), partitionMs(random), [pick(random, nodes)])
  return {
    faults: [fault('cut', 0, forMs, nodes), pause],
    lastsMs: Math.max(forMs, pause.atMs + pause.forMs),
  }
}

/** Some nodes lose all or part of their inbound traffic. */
const oneWay: DrawIncident = (random, shape) => {
  const nodes = drawSubset(random, shape)
  const forMs = partitionMs(random)
  return { faults: [fault(pick(random, ['deaf', 'lossIn'] as const), 0, forMs, nodes)], lastsMs: forMs }
}

/** Several nodes crash and stay down for a long time. */
const manyDie: DrawIncident = (random, shape) => {
  const forMs = randomInteger(random, 30_000, 60_000)
  return { faults: drawSubset(random, shape).map((n) => fault('crash', 0, forMs, [n])), lastsMs: forMs }
}

/** A host's date is wrong at one start, and corrected before the next. */
const wrongDate: DrawIncident = (random, { nodes }) => {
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

/** An incident that is listed twice is drawn twice as often. */
export const INCIDENTS: readonly DrawIncident[] = [
  restartInPartition,
  restartInPartition,
  seedsCutOff,
  movingPartition,
  movingPartition,
  rollingRestart,
  allRestart,
  joinInPartition,
  downInPartition,
  copyInPartition,
  pauseInPartition,
  oneWay,
  manyDie,
  wrongDate,
]

/** Draws incidents in sequence, with gaps in which the cluster can recover. */
export function drawIncidents(random: Random, shape: ClusterShape, faultsMs: number): Fault[] {
  const faults: Fault[] = []
  let { next } = shape
  let atMs = randomInteger(random, 0, 15_000)
  while (atMs < faultsMs) {
    const incident = pick(random, INCIDENTS)(random, { ...shape, next })
    next += incident.joins ?? 0
    const startMs = atMs
    faults.push(...incident.faults.map((one) => ({ ...one, atMs: startMs + one.atMs })))
    atMs += incident.lastsMs + randomInteger(random, 3000, 40_000)
  }
  return faults.sort((a, b) => a.atMs - b.atMs)
}

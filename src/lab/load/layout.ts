/** Which node runs in which process, and on which host: decided before anything is started. */
import { availableParallelism } from 'node:os'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { shares } from '../live/shares.js'
import { type Capacity, checkCapacity, processesNeeded } from './capacity.js'
import type { Scenario } from './scenarios.js'

export const SEEDS = 3

export interface Spot {
  /** Which side of a cut it is on. */
  readonly side: number
  /** Which machine. Where there are several, each is on one side. */
  readonly host: number
}

export interface ProcessPlan extends Spot {
  readonly nodes: number
  /** The scenarios that are done to this process, by `victimsKey`: nothing else is in it then. */
  readonly victimsOf?: string
}

export interface Layout {
  readonly processes: readonly ProcessPlan[]
  readonly sides: number
}

export interface LayoutWishes {
  readonly nodes: number
  /** On all machines together, without those of victims. */
  readonly processes?: number | undefined
  readonly scenarios: readonly Scenario[]
  /** With how many others a node exchanges messages, beyond its partners. */
  readonly lanes?: number
}

/**
 * One capacity for each machine. Throws `ERR_SKEIN_CAPACITY` when one has no room for its part, and `ERR_SKEIN_INVALID_OPTION` when the scenarios
 * do not fit the nodes.
 */
export function layOut(wishes: LayoutWishes, ...machines: readonly Capacity[]): Layout {
  const { nodes, processes, scenarios, lanes } = wishes
  const victims = victimsOf(scenarios)
  const hurt = victims.reduce((sum, process) => sum + process.nodes, 0)
  const sizes = sidesOf(nodes, scenarios)
  if (2 * hurt >= nodes)
    throw new InvalidOptionError('nodes', nodes, `more than twice the ${hurt} nodes that faults are done to`)
  if (sizes[0]! < 1 || sizes.at(-1)! <= hurt)
    throw invalidPartition(
      sizes,
      `a node on each side, and on the second more than the ${hurt} that other faults are done to`,
    )
  const lots = lotsOf(sizes, hurt, machines.length)
  const plans = lots.map(({ nodes: size, ...spot }) => {
    const machine = machines[spot.host]!
    const here = machines.length === 1 ? nodes : size
    const usual = Math.max(machine.cores ?? availableParallelism(), processesNeeded(here, machine, lanes))
    const count = processes === undefined ? (usual * size) / here : (processes * size) / nodes
    return shares(size, Math.max(1, Math.round(count))).map((own) => ({ nodes: own, ...spot }))
  })
  const { side, host } = lots.at(-1)!
  // The seeds are in the first processes: on different machines, where there are several.
  const steady = machines.length === 1 ? plans.flat() : inTurns(plans)
  const all = [...steady, ...victims.map((process) => ({ ...process, side, host }))]
  for (const [i, machine] of machines.entries()) {
    const own = all.filter((plan) => plan.host === i).map((plan) => plan.nodes)
    checkCapacity([...own, ...(i === 0 ? added(scenarios) : [])], machine, lanes)
  }
  return { processes: all, sides: sizes.length }
}

/** The nodes that no fault is done to, by side and machine. Victims live beside the last lot, which is the smaller for them where it can be. */
function lotsOf(sizes: readonly number[], hurt: number, machines: number): readonly ProcessPlan[] {
  const [left = 0, right = 0] = sizes
  const onLeft = right === 0 ? machines : Math.round((machines * left) / (left + right))
  const first = machines === 1 || right === 0 ? machines : Math.min(machines - 1, Math.max(1, onLeft))
  return sizes.flatMap((size, side) => {
    const count = side === 0 ? first : Math.max(1, machines - first)
    const away = side === sizes.length - 1 ? hurt : 0
    const even = shares(size, count)
    const lots = even.at(-1)! > away ? even.with(-1, even.at(-1)! - away) : shares(size - away, count)
    return lots.map((nodes, i) => ({ nodes, side, host: machines === 1 ? 0 : side * first + i }))
  })
}

/**
 * How many seeds each process has: none where faults are done. Of two sides the smaller has one, as an operator would want it: seeds that are
 * started again behind a cut, remember nothing and are the most, found a second cluster.
 */
export function seedsIn({ processes }: Layout): readonly number[] {
  const sizeOf = (side: number): number =>
    processes.reduce((sum, plan) => sum + (plan.side === side ? plan.nodes : 0), 0)
  const larger = sizeOf(1) > sizeOf(0) ? 1 : 0
  const steady = processes.filter(({ victimsOf }) => victimsOf === undefined)
  const apart = steady.filter(({ side }) => side !== larger).slice(0, 1)
  const places = steady
    .filter(({ side }) => side === larger)
    .map((plan) => new Array<ProcessPlan>(Math.min(plan.nodes, SEEDS)).fill(plan))
  const seeds = [...apart, ...inTurns(places)].slice(0, SEEDS)
  return processes.map((plan) => seeds.filter((seed) => seed === plan).length)
}

/** The first of each list, then the second of each, and so on. */
function inTurns<T>(lists: readonly (readonly T[])[]): readonly T[] {
  const ranked = lists.flatMap((list) => list.map((item, rank) => ({ item, rank })))
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item)
}

/** Nodes that join later, each lot in a process of its own. */
export function added(scenarios: readonly Scenario[]): readonly number[] {
  return scenarios.flatMap((scenario) => (scenario.kind === 'add' ? [scenario.count] : []))
}

/** Scenarios with the same key are done to the same processes, which are restored in between. Undefined: to none in particular. */
export function victimsKey(scenario: Scenario): string | undefined {
  switch (scenario.kind) {
    case 'crash':
    case 'silent':
    case 'pause':
      return `together ${scenario.count}`
    case 'flap':
      return `alone ${scenario.count}`
    default:
      return undefined
  }
}

function victimsOf(scenarios: readonly Scenario[]): readonly Omit<ProcessPlan, keyof Spot>[] {
  const keys = new Set(scenarios.flatMap((scenario) => victimsKey(scenario) ?? []))
  return [...keys].flatMap((key) => {
    const [kind, count] = key.split(' ')
    const sizes = kind === 'alone' ? new Array<number>(Number(count)).fill(1) : [Number(count)]
    return sizes.map((nodes) => ({ nodes, victimsOf: key }))
  })
}

/** Halves where packets are to be lost between them; one side where none are. */
function sidesOf(nodes: number, scenarios: readonly Scenario[]): readonly number[] {
  const cuts = scenarios.flatMap((scenario) => (scenario.kind === 'partition' ? [scenario.sides] : []))
  const [first] = cuts
  if (first === undefined) {
    const isLossy = scenarios.some(({ kind }) => kind === 'loss')
    return isLossy ? [Math.ceil(nodes / 2), Math.floor(nodes / 2)] : [nodes]
  }
  for (const sides of cuts) {
    if (sides[0] !== first[0]) throw invalidPartition(sides, 'the same sides as the other partitions')
    if (sides[0] + sides[1] !== nodes) throw invalidPartition(sides, `two sides of ${nodes} nodes together`)
  }
  return first
}

function invalidPartition(sides: readonly number[], expected: string): InvalidOptionError {
  return new InvalidOptionError('scenario', `partition:${sides.join('|')}`, expected)
}

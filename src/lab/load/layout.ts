/** Assigns nodes to processes and machines, and validates the scenarios, before anything starts. */

import { availableParallelism } from 'node:os'
import { SkeinError } from '../../base/errors.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { shares } from '../live/shares.js'
import { type Capacity, checkCapacity, processesForProgram, processesNeeded } from './capacity.js'
import type { NamedScenario, Scenario } from './scenarios.js'

export const SEEDS = 3

export interface Placement {
  /** The side of a partition. */
  readonly side: number
  /** The machine index. With several machines, each belongs to one side. */
  readonly host: number
}

export interface ProcessPlan extends Placement {
  readonly nodes: number
  /**
   * The `victimsKey` of the faults that target this process. It then contains only victims (fault targets).
   */
  readonly victimsOf?: string
  /** The role that those victims must have. */
  readonly role?: string
}

export interface Layout {
  readonly processes: readonly ProcessPlan[]
  readonly sides: number
}

export interface LayoutConfig {
  readonly nodes: number
  /** The total on all machines, excluding victim processes. */
  readonly processes?: number | undefined
  readonly scenarios: readonly Scenario[]
  /** Data connections per node beyond its four partners. */
  readonly lanes?: number
  /** Set if the nodes run services. The rate is that of the program's calls in the whole cluster. */
  readonly services?: { readonly callsPerSecond: number } | undefined
}

/**
 * Throws `ERR_SKEIN_CAPACITY` if a machine is too small for its share, and `ERR_SKEIN_INVALID_OPTION` if the
 * scenarios do not fit the cluster size.
 */
export function layOut(config: LayoutConfig, ...machines: readonly Capacity[]): Layout {
  const { nodes, processes, scenarios, lanes } = config
  const victims = victimsOf(scenarios)
  const targeted = victims.reduce((sum, process) => sum + process.nodes, 0)
  const sizes = sidesOf(nodes, scenarios)
  if (2 * targeted >= nodes)
    throw new InvalidOptionError('nodes', nodes, `more than twice the ${targeted} nodes that faults target`)
  if (sizes[0]! < 1 || sizes.at(-1)! <= targeted)
    throw invalidPartition(
      sizes,
      `a node on each side, and on the second more than the ${targeted} that other faults target`,
    )
  const groups = nodeGroupsOf(sizes, targeted, machines.length)
  const plans = groups.map(({ nodes: size, ...placement }) => {
    const machine = machines[placement.host]!
    const nodesOnMachine = machines.length === 1 ? nodes : size
    const defaultProcesses = Math.max(
      machine.cores ?? availableParallelism(),
      processesForDescriptors(nodesOnMachine, machine, config),
    )
    const count =
      processes === undefined ? (defaultProcesses * size) / nodesOnMachine : (processes * size) / nodes
    return shares(size, Math.max(1, Math.round(count))).map((own) => ({ nodes: own, ...placement }))
  })
  const { side, host } = groups.at(-1)!
  // The first processes hold the seeds, so interleave the machines.
  const nonVictims = machines.length === 1 ? plans.flat() : interleave(plans)
  const all = [...nonVictims, ...victims.map((process) => ({ ...process, side, host }))]
  for (const [i, machine] of machines.entries()) {
    const own = all.filter((plan) => plan.host === i).map((plan) => plan.nodes)
    checkCapacity(
      [
        ...own,
        ...(i === 0 ? added(scenarios).flatMap((count) => addedProcesses(count, machine, config)) : []),
      ],
      machine,
      lanes,
    )
  }
  const layout = { processes: all, sides: sizes.length }
  checkSteps(
    scenarios,
    nodes,
    seedsIn(layout).reduce((sum, seeds) => sum + seeds, targeted),
  )
  return layout
}

/** Returns the node counts of the processes that an `add` scenario starts. */
export function addedProcesses(count: number, machine: Capacity, config: LayoutConfig): readonly number[] {
  return shares(count, processesForDescriptors(count, machine, { ...config, nodes: config.nodes + count }))
}

function processesForDescriptors(
  count: number,
  machine: Capacity,
  { nodes, lanes, services }: LayoutConfig,
): number {
  const forProgram = services ? processesForProgram(count, machine, services.callsPerSecond / nodes) : 0
  return Math.max(processesNeeded(count, machine, lanes), forProgram)
}

/**
 * Follows the cluster size through the scenarios, and rejects one that could not affect any node.
 * `reserved` counts the seeds and fault targets, which leave or restart only if a scenario names a role.
 */
function checkSteps(scenarios: readonly Scenario[], initialNodes: number, reserved: number): void {
  let nodes = initialNodes
  for (const scenario of scenarios) {
    const { kind, role } = scenario
    const impossible = (why: string) =>
      new SkeinError('ERR_SKEIN_INVALID_OPTION', `Scenario ${kind} can never happen: ${why}`)
    if (['leave', 'rolling-restart', 'churn'].includes(kind) && role === undefined && nodes <= reserved)
      throw impossible(`all ${nodes} remaining nodes are seeds or fault targets. Raise --nodes`)
    if (kind === 'churn' && scenario.forMs < 60_000 / (scenario.sharePerMinute * nodes))
      throw impossible(`it would replace less than one of ${nodes} nodes. Raise its rate or duration`)
    if (kind === 'traffic' && nodes < 2) throw impossible('a single node has no peer. Raise --nodes')
    if (kind === 'add') nodes += scenario.count
    if (kind === 'leave') nodes = Math.max(role === undefined ? reserved : 1, nodes - scenario.count)
  }
}

/** Groups the non-victim nodes by side and machine. The last group shrinks to make room for the victims. */
function nodeGroupsOf(sizes: readonly number[], targeted: number, machines: number): readonly ProcessPlan[] {
  const [left = 0, right = 0] = sizes
  const onLeft = right === 0 ? machines : Math.round((machines * left) / (left + right))
  const first = machines === 1 || right === 0 ? machines : Math.min(machines - 1, Math.max(1, onLeft))
  return sizes.flatMap((size, side) => {
    const count = side === 0 ? first : Math.max(1, machines - first)
    const victimCount = side === sizes.length - 1 ? targeted : 0
    const even = shares(size, count)
    const groups =
      even.at(-1)! > victimCount
        ? even.with(-1, even.at(-1)! - victimCount)
        : shares(size - victimCount, count)
    return groups.map((nodes, i) => ({ nodes, side, host: machines === 1 ? 0 : side * first + i }))
  })
}

/**
 * Returns the number of seeds per process. Victim processes have none. The smaller side of a partition gets
 * only one, because a majority of seeds restarted there without state could form a second cluster.
 */
export function seedsIn({ processes }: Layout): readonly number[] {
  const sizeOf = (side: number): number =>
    processes.reduce((sum, plan) => sum + (plan.side === side ? plan.nodes : 0), 0)
  const larger = sizeOf(1) > sizeOf(0) ? 1 : 0
  const nonVictims = processes.filter(({ victimsOf }) => victimsOf === undefined)
  const onSmallerSide = nonVictims.filter(({ side }) => side !== larger).slice(0, 1)
  const places = nonVictims
    .filter(({ side }) => side === larger)
    .map((plan) => new Array<ProcessPlan>(Math.min(plan.nodes, SEEDS)).fill(plan))
  const seeds = [...onSmallerSide, ...interleave(places)].slice(0, SEEDS)
  return processes.map((plan) => seeds.filter((seed) => seed === plan).length)
}

/** Interleaves the lists. */
function interleave<T>(lists: readonly (readonly T[])[]): readonly T[] {
  const ranked = lists.flatMap((list) => list.map((item, rank) => ({ item, rank })))
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item)
}

/** Returns the cluster size after all `add` scenarios, if no node leaves. */
export function largestSize(plan: {
  readonly nodes: number
  readonly scenarios: readonly NamedScenario[]
}): number {
  return added(plan.scenarios.map(({ scenario }) => scenario)).reduce((sum, count) => sum + count, plan.nodes)
}

/** Returns the size of each `add` scenario. */
export function added(scenarios: readonly Scenario[]): readonly number[] {
  return scenarios.flatMap((scenario) => (scenario.kind === 'add' ? [scenario.count] : []))
}

/** Scenarios with the same key share victim processes. Returns undefined for a scenario without victims. */
export function victimsKey(scenario: Scenario): string | undefined {
  const role = scenario.role === undefined ? '' : `@${scenario.role}`
  switch (scenario.kind) {
    case 'crash':
    case 'silent':
    case 'pause':
      return `together ${scenario.count}${role}`
    case 'flap':
      return `alone ${scenario.count}${role}`
    default:
      return undefined
  }
}

function victimsOf(scenarios: readonly Scenario[]): readonly Omit<ProcessPlan, keyof Placement>[] {
  const byKey = new Map(scenarios.map((scenario) => [victimsKey(scenario), scenario]))
  return [...byKey].flatMap(([key, scenario]) => {
    if (key === undefined || !('count' in scenario)) return []
    const { kind, count, role } = scenario
    const sizes = kind === 'flap' ? new Array<number>(count).fill(1) : [count]
    return sizes.map((nodes) => ({ nodes, victimsOf: key, ...(role !== undefined && { role }) }))
  })
}

/** Returns the sizes of the sides: those of `partition`, two halves for `loss`, or else one side. */
function sidesOf(nodes: number, scenarios: readonly Scenario[]): readonly number[] {
  const partitions = scenarios.flatMap((scenario) => (scenario.kind === 'partition' ? [scenario.sides] : []))
  const [first] = partitions
  if (first === undefined) {
    const isLossy = scenarios.some(({ kind }) => kind === 'loss')
    return isLossy ? [Math.ceil(nodes / 2), Math.floor(nodes / 2)] : [nodes]
  }
  for (const sides of partitions) {
    if (sides[0] !== first[0]) throw invalidPartition(sides, 'the same sides as the other partitions')
    if (sides[0] + sides[1] !== nodes) throw invalidPartition(sides, `two sides of ${nodes} nodes together`)
  }
  return first
}

function invalidPartition(sides: readonly number[], expected: string): InvalidOptionError {
  return new InvalidOptionError('scenario', `partition:${sides.join('|')}`, expected)
}

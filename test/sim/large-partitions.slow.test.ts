/**
 * A partition of a large cluster affects all nodes at once. Its cost must be bounded, and its events correct.
 */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation, type SimulationOptions } from '../../src/lab/sim/simulation.js'
import { keepMajority } from '../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../src/membership/downing/strategies/manual.js'
import { SharedLoops } from './shared-loops.js'

const SIZE = 64
const OBSERVERS = 10

function formed(few: number, options: Partial<SimulationOptions> = {}) {
  const sim = new Simulation({ seed: 1, watched: false, encoded: false, downing: manual(), ...options })
  const nodes = sim.startFormed(SIZE)
  sim.runFor(3000)
  return { sim, nodes, most: nodes.slice(0, -few), rest: nodes.slice(-few) }
}

const stateOf = ({ machine }: SimNode) => machine['context'].state
const uidsOf = (members: readonly { readonly uid: string }[]) => members.map(({ uid }) => uid).sort()
const lostBy = (node: SimNode) => uidsOf(node.eventsOf('unreachable').flatMap(({ members }) => members))
const newestCall = (nodes: readonly SimNode[]) => Math.max(...nodes.map((n) => stateOf(n).newest.rollCall))

function expectEachOtherLost(most: readonly SimNode[], rest: readonly SimNode[]): void {
  for (const node of most) expect(lostBy(node)).toEqual(uidsOf(rest))
  for (const node of rest) expect(lostBy(node)).toEqual(uidsOf(most))
}

describe('a partition of a large cluster', () => {
  it('bounds suspicions per observer, heals without a roll call, and degrades no link, twice in a row', () => {
    const { sim, nodes, most, rest } = formed(SIZE / 2)
    for (const time of [1, 2]) {
      sim.partition(most, rest)
      sim.runFor(12_000)
      if (time === 1) expectEachOtherLost(most, rest)
      for (const node of nodes) {
        expect(node.state.unreachable).toHaveLength(SIZE / 2)
        expect(stateOf(node).rows.get(node.uid)?.rows.length ?? 0).toBeLessThanOrEqual(OBSERVERS)
      }
      const call = newestCall(nodes)
      expect(call).toBeLessThanOrEqual(3 * time)
      sim.network.healAll()
      sim.runUntil(() => sim.agree(SIZE), 3000, 'there is one view again')
      sim.runFor(8000)
      expect(newestCall(nodes)).toBe(call)
      expect(nodes.map((node) => stateOf(node).rowCount)).toEqual(nodes.map(() => 0))
      // Links that fail twice count as flapping.
      if (time === 1) expect(nodes.flatMap((node) => node.eventsOf('linkDegraded'))).toEqual([])
    }
  })

  it('lets a small side find its members without dialling all others', () => {
    const { sim, most, rest } = formed(3)
    sim.partition(most, rest)
    sim.runFor(15_000)
    for (const node of rest) {
      expect(uidsOf(node.state.unreachable)).toEqual(uidsOf(most))
      expect(stateOf(node).rows.get(node.uid)?.rows.length).toBeLessThanOrEqual(OBSERVERS)
    }
  })

  it('detects a member whose observers are all on the other side', () => {
    const { sim, nodes } = formed(1, { settings: { observersMax: 4 } })
    const [witness, victim] = nodes as [SimNode, SimNode]
    const observers = victim.machine['context'].overlay.observersOf(victim.uid)
    const isOver = (node: SimNode, i: number) => node !== witness && (observers.includes(node.uid) || i > 40)
    const over = nodes.filter(isOver)
    sim.partition(
      over,
      nodes.filter((node) => !over.includes(node)),
    )
    sim.runFor(15_000)
    expect(uidsOf(witness.state.unreachable)).toEqual(uidsOf(over))
    sim.crash(victim)
    sim.runUntil(() => witness.state.unreachable.length > over.length, 5000, 'the death is known')
  })

  it('causes no false positive if it heals before all nodes have detected it', () => {
    const sim = new Simulation({ seed: 1, watched: false, encoded: false, downing: manual() })
    const nodes = sim.startFormed(120)
    sim.runFor(3000)
    const sides = [nodes.slice(0, 60), nodes.slice(60)] as const
    const loops = new SharedLoops(sim, nodes, 2, 10)
    sim.partition(...sides)
    sim.runFor(10_000)
    expect(Math.max(...loops.turnsMs)).toBeGreaterThan(1000)
    sim.network.healAll()
    sim.runFor(30_000)
    sim.runUntil(() => sim.agree(120), 90_000, 'there is one view again')
    for (const side of sides) {
      const own = new Set(uidsOf(side))
      expect(side.flatMap(lostBy).filter((uid) => own.has(uid))).toEqual([])
    }
  })

  it('causes no false positive when all event loops lag', () => {
    const { sim, nodes, most, rest } = formed(SIZE / 2)
    const loops = new SharedLoops(sim, nodes, 2, 1.5)
    let longestMs = 0
    const until = (isSo: () => boolean, what: string): void => {
      const look = (): boolean => {
        longestMs = Math.max(longestMs, ...loops.turnsMs)
        return isSo()
      }
      sim.runUntil(look, 90_000, what)
    }
    sim.partition(most, rest)
    until(() => nodes.every(({ state }) => state.unreachable.length >= SIZE / 2), 'the cut is known')
    sim.network.healAll()
    until(() => sim.agree(SIZE), 'there is one view again')
    expect(longestMs).toBeGreaterThan(400)
    expectEachOtherLost(most, rest)
  })

  it('fences the minority in time, although reachability never stabilises', () => {
    const downing = keepMajority({ stableAfterMs: 10_000, downAllWhenUnstableMs: false })
    const { sim, most, rest } = formed(12, { downing })
    const [witness, ...others] = rest as [SimNode, ...SimNode[]]
    sim.partition(most, rest)
    sim.runUntil(() => witness.state.unreachable.length === most.length, 10_000, 'the cut is known')
    for (const node of others.slice(0, 3)) {
      sim.runFor(6000)
      sim.crash(node)
    }
    sim.runFor(2000)
    expect(witness.eventsOf('selfFenced').map(({ cause }) => cause)).toEqual(['tooFew'])
    expect(most.flatMap((node) => node.eventsOf('selfFenced'))).toEqual([])
  })
})

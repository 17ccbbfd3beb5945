/** Only a quorum ends a member: neither a watch with `failAfterMs` nor the down-all deadline does it alone. */
import { describe, expect, it } from 'vitest'
import { SCENARIOS } from '../../../src/lab/sim/plan/scenarios.js'
import { runPlan } from '../../../src/lab/sim/run-plan.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { type DowningName, strategyOf } from '../../../src/membership/downing/by-name.js'
import type { AggregationPolicy } from '../../../src/membership/model/settings.js'

const STABLE_AFTER_MS = 20_000

function five(name: DowningName, aggregation: AggregationPolicy = 'quorum') {
  const downing = strategyOf({ name, quorumSize: 3 })
  const sim = new Simulation({ seed: 68, downing, settings: { aggregation } })
  const nodes = sim.form(5) as [SimNode, SimNode, SimNode, SimNode, SimNode]
  const watch = (watchers: readonly SimNode[], failAfterMs: number) => {
    for (const from of watchers)
      for (const { uid } of nodes) sim.command(from, { type: 'watchDeath', uid, failAfterMs })
    sim.runFor(5000)
  }
  return { sim, nodes, watch }
}

const running = (nodes: readonly SimNode[]) => nodes.flatMap((node) => (node.ended ? [] : node.nodeId))

describe.each([
  ['keepMajority', 'quorum'],
  ['keepMajority', 'any'],
  ['keepOldest', 'quorum'],
  ['staticQuorum', 'quorum'],
  ['leaseMajority', 'quorum'],
  ['manual', 'quorum'],
] as const)('a watch under %s and %s', (name, aggregation) => {
  it.each([6500, 12_000])('ends no member if the watcher is cut off for %i ms', (cutMs) => {
    const { sim, nodes, watch } = five(name, aggregation)
    watch([nodes[4]], 1000)
    sim.partition(nodes.slice(0, 4), nodes.slice(4))
    sim.runFor(cutMs)
    sim.network.healAll()
    sim.runFor(40_000)
    expect(nodes[4].eventsOf('terminated').map(({ cause }) => cause)).toContain('failed')
    expect([sim.agree(5), nodes[4].state.quarantined]).toEqual([true, []])
  })

  it('ends only the minority if all members watch each other', () => {
    const { sim, nodes, watch } = five(name, aggregation)
    watch(nodes, 3000)
    sim.partition(nodes.slice(0, 3), nodes.slice(3))
    sim.runFor(12_000)
    sim.network.healAll()
    sim.runFor(40_000)
    expect(running(nodes)).toEqual(['n1', 'n2', 'n3'])
    expect(nodes[0].state.members).toHaveLength(name === 'manual' ? 5 : 3)
  })
})

describe('the removal margin outlasts a member that is cut off', () => {
  /** Runs for 48 s, while `flapping` pauses again and again. */
  function expectMarginHolds(sim: Simulation, stays: readonly SimNode[], cut: SimNode, flapping: SimNode) {
    const marginEndsMs = new Map<SimNode, number>()
    let endedMs = Number.POSITIVE_INFINITY
    for (let second = 0; second < 48; second++) {
      if (second % 12 === 6) sim.pause(flapping)
      if (second % 12 === 11) sim.resume(flapping)
      sim.runFor(1000)
      if (cut.ended !== undefined) endedMs = Math.min(endedMs, sim.nowMs)
    }
    sim.runFor(2000)
    for (const node of stays) {
      for (const { event, atMs } of node.events)
        if (event.type === 'memberRemoved' && event.member.uid === cut.uid)
          marginEndsMs.set(node, atMs + (event.downRemovalMarginMs ?? 0))
      expect(marginEndsMs.get(node)).toBeGreaterThan(endedMs)
    }
    expect([cut.ended, running(stays).length]).toEqual(['downed', stays.length])
    return Math.min(...marginEndsMs.values())
  }

  it.each(['keepMajority', 'leaseMajority'] as const)('while %s never sees a stable cluster', (name) => {
    const { sim, nodes } = five(name)
    sim.partition(nodes.slice(0, 4), nodes.slice(4))
    expectMarginHolds(sim, nodes.slice(0, 3), nodes[4], nodes[3])
  })

  it.each(['keepMajority', 'leaseMajority'] as const)('after an early down by a watch, under %s', (name) => {
    const { sim, nodes } = five(name)
    sim.command(nodes[1], { type: 'watchDeath', uid: nodes[4].uid, failAfterMs: 1000 })
    sim.runFor(5000)
    sim.partition(nodes.slice(0, 4), nodes.slice(4))
    const cutMs = sim.nowMs
    sim.runFor(8000)
    expect(nodes[0].state.members).toHaveLength(4)
    const marginEndsMs = expectMarginHolds(sim, nodes.slice(0, 3), nodes[4], nodes[3])
    expect(marginEndsMs).toBeGreaterThan(cutMs + 2 * STABLE_AFTER_MS)
  })
})

it('a watch downs a member of a large cluster', () => {
  const sim = new Simulation({ seed: 68, downing: strategyOf({ name: 'keepMajority' }) })
  const nodes = sim.form(34)
  const [watcher, lost] = nodes.slice(-2) as [SimNode, SimNode]
  sim.command(watcher, { type: 'watchDeath', uid: lost.uid, failAfterMs: 1000 })
  sim.crash(lost)
  sim.runUntil(() => sim.agree(33), STABLE_AFTER_MS / 2, 'the removal')
  for (const node of nodes.slice(0, -1))
    expect(node.eventsOf('memberRemoved')[0]?.downRemovalMarginMs).toBeGreaterThan(1.5 * STABLE_AFTER_MS)
})

it.each([1, 2, 3, 4, 5, 6])('staggered crashes and pauses down no healthy member: seed %i', async (seed) => {
  const plan = SCENARIOS['staggered']!.draw({ seed, nodesMin: 5, nodesMax: 7, faultsMs: 80_000 })
  expect((await runPlan(plan)).violation).toBeUndefined()
})

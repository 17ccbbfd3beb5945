/** Failure detection after a network fault. */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { downAll } from '../../../src/membership/downing/strategies/down-all.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { ENGINES } from '../engines.js'

describe.each(ENGINES)('half a minute after a switch has flapped, on the %s engine', (engine) => {
  it('a dead host is detected as quickly as before', () => {
    const sim = new Simulation({ seed: 1, engine, downing: manual() })
    const nodes = sim.form(4)
    const [dead, ...others] = nodes as [SimNode, ...SimNode[]]
    sim.runFor(30_000)
    sim.network.flap('any', 'any', { downMs: 5000, upMs: 5000 })
    sim.runFor(40_000)
    sim.network.heal('any', 'any')
    sim.runFor(30_000)
    expect(nodes.flatMap(({ state }) => state.unreachable)).toEqual([])
    const diedMs = sim.nowMs
    sim.partition([dead], others)
    sim.runUntil(() => others.every(({ state }) => state.unreachable.length === 1), 20_000, 'it is found')
    expect(sim.nowMs - diedMs).toBeLessThan(3600)
  })
})

describe('the losing side of a partition, while its members terminate', () => {
  it.each([
    ['keepMajority', keepMajority],
    ['downAll', downAll],
  ])('reports no member of the other side as reachable under %s', (_, strategy) => {
    const sim = new Simulation({ seed: 1, downing: strategy({ stableAfterMs: 4000 }) })
    const nodes = sim.form(5)
    const losers = nodes.slice(3)
    sim.partition(nodes.slice(0, 3), losers)
    sim.runUntil(() => losers.every(({ ended }) => ended !== undefined), 60_000, 'they end')
    const reported = losers.flatMap(({ events }) => events.map(({ event }) => event.type))
    expect(reported).toContain('unreachable')
    expect(reported).not.toContain('reachable')
  })
})

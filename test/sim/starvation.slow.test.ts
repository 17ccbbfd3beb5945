import { expect, it } from 'vitest'
import { Simulation } from '../../src/lab/sim/simulation.js'
import { keepMajority } from '../../src/membership/downing/strategies/keep-majority.js'
import { SharedLoops } from './shared-loops.js'

it('sixty CPU-starved nodes form a cluster and converge', () => {
  const sim = new Simulation({
    seed: 1,
    watched: false,
    encoded: false,
    downing: keepMajority({ stableAfterMs: 7000 }),
    settings: { joinTimeoutMs: 600_000 },
  })
  const nodes = Array.from({ length: 60 }, () => sim.start())
  const loops = new SharedLoops(sim, nodes, 2, 14)
  let longestMs = 0
  const isAtRest = (): boolean => {
    const turnMs = Math.max(...loops.turnsMs)
    longestMs = Math.max(longestMs, turnMs)
    return sim.agree(60) && turnMs < 500
  }
  sim.runUntil(isAtRest, 120_000, 'one view, and loops that turn')
  expect(longestMs).toBeGreaterThan(5000)
  expect(sim.running).toHaveLength(60)
  sim.runFor(30_000)
  expect(isAtRest()).toBe(true)
})

it('sixty slow nodes that were all stalled for stableAfterMs do not overload each other with roll calls', () => {
  const held = new Set<string>()
  const sim = new Simulation({
    seed: 1,
    watched: false,
    encoded: false,
    downing: keepMajority({ stableAfterMs: 7000 }),
    listener({ uid }, { type }) {
      if (type === 'selfFenced') held.add(uid)
      if (type === 'selfConfirmed') held.delete(uid)
    },
  })
  const nodes = sim.startFormed(60)
  sim.runFor(3000)
  for (const node of nodes) sim.blockLoop(node)
  sim.runFor(8000)
  const loops = new SharedLoops(sim, nodes, 2, 20)
  sim.runUntil(() => held.size === 60, 8000, 'all hold their work')
  const isAtRest = (): boolean => held.size === 0 && sim.agree(60) && Math.max(...loops.turnsMs) < 500
  sim.runUntil(isAtRest, 120_000, 'one view, loops that turn, and work that goes on')
  expect(sim.running).toHaveLength(60)
})

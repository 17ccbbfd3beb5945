/** An operator downs a hung member, and the others survive. */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'

describe('a hung member that is downed', () => {
  for (const stableAfterMs of [1000, 5000, 20_000]) {
    it(`affects no other member, nor does a second one, with stableAfterMs ${stableAfterMs}`, () => {
      const sim = new Simulation({ seed: 1, downing: keepMajority({ stableAfterMs }) })
      const nodes = sim.form(6)
      for (const hung of [nodes[3] as SimNode, nodes[4] as SimNode]) {
        sim.blockLoop(hung)
        sim.runFor(3000)
        sim.command(nodes[0] as SimNode, { type: 'down', uid: hung.uid })
        sim.runFor(60_000)
      }
      const others = nodes.filter((_, i) => i !== 3 && i !== 4)
      expect(others.map(({ ended }) => ended)).toEqual([undefined, undefined, undefined, undefined])
      expect(others.every(({ state }) => state.members.length === 4)).toBe(true)
    })
  }
})

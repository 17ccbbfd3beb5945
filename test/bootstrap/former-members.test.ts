/** Three members have left in turn, and restart at new addresses. The last one needs no answer to found a cluster. */
import { expect, test } from 'vitest'
import { createRandom } from '../../src/time/random.js'
import { World } from './world.js'

const NODES = [0, 1, 2]

/** A leaver remembers the members that stayed, and the last member remembers itself. */
function rememberedBy(node: number) {
  return NODES.map((n) => ({
    nodeId: `n${n}`,
    address: { host: `10.0.0.${n}`, port: 7000 },
    isFormer: n <= node && n < 2,
  }))
}

test.each([1, 200, 400, 600, 800, 950])(
  'one node founds a cluster if probes take %i ms each way',
  (probeLatencyMs) => {
    for (const lateMs of [0, 100, 400]) {
      const world = new World(
        NODES.map((n) => ({ startMs: n === 2 ? 0 : lateMs, lastMembers: rememberedBy(n) })),
        {
          settings: { requiredContactPoints: 3, stableMarginMs: 500, probeIntervalMs: 100 },
          random: createRandom(1),
          discover: () => NODES,
          probeLatencyMs,
        },
      )
      world.sim.runFor(10_000)
      expect(world.founders(), `two nodes start ${lateMs} ms late`).toHaveLength(1)
      expect(world.isWhole).toBe(true)
    }
  },
)

/** Former members restart with discovery. The last member of a cluster needs no answer to found another. */
import { expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { DEFAULTS, World } from './world.js'

const NODES = [0, 1, 2]
const ONLY_ITSELF = [{ nodeId: 'n0', address: { host: '10.0.0.0', port: 7355 } }]

/** A leaver remembers the members that stayed, and the last member remembers itself. */
function rememberedBy(node: number) {
  return NODES.map((n) => ({
    nodeId: `n${n}`,
    address: { host: `10.0.0.${n}`, port: 7000 },
    isFormer: n <= node && n < 2,
  }))
}

test.each([1, 200, 400, 600, 800, 950])(
  'one of three leavers at new addresses founds a cluster if probes take %i ms each way',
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

/** Nodes 1 and 2 form a cluster. Node 0, which remembers only itself, starts after 20 s. */
function soleMemberReturns(probeLatencyMs: number): World {
  return new World([{ startMs: 20_000, lastMembers: ONLY_ITSELF }, { startMs: 0 }, { startMs: 0 }], {
    settings: { requiredContactPoints: 2, contactAllPoints: false, stableMarginMs: 500 },
    random: createRandom(1),
    discover: () => NODES,
    probeLatencyMs,
  })
}

test.each([1, 300, 1400])(
  'a sole member joins a newer cluster if probes take %i ms each way',
  (latencyMs) => {
    const world = soleMemberReturns(latencyMs)
    world.sim.runFor(30_000)
    expect(world.founders()).toEqual([1])
    expect(world.isWhole).toBe(true)
  },
)

test.each([
  { list: 'a fixed list', lookupIntervalMs: 10_000, changeMs: 60_000, timeouts: 1 },
  { list: 'a changing list', lookupIntervalMs: 1000, changeMs: 2000, timeouts: 2 },
])('a sole member limits its wait for $list of silent nodes', ({ lookupIntervalMs, changeMs, timeouts }) => {
  const world = new World([{ startMs: 0, lastMembers: ONLY_ITSELF }, { startMs: 0 }, { startMs: 0 }], {
    settings: { requiredContactPoints: 2, stableMarginMs: 500, lookupIntervalMs },
    random: createRandom(1),
    discover: (_, nowMs) => [1 + (Math.floor(nowMs / changeMs) % 2)],
    probeLatencyMs: 60_000,
  })
  world.sim.runFor(timeouts * DEFAULTS.probeTimeoutMs)
  expect(world.founders()).toEqual([])
  world.sim.runFor(100)
  expect(world.founders()).toEqual([0])
})

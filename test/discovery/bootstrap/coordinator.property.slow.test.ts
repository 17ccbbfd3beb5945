/** Properties of formation by discovery, in virtual time. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import type { CoordinatorSettings } from '../../../src/discovery/bootstrap/coordinator.js'
import { World } from './world.js'

const SEEDS = fc.nat(0x7fffffff)

test('nodes that all discover each other form one cluster within the stable margin plus two intervals', () => {
  fc.assert(
    fc.property(
      SEEDS,
      fc.integer({ min: 1, max: 16 }),
      fc.constantFrom(200, 1000, 5000, 10_000, 30_000),
      fc.constantFrom(0, 1000, 5000, 20_000),
      fc.constantFrom(0, 3000, 30_000),
      fc.double({ min: 0, max: 1, noNaN: true }),
      (seed, size, probeIntervalMs, stableMarginMs, spreadMs, share) => {
        const random = createRandom(seed)
        const plans = Array.from({ length: size }, () => ({ startMs: Math.floor(random() * spreadMs) }))
        const all = plans.map((_, number) => number)
        const requiredContactPoints = Math.max(1, Math.ceil(size * share))
        const world = new World(plans, {
          settings: { requiredContactPoints, probeIntervalMs, stableMarginMs },
          random,
          discover: () => all,
        })
        world.clock.runFor(Math.max(...plans.map(({ startMs }) => startMs)))
        world.clock.runUntil(() => world.isWhole, stableMarginMs + 2 * probeIntervalMs)
        expect(world.isWhole).toBe(true)
        expect(world.founders()).toHaveLength(1)
      },
    ),
    { numRuns: 25 },
  )
})

test('F3: two candidates that discovery hides from each other found one cluster', () => {
  const plans = [0, 0, 0].map((startMs) => ({ startMs }))
  const lists = [
    [0, 2],
    [1, 2],
    [0, 1, 2],
  ]
  const world = new World(plans, {
    settings: { requiredContactPoints: 2 },
    random: createRandom(1),
    discover: (node) => lists[node],
  })
  expect(world.clock.runUntil(() => world.isWhole, 10_000)).toBe(true)
  expect(world.founders()).toEqual([0])
})

describe('a waiting node probes', () => {
  /**
   * Probes per second from each node to each other node, once all listening nodes have discovered each other.
   */
  function questionsPerPair(present: number, settings: Partial<CoordinatorSettings>): [number, World] {
    const all = Array.from({ length: 20 }, (_, number) => number)
    const plans = all.map((number) => ({ startMs: number < present ? number : 1_000_000 }))
    const world = new World(plans, {
      settings: { requiredContactPoints: 20, ...settings },
      random: createRandom(1),
      discover: () => all,
    })
    world.clock.runFor(20_000)
    const before = world.questions
    world.clock.runFor(60_000)
    expect(world.founders()).toEqual([])
    return [(world.questions - before) / (60 * present * (present - 1)), world]
  }

  test('every contact point once per interval, over one connection, while no founder is expected', () => {
    const [perPair, world] = questionsPerPair(18, {})
    // An interval is 1 to 1.2 s, or a tenth less if probes are batched. Probes of the two absent nodes back
    // off.
    expect(perPair).toBeGreaterThan(1 / 1.25)
    expect(perPair).toBeLessThan(1.1)
    const open = world.nodes.map((node) => node.open.size)
    expect(open).toEqual(open.map((_, number) => (number < 18 ? 17 : 0)))
  })

  test('only the expected founder at the full rate', () => {
    const [perPair] = questionsPerPair(20, { stableMarginMs: 100_000 })
    expect(perPair).toBeLessThan(0.4)
  })
})

/** What holds of every bootstrap, in virtual time. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { CoordinatorSettings } from '../../src/bootstrap/coordinator.js'
import { createRandom, type Random } from '../../src/time/random.js'
import { World } from './world.js'

const SEEDS = fc.nat(0x7fffffff)
/** These found two clusters where a node may name another candidate at once: what `Ballot` is there for. */
const DOUBLE_FOUNDERS = [164, 224, 1194]
/** And these, where the founder was cut off at once from everybody who had named it. */
const LONELY_FOUNDERS = [184753015, 380125, 14531378, 30820761, 38779356]

test('nodes that all find each other are one cluster within the stable margin and two intervals', () => {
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

describe('while discovery tells each node another thing, and links come and go', () => {
  const HEALED_MS = 60_000

  /** Of two nodes that may each have the lowest address in their own eyes, with the fewest checks besides the required majority. */
  function troubledWorld(seed: number): World {
    const random = createRandom(seed)
    const size = 3 + Math.floor(random() * 5)
    const plans = Array.from({ length: size }, () => ({ startMs: Math.floor(random() * 5000) }))
    const isBad = passingTrouble(random)
    return new World(plans, {
      settings: {
        requiredContactPoints: Math.floor(size / 2) + 1,
        stableMarginMs: 0,
        contactAllPoints: false,
      },
      random,
      discover: (node, nowMs) =>
        plans.map((_, other) => other).filter((other) => other === node || !isBad(node, other, nowMs)),
      reaches: (a, b, nowMs) => !isBad(100 + Math.min(a, b), Math.max(a, b), nowMs),
      latencyMs: 1 + Math.floor(random() * 300),
    })
  }

  /** The same for a while, and over in the end. */
  function passingTrouble(random: Random): (a: number, b: number, nowMs: number) => boolean {
    const spellMs = 500 + Math.floor(random() * 8000)
    const share = random() * 0.5
    const salt = Math.floor(random() * 1e9)
    return (a, b, nowMs) =>
      nowMs < HEALED_MS &&
      createRandom(salt + a * 1_000_003 + b * 10_007 + Math.floor(nowMs / spellMs))() < share
  }

  test('a required majority founds one cluster at most, and all are in it when that is over', () => {
    fc.assert(
      fc.property(SEEDS, (seed) => {
        const world = troubledWorld(seed)
        world.clock.runUntil(() => world.isWhole, HEALED_MS + 20_000)
        expect(world.founders()).toHaveLength(1)
        expect(world.isWhole).toBe(true)
      }),
      { numRuns: 100, examples: [...DOUBLE_FOUNDERS, ...LONELY_FOUNDERS].map((seed) => [seed]) },
    )
  })
})

describe('while nodes wait, each asks', () => {
  /** Questions of each node to each other one in a second, when all that listen have met. */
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

  test('all of them once an interval, over one connection, as long as it is not clear who founds', () => {
    const [perPair, world] = questionsPerPair(18, {})
    // An interval is 1 to 1.2 s, less a tenth where others are asked anyway; the two that are absent are asked ever more seldom.
    expect(perPair).toBeGreaterThan(1 / 1.25)
    expect(perPair).toBeLessThan(1.1)
    const open = world.nodes.map((node) => node.open.size)
    expect(open).toEqual(open.map((_, number) => (number < 18 ? 17 : 0)))
  })

  test('only the founder so often, once that is clear', () => {
    const [perPair] = questionsPerPair(20, { stableMarginMs: 100_000 })
    expect(perPair).toBeLessThan(0.4)
  })
})

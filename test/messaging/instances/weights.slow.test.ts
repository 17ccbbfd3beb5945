/** A router's shares behind a balancer that chooses at random. */
import { expect, test } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import { createRandom, pick } from '../../../src/base/time/random.js'
import { Weights } from '../../../src/messaging/instances/weights.js'
import type { RoutingStrategyName } from '../../../src/messaging/routing/strategy.js'
import { addBalancer } from '../../support/memory-balancer.js'
import { TEST_SEED } from '../../support/seed.js'
import { addressOf, World, work } from './world.js'

const times = (count: number, name: string) => Array<string>(count).fill(name)

async function site(backends: string[], strategy?: RoutingStrategyName) {
  const world = new World()
  for (const name of new Set(backends)) await world.instance(name)
  const balancer = addBalancer(world.network, addressOf('service'), backends.map(addressOf), world.random)
  const router = (await world.start()).router('service:7355', { strategy })
  /** Makes calls for a minute, and returns the share of each instance. */
  const shares = async (calls: number) => {
    world.handled.length = 0
    for (let second = 0; second < 60; second++) {
      for (let call = 0; call < calls / 60; call++) router.send(work, {})
      await world.run(1000)
    }
    return (name: string) => world.handled.filter(({ by }) => by === name).length / world.handled.length
  }
  return { world, balancer, shares }
}

test.each([2, 3, 6])(
  'each of %i instances behind an even balancer gets three quarters of an even share',
  async (count) => {
    const names = Array.from({ length: count }, (_, at) => `pod${at}`)
    const { shares } = await site(names)
    for (let minute = 0; minute < 3; minute++) {
      const shareOf = await shares(420 * count)
      expect(Math.min(...names.map(shareOf)) * count).toBeGreaterThan(0.75)
    }
  },
)

test.each([2, 6, 32])(
  'the weights of %i even instances give each that share in every minute of an hour',
  (count) => {
    const random = createRandom(TEST_SEED + count)
    const uids = Array.from({ length: count }, (_, at) => makeUid(at + 1, 0))
    const weights = new Weights()
    for (let minute = 0; minute < 60; minute++) {
      const shares = uids.map(() => 0)
      // A search takes 16 samples per second.
      for (let elapsed = 0; elapsed < 1; ) {
        weights.count(pick(random, uids), uids)
        const step = weights.isOpen ? 1 / 960 : 1 / 60
        const all = uids.map((uid) => weights.unusual.get(uid) ?? 1)
        const total = all.reduce((sum, weight) => sum + weight)
        for (const [at, weight] of all.entries()) shares[at]! += (step * weight) / total
        elapsed += step
      }
      expect(Math.min(...shares) * count).toBeGreaterThan(0.75)
    }
  },
)

test.each([undefined, 'roundRobin', 'leastInFlight'] as const)(
  'a canary gets its weight, also after a change: %s',
  async (strategy) => {
    const { world, balancer, shares } = await site([...times(12, 'a'), ...times(12, 'b'), 'canary'], strategy)
    await world.run(120_000)
    const before = await shares(1200)
    expect(before('canary')).toBeLessThan(0.12)
    expect(Math.min(before('a'), before('b'))).toBeGreaterThan(0.3)
    balancer.backends = ['a', 'b', 'canary'].map(addressOf)
    await world.run(240_000)
    expect((await shares(1200))('canary')).toBeGreaterThan(0.2)
  },
)

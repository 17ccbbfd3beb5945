import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { DirectoryRecord } from '../../../src/services/directory/directory.js'
import { DIRECTORY_LIMITS } from '../../../src/services/directory/limits.js'
import { Replica } from '../../../src/services/directory/replica.js'
import type { ReplicaEffect } from '../../../src/services/directory/replica-io.js'
import { World } from './world.js'

const NAMES = ['a', 'b', 'c', 'd', 'e'] as const
const HOUR_MS = 3_600_000

const name = fc.constantFrom(...NAMES)
const action = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constant('write' as const), at: name, key: fc.nat(5), value: fc.nat(3) }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('remove' as const), at: name, key: fc.nat(5) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.nat(3000) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('cut' as const),
      sides: fc.array(fc.nat(1), { minLength: 5, maxLength: 5 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('restart' as const), at: name, hasDisk: fc.boolean() }),
  },
)

function play(world: World, what: typeof action extends fc.Arbitrary<infer T> ? T : never): void {
  if (what.do === 'wait') world.clock.runFor(what.ms)
  else if (what.do === 'cut') world.cut(new Map(NAMES.map((name, i) => [name, what.sides[i] ?? 0])))
  else if (!world.nodes.has(what.at)) world.start(what.at)
  else if (what.do === 'write') world.write(what.at, `k${what.key}`, what.value)
  else if (what.do === 'remove') world.write(what.at, `k${what.key}`, undefined)
  else world.start(what.at, what.hasDisk ? world.kept(what.at) : [])
}

function recordText({ key, version, author, value }: DirectoryRecord): string {
  return JSON.stringify([key, version, author, value])
}

function pictures(world: World): Set<string> {
  return new Set([...world.nodes.values()].map(({ replica }) => replica.list('').map(recordText).join()))
}

describe('the directory', () => {
  it('converges and goes quiet despite loss, duplication, partitions and restarts', () => {
    fc.assert(
      fc.property(fc.nat(), fc.array(action, { maxLength: 40 }), (seed, actions) => {
        const world = new World(seed)
        world.loss = 0.2
        world.repeats = 0.1
        world.start('a')
        for (const what of actions) play(world, what)
        world.cut(new Map())
        expect(world.clock.runUntil(() => world.isQuiet(), HOUR_MS)).toBe(true)
        expect(pictures(world).size).toBe(1)
        const { sent } = world
        world.clock.runFor(2 * HOUR_MS)
        expect(world.sent).toBe(sent)
      }),
      { numRuns: 300 },
    )
  })

  it('expires tombstones everywhere without causing a sync', () => {
    const world = new World(1)
    for (const name of NAMES) world.start(name)
    world.write('a', 'k', 1)
    world.write('b', 'other', 1)
    world.clock.runFor(10_000)
    world.write('c', 'k', undefined)
    world.write('c', 'other', undefined)
    world.clock.runFor(10_000)
    const { sent } = world
    expect(world.node('e').replica.isEmpty).toBe(false)
    world.clock.runFor(DIRECTORY_LIMITS.removedKeepMs)
    expect([...world.nodes.values()].map(({ replica }) => replica.isEmpty)).toEqual(NAMES.map(() => true))
    // A reused key continues above the expired tombstone's version.
    world.write('d', 'k', 2)
    world.clock.runFor(10_000)
    expect(world.node('a').replica.get('k')).toMatchObject({ value: 2, version: 3 })
    expect(world.sent).toBeGreaterThan(sent)
  })

  it('sends nothing while it is empty everywhere', () => {
    const world = new World(1)
    for (const name of NAMES) world.start(name)
    world.clock.runFor(HOUR_MS)
    expect(world.sent).toBe(0)
    expect(world.clock.nextEventMs()).toBeUndefined()
  })

  it('confirms an empty directory within one round trip on request', () => {
    const world = new World(1)
    for (const name of ['a', 'b', 'c']) world.start(name)
    const { replica } = world.node('c')
    expect(replica.isWhole(world.clock.nowMs())).toBe(false)
    world.submit(world.node('c'), [{ type: 'ask' }])
    expect(world.clock.runUntil(() => replica.isWhole(world.clock.nowMs()), 100)).toBe(true)
    world.clock.runFor(HOUR_MS)
    expect(world.sent).toBeLessThanOrEqual(4)
  })

  it('is synced right after the join, even if contacted before it', () => {
    const member = new Replica({ self: '1', author: 'a', random: () => 0 })
    const newcomer = new Replica({ self: '2', author: 'b', random: () => 0 })
    const write = { type: 'write', key: 'k', value: 1, text: '1' } as const
    member.handle([{ type: 'joined', isAlone: true }, write, { type: 'members', others: ['2'] }], 0)
    const replicas = { 1: member, 2: newcomer }
    /** Exchanges messages until both are quiet. */
    const talk = (effects: readonly ReplicaEffect[], from: '1' | '2', nowMs: number): void => {
      for (const effect of effects) {
        if (effect.type !== 'send') continue
        const to = effect.to as '1' | '2'
        talk(replicas[to].handle([{ type: 'message', from, message: effect.message }], nowMs), to, nowMs)
      }
    }
    // All messages arrive before the joiner knows that it is a member.
    talk(member.handle([], 10), '1', 10)
    for (const nowMs of [20, 2000, 4000]) {
      talk(newcomer.handle([{ type: 'members', others: ['1'] }], nowMs), '2', nowMs)
      talk(member.handle([], nowMs), '1', nowMs)
    }
    expect(newcomer.isWhole(4000)).toBe(false)
    talk(newcomer.handle([{ type: 'joined', isAlone: false }], 4001), '2', 4001)
    expect(newcomer.get('k')?.value).toBe(1)
    expect(newcomer.isWhole(4001)).toBe(true)
  })

  it('lets writes from before the join win', () => {
    const world = new World(1)
    for (const name of ['a', 'b']) world.start(name)
    for (const value of [1, 2, 3]) world.write('a', 'k', value)
    world.clock.runFor(5000)
    world.cut(new Map([['c', 1]]))
    world.start('c')
    world.cut(new Map([['c', 1]]))
    world.write('c', 'k', 'new')
    world.cut(new Map())
    world.clock.runFor(5000)
    expect(world.node('b').replica.get('k')).toMatchObject({ value: 'new', author: 'c', version: 4 })
  })
})

describe('the directory of a large cluster', () => {
  it('spreads through a few neighbours each, and syncs a joiner at once', () => {
    const world = new World(1)
    const names = Array.from({ length: 100 }, (_, i) => `n${i}`)
    world.startAll(names)
    world.write('n0', 'k', 'v')
    const has = (name: string) => world.node(name).replica.get('k') !== undefined
    expect(world.clock.runUntil(() => names.every(has), 300)).toBe(true)
    world.clock.runFor(60_000)
    expect(world.isQuiet()).toBe(true)
    expect(Math.max(...[...world.reached.values()].map((peers) => peers.size))).toBeLessThanOrEqual(10)
    for (let i = 0; i < 100; i++) world.write('n1', `many/${i}`, 'x'.repeat(100))
    world.clock.runFor(60_000)
    world.start('new')
    const isWhole = () => world.node('new').replica.digest === world.node('n0').replica.digest
    expect(world.clock.runUntil(isWhole, 300)).toBe(true)
  })
})

/** One-way partitions: some nodes can send but not receive. One cluster must remain. */
import { describe, expect, it } from 'vitest'
import { createRandom, pick, type Random, randomInteger } from '../../../src/base/time/random.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { type DowningName, strategyOf } from '../../../src/membership/downing/by-name.js'
import type { AggregationPolicy } from '../../../src/membership/model/settings.js'

interface Situation {
  readonly seed: number
  readonly size: number
  readonly strategy: DowningName
  readonly aggregation: AggregationPolicy
  readonly observersMax: number
  readonly latencyMs: number
  /** Numbers of nodes, from 0. */
  readonly deaf: readonly number[]
  /** The nodes whose traffic they lose. */
  readonly to: readonly number[]
}

/** Returns the nodes that run a minute later. Throws unless they form one cluster. */
function survivorsOf(s: Situation): readonly number[] {
  const sim = new Simulation({
    seed: s.seed,
    latency: { minMs: 0.1, maxMs: s.latencyMs },
    encoded: false,
    settings: { observersMax: s.observersMax, aggregation: s.aggregation },
    downing: strategyOf({
      name: s.strategy,
      stableAfterMs: 5000,
      downAllWhenUnstableMs: 4000,
      quorumSize: Math.floor(s.size / 2) + 1,
    }),
  })
  const nodes = sim.startFormed(s.size)
  sim.runUntil(() => sim.agree(s.size), 20_000, 'all are up')
  sim.runFor(3000)
  for (const d of s.deaf)
    for (const o of s.to) sim.cut(nodes[o] as SimNode, nodes[d] as SimNode, { oneWay: true })
  sim.runFor(60_000)
  const running = nodes.filter((node) => node.ended === undefined)
  expect(sim.agree(running.length), sim.describe()).toBe(true)
  return running.map((node) => nodes.indexOf(node))
}

const numbers = (size: number): number[] => Array.from({ length: size }, (_, i) => i)

/** The larger side, or that of the lowest address. */
function winnerOf({ deaf, to }: Situation): readonly number[] {
  if (deaf.length === to.length) return deaf.includes(0) ? deaf : to
  return deaf.length > to.length ? deaf : to
}

function draw(seed: number, random: Random): Situation {
  const size = randomInteger(random, 3, 7)
  const first = randomInteger(random, 0, size - 1)
  const deaf = numbers(size).filter((i) => i === first || random() < 0.4)
  const to = numbers(size).filter((i) => !deaf.includes(i))
  const [aggregation, strategy] = [
    pick(random, ['quorum', 'quorum', 'any'] as const),
    pick(random, ['keepMajority', 'leaseMajority'] as const),
  ]
  const [observersMax, latencyMs] = [pick(random, [2, 4, 10]), pick(random, [0.5, 5, 50])]
  return { seed, size, strategy, aggregation, observersMax, latencyMs, deaf, to }
}

describe('a group that loses all inbound traffic from the rest', () => {
  it('has the same outcome as in a two-way partition', () => {
    const random = createRandom(9)
    let judged = 0
    for (let seed = 1; judged < 40; seed++) {
      const situation = draw(seed, random)
      const isTie = situation.deaf.length === situation.to.length
      // In a tie, either side may get the lease.
      if (situation.to.length === 0 || (isTie && situation.strategy === 'leaseMajority')) continue
      judged++
      expect(survivorsOf(situation), JSON.stringify(situation)).toEqual(winnerOf(situation))
    }
  })

  const defaults = { aggregation: 'quorum', observersMax: 10, latencyMs: 0.5 } as const

  it('does not get the lease while the larger side could have it', () => {
    const one = { ...defaults, seed: 1035, size: 4, deaf: [3], to: [0, 1, 2] }
    expect(survivorsOf({ ...one, strategy: 'leaseMajority' })).toEqual([0, 1, 2])
  })

  it('does not separate the other members, with two observers each', () => {
    const half = { ...defaults, observersMax: 2, latencyMs: 5, deaf: [0, 1, 2], to: [3, 4, 5, 6] }
    expect(survivorsOf({ ...half, seed: 1067, size: 7, strategy: 'keepMajority' })).toEqual([3, 4, 5, 6])
  })

  it('is downed alone under aggregation any, although a third member reaches both ends', () => {
    const one = { ...defaults, aggregation: 'any', size: 6, strategy: 'keepMajority' } as const
    expect(survivorsOf({ ...one, seed: 2013, deaf: [5], to: [0, 2, 4] })).toEqual([0, 1, 2, 3, 4])
    expect(survivorsOf({ ...one, seed: 2014, deaf: [0, 2, 4], to: [5] })).toEqual([0, 1, 2, 3, 4])
  })
})

/** A partition produces one `unreachable` event, however many members it affects. */
import { describe, expect, it } from 'vitest'
import type { SimNode } from '../../src/lab/sim/simulation.js'
import { Simulation } from '../../src/lab/sim/simulation.js'
import { manual } from '../../src/membership/downing/strategies/manual.js'
import { ENGINES } from './engines.js'

const SIZE = 24
const VICTIMS = 8

function formed(seed: number, engine = ENGINES.at(-1)!) {
  const sim = new Simulation({ seed, engine, downing: manual(), settings: { observersMax: 6 } })
  const nodes = sim.form(SIZE)
  sim.runFor(5000)
  return { sim, victims: nodes.slice(-VICTIMS), others: nodes.slice(0, -VICTIMS) }
}

/** How many members each `unreachable` event of a node named. */
function reported(node: SimNode): number[] {
  return node.eventsOf('unreachable').map(({ members }) => members.length)
}

describe('members that vanish together', () => {
  it.each([1, 2, 3])('are one event in every view when their processes die (seed %i)', (seed) => {
    const { sim, victims, others } = formed(seed)
    for (const victim of victims) sim.crash(victim)
    sim.runFor(10_000)
    expect(others.map(reported)).toEqual(others.map(() => [VICTIMS]))
  })

  it.each([1, 2, 3])('are one event in every view when their rack loses its network (seed %i)', (seed) => {
    const { sim, victims, others } = formed(seed)
    sim.partition(victims, others)
    sim.runFor(15_000)
    expect(others.map(reported)).toEqual(others.map(() => [VICTIMS]))
  })

  it('are published within one roll call of the first verdict', () => {
    const { sim, victims, others } = formed(4)
    const killedMs = sim.nowMs
    sim.crash(victims[0] as SimNode)
    sim.runFor(5000)
    for (const node of others) {
      const first = node.events.find(({ event }) => event.type === 'unreachable')
      expect((first?.atMs ?? Number.POSITIVE_INFINITY) - killedMs).toBeLessThan(300)
    }
  })
})

describe('two members that are partitioned from the rest', () => {
  it.each([1, 6, 12])('find each other before publishing any verdict (seed %i)', (seed) => {
    const { sim, victims, others } = formed(seed)
    const left = victims.slice(0, 2)
    for (const a of left) for (const b of [...victims.slice(2), ...others]) sim.loss(a, b, 1)
    sim.runFor(12_000)
    for (const node of left) {
      const lost = node.eventsOf('unreachable').flatMap(({ members }) => members.map(({ uid }) => uid))
      expect(lost.length).toBeGreaterThan(0)
      expect(left.some(({ uid }) => lost.includes(uid))).toBe(false)
    }
  })
})

describe('a partition that heals', () => {
  it.each([1, 2, 3, 4])(
    'causes no false positive for a member of the same side or a recovered one (seed %i)',
    (seed) => {
      const { sim, victims, others } = formed(seed)
      // Like a failed switch: retransmissions back off, and links are reopened.
      for (const a of victims) for (const b of others) sim.loss(a, b, 1)
      sim.runFor(12_000)
      const healedMs = sim.nowMs
      sim.network.healAll()
      sim.runUntil(() => sim.agree(SIZE), 3000, 'there is one view again')
      sim.runFor(5000)
      const lost = sim.nodes.flatMap(({ events }) =>
        events.filter(({ atMs, event }) => atMs >= healedMs && event.type === 'unreachable'),
      )
      expect(lost).toEqual([])
    },
  )
})

describe.each(ENGINES)('a healed partition (%s engine)', (engine) => {
  // Back-offs end within a second, and connects whose first packet was lost in another.
  it.each([1, 2, 5])('clears on all nodes soon after the first contact across it (seed %i)', (seed) => {
    const { sim, victims, others } = formed(seed, engine)
    for (const a of victims) for (const b of others) sim.loss(a, b, 1)
    sim.runFor(12_000)
    sim.network.healAll()
    sim.runUntil(() => sim.agree(SIZE), 400, 'there is one view again')
  })
})

describe('a single process that dies', () => {
  it('is reported at once, although a blocked member cannot answer the roll call', () => {
    const { sim, victims, others } = formed(5)
    const killedMs = sim.nowMs
    sim.blockLoop(others[0] as SimNode)
    sim.crash(victims[0] as SimNode)
    sim.runFor(900)
    sim.unblockLoop(others[0] as SimNode)
    for (const node of others.slice(1)) {
      const first = node.events.find(({ event }) => event.type === 'unreachable')
      expect((first?.atMs ?? Number.POSITIVE_INFINITY) - killedMs).toBeLessThan(150)
    }
  })
})

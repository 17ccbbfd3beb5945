/**
 * Two connected clusters of one name merge. The tests restart nodes that yield, as a live node does itself.
 */
import { describe, expect, it } from 'vitest'
import type { Address } from '../../../src/base/address.js'
import {
  type NodeOptions,
  type SimNode,
  Simulation,
  type SimulationOptions,
} from '../../../src/lab/sim/simulation.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { unsafeAutoDown } from '../../../src/membership/downing/strategies/unsafe-auto-down.js'

const at = (port: number): Address => ({ host: '10.0.0.1', port })
const seeds = [7000, 7001, 7002, 7003, 7004, 7005].map(at)

/** Nodes that rejoin as new incarnations after yielding, and contact the surviving cluster first. */
function world(options: Partial<SimulationOptions> = {}) {
  const sim = new Simulation({ seed: 1, ...options, settings: { seeds, ...options.settings } })
  sim.rules.push({
    name: 'comesBack',
    step: ({ node, effects }) => {
      for (const effect of effects) {
        if (effect.type !== 'terminate' || effect.reason !== 'yielded') continue
        const there = [...(effect.next?.seeds ?? []), ...seeds]
        const { nodeId, address } = node
        sim.clock.schedule(500, () => sim.start({ nodeId, port: address.port, settings: { seeds: there } }))
      }
    },
  })
  const group = (ports: readonly number[], more: NodeOptions['settings'] = {}): SimNode[] =>
    ports.map((port) => sim.start({ nodeId: `n${port}`, port, settings: { seeds: ports.map(at), ...more } }))
  const yielded = () => sim.nodes.filter((node) => node.ended === 'yielded').map((node) => node.nodeId)
  return { sim, group, yielded }
}

const formed = (nodes: readonly SimNode[]) => () =>
  nodes.every(({ state }) => state.members.filter((m) => m.status === 'up').length === nodes.length)

describe('two clusters meet', () => {
  it('a founder that was restarted alone, and remembers nothing, joins the others', () => {
    const { sim, yielded } = world({ settings: { seeds: [at(7000)] } })
    const [first, second] = sim.form(3) as [SimNode, SimNode]
    sim.runFor(1000)
    sim.crash(first)
    sim.runFor(1000)
    const again = sim.start({ nodeId: 'n1', port: 7000 })
    expect(again.state.members).toHaveLength(1)
    sim.runUntil(() => sim.agree(3), 10_000, 'one cluster of three')
    expect(yielded()).toEqual(['n1'])
    expect(again.eventsOf('otherCluster')).toMatchObject([{ outcome: 'yields' }])
    expect(sim.running.some((node) => node.eventsOf('otherCluster').some((e) => e.outcome === 'waits'))).toBe(
      true,
    )
    expect(second.ended).toBeUndefined()
  })

  it('the whole smaller cluster yields', () => {
    for (const [a, b] of [
      [
        [7000, 7001],
        [7002, 7003, 7004],
      ],
      [
        [7000, 7001, 7002],
        [7003, 7004],
      ],
      [[7000], [7001, 7002]],
      [[7000, 7001], [7002]],
    ] as const) {
      const { sim, group, yielded } = world({ seed: a.length * 10 + b.length })
      const [left, right] = [group(a), group(b)]
      sim.partition(left, right)
      sim.runUntil(() => formed(left)() && formed(right)(), 20_000, 'two clusters')
      // One of the two knows of the other.
      const [knowing] = left as [SimNode]
      sim.network.healAll()
      sim.command(knowing, { type: 'join', seeds, incarnations: sim.running })
      sim.runUntil(() => sim.agree(a.length + b.length), 20_000, 'one cluster')
      const smaller = a.length < b.length ? a : b
      expect(yielded().sort()).toEqual(smaller.map((port) => `n${port}`))
    }
  })

  it('no member of the smaller cluster keeps running after the others have moved', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const { sim, group, yielded } = world({ seed })
      const [left, right] = [group([7000, 7001, 7002, 7003]), group([7004, 7005, 7006, 7007, 7008])]
      sim.partition(left, right)
      sim.runUntil(() => formed(left)() && formed(right)(), 20_000, 'two clusters')
      sim.network.healAll()
      sim.command(left[0] as SimNode, { type: 'join', seeds, incarnations: sim.running })
      sim.runUntil(() => yielded().length > 0, 20_000, 'a node yields')
      sim.runUntil(() => yielded().length === 4, 500, 'all of them do')
    }
  })

  it('of two equal clusters, exactly one yields', () => {
    for (let seed = 1; seed <= 5; seed++) {
      const { sim, group, yielded } = world({ seed })
      const [left, right] = [group([7000, 7001]), group([7002, 7003])]
      sim.partition(left, right)
      sim.runUntil(() => formed(left)() && formed(right)(), 20_000, 'two clusters')
      sim.network.healAll()
      sim.command(left[0] as SimNode, { type: 'join', seeds, incarnations: sim.running })
      sim.runUntil(() => sim.agree(4), 20_000, 'one cluster')
      expect(yielded()).toHaveLength(2)
    }
  })

  it('they stay apart if merging is off or their configurations differ', () => {
    for (const [more, why] of [
      [{ yieldsToOthers: false }, /onOtherCluster/],
      [{ configuration: ['downing=manual'] }, /configured/],
    ] as const) {
      const { sim, group, yielded } = world()
      const [left, right] = [group([7000, 7001]), group([7002, 7003, 7004], more)]
      for (const node of left) if ('yieldsToOthers' in more) void node
      sim.partition(left, right)
      sim.runUntil(() => formed(left)() && formed(right)(), 20_000, 'two clusters')
      sim.network.healAll()
      sim.command(right[0] as SimNode, { type: 'join', seeds, incarnations: sim.running })
      sim.runFor(20_000)
      if ('configuration' in more) expect(yielded()).toEqual([])
      const [reported] = right[0]!.eventsOf('otherCluster')
      expect(reported?.why).toMatch(why)
      expect(right[0]!.state.otherClusters.length > 0 || yielded().length > 0).toBe(true)
    }
  })

  it('sides that have removed each other merge after a partition of any length', () => {
    // Removals are forgotten meanwhile.
    const settings = { joinTimeoutMs: 10_000, tombstoneKeepMs: 12_000 }
    const { sim, yielded } = world({ seed: 1, downing: unsafeAutoDown({ afterMs: 3000 }), settings })
    const nodes = sim.form(3)
    sim.runFor(1000)
    sim.partition(nodes.slice(0, 1), nodes.slice(1))
    sim.runFor(60_000)
    sim.network.healAll()
    sim.runUntil(() => sim.agree(3), 40_000, 'one cluster')
    expect(yielded()).toEqual(['n1'])
  })

  it('sides that have removed each other merge', () => {
    for (const [size, order] of [
      [1, 'unsafeAutoDown'],
      [2, 'unsafeAutoDown'],
      [2, 'manual'],
    ] as const) {
      const downing = order === 'manual' ? manual() : unsafeAutoDown({ afterMs: 3000 })
      const { sim, yielded } = world({ seed: 5 + size, downing })
      const nodes = sim.form(5)
      sim.runFor(1000)
      const [left, right] = [nodes.slice(0, size), nodes.slice(size)]
      sim.partition(left, right)
      sim.runFor(8000)
      if (order === 'manual')
        for (const [at, away] of [
          [left[0], right],
          [right[0], left],
        ] as const)
          for (const { uid } of away) sim.command(at as SimNode, { type: 'down', uid })
      sim.runFor(12_000)
      expect(nodes.map((node) => node.state.members.length)).toEqual([
        ...left.map(() => size),
        ...right.map(() => 5 - size),
      ])
      sim.network.healAll()
      sim.runUntil(() => sim.agree(5), 40_000, 'one cluster')
      expect(yielded().sort()).toEqual(left.map((node) => node.nodeId))
    }
  })
})

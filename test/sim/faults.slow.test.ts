import { describe, expect, it } from 'vitest'
import type { Step } from '../../src/lab/sim/rules/rule.js'
import { type SimNode, Simulation } from '../../src/lab/sim/simulation.js'
import type { EngineKind } from '../../src/transport/memory/memory-network.js'
import { ENGINES } from './engines.js'

const count = (nodes: readonly SimNode[], type: Parameters<SimNode['eventsOf']>[0]): number =>
  nodes.reduce((sum, node) => sum + node.eventsOf(type).length, 0)

const formed = (seed: number, engine: EngineKind, size = 5, driftPpmMax = 0) => {
  const sim = new Simulation({ seed, engine, driftPpmMax })
  const nodes = sim.form(size)
  return { sim, nodes, first: nodes[0]!, last: nodes.at(-1)! }
}

describe.each(ENGINES)('a cluster on the %s engine', (engine) => {
  it('produces the same log for the same seed, with every kind of fault', () => {
    const run = (seed: number) => {
      const { sim, nodes, first, last } = formed(seed, engine, 6, 50_000)
      sim.loss('any', 'any', 0.1)
      sim.reorder('any', 'any', 0.1, 300)
      sim.network.duplicate('any', 'any', 0.5)
      sim.flap(first, last, { downMs: 4000, upMs: 3000 })
      sim.runFor(8000)
      sim.reset('any', 'any')
      sim.clog(nodes[2]!, 'any', 6000)
      sim.jumpClock(nodes[3]!, 9000)
      sim.runFor(10_000)
      sim.crash(nodes[1]!)
      sim.runFor(20_000)
      const counters = nodes.map(({ transport }) => transport.counters())
      return JSON.stringify([sim.clock.eventCount, nodes.map(({ events }) => events), counters])
    }
    expect(run(5)).toBe(run(5))
    expect(run(5)).not.toBe(run(6))
  })

  it('tolerates 10% packet loss', () => {
    const { sim, nodes } = formed(1, engine)
    sim.loss('any', 'any', 0.1)
    sim.runFor(120_000)
    expect(count(nodes, 'unreachable')).toBe(0)
    expect(sim.agree(5)).toBe(true)
  })

  it('reports a node behind a dead link, and recovers when a retransmission arrives', () => {
    const { sim, nodes, last } = formed(2, engine)
    const others = nodes.slice(0, -1)
    sim.loss(last, 'any', 1)
    sim.runUntil(() => others.every((n) => n.state.unreachable.length === 1), 6000, 'unreachable')
    sim.loss(last, 'any', 0)
    sim.runUntil(() => sim.agree(5), 4000, 'reachable again')
    sim.runFor(20_000)
    expect(count(nodes, 'memberDowned')).toBe(0)
  })

  it('suspects no member for delay and jitter below the acceptable pause', () => {
    const { sim, nodes, first } = formed(3, engine)
    sim.latency(first, 'any', { minMs: 100, maxMs: 900 })
    sim.runFor(60_000)
    expect(count(nodes, 'unreachable')).toBe(0)
    expect(sim.agree(5)).toBe(true)
  })

  it('forms, and keeps one link for each pair, though every connect arrives twice and out of order', () => {
    const sim = new Simulation({ seed: 4, engine })
    sim.network.duplicate('any', 'any', 1)
    sim.reorder('any', 'any', 0.5, 400)
    const nodes = sim.form(5)
    sim.runFor(10_000)
    const sessions = () => nodes.map(({ transport }) => transport.counters()['linksUp'])
    const before = sessions()
    sim.runFor(60_000)
    expect(sessions()).toEqual(before)
    expect(sim.agree(5)).toBe(true)
    expect(count(nodes, 'unreachable')).toBe(0)
  })

  it('reopens reset links before any member becomes unreachable', () => {
    const { sim, nodes } = formed(5, engine)
    const downs = () => nodes.reduce((sum, { transport }) => sum + transport.counters()['linksDown']!, 0)
    for (let round = 1; round <= 10; round += 1) {
      const before = downs()
      sim.reset('any', 'any')
      sim.runFor(3000)
      expect(downs()).toBeGreaterThan(before)
    }
    expect(count(nodes, 'unreachable')).toBe(0)
    expect(sim.agree(5)).toBe(true)
  })

  it('reports a node behind a clogged link, and receives its delayed messages afterwards', () => {
    const { sim, nodes, last } = formed(6, engine)
    const others = nodes.slice(0, -1)
    sim.clog(last, 'any', 6000)
    sim.runUntil(() => others.every((n) => n.state.unreachable.length === 1), 6000, 'unreachable')
    sim.runUntil(() => sim.agree(5), 4000, 'reachable again')
    expect(count(nodes, 'memberDowned')).toBe(0)
  })

  it('reports a flapping link as degraded, whether it is up or down', () => {
    const { sim, nodes, first, last } = formed(7, engine)
    sim.flap(first, last, { downMs: 8000, upMs: 2000 })
    sim.runFor(60_000)
    expect(count(nodes, 'linkDegraded')).toBeGreaterThan(0)
    expect(count(nodes, 'unreachable')).toBe(0)
    sim.heal(first, last)
    // Flap damping delays the recovery.
    sim.runFor(40_000)
    expect(count(nodes, 'linkRestored')).toBe(count(nodes, 'linkDegraded'))
    expect(sim.agree(5)).toBe(true)
  })

  it('admits a joiner whose contact falls silent right after answering', () => {
    const { sim, nodes } = formed(8, engine, 3)
    let asked: SimNode | undefined
    const step = ({ node, effects }: Pick<Step, 'node' | 'effects'>): void => {
      const answers = effects.some(
        (effect) => effect.type === 'send' && effect.message.type === 'initJoinAck',
      )
      if (asked !== undefined || !answers) return
      asked = node
      sim.clock.schedule(0, () => sim.pause(node))
    }
    sim.rules.push({ name: 'silence', step })
    const newcomer = sim.start()
    const isIn = () => ['weaklyUp', 'up'].includes(newcomer.state.self.status)
    sim.runUntil(isIn, 16_000, 'the newcomer is let in')
    expect(nodes).toContain(asked)
    expect(asked!.frozen).toBe(true)
  })

  it('does not count on a stalled member as a relay', () => {
    const { sim, nodes } = formed(9, engine, 3)
    const [relay, a, b] = nodes as [SimNode, SimNode, SimNode]
    sim.cut(a, b)
    sim.runFor(15_000)
    expect(count(nodes, 'unreachable')).toBe(0)
    sim.blockLoop(relay)
    sim.runFor(5000)
    const seenBy = (node: SimNode) =>
      Object.fromEntries(node.state.members.map(({ nodeId, reachability }) => [nodeId, reachability]))
    expect(seenBy(a)).toEqual({ n1: 'stalled', n2: 'reachable', n3: 'unreachable' })
    expect(seenBy(b)).toEqual({ n1: 'stalled', n2: 'unreachable', n3: 'reachable' })
  })

  it('tolerates 5% clock drift', () => {
    const sim = new Simulation({ seed: 8, engine })
    const nodes = [-50_000, 50_000, 0, -200, 200].map((driftPpm) => sim.start({ driftPpm }))
    sim.runUntil(() => sim.agree(5), 20_000, 'five up')
    sim.runFor(600_000)
    expect(count(nodes, 'unreachable') + count(nodes, 'selfPaused')).toBe(0)
    expect(nodes[1]!.clock.nowMs() - nodes[0]!.clock.nowMs()).toBeGreaterThan(60_000)
  })

  it('treats a clock jump as a local pause, and suspects no member', () => {
    const { sim, nodes, last } = formed(9, engine)
    sim.runFor(5000)
    sim.jumpClock(last, 30_000)
    sim.runFor(20_000)
    expect(last.eventsOf('selfPaused').length).toBeGreaterThan(0)
    expect(count(nodes, 'unreachable') + count(nodes, 'memberDowned')).toBe(0)
    expect(sim.agree(5)).toBe(true)
  })
})

describe('the engine of a simulation', () => {
  it('is the native one if the addon loads', () => {
    expect(new Simulation({ seed: 1 }).engine).toBe(ENGINES.at(-1))
    const sim = new Simulation({ seed: 1, engine: 'typescript' })
    expect(() => sim.runUntil(() => false, 1, 'nothing')).toThrow(
      /^seed 1, typescript engine: not within 1 ms/,
    )
  })
})

describe.skipIf(ENGINES.length < 2)('a cluster with half of its nodes on each engine', () => {
  it('forms, and survives crashes, a partition, a pause and a lossy network', () => {
    const sim = new Simulation({ seed: 10 })
    for (let index = 0; index < 10; index += 1) sim.start({ engine: ENGINES[index % 2]! })
    sim.runUntil(() => sim.agree(10), 20_000, 'ten up')
    const nodes = [...sim.nodes]
    sim.loss('any', 'any', 0.05)
    sim.network.duplicate('any', 'any', 0.2)
    sim.pause(nodes[4]!)
    sim.runFor(4500)
    sim.resume(nodes[4]!)
    sim.runUntil(() => sim.agree(10), 5000, 'the paused one is back')
    sim.crash(nodes[8]!)
    sim.crash(nodes[9]!)
    sim.runUntil(() => sim.agree(8), 15_000, 'two are removed')
    const [minority, majority] = [nodes.slice(0, 3), nodes.slice(3, 8)]
    sim.partition(minority, majority)
    sim.runFor(25_000)
    expect(minority.map(({ ended }) => ended)).toEqual(['downed', 'downed', 'downed'])
    sim.network.healAll()
    sim.runUntil(() => sim.agree(5), 5000, 'five are left')
    const badInput = nodes.flatMap(({ transport }) =>
      Object.entries(transport.counters()).filter(([name, value]) => /badInput/.test(name) && value > 0),
    )
    expect(badInput.map(([name]) => name)).toEqual([])
  })
})

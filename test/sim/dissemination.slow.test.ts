/** The work that a change causes in a large cluster, and the detection times when nodes of its tree fail. */
import { describe, expect, it } from 'vitest'
import { type WorkPerNode, workBetween, workPerNode } from '../../src/lab/report/work-per-node.js'
import { type SimNode, Simulation } from '../../src/lab/sim/simulation.js'
import { manual } from '../../src/membership/downing/strategies/manual.js'

const SIZE = 64

function formed() {
  const latency = { minMs: 0.5, maxMs: 2 }
  const sim = new Simulation({ seed: 1, watched: false, downing: manual(), latency })
  const nodes = sim.startFormed(SIZE)
  sim.runFor(1500)
  const childCount = ({ machine }: SimNode) => machine['components'].links.children().length
  const others = nodes.slice(1).toSorted((a, b) => childCount(b) - childCount(a))
  return {
    sim,
    nodes,
    root: nodes[0] as SimNode,
    inner: others[0] as SimNode,
    leaf: others.at(-1) as SimNode,
  }
}

function workOf(sim: Simulation, ms: number, change: () => void): WorkPerNode {
  const before = sim.work
  change()
  sim.runFor(ms)
  return workPerNode(workBetween(before, sim.work), sim.running.length)
}

/** Runs until all nodes that can take steps report the victim. */
function detect(sim: Simulation, victim: SimNode, withinMs: number): void {
  const knows = ({ frozen, state }: SimNode) =>
    frozen || state.unreachable.some(({ uid }) => uid === victim.uid)
  sim.runUntil(() => sim.running.every(knows), withinMs, 'all have detected the failure')
}

describe('each update arrives about once', () => {
  it.each([1, 20])('when %i nodes join', (count) => {
    const { sim } = formed()
    const work = workOf(sim, 1000, () => Array.from({ length: count }, () => sim.start()))
    expect(sim.agree(SIZE + count)).toBe(true)
    expect(work.copiesPerUpdate).toBeLessThan(1.2)
    expect(work.gossipMessages).toBeLessThan(8)
    expect(work.messagesByType.report).toBeLessThan(3)
  })

  it('when nodes crash', () => {
    const { sim, nodes } = formed()
    const work = workOf(sim, 1000, () => nodes.slice(10, 15).map((node) => sim.crash(node)))
    expect(new Set(sim.running.map(({ state }) => state.unreachable.length))).toEqual(new Set([5]))
    expect(work.copiesPerUpdate).toBeLessThan(1.5)
  })

  it('in a partition, whose roll call needs no presences', () => {
    const { sim, nodes, root } = formed()
    const work = workOf(sim, 7000, () => sim.partition(nodes.slice(0, SIZE / 2), nodes.slice(SIZE / 2)))
    expect(new Set(nodes.map(({ state }) => state.unreachable.length))).toEqual(new Set([SIZE / 2]))
    expect(root.machine['context'].state.newest.rollCall).toBeGreaterThan(0)
    expect(work.entriesByKind.presences).toBeLessThan(3)
    expect(work.copiesPerUpdate).toBeLessThan(2)
  })
})

describe.each(['root', 'inner', 'leaf'] as const)('the failure of a tree node (%s)', (place) => {
  it('is detected within 150 ms after a crash', () => {
    const { sim, [place]: victim } = formed()
    sim.crash(victim)
    detect(sim, victim, 150)
  })

  it('delays the detection of another crash by under 1.5 s while it is silent, and its own not at all', () => {
    const { sim, nodes, [place]: victim } = formed()
    const other = nodes.findLast((node) => node !== victim) as SimNode
    const startMs = sim.nowMs
    sim.pause(victim)
    sim.crash(other)
    detect(sim, other, 1500)
    detect(sim, victim, startMs + 4500 - sim.nowMs)
  })
})

it('spreads updates past a root whose event loop is blocked', () => {
  const { sim, nodes, root, leaf } = formed()
  sim.blockLoop(root)
  sim.command(leaf, { type: 'setMetadata', metadata: [['a', 'b']] })
  const knows = (node: SimNode) => node === root || node.eventsOf('metadataChanged').length > 0
  sim.runUntil(() => nodes.every(knows), 3500, 'all have the metadata')
})

it('keeps its quorum when an operator downs most members at once', () => {
  const sim = new Simulation({ seed: 1, watched: false })
  const nodes = sim.startFormed(40)
  sim.runFor(1500)
  for (const { uid } of nodes.slice(10)) sim.command(nodes[0] as SimNode, { type: 'down', uid })
  sim.runUntil(() => sim.running.length === 10 && sim.agree(10), 4000, 'the ten others remain')
})

/** The mechanisms that keep the cost of a change per node constant in large clusters. */
import { describe, expect, it, vi } from 'vitest'
import { type SimNode, Simulation } from '../../src/lab/sim/simulation.js'
import { SIZE_THRESHOLDS } from '../../src/membership/model/size-thresholds.js'

const SIZE = SIZE_THRESHOLDS.largeFromMembers + 8

/** The members whose epoch ack arrived by gossip. */
function reportersAt({ machine }: SimNode): number {
  return machine['context'].state.presences.values().filter((presence) => presence.reportNumber > 0).length
}

describe('a large cluster', () => {
  it('forms with one message to each joiner if all start at once', () => {
    const sim = new Simulation({ seed: 1 })
    const nodes = Array.from({ length: SIZE }, () => sim.start())
    sim.runUntil(() => sim.agree(SIZE), 15_000, 'all are up everywhere')
    // Only a few late nodes were ever seen as joining.
    for (const node of nodes.slice(3)) {
      const ups = node.eventsOf('memberUp').map(({ member }) => member.nodeId)
      expect(new Set(ups).size).toBe(SIZE)
      expect(node.eventsOf('memberJoined').length).toBeLessThan(SIZE / 4)
    }
  })

  it('brings up its first members although their epoch acks are lost', () => {
    const sim = new Simulation({ seed: 1, settings: { minMembers: SIZE } })
    for (let i = 0; i < SIZE; i++) vi.spyOn(sim.start().machine['components'].acks, 'flush').mockReturnValue()
    sim.runUntil(() => sim.agree(SIZE), 15_000, 'all are up everywhere')
  })

  it('brings a joiner up with epoch acks that only the leader receives', () => {
    const sim = new Simulation({ seed: 2 })
    const nodes = sim.startFormed(SIZE)
    const [leader, ...others] = nodes as [SimNode, ...SimNode[]]
    sim.start()
    sim.runUntil(() => sim.agree(SIZE + 1), 3000, 'the newcomer is up everywhere')
    sim.runUntil(() => sim.running.every(({ state }) => state.converged), 3000, 'all know that all know')
    expect(others.map(reportersAt)).toEqual(others.map(() => 1))
    expect(leader.state.leader?.uid).toBe(leader.uid)
  })

  it.each([1, 2, 3, 4])('converges although the nodes that forward epoch acks crash (seed %i)', (seed) => {
    const sim = new Simulation({ seed, latency: { minMs: 20, maxMs: 100 } })
    const nodes = sim.startFormed(SIZE)
    sim.start()
    const isUnderWay = (): boolean => nodes.some(({ state }) => state.members.length > SIZE)
    sim.runUntil(isUnderWay, 5000, 'the newcomer is heard of')
    sim.runFor(100)
    for (const node of nodes.slice(5, 10)) sim.crash(node)
    sim.runUntil(() => sim.agree(SIZE - 4), 60_000, 'the dead are removed, and the newcomer is up')
  })

  it('compares digests every 15 s while idle, and at once after a failure', () => {
    const sim = new Simulation({ seed: 4 })
    const [node, other] = sim.startFormed(SIZE) as [SimNode, SimNode]
    const comparisonsIn = (ms: number): number => {
      const send = vi.spyOn(node.machine['context'], 'send')
      sim.runFor(ms)
      const count = send.mock.calls.filter(([, { type }]) => type === 'digest').length
      send.mockRestore()
      return count
    }
    sim.runFor(8000)
    expect(comparisonsIn(30_000)).toBe(2)
    sim.crash(other)
    expect(comparisonsIn(600)).toBeGreaterThanOrEqual(1)
  })

  it('needs no roll call when only a few members crash', () => {
    const sim = new Simulation({ seed: 3 })
    const nodes = sim.startFormed(SIZE)
    sim.runFor(2000)
    for (const node of nodes.slice(-3)) sim.crash(node)
    sim.runUntil(() => sim.running.every(({ state }) => state.unreachable.length === 3), 5000, 'told')
    expect(nodes[0]?.machine['context'].state.newest.rollCall).toBe(0)
  })
})

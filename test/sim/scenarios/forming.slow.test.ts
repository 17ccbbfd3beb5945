/** How the first members come up, and how joiners do during a partition. */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'

const statuses = (node: SimNode): string => node.state.members.map((m) => m.status).join(' ')

describe('#43 the first members come up together once minMembers is reached', () => {
  it('in total', () => {
    const sim = new Simulation({ seed: 43, settings: { minMembers: 3 } })
    const [n1, n2] = [sim.start(), sim.start()]
    sim.runFor(60_000)
    for (const node of [n1, n2]) {
      expect(statuses(node)).toBe('joining joining')
      expect(node.state).toMatchObject({ formed: false, converged: true })
    }
    const n3 = sim.start()
    sim.runUntil(() => sim.agree(3), 3000, 'all three are up')
    for (const node of [n1, n2, n3]) {
      const up = node.events.filter(({ event }) => event.type === 'memberUp')
      expect(up.map(({ event }) => 'member' in event && event.member?.nodeId)).toEqual(['n1', 'n2', 'n3'])
      expect(new Set(up.map(({ atMs }) => atMs)).size).toBe(1)
      expect(node.state.formed).toBe(true)
    }
    expect(n1.state.members.map((m) => m.upNumber)).toEqual([1, 2, 3])
  })

  it('of each role', () => {
    const sim = new Simulation({ seed: 431, settings: { minMembersByRole: { db: 2, web: 1 } } })
    sim.start({ roles: ['db'] })
    sim.start({ roles: ['web'] })
    const node = sim.start({ roles: ['web'] })
    sim.runFor(20_000)
    expect(statuses(node)).toBe('joining joining joining')
    sim.start({ roles: ['db', 'web'] })
    sim.runUntil(() => sim.agree(4), 3000, 'all four are up')
  })

  it('counting only reachable nodes, without waiting for dead ones', () => {
    const sim = new Simulation({ seed: 432, settings: { minMembers: 3 }, downing: manual() })
    const [n1, n2] = [sim.start(), sim.start()]
    sim.runUntil(() => n1.state.members.length === 2, 10_000, 'two are there')
    sim.crash(n2)
    sim.runUntil(() => n1.state.unreachable.length === 1, 5000, 'one has gone')
    const n3 = sim.start()
    sim.runFor(20_000)
    expect(statuses(n3)).toBe('joining joining joining')
    sim.start()
    sim.runUntil(() => statuses(n3) === 'up joining up up', 3000, 'those that are alive are up')
    sim.command(n1, { type: 'down', uid: n2.uid })
    sim.runUntil(() => sim.agree(3), 5000, 'three are up')
  })

  it('and never again: a cluster that has formed may shrink', () => {
    const sim = new Simulation({ seed: 433, settings: { minMembers: 3 } })
    const [, n2, n3] = sim.form(3) as [SimNode, SimNode, SimNode]
    for (const node of [n2, n3]) {
      sim.command(node, { type: 'leave', uid: node.uid })
      sim.runUntil(() => node.ended !== undefined, 5000, `${node.nodeId} has left`)
    }
    sim.start()
    sim.runUntil(() => sim.agree(2), 3000, 'the newcomer is up')
  })
})

describe('#44 joiners on both sides of a partition become weakly up', () => {
  const split = (weaklyUpAfterMs: number) => {
    const sim = new Simulation({
      seed: 44,
      downing: manual(),
      settings: { weaklyUpAfterMs, isWeaklyUpExplicit: true },
    })
    const [n1, n2, n3] = sim.form(3) as [SimNode, SimNode, SimNode]
    sim.partition([n1], [n2, n3])
    sim.runUntil(() => n1.state.unreachable.length === 2, 6000, 'the cut is seen')
    const [n4, n5] = [
      sim.start({ settings: { seeds: [n1.address] } }),
      sim.start({ settings: { seeds: [n3.address] } }),
    ]
    sim.partition([n1, n4], [n2, n3, n5])
    return { sim, n1, n2, n4, n5 }
  }

  it('after weaklyUpAfterMs, and up once the partition heals', () => {
    const { sim, n1, n2, n4, n5 } = split(7000)
    sim.runFor(6500)
    expect([n4, n5].map((n) => n.state.self.status)).toEqual(['joining', 'joining'])
    sim.runFor(1500)
    expect([n4, n5].map((n) => n.state.self.status)).toEqual(['weaklyUp', 'weaklyUp'])
    expect(n1.eventsOf('memberWeaklyUp').map((e) => e.member.nodeId)).toEqual(['n4'])
    expect(n2.eventsOf('memberWeaklyUp').map((e) => e.member.nodeId)).toEqual(['n5'])
    sim.network.healAll()
    sim.runUntil(() => sim.agree(5), 10_000, 'five are up')
    expect(new Set(n1.state.members.map((m) => m.upNumber)).size).toBe(5)
  })

  it('never, if that is disabled', () => {
    const { sim, n4 } = split(0)
    sim.runFor(25_000)
    expect(n4.state.self.status).toBe('joining')
    sim.network.healAll()
    sim.runUntil(() => sim.agree(5), 10_000, 'five are up')
  })
})

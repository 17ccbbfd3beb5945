/** When incarnations are quarantined, and how each side learns of it. */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { CORE_LIMITS } from '../../../src/membership/model/limits.js'
import type { QuarantineCause } from '../../../src/membership/model/model.js'

type Three = [SimNode, SimNode, SimNode]

function quarantined(node: SimNode): [nodeId: string, reason: QuarantineCause][] {
  return node.state.quarantined.map((q) => [q.nodeId, q.reason])
}

it('#61 a member that acknowledges no notices is not quarantined, and is removed when downed', () => {
  const sim = new Simulation({ seed: 61, downing: manual() })
  const [n1, n2, deaf] = sim.form(3) as Three
  sim.partition([n1, n2], [deaf])
  sim.runFor(5000)
  for (let i = 0; i <= CORE_LIMITS.systemMessagesMax; i++) {
    sim.command(n1, { type: 'watchDeath', uid: deaf.uid, failAfterMs: undefined })
    sim.command(n1, { type: 'unwatchDeath', uid: deaf.uid })
  }
  sim.runFor(20_000)
  expect(quarantined(n1)).toEqual([])
  expect(n1.state.members.map((m) => [m.nodeId, m.status])).toContainEqual(['n3', 'up'])
  sim.command(n2, { type: 'down', uid: deaf.uid })
  sim.runUntil(() => n1.state.members.length === 2 && n2.state.members.length === 2, 3000, 'it is removed')
  for (const node of [n1, n2]) expect(quarantined(node)).toEqual([['n3', 'removedAfterDown']])
})

describe('#66 a node that was downed behind a partition terminates when it learns of its quarantine', () => {
  const cutOff = () => {
    const sim = new Simulation({ seed: 66, downing: keepMajority({ stableAfterMs: 5000 }) })
    const first = sim.start()
    // Its own strategy would decide much later.
    const second = sim.start({ settings: { downing: keepMajority({ stableAfterMs: 600_000 }) } })
    const third = sim.start()
    sim.runUntil(() => sim.agree(3), 20_000, 'three are up')
    return { sim, first, second, third }
  }

  it('from any member', () => {
    const { sim, first, second, third } = cutOff()
    sim.partition([second], [first, third])
    const removed = () => [first, third].every((n) => n.state.members.length === 2)
    sim.runUntil(removed, 15_000, 'it is removed')
    expect(second.state.members).toHaveLength(3)
    sim.network.heal(second.address, third.address)
    sim.runUntil(() => second.ended !== undefined, 5000, 'it ends')
    expect(second.ended).toBe('quarantined')
    expect(second.eventsOf('thisNodeQuarantined')).toHaveLength(1)
    expect(sim.agree(2)).toBe(true)
  })

  it('and no node terminates because another has left', () => {
    const { sim, first, second, third } = cutOff()
    sim.command(third, { type: 'leave', uid: third.uid })
    sim.runFor(20_000)
    expect(sim.running).toEqual([first, second])
    for (const node of sim.nodes) {
      expect(node.eventsOf('quarantined')).toEqual([])
      expect(node.eventsOf('thisNodeQuarantined')).toEqual([])
    }
  })
})

it('no node quarantines itself or an unknown node', () => {
  const sim = new Simulation({ seed: 1 })
  const [n1] = sim.form(3) as Three
  for (const uid of [n1.uid, 'ffffffffffffffff']) sim.command(n1, { type: 'quarantine', uid })
  sim.runFor(3000)
  expect(sim.agree(3)).toBe(true)
  expect(quarantined(n1)).toEqual([])
})

// A graceful leaver is never quarantined, so Akka's harmless quarantine is not needed.
it('#86 late messages of a node that has left cause no quarantine', () => {
  const sim = new Simulation({ seed: 86 })
  const [n1, n2, leaver] = sim.form(3) as Three
  sim.command(leaver, { type: 'leave', uid: leaver.uid })
  sim.runUntil(() => leaver.ended === 'left' && sim.agree(2), 5000, 'it has left')
  for (const node of [n1, n2]) expect(quarantined(node)).toEqual([])
  expect(leaver.eventsOf('thisNodeQuarantined')).toEqual([])
})

describe('#88 a member that one node has quarantined', () => {
  const world = () => {
    const sim = new Simulation({ seed: 88 })
    const nodes = sim.form(5)
    const [n1, , , , victim] = nodes as [SimNode, SimNode, SimNode, SimNode, SimNode]
    return { sim, n1, victim, others: nodes.slice(0, 4) }
  }

  it('learns of it from that node, and terminates', () => {
    const { sim, n1, victim } = world()
    sim.command(n1, { type: 'quarantine', uid: victim.uid })
    sim.runUntil(() => victim.ended !== undefined, 1000, 'it ends')
    expect(victim.ended).toBe('quarantined')
    expect(victim.eventsOf('thisNodeQuarantined')).toMatchObject([
      { by: { nodeId: 'n1' }, reason: 'operator' },
    ])
  })

  it('learns of it from other members if that node cannot reach it', () => {
    const { sim, n1, victim } = world()
    sim.network.cut(n1.address, victim.address)
    sim.command(n1, { type: 'quarantine', uid: victim.uid })
    sim.runUntil(() => victim.ended !== undefined, 1000, 'it ends')
    expect(victim.eventsOf('thisNodeQuarantined')).toMatchObject([
      { by: { nodeId: 'n1' }, reason: 'operator' },
    ])
  })

  it('can join again as a new incarnation', () => {
    const { sim, n1, victim, others } = world()
    sim.command(n1, { type: 'quarantine', uid: victim.uid })
    sim.runUntil(() => victim.ended !== undefined, 1000, 'it ends')
    sim.runFor(500)
    const again = sim.start({ nodeId: 'n5', port: victim.address.port })
    sim.runUntil(() => sim.agree(5), 8000, 'the new incarnation is up')
    sim.command(again, { type: 'broadcast', name: 'back', bytes: new Uint8Array(1) })
    sim.runFor(1000)
    for (const node of others) expect(node.eventsOf('broadcast').map((e) => e.from.uid)).toEqual([again.uid])
    expect(quarantined(n1).map(([nodeId]) => nodeId)).toEqual(['n5'])
  })
})

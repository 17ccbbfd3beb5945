/** Leaving and downing, and convergence while they are in progress. */
import { describe, expect, it } from 'vitest'
import { randomInteger } from '../../../src/base/time/random.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import type { ClusterEvent } from '../../../src/membership/model/model.js'

type Three = [SimNode, SimNode, SimNode]

const names = (node: SimNode): string => node.state.members.map((m) => m.nodeId).join(' ')

/** The statuses that `node` has seen `subject` in, one after the other. */
function lifeOf(subject: SimNode, node: SimNode): ClusterEvent['type'][] {
  return node.events
    .filter(({ event }) => 'member' in event && event.member?.uid === subject.uid)
    .map(({ event }) => event.type)
}

it('#45 a dead member keeps joiners from coming up until it is downed', () => {
  const sim = new Simulation({ seed: 45, downing: manual() })
  const [n1, n2, dead] = sim.form(3) as Three
  sim.crash(dead)
  sim.runUntil(() => n1.state.unreachable.length === 1, 5000, 'it is seen')
  const newcomer = sim.start()
  sim.runFor(6000)
  for (const node of [n1, n2, newcomer]) {
    expect(node.state.members.map((m) => m.status)).toEqual(['up', 'up', 'up', 'weaklyUp'])
    expect(node.state.blockers.map((b) => [b.nodeId, b.reason])).toEqual([['n3', 'unreachable']])
  }
  sim.command(n2, { type: 'down', uid: dead.uid })
  sim.runUntil(() => sim.agree(3), 2000, 'the newcomer is up')
})

describe('#46 when the leader goes, the next lowest address leads', () => {
  it('crashed', () => {
    const sim = new Simulation({ seed: 46 })
    sim.form(4)
    for (const next of ['n2', 'n3']) {
      sim.crash(sim.running[0] as SimNode)
      sim.runUntil(() => sim.running.every((n) => n.state.leader?.nodeId === next), 1000, `${next} leads`)
      sim.runUntil(() => sim.agree(sim.running.length), 10_000, 'the old leader is removed')
    }
  })

  it('leaving: it leads until it is exiting', () => {
    const sim = new Simulation({ seed: 461 })
    const [leader, n2, n3] = sim.form(3) as Three
    sim.command(leader, { type: 'leave', uid: leader.uid })
    sim.runUntil(() => leader.ended === 'left' && sim.agree(2), 5000, 'it has left')
    for (const node of [n2, n3]) {
      const expected = ['memberLeft', 'memberExited', 'memberRemoved']
      expect(lifeOf(leader, node).filter((type) => type !== 'memberJoined' && type !== 'memberUp')).toEqual(
        expected,
      )
      expect(node.state.leader?.nodeId).toBe('n2')
      const leaders = node.events.flatMap(({ event }) =>
        event.type === 'leaderChanged' ? event.leader?.nodeId : [],
      )
      expect(leaders.at(-1)).toBe('n2')
      expect(leaders.at(-2)).toBe('n1')
    }
  })
})

it('#47 a member that is asked to leave terminates without becoming unreachable', () => {
  const sim = new Simulation({ seed: 47 })
  const [n1, leaver, n3] = sim.form(3) as Three
  sim.command(n3, { type: 'leave', uid: leaver.uid })
  sim.runUntil(() => leaver.ended !== undefined && sim.agree(2), 5000, 'it has left')
  expect(leaver.ended).toBe('left')
  sim.runFor(20_000)
  for (const node of [n1, n3]) {
    expect(node.state).toMatchObject({ converged: true, blockers: [], quarantined: [] })
    expect(node.eventsOf('unreachable')).toEqual([])
  }
})

describe('#48 a member that is downed is removed everywhere, and ends', () => {
  it('while it is healthy', () => {
    const sim = new Simulation({ seed: 48, downing: manual() })
    const [n1, n2, third] = sim.form(3) as Three
    sim.command(n1, { type: 'down', uid: third.uid })
    sim.runUntil(() => third.ended !== undefined, 1000, 'it ends')
    expect(third.ended).toBe('downed')
    sim.runUntil(() => sim.agree(2), 5000, 'it is removed')
    expect(n2.eventsOf('memberDowned')).toMatchObject([{ member: { nodeId: 'n3' }, reason: 'operator' }])
  })

  it('while it cannot be reached', () => {
    const sim = new Simulation({ seed: 481, downing: manual() })
    const [n1, n2, third] = sim.form(3) as Three
    sim.partition([n1, n2], [third])
    sim.runUntil(() => n1.state.unreachable.length === 1, 6000, 'it is unreachable')
    sim.command(n2, { type: 'down', uid: third.uid })
    sim.runUntil(() => names(n1) === 'n1 n2' && names(n2) === 'n1 n2', 2000, 'it is removed')
    expect(third.ended).toBeUndefined()
    sim.network.healAll()
    sim.runUntil(() => third.ended !== undefined, 5000, 'it is told')
  })
})

it('#49 one node of six remains when the others crash at once and are downed, and it still leads', () => {
  const sim = new Simulation({ seed: 49, downing: manual() })
  const [last, ...others] = sim.form(6) as [SimNode, ...SimNode[]]
  for (const node of others) sim.crash(node)
  sim.runUntil(() => last.state.unreachable.length === 5, 6000, 'all are unreachable')
  for (const node of others) sim.command(last, { type: 'down', uid: node.uid })
  sim.runUntil(() => sim.agree(1), 1000, 'it is alone')
  expect(last.state).toMatchObject({ converged: true, leader: { nodeId: 'n1' } })
  sim.start()
  sim.runUntil(() => sim.agree(2), 3000, 'a newcomer is up')
})

it('#50 the only member can leave', () => {
  const sim = new Simulation({ seed: 50 })
  const node = sim.start()
  sim.runUntil(() => sim.agree(1), 10_000, 'it is up')
  sim.command(node, { type: 'leave', uid: node.uid })
  sim.runFor(1000)
  expect(node.ended).toBe('left')
  expect(node.eventsOf('memberRemoved')).toMatchObject([{ member: { nodeId: 'n1' }, cause: 'left' }])
})

it('#51 short-lived nodes leave nothing behind that grows', () => {
  // Short enough for tombstones to be pruned during the test.
  const sim = new Simulation({ seed: 51, settings: { tombstoneKeepMs: 60_000 } })
  sim.form(3)
  const settled = () => sim.runUntil(() => sim.agree(3), 30_000, 'only the three are left')
  const gossipBytes = (): number => {
    const before = sim.running.reduce((sum, n) => sum + (n.transport.counters()['bytesOut'] ?? 0), 0)
    sim.runFor(10_000)
    return sim.running.reduce((sum, n) => sum + (n.transport.counters()['bytesOut'] ?? 0), 0) - before
  }
  sim.runFor(5000)
  const quiet = gossipBytes()
  expect(quiet).toBeGreaterThan(0)
  for (let round = 0; round < 5; round++) {
    const visitors = [sim.start(), sim.start(), sim.start()]
    sim.runFor(randomInteger(sim.random, 500, 4000))
    for (const [i, node] of visitors.entries()) {
      if (i === 0) sim.crash(node)
      else if (node.ended === undefined) sim.command(node, { type: 'leave', uid: node.uid })
    }
    settled()
  }
  sim.runFor(180_000)
  settled()
  expect(gossipBytes()).toBeLessThan(quiet * 1.1)
  for (const { state } of sim.running) expect(state.quarantined).toEqual([])
})

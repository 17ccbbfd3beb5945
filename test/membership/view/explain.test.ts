import { describe, expect, it } from 'vitest'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import type { ClusterFacts, MemberFacts } from '../../../src/membership/view/explain.js'
import { TestMachines, type TestNode } from '../machines.js'

function factsOf(net: TestMachines, node: TestNode): ClusterFacts {
  return node.machine.explain(net.nowMs)
}

function memberAt(net: TestMachines, at: TestNode, of: TestNode): MemberFacts {
  const found = factsOf(net, at).members.find((m) => m.uid === of.self.uid)
  if (found === undefined) throw new Error(`${of.self.nodeId} is no member`)
  return found
}

type Five = [TestNode, TestNode, TestNode, TestNode, TestNode]

describe('explaining a cluster', () => {
  it('reports only the observers for a healthy cluster', () => {
    const net = new TestMachines()
    const [first, second] = net.form(3) as unknown as Five
    net.run(2000)
    const facts = factsOf(net, first)
    expect(facts).toMatchObject({
      cluster: 'test',
      self: first.self.uid,
      convergence: { converged: true, blockedForMs: undefined, blockers: [] },
      leadership: { leader: first.self.uid, skipped: [] },
      downing: { strategy: 'keepMajority', stableAfterMs: 5000, undecided: [], decidesInMs: undefined },
      badLinks: [],
      admissions: [],
      quarantined: [],
    })
    expect(first.machine.troubles(net.nowMs)).toEqual({
      blockedForMs: 0,
      unreachableForMs: 0,
      stalledForMs: 0,
    })
    const member = memberAt(net, first, second)
    expect(member).toMatchObject({ accusers: [], rollCall: 'answered', confirmed: true, waitsFor: undefined })
    expect(member.observers).toHaveLength(2)
    expect(member.statusForMs).toBeGreaterThanOrEqual(2000)
  })

  it('reports what blocks convergence, for how long, and when the strategy decides', () => {
    const net = new TestMachines({ downing: keepMajority({ stableAfterMs: 5000 }) })
    const [first, second, third, fourth, victim] = net.form(5) as unknown as Five
    net.run(1000)
    net.kill(victim)
    net.run(2000)
    const facts = factsOf(net, second)
    expect(facts.convergence.converged).toBe(false)
    expect(facts.convergence.blockers).toMatchObject([{ nodeId: 'n5', reason: 'unreachable' }])
    expect(facts.convergence.blockedForMs).toBeGreaterThan(1500)
    // `troubles` gives the same durations.
    expect(second.machine.troubles(net.nowMs)).toEqual({
      blockedForMs: facts.convergence.blockedForMs,
      unreachableForMs: memberAt(net, second, victim).reachabilityForMs,
      stalledForMs: 0,
    })
    expect(facts.downing).toMatchObject({ undecided: [victim.self.uid], responsible: first.self.uid })
    const left = facts.downing.decidesInMs ?? Number.NaN
    expect(left).toBeGreaterThan(2500)
    net.run(left / 2)
    expect(factsOf(net, second).downing.decidesInMs).toBeCloseTo(left / 2, 0)

    const member = memberAt(net, second, victim)
    expect(member).toMatchObject({ reachability: 'unreachable', seenHere: 'gone', confirmed: false })
    expect(member.accusers).toEqual(
      [first, second, third, fourth].map((n) => ({
        observer: n.self.uid,
        status: 'unreachable',
        quarantine: 'none',
      })),
    )
    expect(member.reachabilityForMs).toBeGreaterThan(1500)
    expect(member.reachabilityForMs).toBeLessThan(member.statusForMs)
  })

  it('reports a quarantined incarnation and its successor', () => {
    const net = new TestMachines()
    const [first, , victim] = net.form(3) as unknown as Five
    net.kill(victim)
    net.runUntil(() => first.machine.state().members.length === 2, 10_000)
    expect(factsOf(net, first).quarantined).toMatchObject([
      { nodeId: 'n3', reason: 'removedAfterDown', returnedAs: undefined },
    ])
    const again = net.start(3)
    net.runUntil(() => first.machine.state().members.length === 3, 10_000)
    expect(factsOf(net, first).quarantined).toMatchObject([{ returnedAs: again.self.uid }])
  })

  it('lists the members passed over as leader', () => {
    const net = new TestMachines({ downing: manual() })
    const [first, second, third] = net.form(3) as unknown as Five
    for (const node of [second, third])
      net.input(node, { type: 'stalled', uid: first.self.uid, stalled: true, loopAgeMs: 1000 })
    net.run(100)
    expect(factsOf(net, third).leadership).toEqual({
      leader: second.self.uid,
      skipped: [{ uid: first.self.uid, reason: 'stalled' }],
    })
    expect(memberAt(net, third, first)).toMatchObject({ reachability: 'stalled', seenHere: 'stalled' })
  })

  it('distinguishes a bad link from a failed node', () => {
    const net = new TestMachines()
    const [first, , , fourth] = net.form(5) as unknown as Five
    net.cut(first, fourth)
    net.run(1000)
    const { badLinks, members } = factsOf(net, first)
    expect(members.map((m) => m.reachability)).toEqual(Array(5).fill('reachable'))
    expect(badLinks.map(({ observer, subject }) => [observer, subject])).toEqual([
      [first.self.uid, fourth.self.uid],
      [fourth.self.uid, first.self.uid],
    ])
    for (const { forMs } of badLinks) expect(forMs).toBeGreaterThan(500)
  })

  it('reports what each joining or leaving member waits for', () => {
    const net = new TestMachines({ downing: manual(), aggregation: 'any' })
    const [first, second, third, fourth] = net.form(4) as unknown as Five
    net.kill(fourth)
    net.runUntil(() => first.machine.state().unreachable.length === 1, 2000)
    const newcomer = net.start(5)
    net.input(third, { type: 'leave', uid: third.self.uid })
    net.run(1000)
    for (const waiting of [newcomer, third])
      expect(memberAt(net, second, waiting).waitsFor).toBe('convergence')
    expect(memberAt(net, second, first).waitsFor).toBeUndefined()
  })

  it('reports what the initial members wait for', () => {
    const net = new TestMachines({ minMembers: 3 })
    const first = net.start(1)
    net.start(2)
    net.run(1000)
    expect(factsOf(net, first).phase).toMatchObject({ formed: false, minMembers: 3 })
    expect(memberAt(net, first, first).waitsFor).toBe('firstMembers')
    net.start(3)
    net.runUntil(() => net.allUp(3), 5000)
    expect(factsOf(net, first).phase.formed).toBe(true)
    net.input(first, { type: 'prepareShutdown' })
    net.run(1000)
    expect(factsOf(net, first).phase.shutdown).toBe('ready')
  })

  it('lists joiners that conflict with a current member', () => {
    const net = new TestMachines()
    const [first, second, third] = net.form(3) as unknown as Five
    // The probe of the nodeId's current holder is still in flight when `explain` is called.
    const copy = { uid: 'ffffffffffffff00', nodeId: 'n3', address: { host: '10.0.0.1', port: 9 } }
    const request = { roles: [], appVersion: '', configuration: undefined, proof: undefined }
    net.input(
      first,
      { type: 'linkUp', peer: copy, session: 99 },
      { type: 'message', from: copy.uid, session: 99, message: { type: 'join', request } },
    )
    expect(factsOf(net, first).admissions).toEqual([{ ...copy, heldBy: [third.self.uid], forMs: 0 }])
    expect(factsOf(net, second).admissions).toEqual([])
  })

  it('has no side effects', () => {
    const net = new TestMachines()
    const [first] = net.form(3) as unknown as Five
    const before = first.machine.state()
    const once = factsOf(net, first)
    expect(factsOf(net, first)).toEqual(once)
    expect(first.machine.state()).toBe(before)
    expect(JSON.parse(JSON.stringify(once))).toBeTypeOf('object')
  })
})

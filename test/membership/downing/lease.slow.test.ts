/** When the machine requests the downing lease, and how it handles each answer. */
import { describe, expect, it } from 'vitest'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import type { LeaseAnswer } from '../../../src/membership/model/machine-io.js'
import { TestMachines, type TestNode } from '../machines.js'

const GRANTED: LeaseAnswer = { outcome: 'granted', token: 7 }

function cluster(acquireDelayMs = 1000) {
  const downing = leaseMajorityRule({ stableAfterMs: 5000, acquireDelayMs, releaseAfterMs: 4000 })
  const machines = new TestMachines({ downing })
  const nodes = machines.form(5)
  const [n1, n2, n3, n4, n5] = nodes as [TestNode, TestNode, TestNode, TestNode, TestNode]
  const answer = (node: TestNode, given: LeaseAnswer) =>
    machines.input(node, { type: 'lease', answer: given })
  const refused = (holder?: TestNode): LeaseAnswer => ({
    outcome: 'refused',
    holder: holder?.self.uid,
    detail: 'taken',
  })
  const asked = (node: TestNode) => machines.runUntil(() => node.leaseRequests.includes('acquireLease'), 9000)
  return { machines, nodes, n1, n2, n3, n4, n5, answer, refused, asked }
}

const decisions = (node: TestNode) =>
  node.events.flatMap((e) => (e.type === 'downingDecision' ? [[e.decision, e.down.length]] : []))

describe('a decision that needs the lease', () => {
  it('waits for the grant, and releases the lease after the removal', () => {
    const { machines, n1, n5, answer, asked } = cluster()
    machines.kill(n5)
    asked(n1)
    machines.run(1000)
    expect(decisions(n1)).toEqual([])
    answer(n1, GRANTED)
    expect(decisions(n1)).toEqual([['downUnreachable', 1]])
    machines.run(3900)
    expect(n1.leaseRequests).toEqual(['acquireLease'])
    machines.run(1000)
    expect(n1.leaseRequests).toEqual(['acquireLease', 'releaseLease'])
  })

  it('holds a lease acquired early until it has decided', () => {
    const { machines, n1, n4, n5, answer, asked } = cluster()
    machines.kill(n5)
    machines.run(4700)
    machines.kill(n4)
    asked(n1)
    answer(n1, GRANTED)
    machines.run(4100)
    expect(decisions(n1)).toEqual([])
    expect(n1.leaseRequests).toEqual(['acquireLease'])
    machines.run(6000)
    expect(decisions(n1)).toEqual([['downUnreachable', 2]])
    expect(n1.leaseRequests).toEqual(['acquireLease', 'releaseLease'])
  })

  it('downs this node if the holder is unknown or the lease is unavailable', () => {
    const { machines, n1, n5, answer, refused, asked } = cluster()
    machines.kill(n5)
    asked(n1)
    answer(n1, refused())
    expect(decisions(n1)).toEqual([['downReachable', 1]])
  })

  it('is left to the holder when that is on this side', () => {
    const { machines, n1, n2, n5, answer, refused, asked } = cluster()
    machines.kill(n5)
    asked(n1)
    answer(n1, refused(n2))
    expect(decisions(n1)).toEqual([])
    machines.run(5100)
    expect(n1.leaseRequests).toEqual(['acquireLease', 'acquireLease'])
  })

  it('is dropped if all members recover', () => {
    const { machines, nodes, n1, n5, answer, refused, asked } = cluster()
    for (const node of nodes) if (node !== n5) machines.cut(node, n5)
    asked(n1)
    for (const node of nodes) if (node !== n5) machines.heal(node, n5)
    machines.run(500)
    answer(n1, refused())
    machines.run(9000)
    expect(nodes.flatMap(decisions)).toEqual([])
  })

  it('is abandoned if another node leads when the answer arrives', () => {
    const { machines, nodes, n1, n2, n5, answer, refused, asked } = cluster()
    machines.kill(n5)
    for (const node of nodes) if (node !== n1 && node !== n5) machines.cut(node, n1)
    asked(n2)
    for (const node of nodes) if (node !== n1 && node !== n5) machines.heal(node, n1)
    machines.runUntil(() => n2.machine.state().leader?.uid === n1.self.uid, 500)
    answer(n2, refused())
    expect(decisions(n2)).toEqual([])
  })

  it('needs a new request after the lease was lost', () => {
    const { machines, n1, n4, n5, answer, asked } = cluster()
    machines.kill(n5)
    asked(n1)
    answer(n1, GRANTED)
    answer(n1, { outcome: 'lost', detail: 'it ran out' })
    expect(n1.events.at(-1)).toMatchObject({
      type: 'downingWarning',
      warning: 'the lease was lost: it ran out',
    })
    machines.kill(n4)
    machines.run(7000)
    expect(n1.leaseRequests).toEqual(['acquireLease', 'acquireLease'])
  })
})

it('the minority requests the lease later', () => {
  const { machines, nodes, n1, n2, n3 } = cluster(2000)
  const [left, right] = [nodes.slice(0, 2), nodes.slice(2)]
  for (const a of left) for (const b of right) machines.cut(a, b)
  machines.runUntil(() => n3.leaseRequests.length === 1, 9000)
  expect([n1, n2].flatMap((n) => n.leaseRequests)).toEqual([])
  machines.run(1900)
  expect(n1.leaseRequests).toEqual([])
  machines.run(200)
  expect(n1.leaseRequests).toEqual(['acquireLease'])
})

describe('a side that detects failures one by one', () => {
  /** Runs until the first member has been unreachable for `stableAfterMs`, but the last has not. */
  function losing(lost: number) {
    const made = cluster()
    const { machines, nodes } = made
    machines.kill(made.n5)
    machines.run(3000)
    for (const node of nodes.slice(5 - lost, 4)) machines.kill(node)
    machines.run(2500)
    return made
  }

  it('acquires the lease early as the majority, and decides once stable', () => {
    const { machines, n1, answer } = losing(2)
    expect(n1.leaseRequests).toEqual(['acquireLease'])
    answer(n1, GRANTED)
    machines.run(2000)
    expect(decisions(n1)).toEqual([])
    machines.run(1000)
    expect([decisions(n1), n1.leaseRequests]).toEqual([[['downUnreachable', 2]], ['acquireLease']])
  })

  it('requests the lease again once stable if the early request was refused', () => {
    const { machines, n1, answer, refused } = losing(2)
    answer(n1, refused())
    machines.run(2000)
    expect([decisions(n1), n1.leaseRequests]).toEqual([[], ['acquireLease']])
    machines.run(1000)
    expect(n1.leaseRequests).toEqual(['acquireLease', 'acquireLease'])
  })

  it('does not request the lease early as the minority', () => {
    expect(losing(3).n1.leaseRequests).toEqual([])
  })
})

describe('an unreachable joiner that a downed member may have promoted', () => {
  function requestLeaseForJoiner() {
    const all = cluster()
    const { machines, nodes, n1, n5, answer, asked } = all
    machines.kill(n5)
    machines.run(500)
    const joiner = machines.start(6)
    asked(n1)
    for (const node of nodes) if (node !== joiner) machines.cut(node, joiner)
    machines.run(2000)
    answer(n1, GRANTED)
    answer(n1, { outcome: 'lost', detail: 'it ran out' })
    machines.runUntil(() => n1.leaseRequests.length === 2, 9000)
    expect(machines.member(n1, joiner)).toMatchObject({ upNumber: 0 })
    expect(machines.member(n1, n5)).toBeUndefined()
    return { ...all, joiner }
  }

  it('downs no member while this side holds the lease, and is removed after the grant', () => {
    const { machines, n1, n2, joiner, answer } = requestLeaseForJoiner()
    answer(n1, { outcome: 'refused', holder: n2.self.uid, detail: 'taken' })
    machines.runUntil(() => n1.leaseRequests.length === 3, 5100)
    answer(n1, GRANTED)
    machines.run(1000)
    expect([n1.terminated, machines.member(n1, joiner)]).toEqual([undefined, undefined])
  })

  it.each(['it', 'a stranger', 'an unnamed node'])('downs this side if %s holds the lease', (who) => {
    const { n1, n2, n3, n4, joiner, answer, asked } = requestLeaseForJoiner()
    const holder = { it: joiner.self.uid, 'a stranger': '7fffffffffffffff' }[who]
    for (const node of [n1, n2, n3, n4]) {
      asked(node)
      answer(node, { outcome: 'refused', holder, detail: 'taken' })
      expect(decisions(node).at(-1)).toEqual(['downReachable', 1])
    }
  })
})

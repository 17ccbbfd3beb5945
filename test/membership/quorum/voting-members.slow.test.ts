/** At most one side of a partition survives, and a side with a quorum does. */
import { describe, expect, it } from 'vitest'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { TestMachines, type TestNode } from '../machines.js'

const names = (nodes: readonly TestNode[]): string => nodes.map((n) => n.self.nodeId).join(' ')

function cluster(size: number, settings: ConstructorParameters<typeof TestMachines>[0] = {}) {
  const net = new TestMachines(settings)
  net.form(size)
  net.runUntil(() => net.nodes.every((n) => n.machine.state().converged), 5000)
  const group = (...numbers: number[]) => numbers.map((n) => net.nodes[n - 1] as TestNode)
  const between = (what: 'cut' | 'heal', a: readonly TestNode[], b: readonly TestNode[]) => {
    for (const x of a) for (const y of b) net[what](x, y)
  }
  const running = () => net.nodes.filter((n) => n.alive)
  /** All that run are one cluster, and know it. */
  const areOne = () =>
    running().every(
      (n) =>
        names(running()) ===
        n.machine
          .state()
          .members.map((m) => m.nodeId)
          .join(' '),
    )
  return { net, group, between, running, areOne }
}

describe('at most one side survives', () => {
  it('if a duplicate replaces a member across the partition', () => {
    const { net, group, between, running, areOne } = cluster(4)
    const [left, right] = [group(1, 2), group(3, 4)]
    between('cut', left, right)
    net.run(1000)
    const copy = net.start(9, { nodeId: 'n1', seeds: [{ host: '10.0.0.1', port: 1003 }] })
    between('cut', left, [copy])
    net.run(20_000)
    expect(names(running().filter((n) => n !== copy))).toBe('n1 n2')
    expect(left[0]?.machine.state().members).toHaveLength(2)
    expect(copy.machine.state().members.some((m) => m.uid === copy.self.uid && m.status === 'up')).toBe(false)
    expect(areOne() || running().includes(copy)).toBe(true)
  })

  it('if an operator repeatedly downs members of the other side', () => {
    const { net, group, between, running, areOne } = cluster(5)
    const [left, right] = [group(1, 2), group(3, 4, 5)]
    between('cut', left, right)
    net.run(1000)
    const [n1] = left as [TestNode]
    for (const { self } of right.slice(0, 2)) net.input(n1, { type: 'down', uid: self.uid })
    expect(n1.events).toContainEqual(
      expect.objectContaining({ type: 'downingWarning', warning: expect.stringContaining('2 of 5') }),
    )
    expect(n1.machine.explain(net.nowMs).downing.notEnough).toEqual({ reached: 2, counted: 5 })
    net.run(20_000)
    expect(names(running())).toBe('n3 n4 n5')
    expect(areOne()).toBe(true)
  })

  it('if the partition shifts after a decision', () => {
    const { net, group, between, running, areOne } = cluster(5)
    between('cut', group(1), group(2, 3, 4, 5))
    net.run(5050)
    between('heal', group(1), group(4, 5))
    between('cut', group(2, 3), group(4, 5))
    net.run(30_000)
    expect(running().length === 0 || areOne()).toBe(true)
  })
})

describe('a quorum survives', () => {
  it('once the downed members have confirmed their exit, down to a single member', () => {
    const { net, group, running, areOne } = cluster(3)
    const [n1, n2, n3] = group(1, 2, 3) as [TestNode, TestNode, TestNode]
    net.input(n3, { type: 'down', uid: n1.self.uid })
    net.run(1000)
    expect(names(running())).toBe('n2 n3')
    expect(areOne()).toBe(true)
    net.input(n3, { type: 'down', uid: n2.self.uid })
    net.run(20_000)
    expect(names(running())).toBe('n3')
    expect(areOne()).toBe(true)
  })

  it.each([3, 5])('of %i without both ends of a bad link', (size) => {
    const { net, group, between, areOne } = cluster(size, { aggregation: 'any' })
    between('cut', group(2), group(3))
    net.run(20_000)
    expect(areOne()).toBe(true)
    expect(group(2, 3).map(({ terminated }) => terminated)).toEqual(['downed', 'downed'])
  })

  it('if one of two members is downed as it joins', () => {
    for (let waitMs = 0; waitMs < 10; waitMs++) {
      const net = new TestMachines({ seeds: [{ host: '10.0.0.1', port: 1009 }] })
      const first = net.start(9)
      const lowest = net.start(1)
      const isUp = ({ machine }: TestNode) =>
        machine.state().members.filter((m) => m.status === 'up').length === 2
      net.runUntil(() => isUp(first) && isUp(lowest), 10_000)
      net.run(waitMs)
      net.input(first, { type: 'down', uid: lowest.self.uid })
      net.run(20_000)
      expect([first.terminated, lowest.terminated]).toEqual([undefined, 'downed'])
      expect(first.machine.state().members).toHaveLength(1)
    }
  })

  it("and a minority does by an operator's override, with a new lineage", () => {
    const { net, group, between, running, areOne } = cluster(5)
    const before = group(1)[0]?.machine.state()
    for (const node of group(3, 4, 5)) net.kill(node)
    between('cut', group(1, 2), group(3, 4, 5))
    net.run(500)
    net.input(group(2)[0] as TestNode, { type: 'goOnWithout' })
    net.run(20_000)
    expect(before?.members).toHaveLength(5)
    expect(names(running())).toBe('n1 n2')
    expect(areOne()).toBe(true)
  })
})

it('a joiner that dies before any member is up blocks nothing', () => {
  const net = new TestMachines({ minMembers: 4 })
  const [, n2] = [net.start(1), net.start(2), net.start(3)]
  net.run(2000)
  net.kill(n2 as TestNode)
  net.run(1000)
  for (const number of [4, 5]) net.start(number)
  const isUp = (n: TestNode) => n.machine.state().members.filter((m) => m.status === 'up').length === 4
  net.runUntil(() => net.nodes.filter((n) => n.alive).every(isUp), 5000)
})

describe('a lease that records removals', () => {
  it('is written before a removal, and ends a node that it lists', () => {
    const downing = leaseMajorityRule({ stableAfterMs: 5000, acquireDelayMs: 0, releaseAfterMs: 1000 })
    const { net, group, between } = cluster(3, { downing })
    const [n1, n2, n3] = group(1, 2, 3) as [TestNode, TestNode, TestNode]
    between('cut', [n1], [n2, n3])
    net.runUntil(() => n2.leaseRequests.includes('acquireLease'), 9000)
    net.input(n2, { type: 'lease', answer: { outcome: 'granted', token: 1, removed: [] } })
    net.run(100)
    expect(net.member(n2, n1)?.status).toBe('up')
    expect(n2.leaseRequests.at(-1)).toBe('noteLease')
    net.input(n2, { type: 'lease', answer: { outcome: 'noted', removed: [n1.self.uid] } })
    expect(n2.events).toContainEqual(
      expect.objectContaining({ type: 'downingDecision', decision: 'downUnreachable' }),
    )
    net.run(500)
    expect(n2.machine.state().members).toHaveLength(2)
    net.input(n1, { type: 'lease', answer: { outcome: 'granted', token: 2, removed: [n1.self.uid] } })
    expect(n1.terminated).toBe('downed')
  })
})

import { describe, expect, it } from 'vitest'
import { lastMembersOf, othersOf, withFormer } from '../../src/cluster/founding/last-members.js'
import { type SimNode, Simulation } from '../../src/lab/sim/simulation.js'
import type { LastMember } from '../../src/membership/model/settings.js'

const names = (members: readonly LastMember[] | undefined) => members?.map(({ nodeId }) => nodeId)

describe('what a node remembers of its cluster', () => {
  it('is all members, and the others once it has left them', () => {
    const sim = new Simulation({ seed: 1 })
    const nodes = sim.form(3)
    sim.runFor(1000)
    expect(nodes.map(({ state }) => names(lastMembersOf(state, 1)))).toEqual(
      Array(3).fill(['n1', 'n2', 'n3']),
    )
    const reported = nodes.map((node) => {
      sim.command(node, { type: 'leave', uid: node.uid })
      sim.runUntil(() => node.ended !== undefined, 10_000, 'it is out')
      return [node.ended, names(lastMembersOf(node.state, 1)), names(othersOf(node.state))]
    })
    expect(reported).toEqual([
      ['left', undefined, ['n2', 'n3']],
      ['left', undefined, ['n3']],
      ['left', undefined, undefined],
    ])
  })

  it('is empty until minMembers have joined', () => {
    const sim = new Simulation({ seed: 2, settings: { minMembers: 3 } })
    const start = (port: number) => sim.start({ port })
    const isIn = (nodes: readonly SimNode[]) => () =>
      nodes.every(({ state }) => state.members.length === nodes.length)
    const two = [start(7000), start(7001)]
    sim.runUntil(isIn(two), 10_000, 'two wait for the third')
    expect(two.map(({ state }) => lastMembersOf(state, 3))).toEqual([undefined, undefined])
    const third = start(7002)
    sim.runUntil(() => third.state.members.length === 3, 10_000, 'the third is in')
    expect(third.state.formed).toBe(false)
    expect(lastMembersOf(third.state, 3)).toHaveLength(3)
  })

  it('is the other members while it is joining', () => {
    const sim = new Simulation({ seed: 3 })
    sim.form(2)
    sim.runFor(1000)
    const newcomer = sim.start({ nodeId: 'new' })
    sim.runUntil(() => newcomer.state.members.length === 3, 10_000, 'it is in')
    expect(newcomer.state.self.status).toBe('joining')
    expect(names(lastMembersOf(newcomer.state, 1))).toEqual(['n1', 'n2'])
    // Former members are contacted to find a cluster, but their votes are not awaited.
    const [first] = sim.nodes as [SimNode]
    expect(lastMembersOf(first.state, 1)?.map(({ nodeId, isFormer }) => [nodeId, isFormer])).toEqual([
      ['n1', undefined],
      ['n2', undefined],
      ['new', true],
    ])
  })

  it('includes a bounded number of former members, latest first', () => {
    const [a, b, c] = ['a', 'b', 'c'].map((nodeId, i) => ({
      nodeId,
      address: { host: '10.0.0.1', port: 7000 + i },
    })) as [LastMember, LastMember, LastMember]
    const former = (member: LastMember) => ({ ...member, isFormer: true })
    const pair = withFormer([a, b], [a, b, c])
    expect(pair).toEqual([a, b, former(c)])
    expect(withFormer([a], pair)).toEqual([a, former(b), former(c)])
    // A node that returns is a member again, and a node that has yielded remembers no members.
    expect(withFormer([a, c], withFormer([a], pair))).toEqual([a, c, former(b)])
    expect(withFormer([], pair)).toEqual([])
    const many = Array.from({ length: 100 }, (_, i) => ({ ...b, nodeId: `n${i}` }))
    expect(withFormer([a], many)).toHaveLength(16)
  })
})

import { expect, it } from 'vitest'
import { TestMachines, type TestNode } from '../machines.js'

/** Under `any`, a side's leader decides for it. Under `quorum`, each node decides whether to down itself. */
const DECIDES = { any: [], quorum: [['n4']] }

for (const [aggregation, decides] of Object.entries(DECIDES)) {
  it(`a leaving joiner never decides for a side, even as the last node, under ${aggregation}`, () => {
    const cluster = new TestMachines({ aggregation: aggregation as 'any' | 'quorum', weaklyUpAfterMs: 0 })
    const [first, second, third] = cluster.form(3) as [TestNode, TestNode, TestNode]
    // No joiner is promoted while two members cannot reach each other.
    cluster.cut(second, third)
    cluster.run(500)
    const joiner = cluster.start(4)
    cluster.runUntil(() => cluster.member(joiner, joiner)?.status === 'joining', 3000)
    for (const node of [first, second, third]) cluster.kill(node)
    cluster.input(joiner, { type: 'leave', uid: joiner.self.uid })
    expect(cluster.member(joiner, joiner)).toMatchObject({ status: 'leaving', upNumber: 0 })
    cluster.run(20_000)
    const decisions = joiner.events.filter((event) => event.type === 'downingDecision')
    expect(decisions.map(({ down }) => down.map(({ nodeId }) => nodeId))).toEqual(decides)
  })
}

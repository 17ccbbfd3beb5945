/** The work counts that the load test and the simulator share. */
import { describe, expect, it } from 'vitest'
import { workLines } from '../../../src/lab/commands/work-lines.js'
import { workBetween, workPerNode } from '../../../src/lab/report/work-per-node.js'
import { LargeCluster } from '../../../src/lab/sim/large-cluster.js'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { WORK } from './results.js'

/** Returns the work of one join to a cluster of this size. */
function join(size: number) {
  const cluster = new LargeCluster(1)
  for (const count of [size, 1]) {
    cluster.start(count)
    expect(cluster.settle(60_000, () => {})).toBe(true)
    cluster.rest(1000)
  }
  return cluster.perNode
}

describe('simulated work', () => {
  it('is the same in every run, and covers only the last change', () => {
    const work = join(9)
    expect(join(9)).toEqual(work)
    expect(work.messagesByType).toMatchObject({ join: 0.1, welcome: 0.1 })
    expect(work.evaluations).toBeGreaterThan(0)
    expect(work.evaluations).toBeLessThanOrEqual(work.steps)
  })

  it('has one link and one copy of each update between two nodes', () => {
    const sim = new Simulation({ seed: 1 })
    const first = sim.start()
    const { work } = sim.start().machine
    sim.runFor(30_000)
    expect([first.state.members.length, work.linksOpened]).toEqual([2, 1])
    const before = work.counters()
    sim.command(first, { type: 'setMetadata', metadata: [['colour', 'red']] })
    sim.runFor(5000)
    expect(workPerNode(workBetween(before, work.counters()), 1)).toMatchObject({
      entriesByKind: { metadata: 1 },
      newEntries: 1,
      copiesPerUpdate: 1,
    })
  })
})

describe('work per node', () => {
  it('divides the totals, not the rounded means, to get the copies per update', () => {
    const total = { 'work.entriesByKind.members': 2, 'work.entriesByKind.vector': 1, 'work.newEntries': 2 }
    expect(workPerNode(total, 1000)).toMatchObject({ newEntries: 0, copiesPerUpdate: 1.5 })
  })

  it('has no copies per update without updates', () => {
    const idle = workPerNode({ 'work.steps': 6 }, 3)
    expect(idle.copiesPerUpdate).toBeNull()
    expect(workLines(idle)).toEqual(['work per node: 2 steps, 0 rule evaluations, 0 links opened'])
  })

  it('is printed within 100 columns, with each count beside its name', () => {
    expect(workLines(WORK, '  ')).toEqual([
      '  work per node: 50 steps in 12.5 ms, 20 rule evaluations, 3 links opened',
      '    1,310 messages received: 1,250 gossip, 20 initJoin, 15 initJoinNack, 10 vector, 8 digest,',
      '      5 initJoinAck, 2 report',
      '    3,000 gossip entries: 2,000 reachability, 1,000 members',
      '    2,400 new entries: 1.25 copies per update',
    ])
  })
})

/** Compares the dashboard's model with the state of the node that feeds it. */
import { describe, expect, it } from 'vitest'
import { explanationOf } from '../../../../src/cluster/diagnostics/explanation.js'
import { type SimNode, Simulation } from '../../../../src/lab/sim/simulation.js'
import type { ClusterState } from '../../../../src/membership/model/model.js'
import { ClusterView, nodesOf } from '../../../../src/operate/management/dashboard/view/cluster-view.js'
import { findings } from '../../../../src/operate/management/dashboard/view/findings.js'
import { headline } from '../../../../src/operate/management/dashboard/view/headline.js'
import { aMember, aState } from '../../../support/members.js'

function summaryOf({ members, leader, shutdown }: Pick<ClusterState, 'members' | 'leader' | 'shutdown'>) {
  return { members, leader: leader?.uid, shutdown }
}

/** Follows `node` from now on, as a browser does. */
function follow(node: SimNode): () => ClusterView {
  const view = new ClusterView()
  view.apply(JSON.parse(JSON.stringify({ type: 'snapshot', state: node.state })), 0)
  const from = node.events.length
  return () => {
    for (const { atMs, event } of node.events.slice(from)) view.apply(event, atMs)
    return view
  }
}

describe('the view of the page', () => {
  it.each([1, 2])('is the state of the node after everything that happens to a cluster (seed %i)', (seed) => {
    const sim = new Simulation({ seed })
    const nodes = sim.form(7)
    const [watcher, leaver, dead, blocked, paused] = nodes as [SimNode, SimNode, SimNode, SimNode, SimNode]
    const viewOf = follow(watcher)
    sim.command(watcher, { type: 'leave', uid: leaver.uid })
    sim.runFor(5000)
    sim.crash(dead)
    sim.blockLoop(blocked)
    sim.start({ nodeId: 'newcomer' })
    sim.runFor(3000)
    sim.unblockLoop(blocked)
    sim.pause(paused)
    sim.runFor(4000)
    sim.resume(paused)
    sim.runFor(30_000)
    sim.command(watcher, { type: 'prepareShutdown' })
    sim.runFor(5000)
    const view = viewOf()
    const leader = view.member(view.leader)
    expect(summaryOf({ members: view.members, leader, shutdown: view.shutdown })).toEqual(
      summaryOf(watcher.state),
    )
    expect(view.members.some((m) => m.nodeId === 'newcomer')).toBe(true)
    expect(view.members.some((m) => m.uid === dead.uid)).toBe(false)
  })

  it('puts the worst problem in the headline, with counts, names and times', () => {
    const sim = new Simulation({ seed: 1 })
    const [watcher, , , dead] = sim.form(5) as [SimNode, SimNode, SimNode, SimNode]
    const view = new ClusterView()
    const look = () => {
      view.apply({ type: 'snapshot', state: watcher.state }, sim.nowMs)
      const facts = watcher.machine.explain(watcher.clock.nowMs())
      view.explain({ ...explanationOf(facts), detection: undefined as never }, sim.nowMs)
      return headline(view, sim.nowMs)
    }
    sim.runFor(5000)
    expect(look()).toMatchObject({ severity: 'calm', text: 'All 5 members up, converged' })
    expect(findings(view)).toEqual([])
    sim.crash(dead)
    sim.runUntil(() => watcher.state.unreachable.length > 0, 10_000, 'the crash is noticed')
    sim.runFor(2000)
    expect(look().text).toMatch(/^1 of 5 unreachable for [23] s: n4; keepMajority decides in [34] s$/)
    expect(findings(view).map(({ about, severity }) => `${about} ${severity}`)).toEqual(['n4 alarm'])
    // Between two polls, the list of problems shows the same durations as the headline.
    const laterMs = sim.nowMs + 1500
    const [outage, countdown] = headline(view, laterMs).text.match(/(unreachable for|decides in) \d s/g)!
    const [member] = findings(view, laterMs)
    expect(member?.why.startsWith(outage)).toBe(true)
    expect(member?.effects).toEqual([
      expect.stringContaining(countdown!),
      expect.stringContaining('joins and leaves'),
    ])
    sim.runFor(20_000)
    expect(look().text).toBe('All 4 members up, converged')
    expect(findings(view)).toEqual([])
  })

  it('gives priority to another cluster, and explains why the node is not a member', () => {
    const view = new ClusterView()
    const [self, other] = [aMember(1), aMember(9)]
    view.apply({ type: 'snapshot', state: aState([self, aMember(2, { reachability: 'unreachable' })]) }, 0)
    const met = { by: other, lineage: undefined, outcome: 'stays', why: 'they differ' } as const
    for (const _ of [1, 2]) view.apply({ type: 'otherCluster', ...met }, 0)
    expect(view.otherClusters).toHaveLength(1)
    expect(headline(view, 0)).toMatchObject({
      severity: 'alarm',
      text: expect.stringMatching(/another cluster.*n9: they differ/),
    })
    const next = aMember(3).uid
    view.apply({ type: 'rejoining', reason: 'downed', detail: '', uid: next, delayMs: 0 }, 0)
    expect([view.members, view.otherClusters, view.self]).toEqual([[], [], next])
    expect(headline(view, 0)).toMatchObject({ severity: 'warning', text: expect.stringMatching(/downed/) })
    view.apply({ type: 'memberUp', member: aMember(3) }, 0)
    expect(headline(view, 0).text).toBe('The only member is up, converged')
  })

  it('reports resource exhaustion even if all members are up', () => {
    const sim = new Simulation({ seed: 1 })
    const [node] = sim.form(1) as [SimNode]
    const facts = explanationOf(node.machine.explain(node.clock.nowMs()))
    const look = (more: Partial<typeof facts>) => {
      const view = new ClusterView()
      view.apply({ type: 'snapshot', state: node.state }, 0)
      view.explain({ ...facts, ...more, detection: undefined as never }, 0)
      const { severity, text } = headline(view, 0)
      return [`${severity} ${text}`, ...findings(view).map(({ about, why }) => `${about} ${why}`)]
    }
    expect(look({ shortages: [{ resource: 'disk', isExhausted: true, why: 'w' }] })).toEqual([
      'alarm This node has run out of disk space',
      'Disk w',
    ])
    expect(look({ shortages: [{ resource: 'descriptors', isExhausted: false, why: 'w' }] })).toEqual([
      'warning This node is running out of file descriptors',
      'File descriptors w',
    ])
    expect(look({ snapshots: { fault: 'f', elsewhere: 0, uncopied: 0, why: 'w' } })).toEqual([
      'alarm This node cannot persist the state of its units',
      'Snapshots w',
    ])
  })

  it('keeps reachability apart from membership in the headline', () => {
    const sentence = (members: Parameters<typeof aState>[0]) => {
      const view = new ClusterView()
      view.apply({ type: 'snapshot', state: aState(members) }, 0)
      return headline(view, 0).text
    }
    const others = [aMember(1), aMember(2)]
    expect(sentence([...others, aMember(3, { status: 'joining' })])).toBe('2 of 3 up; 1 joining: n3')
    expect(sentence([...others, aMember(3, { reachability: 'stalled' })])).toBe('1 of 3 stalled for 0 s: n3')
    expect(sentence([...others, aMember(3, { status: 'down', reachability: 'unreachable' })])).toBe(
      'n3 is down, and will be removed',
    )
  })
})

it('finds every node that an event names', () => {
  const [a, b] = [aMember(1), aMember(2)]
  expect([...nodesOf({ type: 'linkDegraded', observer: a, subject: b })]).toEqual([a.uid, b.uid])
  expect([...nodesOf({ type: 'unreachable', members: [a, b] })]).toEqual([a.uid, b.uid])
  expect([...nodesOf({ type: 'selfPaused', gapMs: 1 })]).toEqual([])
})

it('lists no members after an empty snapshot', () => {
  const view = new ClusterView()
  view.apply({ type: 'snapshot', state: aState([aMember(1)]) }, 0)
  expect(view.members).toHaveLength(1)
  view.apply({ type: 'snapshot', state: aState([], { self: aMember(2) }) }, 1)
  expect(view.members).toEqual([])
})

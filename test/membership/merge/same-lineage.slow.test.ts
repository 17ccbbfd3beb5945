import { expect, it } from 'vitest'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { ClusterMerge } from '../../../src/membership/merge/cluster-merge.js'
import { shouldYield } from '../../../src/membership/state/lineage.js'
import { at, peer, Scene, uid } from '../scene.js'

const lineage = { generation: 0, founder: uid(1), peak: 3 }

function setUp() {
  const s = new Scene(3)
  const node = { leader: 1, isFenced: false }
  s.state.lineage = lineage
  const clusterMerge = new ClusterMerge(
    s.context,
    () => s.state.currentMember(uid(node.leader)),
    () => node.isFenced,
    { peer: () => undefined, peers: () => [], flushNow() {} },
    { absentVoters: [], movedVoters: [] },
  )
  const generationsAt = (n: number, ...timesMs: number[]) =>
    timesMs.map((atMs) => {
      s.time(atMs)
      clusterMerge.receiveCard(peer(n), { lineage: s.state.lineage })
      return s.state.lineage?.generation
    })
  return { s, node, clusterMerge, generationsAt }
}

it('answers an unknown peer of its lineage, and raises its generation until they differ', () => {
  const { s, generationsAt } = setUp()
  const { version } = s.state
  expect(generationsAt(9, 0, 5000, 10_000)).toEqual([0, 0, 1])
  expect(s.effects()).toEqual(['initJoinAck 9', 'initJoinAck 9', 'initJoinAck 9'])
  expect(shouldYield(lineage, s.state.lineage!)).toBe(true)
  expect(s.state.version, 'its members hear of it').toBeGreaterThan(version)
  expect(generationsAt(9, 15_000, 20_000, 25_000)).toEqual([1, 1, 2])
})

it('lets a larger cluster go first', () => {
  const { s, generationsAt } = setUp()
  s.state.lineage = { ...lineage, peak: 6 }
  expect(generationsAt(9, 0, 20_000, 25_000)).toEqual([0, 0, 1])
})

it("a non-leader dials the peer's leader until the peer is a member", () => {
  const { s, node, clusterMerge } = setUp()
  node.leader = 2
  clusterMerge.receiveCard(peer(9), { lineage, leader: at(8) })
  clusterMerge.evaluate()
  expect(s.effects()).toEqual(['initJoinAck 9', 'connect 8'])
  s.add(9)
  clusterMerge.evaluate()
  expect(s.effects()).toEqual(['disconnect 8'])
})

it('lets an older leader go first', () => {
  expect(setUp().generationsAt(0, 0, 10_000, 15_000)).toEqual([0, 0, 1])
})

it.each<[string, (scene: ReturnType<typeof setUp>) => unknown]>([
  ['the stranger is known by now', ({ s }) => s.add(9)],
  ['a member is missed, who may know it', ({ s }) => s.setVerdicts([3])],
  ['the link is new', ({ clusterMerge }) => clusterMerge.linkDown(uid(9))],
  ['another member leads', ({ node }) => Object.assign(node, { leader: 2 })],
  ['this node was paused', ({ node }) => Object.assign(node, { isFenced: true })],
])('keeps its lineage if %s', (_, change) => {
  const scene = setUp()
  scene.generationsAt(9, 0)
  change(scene)
  expect(scene.generationsAt(9, 60_000)).toEqual([0])
})

it.each([1, 2, 3])(
  'the smaller cluster yields, even if only it knows an address of the other (seed %i)',
  (seed) => {
    const bothGoOn = {
      ...keepMajority({ stableAfterMs: 5000 }),
      isEnough: () => true,
      decide: () => ({ decision: 'downUnreachable' as const, evidence: {} }),
    }
    const sim = new Simulation({ seed, downing: bothGoOn })
    const larger = sim.form(5)
    const cutOff = larger.pop()!
    sim.runFor(3000)
    sim.partition(larger, [cutOff])
    sim.runFor(20_000)
    // All nodes are replaced during the partition, so neither side has quarantined a node of the other.
    for (const [i, old] of larger.entries()) {
      sim.crash(old)
      sim.runFor(15_000)
      larger[i] = sim.start({ nodeId: old.nodeId, ...old.address })
      sim.partition(larger, [cutOff])
      sim.runFor(8000)
    }
    const lone = sim.start({ port: 6999, settings: { seeds: [...sim.seeds, cutOff.address] } })
    larger.push(sim.start({ port: 6990 }))
    sim.partition(larger, [lone, cutOff])
    sim.runFor(8000)
    sim.crash(cutOff)
    sim.runFor(15_000)
    expect([lone, ...larger].map(({ state }) => state.members.length)).toEqual([1, 5, 5, 5, 5, 5])
    for (const node of larger) sim.heal(node, lone)
    sim.runFor(60_000)
    expect(lone.ended).toBe('yielded')
    expect(sim.agree(5)).toBe(true)
  },
)

/** If any member has a disk, only those members count, for downing and for leases (Q8, V1). All times are virtual. */
import { expect, test } from 'vitest'
import { type Cluster, keepMajority, keepOldest } from '../../../src/node/index.js'
import { memoryArbiter, type TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { DISKS, deploy } from './deployment.js'

const NO_DISK = { dataDir: false } as const
const stableAfterMs = 7000
const downing = keepMajority({ stableAfterMs })

/** `layout` has a `d` for each node with a disk, and a `g` for each gateway without one. */
function deployLayout(layout: string, options: TestClusterOptions = {}) {
  return deploy(layout.length, {
    downing,
    each: (index) => (layout[index] === 'g' ? NO_DISK : DISKS),
    ...options,
  })
}

const factsOf = (node: Cluster) => node.explain().authority
const uidsOf = (nodes: readonly Cluster[]) => nodes.map(({ self }) => self.uid)

test.each([
  ['keepMajority', {}],
  ['keepOldest', { downing: keepOldest({ stableAfterMs }) }],
  ['an arbiter', { arbiter: memoryArbiter() }],
])('with %s, two of three disks continue without the third and four gateways', async (_, options) => {
  await using run = await deployLayout('gdddggg', options)
  const [oldest, a, b, ...others] = run.test.nodes as readonly [Cluster, Cluster, Cluster, ...Cluster[]]
  await run.test.advance(3000)
  const before = uidsOf([a, b])
  run.test.cut([a, b], [oldest, ...others])
  await run.failoverMs(a)
  await run.test.advance(20_000)
  expect(a.state.members.map(({ uid }) => uid)).toEqual(before)
  expect([run.owners(), oldest.state.members.length]).toEqual([['node-1'], 5])
  expect(run.expired).not.toContain('node-1')
  run.test.heal()
  await run.test.advanceUntil(() => a.state.members.length === 7 && factsOf(oldest)?.hasLease)
  expect(run.histories).toEqual(['firstStart'])
})

test('the votes move to the first disk that joins, and back when the last one leaves', async () => {
  await using run = await deployLayout('ggg')
  const gateway = run.test.nodes[0]!
  await run.test.advanceUntil(() => factsOf(gateway)?.voters === 3)
  const disk = await run.test.add(DISKS)
  await run.test.advanceUntil(() => factsOf(gateway)?.voters === 1)
  expect(factsOf(gateway)).toMatchObject({ durableVoters: 1, hasLease: true, coordinator: gateway.self.uid })
  expect(gateway.state.members.at(-1)).toMatchObject({ nodeId: 'node-3', roles: [], metadata: {} })
  await run.test.advanceUntil(disk.shutdown())
  await run.test.advance(20_000)
  expect(factsOf(gateway)).toMatchObject({ voters: 3, durableVoters: 0, hasLease: true })
  expect([run.histories, run.expired]).toEqual([['firstStart'], []])
})

test('gateways that lose the only disk form a cluster, whose exclusive work waits for that disk', async () => {
  await using run = await deployLayout('dggg')
  const [disk, gateway] = run.test.nodes as readonly [Cluster, Cluster]
  await run.test.advance(3000)
  run.test.crash(disk)
  await run.test.advance(60_000)
  expect([run.owners(), gateway.state.members.length]).toEqual([[], 3])
  expect(factsOf(gateway)?.wait).toMatchObject({ reason: 'voters', missing: [{ nodeId: 'node-0' }] })
  await run.test.restart(disk)
  await run.test.advanceUntil(() => run.owners().length === 1)
  expect(run.histories).toEqual(['firstStart'])
})

test.each(['dgg', 'dddgg'])('V4: the disks of %s keep their votes when they all leave', async (layout) => {
  await using run = await deployLayout(layout)
  const disks = run.test.nodes.filter((_, index) => layout[index] === 'd')
  const gateways = run.test.nodes.slice(disks.length)
  await run.test.advanceUntil(() => factsOf(gateways[0]!)?.voters === disks.length)
  await run.test.advance(3000)
  const sinceMs = run.test.nowMs
  await run.test.advanceUntil(Promise.all(disks.map((disk) => disk.shutdown())))
  expect(run.test.nowMs - sinceMs).toBeLessThan(4000)
  await run.test.advance(20_000)
  expect(factsOf(gateways[0]!)?.wait).toMatchObject({ reason: 'voters' })
  for (const gateway of gateways) run.test.crash(gateway)
  // Any quorum can restart the cluster.
  await Promise.all(disks.slice(0, 2).map((disk) => run.test.restart(disk)))
  await run.test.advanceUntil(() => run.owners().length === 1)
  expect(run.histories).toEqual(['firstStart'])
})

test('V4: in a stop of the whole cluster, the disks vote until the gateways have finished', async () => {
  await using run = await deployLayout('dddgg')
  const gateway = run.test.nodes[4]!
  const { signal } = await run.lock(gateway)
  await run.test.advance(3000)
  const aborted: boolean[] = []
  gateway.beforeExit(() => run.test.sleep(7000).then(() => void aborted.push(signal.aborted)))
  await run.test.advanceUntil(Promise.all(run.test.nodes.map((node) => node.shutdown())))
  expect(aborted).toEqual([false])
})

test.each(['dd', 'dddg'])(
  'V4: the leavers of %s pass their votes to a disk that is cut off for a while',
  async (layout) => {
    await using run = await deployLayout(layout, { downing: keepMajority() })
    const last = layout.lastIndexOf('d')
    const [leavers, staying] = [run.test.nodes.slice(0, last), run.test.nodes[last]!]
    await run.test.advance(3000)
    for (const node of leavers) node.beforeExit(() => run.test.sleep(5000))
    const left = Promise.all(leavers.map((node) => node.shutdown()))
    await run.test.advance(300)
    run.test.cut(staying)
    await run.test.advance(8000)
    run.test.heal()
    await run.test.advanceUntil(left)
    await run.lock(staying)
    expect(factsOf(staying)?.voters).toBe(1)
  },
)

test('a role decides instead of the disks', async () => {
  const each = (index: number) => (index === 0 ? DISKS : { ...NO_DISK, roles: ['judge'] })
  await using run = await deploy(4, { downing: keepMajority({ stableAfterMs, role: 'judge' }), each })
  const [disk, ...judges] = run.test.nodes
  await run.test.advanceUntil(() => factsOf(disk)?.voters === 3)
  const before = uidsOf(judges)
  run.test.crash(disk)
  await run.failoverMs(judges[0]!)
  expect(uidsOf(judges)).toEqual(before)
})

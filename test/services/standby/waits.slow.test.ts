/** Each node can tell which units and locks wait, for what and for how long. All times are virtual. */
import { expect, test } from 'vitest'
import { clusterFacts } from '../../../src/cli/operate/explain-lines.js'
import { type Cluster, keepMajority } from '../../../src/node/index.js'
import { ClusterView } from '../../../src/operate/management/dashboard/view/cluster-view.js'
import { findings } from '../../../src/operate/management/dashboard/view/findings.js'
import { testCluster } from '../../support/test-cluster.js'

const textOn = (node: Cluster) =>
  clusterFacts(node.explain())
    .flatMap(([, lines]) => lines)
    .join('\n')
function problemsOn(node: Cluster): string[] {
  const view = new ClusterView()
  view.apply({ type: 'snapshot', state: node.state }, 0)
  view.explain(node.explain(), 0)
  return findings(view).map(({ about, why, effects = [] }) => [about, why, ...effects].join('; '))
}
/** A wait must last long enough to be examined. */
const LONG_LEASE = { downing: keepMajority({ stableAfterMs: 21_000 }) }
const waitsOf = (node: Cluster) => node.explain().waits?.listed ?? []

/** The oldest member runs the singleton `job`, and holds the lock `held`. */
async function atWork() {
  const cluster = await testCluster(5, LONG_LEASE)
  for (const node of cluster.nodes) node.singleton('job', () => {})
  await cluster.advanceUntil(cluster.nodes[0].lock('held'))
  await cluster.advance(2000)
  const waitsOn = (index: number) => waitsOf(cluster.nodes[index]!)
  return { cluster, waitsOn, [Symbol.asyncDispose]: () => cluster.close() }
}

test('the work of a crashed member waits for that member, until it has moved', async () => {
  await using run = await atWork()
  const { cluster, waitsOn } = run
  expect([0, 1, 2].flatMap(waitsOn)).toEqual([])
  cluster.crash(cluster.nodes[0])
  await cluster.advance(3000)
  const locks = [1, 2].map(() => cluster.nodes[2].lock('held').then((lock) => lock.release()))
  await cluster.advance(5000)
  const lost = { reason: 'owner', nodes: ['node-0'], forMs: expect.closeTo(7800, -3) }
  for (const node of cluster.nodes.slice(1)) {
    expect(waitsOf(node).toSorted((a, b) => a.count - b.count)).toMatchObject([
      { kind: 'unit', name: 'job', count: 1, ...lost },
      { kind: 'lock', name: 'held', count: 2, ...lost },
    ])
    expect(textOn(node)).toMatch(/2 callers of lock "held" have waited 7\.\d s for the holder node-0/)
    expect(textOn(node)).toMatch(/node-0 .* move when it is downed .*the lease ends within/)
    expect(problemsOn(node)).toEqual([
      expect.stringMatching(
        /^node-0; unreachable for .*decides in .*work waits: .*unit "job".*move when it is downed/,
      ),
    ])
    expect(node.explain().authority?.why).toMatch(/^some work waits for node-0/)
  }
  await cluster.advanceUntil(Promise.all(locks))
  await cluster.advance(2000)
  expect([1, 2, 3].flatMap(waitsOn)).toEqual([])
  expect(cluster.nodes[3].directory.list('waits/')).toEqual([])
})

test('a coordinator without a copy names the members whose reports are missing', async () => {
  await using run = await atWork()
  const { cluster, waitsOn } = run
  const [a, b, c, d] = cluster.nodes
  cluster.cut([a, b])
  for (const node of [c, d]) node.lock('free').catch(() => {})
  await cluster.advance(10_000)
  for (const index of [2, 3, 4])
    expect(waitsOn(index)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ name: 'free', reason: 'reports', nodes: ['node-0', 'node-1'] }),
        expect.objectContaining({ name: 'free', reason: 'coordinator', nodes: ['node-2'] }),
      ]),
    )
})

test('a node that is cut off waits for a lease', async () => {
  await using run = await atWork()
  const { cluster, waitsOn } = run
  const expired = new Promise((resolve) => cluster.nodes[0].on('leaseExpired', resolve))
  cluster.cut(cluster.nodes[0])
  await cluster.advanceUntil(expired)
  await cluster.advance(1500)
  expect(waitsOn(0)).toMatchObject([{ name: 'job', reason: 'lease', forMs: expect.closeTo(1500, -2) }])
})

test('a node that has rejoined reports no wait for the members that it could not reach before', async () => {
  await using cluster = await testCluster(3, { rejoin: true })
  const [first, , third] = cluster.nodes
  first.singleton('job', () => {})
  await cluster.advance(2000)
  cluster.cut(third)
  await cluster.advanceUntil(new Promise((resolve) => third.on('rejoining', resolve)))
  cluster.heal()
  await cluster.advanceUntil(new Promise((resolve) => third.on('rejoined', resolve)))
  await cluster.advance(10_000)
  expect(waitsOf(third)).toEqual([])
})

test('an election that cannot finish is named, with the lock that waits for it', async () => {
  await using run = await atWork()
  const { cluster } = run
  const [a, b, c, d] = cluster.nodes
  for (const node of [a, b, c]) cluster.crash(node)
  d.lock('free').catch(() => {})
  await cluster.advance(6000)
  for (const node of cluster.nodes.slice(3)) {
    expect(textOn(node)).toMatch(/until node-3 .* is elected as coordinator \(waiting for \d/)
    expect(textOn(node)).toMatch(/lock "free" has waited \d/)
    expect(problemsOn(node)).toHaveLength(3)
    expect(problemsOn(node)[0]).toMatch(
      /work waits: .*lock "free".*until node-3 .* is elected as coordinator/,
    )
  }
})

test('contention is listed on the node of the caller, and is not shared', async () => {
  await using run = await atWork()
  const { cluster, waitsOn } = run
  cluster.nodes[1].lock('held').catch(() => {})
  await cluster.advance(3000)
  expect(waitsOn(1)).toMatchObject([{ reason: 'holder', nodes: ['node-0'], forMs: 3000 }])
  expect(waitsOn(2)).toEqual([])
})

test('many lost locks are counted, and those with callers come first', async () => {
  await using cluster = await testCluster(3, LONG_LEASE)
  const [, b, c] = cluster.nodes
  await cluster.advanceUntil(Promise.all(Array.from({ length: 150 }, (_, i) => c.lock(`row-${i}`))))
  cluster.crash(c)
  b.lock('row-149').catch(() => {})
  await cluster.advance(5000)
  for (const node of cluster.nodes.slice(0, 2)) {
    const { listed, omitted } = node.operator.waits()
    expect(listed[0]).toMatchObject({ name: 'row-149', count: 1 })
    expect(listed.length).toBeLessThanOrEqual(100)
    expect(listed.length + omitted).toBe(150)
    expect(textOn(node)).toContain('and 140 more')
  }
})

test('a unit whose state is on missing disks is listed on every member', async () => {
  await using cluster = await testCluster(7, { snapshots: 'replicated' })
  const factory = () => ({ snapshot: () => Buffer.from('state'), handle: () => 'ok' })
  const jobs = cluster.nodes.map((node) => node.sharded('job', { shards: 1, remember: true, factory }))
  await cluster.advanceUntil(jobs[0]!.entity('x').request(''))
  await cluster.advance(15_000)
  const holders = cluster.nodes[0].snapshots!.holders!('job#0')!
  const rest = cluster.nodes.filter(({ self }) => !holders.includes(self.nodeId))
  for (const node of cluster.nodes) if (!rest.includes(node)) cluster.crash(node)
  await cluster.advance(70_000)
  expect(rest).toHaveLength(4)
  for (const node of rest)
    expect(waitsOf(node)).toMatchObject([
      { name: 'job', reason: 'state', why: expect.stringContaining(holders[0]!) },
    ])
})

test.each(['full', 'hung'] as const)('a %s disk is named on every member', async (fault) => {
  await using cluster = await testCluster(3, { snapshots: 'replicated' })
  const [a, , c] = cluster.nodes
  cluster.failDisk(c, fault)
  a.directory.put('any', 1)
  await cluster.advance(9000)
  for (const node of cluster.nodes) expect(textOn(node)).toMatch(/for \d.* s, the disk of node-2 fails/)
  cluster.repairDisk(c)
  a.directory.put('any', 2)
  await cluster.advance(15_000)
  expect(cluster.nodes.flatMap((node) => node.explain().badDisks ?? [])).toEqual([])
})

/** When work waits, and when a new history starts (G2, A7, A8). All times are virtual. */
import { expect, test } from 'vitest'
import { type Cluster, keepMajority } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'
import { DISKS, deploy } from './deployment.js'

const downing = keepMajority({ stableAfterMs: 7000 })
const waitOf = (node: Cluster) => node.explain().authority?.wait
const isAlone = (node: Cluster) => node.state.members.length === 1 && node.self.status === 'up'
const areOne = (nodes: readonly Cluster[]) =>
  nodes.every(
    (node) => node.explain().authority?.voters === nodes.length && node.explain().authority?.hasLease,
  )

test.each([DISKS, {}])(
  'with %j, a minority forms a cluster in a long partition, but runs nothing',
  async (disks) => {
    await using run = await deploy(3, { ...disks, downing })
    const [a] = run.test.nodes
    run.test.cut(a)
    await run.test.advance(180_000)
    expect(isAlone(a)).toBe(true)
    expect(a.health().ready).toBe(true)
    expect(run.owners()).toEqual(['node-1'])
    run.test.heal()
    await run.test.advanceUntil(() => areOne(run.test.nodes))
    expect(run.histories).toEqual(['firstStart'])
  },
)

test('after the loss of a durable majority, the survivor names the missing voters until it is overridden', async () => {
  await using run = await deploy(3, { ...DISKS, downing })
  const [a, b, c] = run.test.nodes
  const events: string[] = []
  c.on('authorityWaits', ({ why }) => events.push(why))
  c.on('authorityRestored', ({ type }) => events.push(type))
  expect(c.found()).toBe(false)
  for (const node of [a, b]) run.test.crash(node)
  await run.test.advance(90_000)
  expect(run.owners()).toEqual([])
  expect(waitOf(c)).toMatchObject({ reason: 'voters', missing: [{ nodeId: 'node-0' }, { nodeId: 'node-1' }] })
  const remedy = /Missing voters: node-0 at .*node-1 at .*skein found/
  await expect(run.test.advanceUntil(c.lock('x', { timeoutMs: 100 }))).rejects.toThrow(remedy)
  await expect(run.test.advanceUntil(c.unit('job').request('', { timeoutMs: 100 }))).rejects.toThrow(remedy)

  expect(c.found()).toBe(true)
  expect(await run.failoverMs(c)).toBeLessThan(1000)
  expect(events).toEqual([expect.stringMatching(remedy), 'authorityRestored'])
  const { history } = c.explain().authority ?? {}
  await run.restart(a, b)
  await run.test.advanceUntil(() => areOne(run.test.nodes))
  expect(run.test.nodes[0].explain().authority?.history).toBe(history)
  expect(run.histories).toEqual(['firstStart', 'override'])
})

test('goOnWithout overrides the quorum as well', async () => {
  await using run = await deploy(3, DISKS)
  const [a, b, c] = run.test.nodes
  for (const node of [a, b]) run.test.crash(node)
  await run.test.advanceUntil(() => c.state.unreachable.length === 2)
  c.goOnWithout(c.state.unreachable)
  await run.failoverMs(c)
  expect(run.histories).toEqual(['firstStart', 'override'])
})

test('volatile voters that refuse connections are given up', async () => {
  await using run = await deploy(3, { downing })
  const [a, b, c] = run.test.nodes
  for (const node of [a, b]) run.test.crash(node)
  await run.failoverMs(c)
  expect(run.histories).toEqual(['firstStart', 'lostVoters'])
})

test('an override behind a partition gives two owners, until the two clusters meet', async () => {
  await using run = await deploy(3, { ...DISKS, downing })
  const [a, , c] = run.test.nodes
  const held = await run.lock(a)
  run.test.cut(c)
  await run.test.advanceUntil(() => c.members.length === 1 && waitOf(c)?.reason === 'voters')
  c.found()
  await run.failoverMs(c)
  await run.lock(c)
  expect(run.faults.splice(0)).toEqual([
    'node-0 and node-2 both hold job',
    'node-0 and node-2 both hold lock',
  ])
  run.test.heal()
  await run.test.advanceUntil(() => areOne(run.test.nodes) && run.owners().length === 1)
  expect([run.histories, held.signal.aborted]).toEqual([['firstStart', 'override'], true])
})

test('after staggered stops, the node that left first waits for the one that left last', async () => {
  await using run = await deploy(3, { ...DISKS, downing })
  const [a, b, c] = run.test.nodes
  for (const node of [a, b, c]) await run.test.advanceUntil(node.leave())
  await run.restart(a, b)
  await run.test.advance(30_000)
  expect(waitOf(run.test.nodes[0])).toMatchObject({ reason: 'voters', missing: [{ nodeId: 'node-2' }] })
  expect(run.owners()).toEqual([])
  await run.restart(c)
  await run.test.advanceUntil(() => run.owners().length === 1, { timeoutMs: 3000 })
  expect(run.histories).toEqual(['firstStart'])
})

test.each([0, 1, 2])('after a simultaneous stop, the cluster restarts without node %i', async (absent) => {
  await using run = await deploy(3, { ...DISKS, downing })
  await run.test.advanceUntil(Promise.all(run.test.nodes.map((node) => node.leave())), { timeoutMs: 7000 })
  await run.restart(...run.test.nodes.filter((_, index) => index !== absent))
  await run.test.advanceUntil(() => run.owners().length === 1)
  expect(run.histories).toEqual(['firstStart'])
})

test('at a first start, a seed whose peers are silent founds a cluster but waits for them', async () => {
  await using cluster = await testCluster(3, { downing, dataDir: false, joinTimeoutMs: 300_000 })
  const [a] = cluster.nodes
  const seeds = cluster.nodes.map(({ self }) => self.address)
  cluster.cut(a)
  const alone = await cluster.restart(a, { seeds })
  await expect(cluster.advanceUntil(alone.lock('x', { timeoutMs: 20_000 }))).rejects.toThrow('Missing seeds')
  expect(waitOf(alone)).toMatchObject({ reason: 'seeds', missingCount: 2 })
})

test('a sole seed that restarts without a disk starts no history beside a cluster that stays apart', async () => {
  await using run = await deploy(3, { downing, onOtherCluster: 'tell' })
  const [a] = run.test.nodes
  const seeds = [a.self.address]
  await run.test.advanceUntil(a.leave())
  await run.test.advance(30_000)
  const again = await run.test.restart(a, { seeds })
  const lock = run.test.advanceUntil(again.lock('x', { timeoutMs: 5000 }))
  await expect(lock).rejects.toThrow('until this cluster has merged')
  expect([isAlone(again), run.histories]).toEqual([true, ['firstStart']])
})

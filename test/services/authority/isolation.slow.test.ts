/** The failure of one member delays only its own work (G4, V1 to V3, R1 to R3). All times are virtual. */
import { expect, test } from 'vitest'
import { type Cluster, keepMajority } from '../../../src/node/index.js'
import { memoryArbiter } from '../../../src/node/subpaths/testing.js'
import { DISKS, deploy } from './deployment.js'

const downing = keepMajority({ stableAfterMs: 7000 })
/** Work waits for downing, and for a long lease. */
const PATIENT = { ...DISKS, downing: keepMajority({ stableAfterMs: 21_000 }) }
const factsOf = (node: Cluster) => node.explain().authority
const pendingOf = (node: Cluster) =>
  factsOf(node)?.pending?.map(({ reason, missing }) => `${reason} ${missing[0]?.nodeId}`)

test('a removed member loses its vote at once, and its work moves only when its lease has ended', async () => {
  await using run = await deploy(5, PATIENT)
  const [a, b] = run.test.nodes
  const cutAtMs = run.test.nowMs
  run.test.cut(a)
  await run.test.advanceUntil(() => pendingOf(b)?.includes('downing node-0'))
  b.down(a.self)
  await run.test.advanceUntil(() => factsOf(b)?.voters === 4 && b.state.members.length === 4, {
    timeoutMs: 2000,
  })
  expect([run.owners(), pendingOf(b)]).toEqual([['node-0'], ['lease node-0']])
  const remainingMs = factsOf(b)?.pending?.[0]?.remainingMs ?? 0
  // The report counts from the revocation, so R5 can end the wait sooner, by the time of the detection.
  const failoverMs = await run.failoverMs(b)
  expect(failoverMs).toBeLessThan(remainingMs + 300)
  expect(run.test.nowMs - cutAtMs).toBeGreaterThan(19_000)
  expect(pendingOf(b)).toEqual([])
})

test('a node that is replaced with an empty disk again and again does not cost the others their quorum', async () => {
  await using run = await deploy(3, DISKS)
  const held = await run.lock(run.test.nodes[1])
  for (let [crashes, last] = [0, run.test.nodes[2]]; crashes < 5; crashes++) {
    run.test.crash(last)
    await run.test.advance(2500)
    last = await run.test.add({ nodeId: last.self.nodeId })
    await run.test.advance(500)
  }
  await run.test.advance(22_000)
  expect([held.signal.aborted, run.expired, run.owners()]).toEqual([false, [], ['node-0']])
  expect(factsOf(run.test.nodes[0])?.voters).toBe(3)
})

test('a leaver whose handover hangs gives up its vote at half of its deadline, and keeps its lease', async () => {
  await using run = await deploy(2, DISKS)
  const [a, c] = run.test.nodes
  a.beforeExit(() => new Promise(() => {}))
  void a.shutdown({ timeoutMs: 20_000 })
  await run.test.advance(9500)
  expect(factsOf(c)?.voters).toBe(2)
  await run.test.advance(1000)
  expect(factsOf(a)).toMatchObject({ voters: 1, hasLease: true })
  run.test.crash(a)
  await run.test.advance(10_000)
  expect(factsOf(c)).toMatchObject({ hasLease: true, wait: undefined })
})

test.each([
  { leavers: 4, voters: 2 },
  { leavers: 2, voters: 6 },
])(
  '$leavers of six members hand over slowly, and $voters keep their votes meanwhile',
  async ({ leavers, voters }) => {
    await using run = await deploy(6, DISKS)
    const { nodes } = run.test
    const leaving = nodes.slice(0, leavers)
    for (const node of leaving)
      node.singleton(`slow-${node.self.nodeId}`, { run: () => new Promise(() => {}) })
    await run.test.advance(2000)
    for (const node of leaving) void node.shutdown({ timeoutMs: 20_000 })
    await run.test.advance(3000)
    expect(factsOf(nodes[0])).toMatchObject({ voters, hasLease: true })
    expect(run.owners()).toEqual([`node-${leavers}`])
  },
)

test('members that stop within a second all keep their votes, so any two of three restart the work', async () => {
  await using run = await deploy(3, DISKS)
  const [a, b, c] = run.test.nodes
  for (const node of [a, b]) node.beforeExit(() => run.test.sleep(4000))
  const first = [a.shutdown(), b.shutdown()]
  await run.test.advance(500)
  await run.test.advanceUntil(Promise.all([...first, c.shutdown()]))
  await run.restart(a, b)
  await run.test.advanceUntil(() => run.owners().length === 1)
  expect(run.histories).toEqual(['firstStart'])
})

test('the durable voters alone are a quorum after a power failure, even if they are a minority', async () => {
  const each = (index: number) => (index < 3 ? DISKS : {})
  await using run = await deploy(7, { downing, each })
  const nodes = [...run.test.nodes]
  await run.test.advanceUntil(() => factsOf(nodes[0]!)?.durableVoters === 3)
  run.test.cut(nodes.slice(3))
  for (const node of nodes) run.test.crash(node)
  await run.restart(...nodes.slice(0, 3))
  await run.test.advanceUntil(() => run.owners().length === 1)
  expect(run.histories).toEqual(['firstStart'])
})

test.each([
  ['a quorum', () => PATIENT],
  ['an arbiter', () => ({ arbiter: memoryArbiter() })],
])('with %s, a new coordinator continues the wait for a dead holder', async (_, options) => {
  await using run = await deploy(5, options())
  const [a, b, c, , e] = run.test.nodes
  const sinceMs = run.test.nowMs
  run.test.crash(a)
  await run.test.advance(5000)
  e.down(a.self)
  for (const node of [b, c]) {
    await run.test.advance(5000)
    await run.test.advanceUntil(node.leave())
  }
  await run.test.advanceUntil(() => run.owners().length === 1)
  expect(run.test.nowMs - sinceMs).toBeGreaterThan(20_000)
  expect(run.test.nowMs - sinceMs).toBeLessThan(25_000)
})

test('the oldest member stalls again and again, keeps its role, and delays no failover', async () => {
  await using run = await deploy(5, DISKS)
  const [a, b, , , e] = run.test.nodes
  await run.lock(e)
  run.test.crash(e)
  let isGranted = false
  void b.lock('lock', { timeoutMs: 60_000 }).then(() => (isGranted = true))
  const terms = new Set<unknown>()
  for (let stalls = 0; stalls < 3; stalls++) {
    run.test.network.blockLoop(a.self.address)
    await run.test.advance(5000)
    run.test.network.unblockLoop(a.self.address)
    await run.test.advance(5000)
    expect(factsOf(b)?.coordinator).toBe(a.self.uid)
    terms.add(factsOf(a)?.term)
  }
  expect([isGranted, terms.size, run.expired]).toEqual([true, 1, []])
})

test('a holder that returns in time keeps its work, and its next outage starts a new wait', async () => {
  await using run = await deploy(3, PATIENT)
  const [a, , c] = run.test.nodes
  const held = await run.lock(c)
  for (let outages = 0; outages < 3; outages++) {
    run.test.cut(c)
    await run.test.advanceUntil(() => pendingOf(a)?.includes('downing node-2'))
    expect(factsOf(a)?.pending?.[0]?.remainingMs).toBeGreaterThan(20_000)
    await run.test.advance(5000)
    run.test.heal()
    await run.test.advanceUntil(() => pendingOf(a)?.length === 0)
    await run.test.advance(1000)
  }
  expect([held.signal.aborted, run.expired]).toEqual([false, []])
})

test.each([0, 1, 2].flatMap((index) => (['crash', 'cut'] as const).map((fault) => [fault, index] as const)))(
  'with the shortest lease, a %s of node %i aborts no work of the others',
  async (fault, index) => {
    await using run = await deploy(5, {
      ...DISKS,
      detection: { detectWithinMs: 1000 },
      failoverAfterMs: 2000,
    })
    const failed = run.test.nodes[index]!
    const held = await run.lock(run.test.nodes[4])
    await run.test.advance(3000)
    run.test[fault](failed)
    await run.test.advance(6000)
    expect(held.signal.aborted).toBe(false)
    expect(run.expired.filter((nodeId) => nodeId !== failed.self.nodeId)).toEqual([])
  },
)

test.each(['full', 'hung'] as const)(
  'a change of voters that depends on a %s disk is reported, and does not outlast the restart of the leaver',
  async (fault) => {
    await using run = await deploy(3, DISKS)
    const [a, b, c] = run.test.nodes
    run.test.failDisk(a, fault)
    c.directory.put('key', 'value')
    await run.test.advance(100)
    const left = b.shutdown()
    await run.test.advanceUntil(() => pendingOf(c)?.includes('voterChange node-0'), { timeoutMs: 15_000 })
    expect(factsOf(c)).toMatchObject({ voters: 3, hasLease: true, wait: { reason: 'voterChange' } })
    expect(c.found()).toBe(false)
    await run.test.advanceUntil(left)
    await run.lock(await run.test.restart(b))
    await run.test.advanceUntil(() => factsOf(c)?.wait === undefined, { timeoutMs: 5000 })
  },
)

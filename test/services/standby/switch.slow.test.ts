/** The lock table moves between the coordinator and a unit when the rules change. All times are virtual. */
import { expect, test, vi } from 'vitest'
import { type Cluster, keepMajority } from '../../../src/index.js'
import { AuthorityMachine } from '../../../src/services/authority/protocol/machine.js'
import { TABLE_TOPIC } from '../../../src/services/locks/protocol.js'
import { ALLOCATION_TOPIC } from '../../../src/services/units/io/channel.js'
import { testCluster } from '../../support/test-cluster.js'

/** The statuses of the members in `earlier` look like those of release 0.3.0, which knows no standby. */
function hideRulesOf(earlier: ReadonlySet<string>) {
  const { handle } = AuthorityMachine.prototype
  return vi.spyOn(AuthorityMachine.prototype, 'handle').mockImplementation(function (
    this: AuthorityMachine,
    inputs,
    nowMs,
  ) {
    const seen = inputs.map((input) =>
      input.type === 'status' && earlier.has(input.from)
        ? { ...input, status: { ...input.status, rules: undefined } }
        : input,
    )
    return handle.call(this, seen, nowMs)
  })
}

test('held locks and units survive the switch in both directions, and tokens rise', async () => {
  const earlier = new Set<string>()
  using _spy = hideRulesOf(earlier)
  await using cluster = await testCluster(3)
  const [a, b, c] = cluster.nodes
  const units: string[] = []
  for (const node of cluster.nodes) {
    node.on('unitStarted', ({ unit }) => units.push(`${unit} starts`))
    node.on('unitStopped', ({ unit }) => units.push(`${unit} stops`))
  }
  c.singleton('job', () => {})
  const held = await cluster.advanceUntil(b.lock('held'))
  const fences = [held.fence]
  const check = async (node: Cluster) => {
    await cluster.advance(3000)
    expect(await cluster.advanceUntil(node.tryLock('held'))).toBeUndefined()
    const lock = await cluster.advanceUntil(node.lock('free'), { timeoutMs: 1000 })
    fences.push(lock.fence)
    await cluster.advanceUntil(lock.release())
  }
  await check(c)
  for (let round = 0; round < 2; round++) {
    const term = a.explain().authority!.term!
    const old = await cluster.add({ setup: ({ self }) => earlier.add(self.uid) })
    await check(c)
    // That release knows neither the lock table nor the fencing tokens of the term before.
    expect(a.explain().authority?.term).toBeGreaterThan(term)
    await cluster.advanceUntil(old.leave())
    await check(a)
  }
  cluster.crash(a)
  await check(c)

  const table = ['skein:locks starts', 'skein:locks stops']
  expect(units).toEqual(['job starts', ...table, ...table])
  expect(held.signal.aborted).toBe(false)
  expect(fences).toEqual([...new Set(fences)].sort((x, y) => x - y))
})

test('the lock table starts once as a unit when a member without leases joins', async () => {
  await using cluster = await testCluster(3)
  const [a, b] = cluster.nodes
  const started: string[] = []
  for (const node of cluster.nodes) node.on('unitStarted', ({ unit }) => started.push(unit))
  await cluster.advanceUntil(a.lock('first'))
  const held = await cluster.advanceUntil(b.lock('held'))
  const { isEnough: _, ...withoutLeases } = keepMajority()
  await cluster.add({ downing: withoutLeases })
  await cluster.advanceUntil(() => b.explain().authority?.basis === 'margins')
  expect((await cluster.advanceUntil(a.lock('free'), { timeoutMs: 2000 })).fence).toBeGreaterThan(held.fence)
  expect(await cluster.advanceUntil(a.tryLock('held'))).toBeUndefined()
  expect(started).toEqual(['skein:locks'])
})

test('a table that has missed its order to stop grants no lock that the coordinator has granted', async () => {
  const earlier = new Set<string>()
  using _spy = hideRulesOf(earlier)
  await using cluster = await testCluster(3)
  const [a, b] = cluster.nodes
  const addOld = () => cluster.add({ setup: ({ self }) => earlier.add(self.uid) })
  const old = await addOld()
  // The first user of locks hosts the table's unit.
  await cluster.advanceUntil(b.lock('first').then((lock) => lock.release()))
  // The unit hears neither the coordinator's orders nor its reports.
  const request = a.request.bind(a) as (...args: unknown[]) => Promise<never>
  const loss = vi
    .spyOn(a, 'request')
    .mockImplementation((...args: unknown[]) =>
      args[1] === ALLOCATION_TOPIC || args[1] === TABLE_TOPIC
        ? Promise.reject(new Error('lost'))
        : request(...args),
    )
  await cluster.advanceUntil(old.leave())
  await cluster.advance(3000)
  const held = await cluster.advanceUntil(a.lock('held'))

  // This member has never heard of the coordinator's table, so it would accept a grant of the unit.
  const joiner = await addOld()
  await cluster.advance(1000)
  const attempt = joiner.tryLock('held')
  await cluster.advance(1000)
  expect(loss.mock.settledResults.some(({ value }) => value?.message === 'lost')).toBe(true)
  loss.mockRestore()
  expect((await cluster.advanceUntil(attempt))?.fence).toBeUndefined()
  expect(held.signal.aborted).toBe(false)
})

/** When a first history may start: D1, D4, D6 and U1 in docs/internals/rules.md. All times are virtual. */
import { describe, expect, test, vi } from 'vitest'
import { type Cluster, dispatch, manual, message, on } from '../../../src/node/index.js'
import { memoryArbiter } from '../../../src/node/subpaths/testing.js'
import { DiskInMemory } from '../../../src/node/test-cluster/memory-storage.js'
import { testCluster } from '../../support/test-cluster.js'

const next = message<void, number>('next')
const counters = new WeakMap<Cluster, ReturnType<Cluster['sharded']>>()
const logger = { debug() {}, info() {}, warn() {}, error() {} }
const SEEDS = ['10.0.0.1:7355']

function setup(node: Cluster): void {
  counters.set(
    node,
    node.sharded('counters', {
      shards: 1,
      state: { last: 0 },
      handle: dispatch(on(next, (_, counter) => ++counter.last)),
    }),
  )
}

const count = (node: Cluster) => counters.get(node)!.entity('one').request(next)

/** The disks open without their record, like the folders of a cluster that had no leases. */
function hideRecords() {
  const { open } = DiskInMemory.prototype
  return vi.spyOn(DiskInMemory.prototype, 'open').mockImplementation(function (this: DiskInMemory, ...args) {
    const disk = open.apply(this, args)
    const register = (name: string) => ({ ...disk.storage.register!(name), read: async () => undefined })
    return { ...disk, storage: { ...disk.storage, register } }
  })
}

describe('a folder with state but no record', () => {
  /** The seed is killed, and misses the second count. Then all others stop. */
  async function withStaleSeed(gateways = 0) {
    const run = await testCluster(3, { seeds: SEEDS, logger, setup })
    for (let added = 0; added < gateways; added++) await run.add({ dataDir: false, setup() {} })
    const [seed, b, c] = run.nodes
    await run.advanceUntil(count(b))
    await run.advance(1000)
    run.crash(seed)
    await run.advance(30_000)
    expect(await run.advanceUntil(count(b))).toBe(2)
    for (const node of run.running) run.crash(node)
    return { run, seed, others: [b, c] }
  }

  test('waits for every former disk, also after another restart, but not for a gateway', async () => {
    const { run, seed, others } = await withStaleSeed(1)
    await using _run = run
    using _records = hideRecords()
    const first = await run.restart(seed)
    await run.advance(300_000)
    run.crash(first)
    const node = await run.restart(first)
    await expect(run.advanceUntil(count(node))).rejects.toThrow('whose disks may have newer state')
    const missing = others.map(({ self }) => ({ nodeId: self.nodeId }))
    expect(node.explain().authority?.wait).toMatchObject({ reason: 'formerMembers', missing })
    for (const other of others) await run.restart(other)
    expect(await run.advanceUntil(count(node))).toBe(3)
  })

  test('recognises a disk under another nodeId', async () => {
    const { run, seed, others } = await withStaleSeed()
    await using _run = run
    using _records = hideRecords()
    const node = await run.restart(seed, { nodeId: 'renamed' })
    for (const [at, other] of others.entries()) await run.restart(other, { nodeId: `renamed-${at}` })
    expect(await run.advanceUntil(count(node))).toBe(3)
  })

  test('continues alone only by an override', async () => {
    const { run, seed } = await withStaleSeed()
    await using _run = run
    using _records = hideRecords()
    const node = await run.restart(seed, { foundAloneAfterMs: 1000 })
    await expect(run.advanceUntil(count(node))).rejects.toThrow('skein found')
    expect(node.found()).toBe(true)
    expect(await run.advanceUntil(count(node))).toBe(2)
  })
})

describe('a cluster that has not used a lock yet', () => {
  test('grants none on a seed that was cut off in its first process', async () => {
    await using run = await testCluster(3, { seeds: SEEDS, logger })
    const [seed, b] = run.nodes
    run.cut(seed)
    await run.advance(40_000)
    const held = await run.advanceUntil(b.lock('stock'))
    await expect(run.advanceUntil(seed.lock('stock', { timeoutMs: 10_000 }))).rejects.toThrow(
      'former members',
    )
    await run.advanceUntil(held.release())
    run.heal()
    await run.advanceUntil(seed.lock('stock', { timeoutMs: 30_000 }))
  })

  test('does not wait for a disk that left while another was away', async () => {
    await using run = await testCluster(3, { seeds: SEEDS, logger })
    const [seed, away, retired] = run.nodes
    for (const node of [away, retired]) await run.advanceUntil(node.shutdown())
    await run.add({ dataDir: false })
    await run.advanceUntil(seed.shutdown())
    await run.restart(seed)
    const node = await run.restart(away)
    expect(await run.advanceUntil(node.withLock('stock', () => 'held', { timeoutMs: 5000 }))).toBe('held')
  })

  test('does not wait for a disk that has returned under another nodeId, and left', async () => {
    await using run = await testCluster(2, { seeds: SEEDS, logger })
    const before = run.nodes
    await run.advanceUntil(Promise.all(before.map((node) => node.shutdown())))
    const seed = await run.restart(before[0])
    await run.advanceUntil((await run.restart(before[1], { nodeId: 'renamed' })).shutdown())
    expect(await run.advanceUntil(seed.withLock('stock', () => 'held', { timeoutMs: 5000 }))).toBe('held')
  })
})

test('a lone node does not wait for its former nodeId', async () => {
  await using run = await testCluster(1, { setup })
  await run.advanceUntil(count(run.nodes[0]))
  run.crash(run.nodes[0])
  const sinceMs = run.network.clock.nowMs()
  const node = await run.restart(run.nodes[0], { nodeId: 'renamed' })
  expect(await run.advanceUntil(count(node))).toBe(2)
  expect(run.network.clock.nowMs() - sinceMs).toBeLessThan(2000)
})

test('foundAloneAfterMs forms a cluster, but resumes no work', async () => {
  await using run = await testCluster(3, { foundAloneAfterMs: 1000, logger, setup })
  await run.advanceUntil(count(run.nodes[0]))
  for (const node of run.nodes) run.crash(node)
  const node = await run.restart(run.nodes[0])
  await run.advance(300_000)
  await expect(run.advanceUntil(count(node))).rejects.toThrow('wait for a quorum')
})

test('under manual downing, a lock of a cut-off node moves only after its holder was told', async () => {
  await using run = await testCluster(3, { downing: manual(), logger })
  const [a, , c] = run.nodes
  const held = await run.advanceUntil(c.lock('stock'))
  run.cut(c)
  await run.advanceUntil(() => a.state.unreachable.length > 0)
  a.down(c.self)
  expect(await run.advanceUntil(a.lock('stock').then(() => held.signal.aborted))).toBe(true)
})

test.each([true, false])(
  'nodes that differ in having an arbiter refuse each other (member: %s)',
  async (has) => {
    const arbiter = memoryArbiter()
    await using run = await testCluster(1, {
      logger,
      each: (index) => (has === (index === 0) ? { arbiter } : {}),
    })
    await expect(run.add()).rejects.toMatchObject({
      code: 'ERR_SKEIN_JOIN_REFUSED',
      message: expect.stringMatching(/the same `arbiter`(?!.*compatibilityCheck)/),
    })
    expect(run.nodes[0].members).toHaveLength(1)
  },
)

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

describe('U2: members that are downed before the first lock', () => {
  const options = { logger, downing: manual() }
  const waitOf = (node: Cluster) => node.explain().authority?.wait
  const waitFor = (...nodes: Cluster[]) => ({
    reason: 'formerMembers',
    missing: nodes.map(({ self }) => ({ nodeId: self.nodeId })),
  })

  /** The nodes that get the lock within a minute. */
  async function holders(run: { advance(ms: number): Promise<unknown> }, ...nodes: Cluster[]) {
    const granted: Cluster[] = []
    for (const node of nodes)
      node.lock('first').then(
        () => granted.push(node),
        () => {},
      )
    await run.advance(60_000)
    return granted
  }

  /** The only seed is cut off, and each side downs the other. */
  async function split(delayMs = 6000) {
    const run = await testCluster(3, { ...options, seeds: SEEDS })
    const [a, b, c] = run.nodes
    run.cut(a, [b, c])
    await run.advance(delayMs)
    for (const other of [b, c]) a.down(other.self.uid)
    b.down(a.self.uid)
    await run.advance(delayMs / 2)
    return run
  }

  test.each([0, 6000])('stop both sides until they merge, if downed %i ms after the cut', async (delayMs) => {
    await using run = await split(delayMs)
    const [a, b, c] = run.nodes
    const granted = await holders(run, a, b)
    expect(granted).toEqual([])
    expect([waitOf(a), waitOf(c)]).toMatchObject([waitFor(b, c), waitFor(a)])
    run.heal()
    await run.advanceUntil(() => a.members.length === 3)
    expect(await run.advanceUntil(c.withLock('second', () => 'held'))).toBe('held')
  })

  test('are awaited after a restart, until an override', async () => {
    await using run = await split()
    const [a, b, c] = run.nodes
    for (const node of [a, b, c]) run.crash(node)
    const node = await run.restart(a)
    expect(await holders(run, node)).toEqual([])
    expect(waitOf(node)).toMatchObject(waitFor(b, c))
    expect(node.found()).toBe(true)
    expect(await run.advanceUntil(node.withLock('second', () => 'held'))).toBe('held')
  })

  test.each([{}, { dataDir: false }] as const)('are awaited by a later member with %j', async (disk) => {
    await using run = await testCluster(2, options)
    const [a, b] = run.nodes
    run.crash(b)
    a.down(b.self.uid)
    await run.advance(6000)
    const later = await run.add(disk)
    await run.advanceUntil(a.shutdown())
    expect(await holders(run, later)).toEqual([])
    expect(waitOf(later)).toMatchObject(waitFor(b))
  })

  test.each([
    'has stopped by the command',
    'has returned and left',
    'has returned under another nodeId and left',
    'has no disk',
    'was given up',
    'was downed by a quorum',
  ])('are not awaited if one %s', async (how) => {
    await using run = await testCluster(2, how === 'was downed by a quorum' ? { logger } : options)
    const [a, b] = run.nodes
    const c = await run.add({ rejoin: false, ...(how === 'has no disk' && { dataDir: false }) })
    if (how !== 'has stopped by the command') run.crash(c)
    await run.advance(6000)
    if (how === 'was given up') b.goOnWithout([c.self.uid])
    else b.down(c.self.uid)
    await run.advanceUntil(() => a.members.length === 2)
    const renamed = how.includes('nodeId') ? { nodeId: 'renamed' } : {}
    if (how.startsWith('has returned')) await run.advanceUntil((await run.restart(c, renamed)).shutdown())
    expect(await holders(run, a)).toHaveLength(1)
  })
})

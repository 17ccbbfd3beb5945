/** The tests that every arbiter must pass against its real store. */
import { createHash } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Arbiter, ArbiterTimeOptions } from '../../../src/integrations/arbiters/index.js'
import { joinCluster, keepMajority, type Lease, leaseMajority } from '../../../src/node/index.js'
import { memoryNetwork } from '../../../src/node/subpaths/testing.js'

type Open = (options?: ArbiterTimeOptions) => Arbiter & Lease

/** Each call of `open` returns a new client of the same objects. They must be absent before each test. */
export function arbiterContract(open: Open, erase: () => Promise<unknown>): void {
  test('exactly one of several concurrent writers creates, and exactly one updates', async () => {
    expect(await open().read()).toBeUndefined()
    for (let round = 0; round < 2; round += 1) {
      const before = await open().read()
      const writes = await Promise.all(
        ['ä', '"b"', '', 'd'].map(async (value) => ({
          value,
          revision: await open().compareAndSwap(before?.revision, value),
        })),
      )
      expect(writes.filter(({ revision }) => revision !== undefined)).toEqual([await open().read()])
    }
  })

  test('writing the same value changes the revision', async () => {
    const arbiter = open()
    const first = await arbiter.compareAndSwap(undefined, 'same')
    expect(await arbiter.compareAndSwap(first, 'same')).not.toBeOneOf([first, undefined])
    expect(await arbiter.compareAndSwap(first, 'same')).toBeUndefined()
  })

  test('an old revision does not bring back a deleted object', async () => {
    const revision = await open().compareAndSwap(undefined, 'old')
    await erase()
    expect(await open().compareAndSwap(revision, 'stale')).toBeUndefined()
    expect(await open().read()).toBeUndefined()
  })

  test('stores a record of 1,000 members, and refuses more than 1 MiB', async () => {
    const member = (_: unknown, i: number) => ({
      id: createHash('sha512').update(`${i}`).digest('hex'),
      roles: Array(20).fill('orders'),
    })
    const value = JSON.stringify(Array.from({ length: 1000 }, member))
    expect(value.length).toBeGreaterThan(300_000)
    const revision = await open().compareAndSwap(undefined, value)
    await expect(open().compareAndSwap(revision, 'x'.repeat(2 ** 20 + 1))).rejects.toThrow(
      'the limit is 1048576',
    )
    expect(await open().read()).toEqual({ value, revision })
  })

  test('an aborted call writes nothing', async () => {
    await expect(open().compareAndSwap(undefined, 'x', AbortSignal.abort())).rejects.toMatchObject({
      code: 'ERR_SKEIN_ABORTED',
    })
    expect(await open().read()).toBeUndefined()
  })

  test('leaseMajority keeps one side of a partition, although a crashed node holds the lease', () =>
    partition(open))

  test('a singleton has one owner when most seeds restart without disks behind a partition', () =>
    restartSeeds(open))
}

async function restartSeeds(open: Open): Promise<void> {
  const network = memoryNetwork()
  const address = (port: number) => ({ host: '127.0.0.1', port })
  const owners = new Set<number>()
  let ownersMax = 0
  const start = async (port: number) => {
    const node = await joinCluster({
      name: 'orders',
      listen: address(port),
      seeds: [1, 2, 3].map(address),
      transport: network.transport,
      downing: keepMajority({ stableAfterMs: 7000 }),
      arbiter: open(),
    })
    onTestFinished(() => node.close())
    node.singleton('job', ({ signal }) => {
      ownersMax = Math.max(ownersMax, owners.add(port).size)
      signal.addEventListener('abort', () => owners.delete(port))
    })
    return node
  }
  const eventually = (check: () => unknown) => vi.waitUntil(check, { timeout: 60_000 })
  const nodes = await Promise.all([1, 2, 3, 4, 5].map(start))
  await eventually(() => owners.size === 1 && nodes.every((node) => node.explain().authority?.hasLease))
  network.partition([1, 2].map(address), [3, 4, 5].map(address))
  await Promise.all(nodes.slice(0, 2).map((node) => node.close()))
  const all = [...(await Promise.all([1, 2].map(start))), ...nodes.slice(2)]
  const waits = () => all.some((node) => node.explain().authority?.wait?.reason === 'arbiter')
  await eventually(() => nodes[2]?.state.members.length === 3 && owners.size > 0 && waits())
  expect(all[0]?.state.members).toHaveLength(2)
  expect(ownersMax).toBe(1)
}

async function partition(open: Open): Promise<void> {
  await open({ ttlMs: 1000 }).acquire('crashed', () => {})
  const network = memoryNetwork()
  const start = async (port: number) => {
    const downing = leaseMajority({ lease: open(), stableAfterMs: 4000 })
    const node = await joinCluster({
      name: 'orders',
      listen: `127.0.0.1:${port}`,
      seeds: ['127.0.0.1:1'],
      transport: network.transport,
      downing,
      rejoin: false,
    })
    onTestFinished(() => node.close())
    return node
  }
  const [a, b, c] = [await start(1), await start(2), await start(3)]
  const { uid, address } = c.self
  for (const node of [a, b]) network.cut(node.self.address, address)
  await a.until(({ members }) => members.length === 2, { timeoutMs: 60_000 })
  expect((await c.closed).reason).toBe('downed')
  await Promise.all([a.close(), b.close()])

  const lease = open()
  const grant = await lease.acquire(a.self.uid, () => {})
  expect(grant.granted && (await lease.note?.(grant.token, []))).toEqual([uid])
  expect(await lease.read(), 'the lease uses a separate object').toBeUndefined()
}

/** How a real node reports a full or damaged external store. */
import { expect, onTestFinished, test } from 'vitest'
import { joinCluster } from '../../../src/node/index.js'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { makeObjects } from './objects.js'
import { bytes, owner } from './store-contract.js'

async function start(acceptOlderSnapshots = false) {
  const objects = new Map<string, { bytes: Uint8Array; etag: string }>()
  const sound = makeObjects(objects)
  const store = { isFull: false }
  const snapshots = objectSnapshots({
    ...sound,
    put: (...given) => (store.isFull ? Promise.reject(new Error('out of memory')) : sound.put(...given)),
  })
  const node = await joinCluster({ name: 'watch', listen: '127.0.0.1:0', snapshots, acceptOlderSnapshots })
  onTestFinished(async () => void (await node.close()))
  const faults: string[] = []
  node.on('storageFault', ({ path, fault }) => faults.push(`${path}: ${fault}`))
  const host = (name = 'job') =>
    node.host(name, {
      create: () => ({ count: 0 }),
      restore: (kept) => ({ count: Number(Buffer.from(kept)) }),
      snapshot: ({ count }) => bytes(`${count}`),
      handle: (state) => Uint8Array.of(++state.count),
      autoSave: false,
      intervalMs: 600_000,
    })
  const count = async (name = 'job') => (await node.unit(name).request(Uint8Array.of()))[0]
  return { node, objects, store, snapshots, faults, host, count }
}

test('a full store is reported once per outage, explained and counted', async () => {
  const { node, store, faults, host, count } = await start()
  const job = host()
  for (const times of [1, 2]) {
    await count()
    store.isFull = true
    for (const _ of [1, 2]) await expect(job.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
    expect(faults).toEqual(
      Array(times).fill(
        'snapshots: the state of job cannot be written, and the previous snapshot remains: out of memory',
      ),
    )
    expect(node.explain().snapshots).toMatchObject({ fault: 'out of memory' })
    store.isFull = false
    await job.save()
    expect(node.explain().snapshots).toMatchObject({ fault: undefined })
    expect(node.counters()['snapshotsFailed']).toBe(2 * times)
  }
})

test('one failing unit is reported once, and cleared when it stops', async () => {
  const { node, store, faults, host, count } = await start()
  const job = host()
  const other = host('other')
  await count()
  for (const _ of [1, 2]) {
    await count('other')
    store.isFull = true
    await job.save().catch(() => {})
    store.isFull = false
    await other.save()
  }
  expect([faults.length, node.explain().snapshots?.fault]).toEqual([1, 'out of memory'])
  store.isFull = true
  await job.close()
  expect(node.explain().snapshots?.fault).toBeUndefined()
})

test('a later claim does not count as a store failure', async () => {
  const { node, snapshots, faults, host, count } = await start()
  const job = host()
  await count()
  await snapshots.claim('job', owner('other', 1))
  await expect(job.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
  expect([faults, node.counters()['snapshotsFailed']]).toEqual([[], 0])
})

test.each([
  [1, 'resumes from snapshot 1', 11],
  [2, 'starts without state', 1],
])(
  'with %i of two snapshots damaged, acceptOlderSnapshots reports that the unit %s',
  async (damaged, what, answer) => {
    const { objects, snapshots, faults, host, count } = await start(true)
    const claim = await snapshots.claim('job', owner('before', 1))
    for (const state of ['10', '20']) await claim.save(bytes(state))
    const stored = [...objects].filter(([key]) => !key.endsWith('.json'))
    for (const [, object] of stored.slice(-damaged)) object.bytes.fill(0, object.bytes.length - 1)
    host()
    expect(await count()).toBe(answer)
    expect(faults).toEqual([`snapshots: snapshot 2 of unit job is damaged; the unit ${what}`])
  },
)

test('a unit whose latest snapshot is damaged waits until that is restored', async () => {
  const { node, objects, snapshots, host, count } = await start()
  const claim = await snapshots.claim('job', owner('before', 1))
  for (const state of ['10', '20']) await claim.save(bytes(state))
  const { bytes: stored } = [...objects].findLast(([key]) => key.endsWith('.2.snapshot'))![1]
  stored[stored.length - 1]! ^= 1
  const failed = new Promise((resolve) => node.once('unitFailed', ({ error }) => resolve(error)))
  host()
  expect(await failed).toMatchObject({ message: expect.stringContaining('acceptOlderSnapshots') })
  stored[stored.length - 1]! ^= 1
  expect(await count()).toBe(21)
})

/** A store belongs to one cluster. */
import { expect, test } from 'vitest'
import { withClaimant } from '../../../src/services/snapshots/model/claimant.js'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { testCluster } from '../../support/test-cluster.js'
import { BYTES, ownerOf } from './backends.js'
import { makeObjects } from './objects.js'

const nodeOf = (cluster: string) =>
  withClaimant(ownerOf(cluster[0]!), {
    cluster,
    directory: { get: () => undefined, put: () => {} },
    acceptsOlder: false,
    warn: () => {},
  })
const REFUSED = { code: 'ERR_SKEIN_STORAGE', message: expect.stringContaining('formerCluster: "alpha"') }

test("a cluster neither reads nor changes another's entities, unless it names that one", async () => {
  const objects = new Map<string, { bytes: Uint8Array; etag: string }>()
  const bucket = makeObjects(objects, async () => {})
  const reads: string[] = []
  let day = 0
  const get: typeof bucket.get = (key, signal) => {
    reads.push(key)
    return bucket.get(key, signal)
  }
  async function count(name: string, formerCluster?: string) {
    const snapshots = objectSnapshots({ ...bucket, get }, { formerCluster })
    await using cluster = await testCluster({
      nodes: 1,
      name,
      snapshots,
      startDateMs: Date.UTC(2026, 0, ++day),
    })
    const [node] = cluster.nodes
    const users = node.sharded('users', { shards: 1, state: { n: 0 }, handle: (user) => `${++user.n}` })
    const response = users
      .entity('1')
      .request('')
      .then((bytes) => Buffer.from(bytes).toString())
    return await cluster.advanceUntil(response).catch(() => JSON.stringify(node.explain()))
  }
  expect(await count('alpha')).toBe('1')
  const before = structuredClone(objects)
  reads.length = 0
  for (const former of [undefined, 'gamma']) expect(await count('beta', former)).toContain('formerCluster')
  expect([structuredClone(objects), reads.filter((key) => !key.endsWith('unit.json'))]).toEqual([before, []])
  expect([await count('beta', 'alpha'), await count('beta')]).toEqual(['2', '3'])
  expect(await count('alpha')).toContain('formerCluster')
})

test('of two clusters that claim a new unit at once, only one gets it', async () => {
  const bucket = makeObjects()
  const alpha = objectSnapshots(bucket).claim('job', nodeOf('alpha'), 1)
  await expect(objectSnapshots(bucket).claim('job', nodeOf('beta'), 2)).rejects.toMatchObject(REFUSED)
  expect(await (await alpha).save(BYTES)).toBe(1)
})

test('a unit without a cluster is adopted, and neither a discard nor a script frees it', async () => {
  const store = objectSnapshots(makeObjects())
  await (await store.claim('job', ownerOf('c'))).save(BYTES)
  const adopted = await store.claim('job', nodeOf('alpha'))
  expect(adopted.snapshot?.bytes).toEqual(BYTES)
  await adopted.discard()
  await store.claim('job', ownerOf('c'))
  await expect(store.claim('job', nodeOf('beta'))).rejects.toMatchObject(REFUSED)
})

test('every cluster may probe the store', async () => {
  const store = objectSnapshots(makeObjects())
  await store.claim('skein:access:1', nodeOf('alpha'))
  expect((await store.claim('skein:access:1', nodeOf('beta'))).fence).toBe(2)
})

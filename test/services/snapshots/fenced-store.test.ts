/** The store and the object backend under failures and races. */
import { describe, expect, test, vi } from 'vitest'
import { InvalidOptionError } from '../../../src/base/options/invalid-option.js'
import { FencedStore } from '../../../src/services/snapshots/fenced-store.js'
import { folderOf } from '../../../src/services/snapshots/format/file-names.js'
import { SNAPSHOT_LIMITS } from '../../../src/services/snapshots/limits.js'
import { ObjectBackend, UnusedObjects } from '../../../src/services/snapshots/object/object-backend.js'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import type { ObjectStore } from '../../../src/services/snapshots/object/object-store.js'
import { redisSnapshots } from '../../../src/services/snapshots/object/redis-snapshots.js'
import { json } from '../../../src/services/snapshots/replication/replica-server.js'
import { lower, outcome, uidOf } from '../units/scripted-node.js'
import { BYTES, MemoryBackend, markOf, ownerOf, STORAGE } from './backends.js'

const [A, MARK] = [ownerOf('a'), markOf('a')]
const boom = new Error('boom')

describe('a store', () => {
  function stored() {
    const [backend, onConflict] = [new MemoryBackend(), vi.fn()]
    return { backend, onConflict, store: new FencedStore(backend, onConflict) }
  }

  test('rejects an invalid owner, fencing token, unit or snapshot', async () => {
    const { store } = stored()
    const claim = await store.claim('x'.repeat(255), A)
    const calls = [
      store.claim('job', { ...A, uid: 'a' }),
      store.claim('job', A, -1),
      store.history('x'.repeat(256)),
      claim.save({ length: 2 ** 30 + 1 } as Uint8Array),
    ]
    for (const error of await Promise.all(calls.map(outcome)))
      expect(error).toBeInstanceOf(InvalidOptionError)
    expect(await claim.save(Uint8Array.of())).toBe(1)
  })

  test('reuses a fencing token only for its owner', async () => {
    const { store } = stored()
    const claims = await Promise.all([...'aabb'].map((nodeId) => store.claim('job', ownerOf(nodeId), 5)))
    expect(claims.map(({ fence }) => fence)).toEqual([5, 5, 6, 7])
  })

  test('gives up after losing every race', async () => {
    const { store, backend } = stored()
    const claim = vi.spyOn(backend, 'claim').mockResolvedValue(markOf('f', 9))
    await expect(store.claim('job', A)).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED', retryable: true })
    expect(claim).toHaveBeenCalledTimes(16)
  })

  test('rejects a replaced owner with any token, up to the cache limit', async () => {
    lower(SNAPSHOT_LIMITS, { unitsKnownMax: 1 })
    const { store, backend } = stored()
    await store.claim('job', A)
    await backend.claim('job', { ...markOf('a', 2), owner: { ...A, uid: uidOf('f') } })
    await expect(store.claim('job', A, 5)).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    await store.claim('other', A)
    expect((await store.claim('job', A, 5)).fence).toBe(5)
  })

  test('restores the newest readable snapshot with a higher token, and reports its conflicts', async () => {
    const { store, backend, onConflict } = stored()
    const snapshots = [
      markOf('d', 7, 9),
      { ...markOf('c', 3, 4), from: 2 },
      markOf('c', 3, 3),
      markOf('b', 2, 6),
      markOf('b', 2, 5),
      markOf('a', 2, 3),
      markOf('a', 1, 2),
    ]
    backend.records.set('job', { claim: undefined, snapshots })
    vi.spyOn(backend, 'read').mockImplementation(async (_unit, { fence }) =>
      fence === 7 ? undefined : BYTES,
    )
    expect(await store.history('job')).toHaveLength(6)
    const claim = await store.claim('job', A)
    expect(claim.snapshot).toEqual({
      unit: 'job',
      fence: 3,
      version: 4,
      owner: ownerOf('c'),
      savedAtMs: 5,
      bytes: BYTES,
    })
    expect(onConflict.mock.calls.flat()).toEqual(
      [6, 3].map((version) => ({
        type: 'snapshotConflict',
        unit: 'job',
        kept: { fence: 3, version: 4 },
        other: { fence: 2, version },
      })),
    )
    await claim.save(BYTES)
    expect((await backend.look('job')).snapshots[0]).toMatchObject({ fence: 8, version: 5, from: 9 })
  })

  test('never reuses a version, and passes on even a failed discard', async () => {
    const { store, backend } = stored()
    const write = vi.spyOn(backend, 'write').mockRejectedValueOnce(boom)
    vi.spyOn(backend, 'discard').mockRejectedValueOnce(boom)
    const claim = await store.claim('job', A)
    for (const method of ['save', 'discard', 'save', 'discard', 'save'] as const)
      await outcome(claim[method](BYTES))
    await (await store.claim('job', A)).save(BYTES)
    expect(write.mock.calls.map(([, mark]) => [mark.version, mark.discarded?.version])).toEqual([
      [1, undefined],
      [2, 1],
      [3, 2],
      [4, 2],
    ])
  })
})

describe('the object backend', () => {
  const RECORD = `skein/${folderOf('job')}/unit.json`
  function bucket() {
    const objects = new Map<string, Uint8Array>()
    const store = {
      get: vi.fn<ObjectStore['get']>(async (key) =>
        objects.has(key) ? { bytes: objects.get(key)!, etag: 'tag' } : undefined,
      ),
      put: vi.fn<ObjectStore['put']>(async (key, bytes) => objects.set(key, bytes).has(key)),
      delete: vi.fn<ObjectStore['delete']>(async (key) => void objects.delete(key)),
    }
    return { objects, store, backend: new ObjectBackend(store, 'skein/') }
  }

  test.each([
    [undefined, 'skein/'],
    ['own/', 'own/'],
  ])('with the prefix %s writes under %s', async (prefix, used) => {
    const { store, objects } = bucket()
    await (await objectSnapshots(store, { prefix }).claim('job', A)).save(BYTES)
    expect([...objects.keys()]).toEqual(
      ['unit.json', `1.${A.uid}.1.snapshot`].map((name) => `${used}${folderOf('job')}/${name}`),
    )
    expect(store.put.mock.calls.map((call) => call[2])).toEqual([
      { ifNoneMatch: '*' },
      {},
      { ifMatch: 'tag' },
    ])
    expect(() => objectSnapshots(store, { prefix: 'x'.repeat(256) })).toThrow(InvalidOptionError)
  })

  test('gives up if every write is refused', async () => {
    const { store, backend } = bucket()
    store.put.mockResolvedValue(false)
    await expect(backend.claim('job', MARK)).rejects.toMatchObject(STORAGE)
    await expect(backend.write('job', MARK, BYTES)).rejects.toMatchObject(STORAGE)
    expect(store.put).toHaveBeenCalledTimes(33)
  })

  test('does not touch a record that is damaged, or cannot be read', async () => {
    const { store, backend, objects } = bucket()
    objects.set(RECORD, BYTES)
    await expect(backend.claim('job', MARK)).rejects.toMatchObject({ ...STORAGE, retryable: false })
    store.get.mockRejectedValue(boom)
    await expect(backend.claim('job', MARK)).rejects.toMatchObject({ ...STORAGE, cause: boom })
    await expect(backend.read('job', MARK)).rejects.toMatchObject({ ...STORAGE, cause: boom })
    expect(store.put).not.toHaveBeenCalled()
  })

  test.each([{ name: 'AccessDenied' }, { $metadata: { httpStatusCode: 403 } }])(
    'treats %j as a missing record, unless one exists',
    async (cause) => {
      const { store, backend } = bucket()
      store.get.mockRejectedValue(cause)
      store.put.mockResolvedValueOnce(false)
      await expect(backend.claim('job', MARK)).rejects.toMatchObject({ ...STORAGE, cause })
      await backend.claim('job', MARK)
      await expect(backend.look('job')).rejects.toMatchObject({ ...STORAGE, cause })
    },
  )

  test.each([MARK, undefined])(
    'enforces a claim that the store has lost, and deletes fenced uploads (%#)',
    async (claim) => {
      const { backend, objects } = bucket()
      const later = await backend.claim('job', markOf('b', 2))
      objects.set(RECORD, json({ claim, snapshots: [], unused: [null] }))
      expect([
        await backend.claim('job', markOf('c', 2)),
        await backend.write('job', MARK, BYTES),
        objects.size,
      ]).toEqual([later, later, 1])
    },
  )

  test('evicts the least recently seen unit', async () => {
    lower(SNAPSHOT_LIMITS, { unitsKnownMax: 2 })
    const { backend, objects } = bucket()
    for (const unit of 'xyxz') await backend.claim(unit, MARK)
    objects.clear()
    await expect(backend.look('x')).rejects.toMatchObject({ ...STORAGE, retryable: false })
    expect((await backend.look('y')).claim).toBeUndefined()
  })

  test('deletes uncommitted and discarded snapshots', async () => {
    const { backend, store, objects } = bucket()
    await backend.claim('job', MARK)
    await backend.write('job', MARK, BYTES)
    store.get.mockRejectedValueOnce(boom)
    await outcome(backend.write('job', markOf('a', 1, 2), BYTES))
    const next = new ObjectBackend(store, 'skein/')
    await next.claim('job', markOf('b', 2))
    expect(objects.size).toBe(2)
    await next.discard('job', markOf('b', 2))
    expect([objects.size, await next.read('job', MARK)]).toEqual([1, undefined])
  })

  test('remembers the last unused objects of the last units, until they are deleted', async () => {
    lower(SNAPSHOT_LIMITS, { unitsKnownMax: 1, unusedMax: 2 })
    const unused = new UnusedObjects((_unit, { version }) => `${version}`)
    const marks = [1, 2, 3].map((version) => markOf('a', 1, version))
    for (const unit of 'xy') unused.touch(unit, marks)
    expect([unused.of('x', []), unused.of('y', [])]).toEqual([[], marks.slice(1)])
    await unused.clear('y', marks, (key) => (key === '2' ? Promise.reject(boom) : Promise.resolve()))
    for (const _ of [1, 2]) unused.touch('y', [MARK])
    expect(unused.of('y', [])).toEqual([marks[1]])
  })
})

describe('Redis', () => {
  const redis = (info: string | undefined, found: unknown[] = [null, null]) =>
    redisSnapshots(
      {
        sendCommand: async ([word]) =>
          word === 'INFO' ? (info ?? Promise.reject(boom)) : word === 'HMGET' ? found : 0,
      },
      { acceptUnsyncedWrites: true },
    )
  test.each([
    ['maxmemory:9\r\nmaxmemory_policy:allkeys-lfu', 'evicts'],
    ['maxmemory:0\r\nmaxmemory_policy:allkeys-lru', 'refuses every conditional write'],
    ['maxmemory:9\r\nmaxmemory_policy:volatile-lru', 'refuses every conditional write'],
    [undefined, 'refuses every conditional write'],
  ])('with INFO %j and failing writes: %s', async (info, text) => {
    await expect(redis(info).claim('job', A)).rejects.toMatchObject({
      ...STORAGE,
      message: expect.stringContaining(text),
    })
  })

  test('ignores partial objects, and needs binary replies', async () => {
    for (const half of [
      [null, json(1)],
      [json(1), null],
    ])
      expect(await redis('', half).history('job')).toEqual([])
    await expect(redis('', ['tag', '{}']).history('job')).rejects.toThrow('version 5')
  })
})

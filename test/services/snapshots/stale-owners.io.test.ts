/** An operation that a backend rejects changes nothing. */
import { expect, onTestFinished, test } from 'vitest'
import { diskBackendIn } from '../../../src/services/snapshots/disk/disk-backend.js'
import type { SnapshotBackend } from '../../../src/services/snapshots/model/backend.js'
import { ObjectBackend } from '../../../src/services/snapshots/object/object-backend.js'
import type { StoredObject } from '../../../src/services/snapshots/object/object-store.js'
import { folderForTest } from '../../support/folders.js'
import { BYTES, linked, markOf } from './backends.js'

function inObjects(): SnapshotBackend {
  const objects = new Map<string, StoredObject>()
  return new ObjectBackend(
    {
      get: async (key) => objects.get(key),
      put: async (key, bytes) => objects.set(key, { bytes, etag: 'tag' }).has(key),
      delete: async (key) => void objects.delete(key),
    },
    '',
  )
}

test.each(['objects', 'files'])('an earlier owner can do nothing to the %s of the next one', async (kind) => {
  const backend = kind === 'objects' ? inObjects() : diskBackendIn(folderForTest(), () => {})
  onTestFinished(() => backend.close())
  const [stale, next] = [markOf('a', 2), markOf('b', 2)]
  await backend.claim('job', next)
  await backend.write('job', next, BYTES)
  const refusals = [
    await backend.discard('job', { ...stale, discarded: stale }),
    await backend.write('job', stale, BYTES),
    await backend.claim('job', stale),
  ]
  expect(refusals.map((claim) => claim?.owner.nodeId)).toEqual([...'bbb'])
  expect([(await backend.look('job')).snapshots, await backend.read('job', next)]).toEqual([[next], BYTES])
})

test('the present owner has two copies, three where its disk fails, and discards all', async () => {
  const { a, having } = linked('abcde')
  const claim = await a.claim()
  for (const fault of [undefined, 'full']) {
    a.disk.fault = fault
    await claim.save(BYTES)
    expect([having().length, a.store.holders?.('job')?.join('')]).toEqual([3, having()])
    a.disk.fault = undefined
    await claim.discard()
    expect([having(), a.store.holders?.('job')]).toEqual(['', undefined])
  }
})

test('a leaving member answers claims, but gets no replica', async () => {
  const { a, b, having } = linked('ab')
  a.change('b', { status: 'leaving' })
  await b.disk.claim('job', markOf('b', 4))
  const claim = await a.claim()
  await claim.save(BYTES)
  expect([(await b.disk.look('job')).claim?.fence, having()]).toEqual([5, 'a'])
  a.disk.fault = 'full'
  await expect(claim.save(BYTES)).rejects.toThrow('full')
})

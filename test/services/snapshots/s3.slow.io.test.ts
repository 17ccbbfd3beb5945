/** The object store over HTTP, with S3's errors, retries and lost replies. */
import { expect, test } from 'vitest'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { type S3, startS3 } from './s3-server.js'
import { bytes, owner, storeContract, textOf } from './store-contract.js'

const FAILED = { code: 'ERR_SKEIN_STORAGE' }

storeContract('S3', async () => {
  const { store } = await startS3()
  return async () => objectSnapshots(store)
})

const snapshotsIn = ({ objects }: S3) => [...objects.keys()].filter((key) => key.endsWith('.snapshot'))
const isRecord = (key: string) => key.endsWith('unit.json')

test('a unit starts and resumes without s3:ListBucket', async () => {
  const s3 = await startS3()
  s3.mayList = false
  const store = objectSnapshots(s3.store)
  for (const id of [1, 2]) {
    const claim = await store.claim('job', owner('a', id))
    expect(textOf(claim.snapshot?.bytes)).toBe(id === 1 ? undefined : 'state 1')
    await claim.save(bytes(`state ${id}`))
  }
  // A process without read access must not treat the unit as new.
  s3.mayGet = false
  const refused = objectSnapshots(s3.store).claim('job', owner('b', 3))
  await expect(refused).rejects.toMatchObject({ ...FAILED, message: expect.stringContaining('s3:GetObject') })
  s3.mayGet = true
  expect(textOf((await store.history('job'))[0]?.bytes)).toBe('state 2')
})

test('a rejected upload fails the save', async () => {
  const s3 = await startS3()
  const store = objectSnapshots(s3.store)
  const claim = await store.claim('job', owner('a', 1))
  await claim.save(bytes('kept'))
  for (const refusal of [[409, 'OperationAborted'] as const, [404, 'NoSuchBucket'] as const]) {
    s3.fault = ({ method, key }) => (method === 'PUT' && !isRecord(key) ? refusal : undefined)
    await expect(claim.save(bytes('lost'))).rejects.toMatchObject(FAILED)
  }
  s3.fault = () => undefined
  expect((await store.history('job')).map((s) => textOf(s.bytes))).toEqual(['kept'])
  expect(await claim.save(bytes('next'))).toBeGreaterThan(1)
})

test('after any single fault, a unit resumes from its latest state and leaves no garbage', async () => {
  // Of each kind of request the first one, the second one and so on.
  for (const method of ['GET', 'PUT', 'DELETE'])
    for (const fault of ['noAnswer', [409, 'ConditionalRequestConflict'], [500, 'InternalError']] as const)
      for (const at of [0, 1, 2, 5]) {
        const s3 = await startS3()
        const store = objectSnapshots(s3.store)
        let count = 0
        s3.fault = (request) => (request.method === method && count++ === at ? fault : undefined)
        let last = ''
        for (const id of [1, 2]) {
          const claim = await store
            .claim('job', owner('a', id))
            .catch(() => store.claim('job', owner('a', id)))
          for (const text of ['1', '2', '3', '4', '5']) {
            const state = `${id}.${text}`
            await claim.save(bytes(state)).catch(() => claim.save(bytes(state)))
            last = state
          }
        }
        const where = `${method} ${at}: ${fault}`
        const history = await store.history('job')
        expect(textOf(history[0]?.bytes), where).toBe(last)
        expect(snapshotsIn(s3), where).toHaveLength(history.length)
        const claim = await store.claim('job', owner('b', 3))
        await claim.discard()
        expect(snapshotsIn(s3), where).toEqual([])
      }
})

test('each obsolete snapshot is deleted once', async () => {
  const s3 = await startS3()
  const claim = await objectSnapshots(s3.store).claim('job', owner('a', 1))
  const deleted: string[] = []
  s3.fault = ({ method, key }) => void (method === 'DELETE' && deleted.push(key))
  for (const text of ['1', '2', '3', '4', '5', '6']) await claim.save(bytes(text))
  expect(deleted).toHaveLength(4)
  expect(new Set(deleted).size).toBe(4)
})

test('a failed deletion is repeated by the next writer', async () => {
  const s3 = await startS3()
  const first = await objectSnapshots(s3.store).claim('job', owner('a', 1))
  s3.fault = ({ method }) => (method === 'DELETE' ? [403, 'AccessDenied'] : undefined)
  for (const text of ['1', '2', '3', '4']) await first.save(bytes(text))
  expect(snapshotsIn(s3)).toHaveLength(4)
  s3.fault = () => undefined
  const store = objectSnapshots(s3.store)
  await store.claim('job', owner('b', 2))
  expect(snapshotsIn(s3)).toHaveLength((await store.history('job')).length)
  // The owner stops before it has committed its upload.
  const second = await store.claim('job', owner('b', 3))
  s3.fault = ({ method, key }) => (method !== 'PUT' || !isRecord(key) ? undefined : [503, 'SlowDown'])
  await expect(second.save(bytes('5'))).rejects.toMatchObject(FAILED)
  s3.fault = () => undefined
  const after = objectSnapshots(s3.store)
  await after.claim('job', owner('c', 4))
  expect(snapshotsIn(s3)).toHaveLength((await after.history('job')).length)
})

test('a lost latest snapshot is an error, with no fallback', async () => {
  const s3 = await startS3()
  const claim = await objectSnapshots(s3.store).claim('job', owner('a', 1))
  for (const state of ['older', 'last']) await claim.save(bytes(state))
  const [older, last] = snapshotsIn(s3) as [string, string]
  const backup = s3.objects.get(last)!
  const next = objectSnapshots(s3.store)
  for (const key of [last, older]) {
    s3.objects.delete(key)
    const gone = { ...FAILED, message: expect.stringContaining(`${last} is gone`) }
    await expect(next.claim('job', owner('b', 2))).rejects.toMatchObject(gone)
    expect(await next.history('job')).toHaveLength(key === last ? 1 : 0)
  }
  s3.objects.set(last, backup)
  expect(textOf((await next.claim('job', owner('b', 2))).snapshot?.bytes)).toBe('last')
  expect(await next.history('job')).toHaveLength(1)
})

test('a lost record is an error for a process that has seen it, and still fences', async () => {
  const s3 = await startS3()
  const store = objectSnapshots(s3.store)
  const stale = await store.claim('job', owner('a', 1))
  const earlier = [...s3.objects].find(([key]) => isRecord(key))!
  const current = await store.claim('job', owner('b', 2))
  await current.save(bytes('kept'))
  s3.objects.delete(earlier[0])
  const gone = { ...FAILED, message: expect.stringContaining('is gone') }
  for (const claim of [stale, current]) await expect(claim.save(bytes('late'))).rejects.toMatchObject(gone)
  await expect(store.claim('job', owner('c', 3))).rejects.toMatchObject(gone)
  // An older record is restored. The later claim still applies, and is rewritten.
  s3.objects.set(...earlier)
  await expect(stale.save(bytes('late'))).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
  await current.save(bytes('on'))
  const elsewhere = await objectSnapshots(s3.store).claim('job', owner('c', 3))
  expect(elsewhere.fence).toBeGreaterThan(current.fence)
  expect(textOf(elsewhere.snapshot?.bytes)).toBe('on')
})

test.each(['InvalidAccessKeyId', 'SignatureDoesNotMatch', 'RequestTimeTooSkewed'])(
  'a 403 with the code %s is an error, not a missing record',
  async (code) => {
    const s3 = await startS3()
    s3.fault = ({ method }) => (method === 'GET' ? [403, code] : undefined)
    const store = objectSnapshots(s3.store)
    const failed = { ...FAILED, message: expect.stringContaining(code) }
    await expect(store.history('job')).rejects.toMatchObject(failed)
    await expect(store.claim('job', owner('a', 1))).rejects.toMatchObject(failed)
    expect(s3.objects.size).toBe(0)
  },
)

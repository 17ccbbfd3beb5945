/** The lease on top of compare-and-swap, in virtual time. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { RealClock } from '../../../src/base/time/virtual-clock.js'
import type { Lease } from '../../../src/cluster/lease/lease.js'
import { LeaseRenewer } from '../../../src/cluster/lease/lease-renewer.js'
import { memoryArbiter } from '../../../src/cluster/lease/memory-arbiter.js'
import { leaseOn } from '../../../src/integrations/arbiters/lease.js'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const acquire = (lease: Lease, holder: string) => lease.acquire(holder, () => {})

/** Node a holds token 1. Node b is configured with a shorter `ttlMs`. */
async function held() {
  const store = memoryArbiter()
  const [a, b] = [leaseOn(store, 3000), leaseOn(store, 300)]
  await acquire(a, 'a')
  return { store, a, b }
}

test('one of two concurrent requests is granted', async () => {
  const store = memoryArbiter()
  const replies = await Promise.all(['a', 'b'].map((holder) => acquire(leaseOn(store, 3000), holder)))
  expect(replies).toMatchObject([
    { granted: true, token: 1 },
    { granted: false, holder: 'a' },
  ])
})

test.each([1, 3059])(
  'a renewal after %i ms prevents a takeover, whatever the wall clock says',
  async (ms) => {
    const { a, b } = await held()
    const reply = acquire(b, 'b')
    await vi.advanceTimersByTimeAsync(0)
    vi.setSystemTime(Date.now() + 86_400_000)
    await vi.advanceTimersByTimeAsync(ms)
    expect(await a.renew(1)).toBe(true)
    await vi.advanceTimersByTimeAsync(500)
    expect(await reply).toEqual({ granted: false, holder: 'a' })
  },
)

test('an abandoned lease is taken over with its notes, and the old token stops working', async () => {
  const { a, b } = await held()
  await Promise.all([a.note(1, ['x']), a.renew(1), a.note(1, ['y', 'x'])])
  const reply = acquire(b, 'b')
  await vi.advanceTimersByTimeAsync(3060)
  expect(await reply).toMatchObject({ granted: true, token: 2 })
  await a.release(1)
  expect([await a.renew(1), await a.note(1, ['z'])]).toEqual([false, undefined])
  expect(await b.note(2, [])).toEqual(['x', 'y'])
})

test('the wait for a takeover does not count against the new grant', async () => {
  const { b } = await held()
  const outcomes: string[] = []
  const renewer = new LeaseRenewer(b, 'b', new RealClock(), ({ outcome }) => outcomes.push(outcome))
  renewer.acquire()
  await vi.advanceTimersByTimeAsync(10_000)
  renewer.stop()
  expect(outcomes).toEqual(['granted'])
})

test('a released lease is granted without a wait', async () => {
  const { a, b } = await held()
  await a.release(1)
  expect(await a.renew(1)).toBe(false)
  expect(await acquire(b, 'b')).toMatchObject({ granted: true, token: 2 })
})

test('an equal token of another client does not renew the lease', async () => {
  expect(await (await held()).b.renew(1)).toBe(false)
})

test.each(['', 'null', '{"lease":1}'])('the foreign value %j is not overwritten', async (value) => {
  const store = memoryArbiter()
  await store.compareAndSwap(undefined, value)
  await expect(acquire(leaseOn(store, 300), 'a')).rejects.toMatchObject({ code: 'ERR_SKEIN_LEASE_DAMAGED' })
})

test('endless conflicts end in an error', async () => {
  const store = { ...memoryArbiter(), compareAndSwap: async () => undefined }
  await expect(acquire(leaseOn(store, 300), 'a')).rejects.toThrow('8 writes in a row conflicted')
})

test.each([true, false])(
  'a takeover reads again after an unconfirmed write (applied: %s)',
  async (isApplied) => {
    const { store } = await held()
    let failures = 1
    const lease = leaseOn(
      {
        ...store,
        async compareAndSwap(revision, value) {
          if (failures-- <= 0) return store.compareAndSwap(revision, value)
          if (isApplied) await store.compareAndSwap(revision, value)
          throw new SkeinError('ERR_SKEIN_ARBITER', 'outcome unknown', { retryable: true })
        },
      },
      300,
    )
    const reply = acquire(lease, 'b')
    await vi.advanceTimersByTimeAsync(3060)
    expect(await reply).toMatchObject({ granted: true, token: isApplied ? 3 : 2 })
    failures = 1
    expect(await lease.note(isApplied ? 3 : 2, ['x'])).toEqual(['x'])
  },
)

test.each([
  ['fail', () => Promise.reject(new Error('overloaded'))],
  ['hang', () => new Promise<never>(() => {})],
])('polls that %s do not delay a takeover', async (_, poll) => {
  const { store } = await held()
  let reads = 0
  const reply = acquire(leaseOn({ ...store, read: () => (reads++ === 0 ? store.read() : poll()) }, 300), 'b')
  await vi.advanceTimersByTimeAsync(3060)
  expect(await reply).toMatchObject({ granted: true, token: 2 })
})

/** Requests to a shared store that stops answering. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { RequestTimer, withTimeouts } from '../../../src/services/snapshots/object/request-timeouts.js'
import { makeObjects } from './objects.js'
import { bytes, owner, textOf } from './store-contract.js'

const TIMED_OUT = {
  code: 'ERR_SKEIN_STORAGE',
  retryable: true,
  message: expect.stringContaining('timeoutMs'),
}

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }))
afterEach(() => void vi.useRealTimers())

let signal: AbortSignal
function silent(...args: unknown[]): Promise<never> {
  signal = args.at(-1) as AbortSignal
  return new Promise(() => {})
}
const bounded = withTimeouts({ get: silent, put: silent, delete: silent }, new RequestTimer(1000))

test.each([
  ['a read of a record', 1000, () => bounded.get('unit.json')],
  ['a download', 12_000, () => bounded.get('1.snapshot')],
  ['an upload of 2 MB', 3000, () => bounded.put('1.snapshot', new Uint8Array(2e6), {})],
  ['a deletion', 1000, () => bounded.delete('1.snapshot')],
])('%s is aborted after %i ms', async (_, ms, request) => {
  const result = request().catch((error: unknown) => error)
  await vi.advanceTimersByTimeAsync(ms - 1)
  expect(signal.aborted).toBe(false)
  await vi.advanceTimersByTimeAsync(1)
  expect(signal.aborted).toBe(true)
  expect(await result).toMatchObject(TIMED_OUT)
})

test('a commit that arrives after its timeout does not replace a later save', async () => {
  const objects = makeObjects()
  const { put } = objects
  const claim = await objectSnapshots(objects).claim('job', owner('a', 1))
  const delayed = new Promise<Parameters<typeof put>>((resolve) => {
    objects.put = (...args) =>
      args[0].endsWith('unit.json') ? new Promise(() => resolve(args)) : put(...args)
  })
  const result = claim.save(bytes('late')).catch((error: unknown) => error)
  const commit = await delayed
  await vi.advanceTimersByTimeAsync(10_000)
  expect(await result).toMatchObject(TIMED_OUT)
  objects.put = put
  await claim.save(bytes('next'))
  await put(...commit)
  const { snapshot } = await objectSnapshots(objects).claim('job', owner('b', 2))
  expect(textOf(snapshot?.bytes)).toBe('next')
  expect(vi.getTimerCount()).toBe(0)
})

test.each([0, 1.5, 3_600_001])('rejects timeoutMs: %d', (timeoutMs) => {
  expect(() => objectSnapshots(makeObjects(), { timeoutMs })).toThrow(/timeoutMs/)
})

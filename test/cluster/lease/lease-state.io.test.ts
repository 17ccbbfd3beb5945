/** Tests the exact timing of lease grants and notes, in memory and in a file. */
import { appendFileSync, mkdirSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { type MachineClock, machineClock } from '../../../src/base/platform/host-clock.js'
import { fileLeaseBy } from '../../../src/cluster/lease/file-lease.js'
import { appendRecord, LEASE_LOG_BYTES_LONG, LeaseLog } from '../../../src/cluster/lease/lease-log.js'
import { LeaseState } from '../../../src/cluster/lease/lease-state.js'
import { memoryLease } from '../../../src/cluster/lease/memory-lease.js'
import { downingStrategy } from '../../../src/cluster/options/check-downing.js'
import { leaseMajority } from '../../../src/cluster/options/lease-majority.js'
import { folderForTest } from '../../support/folders.js'

const ignore = () => {}

/** Each clock read advances by the next entry of `time.steps`. */
function inFile() {
  const folder = folderForTest()
  const path = join(folder, 'lease')
  const time = { ms: 5000, steps: [] as number[] }
  const clock: MachineClock = {
    now: () => {
      time.ms += time.steps.shift() ?? 0
      return { monotonicMs: time.ms, wallMs: 0, boot: 'b' }
    },
    translate: ({ monotonicMs }) => monotonicMs,
  }
  return {
    folder,
    path,
    time,
    log: new LeaseLog(path, clock),
    lease: fileLeaseBy(clock, path, { ttlMs: 1000 }),
  }
}

it('only the newest grant can renew and write notes, until it expires', () => {
  const state = new LeaseState()
  state.acquire('a', 0, 100)
  expect(state.acquire('a', 0, 100)?.token).toBe(2)
  for (const [token, nowMs] of [
    [1, 0],
    [2, 100],
  ] as const)
    expect([state.renew(token, nowMs, 100), state.note(token, ['no'], nowMs)]).toEqual([false, undefined])
  state.note(2, ['x'], 99)
  expect(state.note(2, ['x', 'y'], 99)).toEqual(['x', 'y'])
  const noted = state.note(
    2,
    Array.from({ length: 16_383 }, (_, i) => `${i}`),
    99,
  )
  expect([noted?.length, noted?.[0]]).toEqual([16_384, 'y'])
})

describe('a file', () => {
  it('keeps notes and the remaining TTL through compaction', async () => {
    const { lease, path, folder, time } = inFile()
    await lease.acquire('a', ignore)
    expect(await lease.note?.(1, ['x'])).toEqual(['x'])
    appendFileSync(path, '\n'.repeat(LEASE_LOG_BYTES_LONG))
    await lease.acquire('a', ignore)
    expect([statSync(path).size < 1000, readdirSync(folder)]).toEqual([true, ['lease']])
    expect(await lease.note?.(1, ['late'])).toBeUndefined()
    time.ms += 999
    expect(await lease.note?.(2, [])).toEqual(['x'])
    time.ms += 1
    expect(await lease.note?.(2, [])).toBeUndefined()
  })

  it('grants even if compaction fails', async () => {
    const { lease, path } = inFile()
    appendFileSync(path, '\n'.repeat(LEASE_LOG_BYTES_LONG))
    mkdirSync(`${path}.${process.pid}.new`)
    expect(await lease.acquire('a', ignore)).toEqual({ granted: true, token: 1 })
  })

  it('does not grow on refusals or reads', async () => {
    const { lease, path, time } = inFile()
    await lease.acquire('a', ignore)
    const { size } = statSync(path)
    await Promise.all([lease.acquire('b', ignore), lease.renew(0), lease.note?.(1, [])])
    time.ms += 1000
    await lease.renew(1)
    expect(statSync(path).size).toBe(size)
  })

  it('neither grants nor renews if the grant expires during the write', async () => {
    const { lease, time } = inFile()
    time.steps = [0, 0, 1000]
    expect(await lease.acquire('a', ignore)).toEqual({ granted: false })
    await lease.acquire('a', ignore)
    time.steps = [0, 0, 1000]
    expect(await lease.renew(2)).toBe(false)
  })

  it('reports the outcome of each request', async () => {
    const { log } = inFile()
    for (const id of ['a', 'b']) await log.append({ op: 'acquire', id, holder: id, ttlMs: 10 })
    expect([(await log.read('a')).granted?.holder, (await log.read('b')).granted]).toEqual(['a', undefined])
  })

  it.each([
    [1, 'only partly written'],
    [0, 'not on disk'],
  ])('counts a record only once it is completely on disk', async (missing, message) => {
    const file = {
      write: async (line: Buffer) => ({ bytesWritten: line.length - missing }),
      datasync: () => Promise.reject(new Error('not on disk')),
    }
    await expect(appendRecord(file, { op: 'release', token: 1, at: machineClock().now() })).rejects.toThrow(
      message,
    )
  })
})

it.each([
  ['a', 'a', 0],
  ['a', 'b', -500],
  ['', '', -500],
])('boot %j reads a timestamp of boot %j as %i ms from now', (own, boot, ms) => {
  vi.useFakeTimers({ toFake: ['Date', 'hrtime'] })
  onTestFinished(() => void vi.useRealTimers())
  const clock = machineClock(own)
  const { monotonicMs, wallMs } = clock.now()
  expect(clock.translate({ monotonicMs, wallMs: wallMs - 500, boot })).toBe(monotonicMs + ms)
})

it('note is the only optional method of a lease', () => {
  const { note: _, ...plain } = memoryLease()
  expect([plain, memoryLease()].map((lease) => leaseMajority({ lease }).forgetsRemoved)).toEqual([
    true,
    false,
  ])
  for (const change of [{ acquire: 1 }, { renew: 1 }, { release: 1 }, { ttlMs: 299 }]) {
    const own = { ...leaseMajority({ lease: plain }), name: 'own', lease: { ...plain, ...change } }
    expect(() => downingStrategy(own, 'downing')).toThrow('downing.lease')
  }
  expect(() =>
    downingStrategy({ ...leaseMajority({ lease: plain }), downAllWhenUnstableMs: 0 }, 'downing'),
  ).not.toThrow()
})

/** The size of a store follows its content. The limits are scaled down, so that a few megabytes show it. */
import { readdir, stat } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { scheduler } from 'node:timers/promises'
import { ClassicLevel } from 'classic-level'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import type { StorageFault } from '../../../src/services/storage/faults.js'
import { STORAGE_LIMITS } from '../../../src/services/storage/limits.js'
import { makeRoom } from '../../../src/services/storage/make-room.js'
import { openStorage } from '../../../src/services/storage/open-storage.js'
import type { StoragePart } from '../../../src/services/storage/storage.js'
import { folderForTest } from '../../support/folders.js'

const [KIB, NEVER] = [1024, Number.POSITIVE_INFINITY]
const noFault = ({ fault }: StorageFault) => expect.fail(fault)
const keyOf = (i: number) => String(i).padStart(6, '0')
const contentOf = (i: number) => new Uint8Array(10 * KIB).fill(i)
const KEYS = Array.from({ length: 400 }, (_, i) => i)
const isKept = (i: number) => i % 50 === 7

beforeEach(() => {
  const before = { ...STORAGE_LIMITS }
  Object.assign(STORAGE_LIMITS, { sampleBytes: KIB, reclaimWindowBytes: 256 * KIB, reclaimBytes: 512 * KIB })
  return () => void Object.assign(STORAGE_LIMITS, before)
})

async function within<T>(folder: string, task: (part: StoragePart) => Promise<T>): Promise<T> {
  const storage = await openStorage(folder, noFault)
  return task(storage.part('p')).finally(() => storage.close())
}

const put = (part: StoragePart) => part.write(KEYS.map((i) => ({ key: keyOf(i), value: contentOf(i) })))
const deleteMost = (part: StoragePart) =>
  part.write(KEYS.filter((i) => !isKept(i)).map((i) => ({ key: keyOf(i), value: undefined })))

async function expectKept(part: StoragePart): Promise<void> {
  const found: string[] = []
  for await (const [key, value] of part.entries()) found.push(`${key} ${value.length} ${value[0]}`)
  expect(found).toEqual(KEYS.filter(isKept).map((i) => `${keyOf(i)} ${10 * KIB} ${i % 256}`))
  expect((await part.get(keyOf(57)))?.[0]).toBe(57)
}

async function usedBytes(folder: string): Promise<number> {
  const store = join(folder, 'store')
  const files = (await readdir(store)).map((name) => stat(join(store, name)).catch(() => ({ blocks: 0 })))
  return (await Promise.all(files)).reduce((sum, { blocks }) => sum + 512 * blocks, 0)
}

/** Has the values and their tombstones in separate tables, which LevelDB has no reason to merge. */
async function bloated(): Promise<string> {
  const [folder, { reclaimBytes }] = [folderForTest(), STORAGE_LIMITS]
  STORAGE_LIMITS.reclaimBytes = NEVER
  for (const task of [put, deleteMost, expectKept]) await within(folder, task)
  STORAGE_LIMITS.reclaimBytes = reclaimBytes
  expect(await usedBytes(folder)).toBeGreaterThan(4000 * KIB)
  return folder
}

const PATIENCE = { timeout: 60_000 }

test('an open store reclaims deleted values, also from a table that has their tombstones', async () => {
  const folder = folderForTest()
  await within(folder, async (part) => {
    await put(part)
    await deleteMost(part)
    await expect.poll(() => usedBytes(folder), PATIENCE).toBeLessThan(500 * KIB)
    await expectKept(part)
  })
})

/** Records the manual compactions that merge tables. Each starts with `before`, and ends with `after`. */
function watchManualCompactions(before = () => {}, after = () => {}): string[] {
  const { compactRange } = ClassicLevel.prototype
  const starts: string[] = []
  const spy = vi.spyOn(ClassicLevel.prototype, 'compactRange')
  spy.mockImplementation(async function (this: ClassicLevel, first, last) {
    if (first === '\0') return compactRange.call(this, first, last, {})
    starts.push(String(first))
    before()
    await compactRange.call(this, first, last, {})
    after()
  })
  onTestFinished(() => spy.mockRestore())
  return starts
}

test.each([
  ['small values', 10 * KIB, 400],
  ['values that each fill a table', 2100 * KIB, 12],
])('an open store reclaims %s from its last level, and makes no write wait', async (_, bytes, count) => {
  const [folder, manual] = [folderForTest(), watchManualCompactions()]
  const keys = Array.from({ length: count }, (_, i) => `é${keyOf(i)}`)
  await within(folder, (part) => part.write(keys.map((key) => ({ key, value: new Uint8Array(bytes) }))))
  const level = new ClassicLevel(join(folder, 'store'), { compression: false })
  await level.compactRange('a', 'z')
  await level.close()
  manual.length = 0
  await within(folder, async (part) => {
    await part.write([...keys, 'ü'].map((key) => ({ key, value: key === 'ü' ? contentOf(1) : undefined })))
    await expect.poll(() => usedBytes(folder), PATIENCE).toBeLessThan(500 * KIB)
    expect(await part.get('ü')).toEqual(contentOf(1))
  })
  expect(manual).toEqual([])
})

test('if seeks make no progress, a manual compaction takes over, and no write overlaps it', async () => {
  Object.assign(STORAGE_LIMITS, { seeksPerPoll: 0, compactionWaitMs: 20 })
  const [folder, events] = [folderForTest(), [] as string[]]
  await within(folder, async (part) => {
    const write = () => part.write([{ key: 'absent', value: undefined }]).then(() => events.push('written'))
    const chained = createRequire(import.meta.url)('classic-level/chained-batch.js').ChainedBatch.prototype
    const batches = vi.spyOn(chained, '_write')
    onTestFinished(() => batches.mockRestore())
    watchManualCompactions(
      () => {
        batches.mockClear()
        if (events.length === 0) void write()
      },
      () => void events.push(`compacted beside ${batches.mock.calls.length} writes`),
    )
    await put(part)
    await deleteMost(part)
    await expect.poll(() => usedBytes(folder), PATIENCE).toBeLessThan(500 * KIB)
    await expect.poll(() => events, PATIENCE).toContain('written')
    await expectKept(part)
  })
  expect(new Set(events)).toEqual(new Set(['compacted beside 0 writes', 'written']))
})

test('writes are paced only while their garbage outruns a step of reclaiming', async () => {
  // The step cannot end, and each pause has a length that no poll has.
  Object.assign(STORAGE_LIMITS, {
    seeksPerPoll: 0,
    compactionPollMs: 0.5,
    overdueBytes: 2000 * KIB,
    paceMs: 0.1,
  })
  STORAGE_LIMITS.compactionWaitMs = NEVER
  const waits = vi.spyOn(Object.getPrototypeOf(scheduler) as typeof scheduler, 'wait')
  onTestFinished(() => waits.mockRestore())
  const pauses = () => waits.mock.calls.filter(([ms]) => ms !== 0.5).length
  const folder = folderForTest()
  await within(folder, put)
  await within(folder, async (part) => {
    await deleteMost(part)
    await expect.poll(() => waits.mock.calls.length, PATIENCE).toBeGreaterThan(0)
    expect(pauses()).toBe(0)
    await put(part)
    await deleteMost(part)
    expect(pauses()).toBe(0)
    await part.write([{ key: 'absent', value: undefined }])
    expect(pauses()).toBe(1)
  })
})

test('a start reclaims what an earlier process has left', async () => {
  const folder = await bloated()
  // It would read all garbage after each sampled key, which takes quadratic time.
  const hasMany = vi.spyOn(ClassicLevel.prototype, 'hasMany')
  onTestFinished(() => hasMany.mockRestore())
  await within(folder, async (part) => {
    expect(hasMany).not.toHaveBeenCalled()
    expect(await usedBytes(folder)).toBeLessThan(500 * KIB)
    await expectKept(part)
  })
})

test('reclaiming keeps a key that was deleted and written again', async () => {
  const folder = folderForTest()
  await within(folder, async (part) => {
    await put(part)
    const deletions = KEYS.map((i) => ({ key: keyOf(i), value: undefined }))
    await part.write([
      ...deletions,
      ...KEYS.filter(isKept).map((i) => ({ key: keyOf(i), value: contentOf(i) })),
    ])
    await expect.poll(() => usedBytes(folder), PATIENCE).toBeLessThan(500 * KIB)
    await expectKept(part)
  })
})

test('on a nearly full disk, deleted values are dropped before LevelDB opens the store', async (context) => {
  if (process.platform !== 'linux') context.skip('other file systems may fill the holes of a file')
  const folder = await bloated()
  Object.assign(STORAGE_LIMITS, { compactionBytes: NEVER, reclaimBytes: NEVER })
  await makeRoom(join(folder, 'store'))
  expect(await usedBytes(folder)).toBeLessThan(500 * KIB)
  await within(folder, expectKept)
})

test('the manifest starts anew once the history is long, and calls continue meanwhile', async () => {
  STORAGE_LIMITS.infoLogBytesMax = 1
  const folder = folderForTest()
  const manifests = async () => (await readdir(join(folder, 'store'))).filter((name) => /^MAN/.test(name))
  await within(folder, async (part) => {
    const [first] = await manifests()
    await put(part)
    await deleteMost(part)
    while ((await manifests()).includes(first!)) {
      expect((await part.get(keyOf(7)))?.[0]).toBe(7)
      await part.write([{ key: 'absent', value: undefined }])
    }
    await expectKept(part)
  })
})

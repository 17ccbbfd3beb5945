import { expect, onTestFinished, test, vi } from 'vitest'
import { SkeinError } from '../../../../src/base/errors.js'
import { Deferred } from '../../../../src/base/time/deferred.js'
import { ChangeLog } from '../../../../src/services/snapshots/changes/change-log.js'
import {
  MemoryBackend,
  type MemorySnapshots,
} from '../../../../src/services/snapshots/disk/memory-backend.js'
import { FencedStore } from '../../../../src/services/snapshots/fenced-store.js'
import { replacementBy } from '../../../../src/services/snapshots/format/change.js'
import { encodeRecord } from '../../../../src/services/snapshots/format/change-record.js'
import { SNAPSHOT_LIMITS } from '../../../../src/services/snapshots/limits.js'
import type { SnapshotStore } from '../../../../src/services/snapshots/snapshot-store.js'
import { StoreMonitor } from '../../../../src/services/snapshots/store-monitor.js'
import { UnitClaim } from '../../../../src/services/snapshots/unit-claim.js'
import type { Storage } from '../../../../src/services/storage/storage.js'
import { StateWriter } from '../../../../src/services/units/lifecycle/state-writer.js'
import { gate } from '../../units/scripted-node.js'
import { markOf, ownerOf } from '../backends.js'
import { storeOn } from './one-disk.js'
import { type Contents, contentsOf, Workload } from './workload.js'

const HEALTHY = { fault: undefined, read: async () => {}, write: async () => {} }
const nextTurn = () => new Promise(setImmediate)

/** What a power loss leaves. Each write is atomic, which the tests of files and of LevelDB show. */
class Platter {
  readonly faults: string[] = []
  syncs = 0
  /** Delays the writes of files. */
  slowFiles: Promise<void> | undefined
  /** Called before each write. `true` fails it, and `'late'` fails a log write that has taken effect. */
  fails: (kind: 'file' | 'log') => boolean | 'late' = () => false

  constructor(
    readonly files: MemorySnapshots = new Map(),
    readonly log = new Map<string, Uint8Array>(),
  ) {}

  copy(): Platter {
    return new Platter(new Map(this.files), new Map(this.log))
  }

  parts() {
    const { log } = this
    const write = async (kind: 'file' | 'log', effect = () => {}) => {
      await nextTurn()
      if (kind === 'file') await this.slowFiles
      const failure = this.fails(kind)
      this.syncs += 1
      if (failure !== true) effect()
      if (failure) throw new SkeinError('ERR_SKEIN_STORAGE', 'the disk is full')
    }
    const storage: Storage = {
      dataDir: 'data',
      close: async () => {},
      part: () => ({
        get: async (key) => log.get(key),
        async *entries() {
          yield* log
        },
        write: (changes) =>
          write('log', () => {
            for (const { key, value } of changes) void (value ? log.set(key, value) : log.delete(key))
          }),
      }),
    }
    const files = new MemoryBackend(this.files, { ...HEALTHY, write: () => write('file') })
    return { files, storage }
  }

  open() {
    const { files, storage } = this.parts()
    return storeOn(files, storage, ({ fault }) => this.faults.push(fault))
  }

  /** Reads the files alone. */
  withoutLog(): SnapshotStore {
    return new FencedStore(new MemoryBackend(this.files, HEALTHY), () => {})
  }
}

async function historyOf(store: SnapshotStore) {
  const all = await store.history('shard')
  return all.map(({ fence, version, bytes }) => ({ fence, version, contents: contentsOf(bytes) }))
}

async function begin(work = new Workload()) {
  const platter = new Platter()
  const opened = await platter.open()
  const claim = await opened.store.claim('shard', ownerOf('a'))
  await work.save(claim)
  const latest = async () => (await historyOf(opened.store))[0]?.contents
  return { platter, work, claim, latest, ...opened }
}

test('history() equals that of full snapshots, across owners, compactions and a discard', async () => {
  const platter = new Platter()
  const [{ store, disk }, plain] = [await platter.open(), new Platter().withoutLog()]
  const [work, twin] = [new Workload(), new Workload()]
  for (const [owner, saves] of Object.entries({ a: 9, b: 20, c: 1, d: 2, e: 11 })) {
    const [claim, other] = [
      await store.claim('shard', ownerOf(owner)),
      await plain.claim('shard', ownerOf(owner)),
    ]
    for (let i = 0; i < saves; i += 1) {
      if (owner === 'b' && i === 4) await Promise.all([claim.discard(), other.discard()])
      else await Promise.all([work.save(claim), twin.save(other)])
      expect(await historyOf(store)).toEqual(await historyOf(plain))
    }
  }
  await disk.close()
  expect([await historyOf((await platter.open()).store), platter.faults]).toEqual([
    await historyOf(plain),
    [],
  ])
})

test.each([false, true, 'late'] as const)(
  'a power loss at any write keeps each acknowledged save; failing writes: %s',
  async (failure) => {
    const [platter, work] = [new Platter(), new Workload()]
    const moments: { readonly left: Platter; readonly acknowledged: number }[] = []
    const versions = new Map<string, Contents>()
    let [acknowledged, isSaving] = [0, false]
    platter.fails = () =>
      moments.push({ left: platter.copy(), acknowledged }) % 5 === 0 && isSaving && failure
    const { store, disk } = await platter.open()
    for (const owner of 'abc') {
      const claim = await store.claim('shard', ownerOf(owner))
      isSaving = true
      for (let i = 1; i <= 25; i += 1) {
        acknowledged = await work.save(claim).catch(() => acknowledged)
        versions.set(`${claim.fence} ${(claim.snapshot?.version ?? 0) + i}`, work.contents)
      }
      isSaving = false
    }
    await disk.close()
    expect([acknowledged > 70, moments.length >= 90]).toEqual([true, true])
    moments.push({ left: platter.copy(), acknowledged })
    for (const { left, acknowledged } of moments) {
      const history = await historyOf((await left.open()).store)
      expect(history[0]?.version ?? 0).toBeGreaterThanOrEqual(acknowledged)
      for (const { fence, version, contents } of history)
        expect(contents).toEqual(versions.get(`${fence} ${version}`))
      expect(left.faults).toEqual([])
    }
  },
)

test('concurrent saves of all units share one write', async () => {
  const { platter, store } = await begin()
  const saves = await Promise.all(
    [...'abcdefgh'].map(async (unit) => {
      const [work, claim] = [new Workload(), await store.claim(unit, ownerOf('a'))]
      await work.save(claim, 2)
      return () => work.save(claim)
    }),
  )
  platter.syncs = 0
  await Promise.all(saves.map((save) => save()))
  expect(platter.syncs).toBe(1)
})

test.each([
  [3, ['change', 'change']],
  [60, ['change', 'full']],
])('a disk that has missed %i versions gets %j', async (missed, sent) => {
  const { work, claim, link, latest } = await begin()
  link.isAway = true
  await work.save(claim, missed)
  Object.assign(link, { isAway: false, sent: [] })
  await work.save(claim)
  expect([link.sent, await latest()]).toEqual([sent, work.contents])
})

test('a custom store that replaces save() gets every state in full', async () => {
  const { store, claim, work } = await begin()
  const save = vi.spyOn(claim, 'save')
  const { watched } = new StoreMonitor(Object.assign(store, { claim: async () => claim }), () => {})
  await new StateWriter(await watched.claim('shard', ownerOf('a'))).save(work.states)
  expect(contentsOf(save.mock.lastCall?.[0])).toEqual(work.contents)
})

test('deleted entities leave the disk', async () => {
  const { platter, work, claim, link } = await begin(new Workload(1, 300, 1000))
  for (const id of [...work.states.running]) work.states.passivate(id, undefined)
  await work.save(claim, 3)
  expect(Math.max(...platter.files.get('shard')!.stored.map(({ bytes }) => bytes.length))).toBeLessThan(
    10_000,
  )
  expect(link.sent.at(-1)).toBe('change')
})

test('saves continue while a compaction writes, and a lookup waits for it', async () => {
  const { platter, work, claim, disk } = await begin()
  const written = new Deferred<void>()
  platter.slowFiles = written.promise
  await work.save(claim, 8)
  const record = disk.look('shard')
  const version = await work.save(claim)
  written.resolve()
  expect((await record).snapshots[0]?.version).toBe(version)
})

test('a unit without entities survives the loss of its snapshot file', async () => {
  const { platter, store } = await begin()
  const writer = new StateWriter(new UnitClaim(await store.claim('job', ownerOf('a'))))
  for (const value of [1, 2, 3]) await writer.saveBytes(Uint8Array.of(value))
  platter.files.set('job', { ...platter.files.get('job')!, stored: [] })
  expect((await store.claim('job', ownerOf('b'))).snapshot?.bytes).toEqual(Uint8Array.of(3))
})

test('it stays readable if the disk is also full', async () => {
  const { platter, store } = await begin()
  const writer = new StateWriter(new UnitClaim(await store.claim('job', ownerOf('a'))))
  for (const value of [1, 2, 3]) await writer.saveBytes(Uint8Array.of(value))
  platter.files.set('job', { ...platter.files.get('job')!, stored: [] })
  platter.fails = (kind) => kind === 'file'
  expect((await store.history('job'))[0]?.bytes).toEqual(Uint8Array.of(3))
  platter.fails = () => false
  await store.history('job')
  expect((await platter.withoutLog().history('job'))[0]?.bytes).toEqual(Uint8Array.of(3))
})

test('changes outlast the loss of their base and a restart, until a newer version', async () => {
  const { platter, work, claim, disk, latest } = await begin()
  await work.save(claim, 3)
  const backup = platter.files.get('shard')!
  platter.files.set('shard', { ...backup, stored: [] })
  expect([await latest(), platter.faults.length]).toEqual([undefined, 1])
  await disk.close()
  const [restored, saved] = [platter.copy(), await platter.open()]
  restored.files.set('shard', backup)
  expect((await historyOf((await restored.open()).store))[0]?.contents).toEqual(work.contents)
  await work.save(await saved.store.claim('shard', ownerOf('b')))
  await saved.disk.close()
  // Only the record of the loss remains.
  expect([...platter.log.keys()]).toEqual(['shard'])
})

test('a later claim fences a change', async () => {
  const { work, claim, store, latest } = await begin()
  await work.save(claim)
  const { contents } = work
  await store.claim('shard', ownerOf('b'))
  await expect(work.save(claim)).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
  expect(await latest()).toEqual(contents)
})

test('the log stays bounded without full snapshots from the owner, and also if compaction fails', async () => {
  const { platter, work, claim, link, latest } = await begin()
  await work.save(claim, 200)
  expect(link.sent.lastIndexOf('full')).toBe(0)
  platter.fails = (kind) => kind === 'file'
  await expect(work.save(claim, 200)).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
  expect(platter.log.size).toBeLessThan(12)
  platter.fails = () => false
  await work.save(claim, 2)
  expect([link.sent.slice(-2), await latest()]).toEqual([['full', 'change'], work.contents])
})

test('a missing record is reported and never skipped, and the next save repairs the disk', async () => {
  const { platter, work, claim, latest } = await begin(new Workload(1, 100))
  await work.save(claim)
  const before = work.contents
  await work.save(claim, 3)
  platter.log.delete([...platter.log.keys()][1]!)
  const restarted = platter.copy()
  expect((await historyOf((await restarted.open()).store))[0]?.contents).toEqual(before)
  await latest()
  for (const { faults } of [platter, restarted])
    expect(faults.at(-1)).toMatch('snapshot 5 of unit shard is lost')
  await work.save(claim)
  expect(await latest()).toEqual(work.contents)
})

test("compaction ends if a unit's first record is missing", async () => {
  const { platter } = await withTails('x')
  // After a restart, the change is no longer in memory.
  const { disk } = await platter.open()
  platter.log.clear()
  const change = replacementBy(new Uint8Array(3000))!
  await disk.append(encodeRecord('x', markOf('a', 1, 3), { base: 2, size: 1, change }))
  await expect.poll(() => platter.faults).toContainEqual(expect.stringContaining('of unit x is lost'))
  await disk.close()
})

/** A disk that has version 2 of each unit, and knows that without a listing. */
async function withTails(units: string) {
  const platter = new Platter()
  const { disk } = await platter.open()
  const append = (unit: string, version: number, change = replacementBy(Uint8Array.of(1))!) =>
    disk.append(encodeRecord(unit, markOf('a', 1, version), { base: version - 1, size: 1, change }))
  for (const unit of units) {
    await disk.write(unit, markOf('a'), Uint8Array.of(0))
    await append(unit, 2)
  }
  return { platter, disk, append }
}

function spyOnFiles<Method extends 'look' | 'syncFiles'>(method: Method) {
  const spy = vi.spyOn(MemoryBackend.prototype, method as 'look' | 'syncFiles')
  onTestFinished(() => spy.mockRestore())
  return spy
}

test('a change waits for the write of the previous one', async () => {
  const { append } = await withTails('x')
  expect(await Promise.all([append('x', 3), append('x', 4)])).toEqual([{}, {}])
})

test('a lookup waits for a change that the disk has accepted', async () => {
  const { disk, append } = await withTails('xy')
  const [, , x, y] = await Promise.all([append('x', 3), append('y', 3), disk.look('x'), disk.look('y')])
  expect([x.snapshots[0]?.version, y.snapshots[0]?.version]).toEqual([3, 3])
})

test('a change waits for a claim of its unit, and delays no other unit', async () => {
  const { platter, disk, append } = await withTails('xy')
  const written = new Deferred<void>()
  platter.slowFiles = written.promise
  void disk.claim('x', markOf('b', 2))
  await nextTurn()
  const fenced = append('x', 3)
  expect(await append('y', 3)).toEqual({})
  written.resolve()
  expect(await fenced).toMatchObject({ later: { fence: 2 } })
})

test('a failed write advances no unit of its group', async () => {
  const { platter, append } = await withTails('xy')
  platter.fails = () => true
  await Promise.allSettled([append('x', 3), append('y', 3)])
  expect(await Promise.all([append('x', 4), append('y', 4)])).toEqual([{ has: 2 }, { has: 2 }])
})

test('a closed disk refuses changes', async () => {
  const { disk, append } = await withTails('x')
  await disk.close()
  await expect(append('x', 3)).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
})

test('a change syncs a file that a lookup has only found', async () => {
  const { platter, disk, append } = await withTails('x')
  await new MemoryBackend(platter.files, HEALTHY).add('x', markOf('a', 1, 3), Uint8Array.of(0))
  await disk.look('x')
  spyOnFiles('syncFiles').mockRejectedValue(new Error('no sync'))
  await expect(append('x', 4)).rejects.toThrow('no sync')
})

test('equal units compact at different times, each with one lookup of its files', async () => {
  const units = 'stuvwxyz'
  const { platter, append } = await withTails(units)
  const look = spyOnFiles('look')
  const compactedAt = new Set<number>()
  for (const unit of units) {
    let version = 2
    while (platter.files.get(unit)!.stored.length === 1) await append(unit, ++version)
    await append(unit, version + 1)
    compactedAt.add(version)
  }
  expect(compactedAt.size).toBeGreaterThan(2)
  expect(look).toHaveBeenCalledTimes(units.length)
})

test.each([
  [3, Uint8Array.of(0)],
  [2, undefined],
])('a change syncs the file of version %i that a compaction has only found', async (version, root) => {
  const { platter, append } = await withTails('x')
  const read = vi.spyOn(MemoryBackend.prototype, 'read').mockImplementationOnce(async () => {
    await new MemoryBackend(platter.files, HEALTHY).add('x', markOf('a', 1, version), Uint8Array.of(0))
    return root
  })
  onTestFinished(() => read.mockRestore())
  const sync = spyOnFiles('syncFiles').mockRejectedValue(new Error('no sync'))
  await append('x', 3, replacementBy(new Uint8Array(2000)))
  while (sync.mock.calls.length === 0) await nextTurn()
  await expect(append('x', 4)).rejects.toThrow('no sync')
})

test('a change passes a slow lookup only if it needs no file', async () => {
  const { platter, disk, append } = await withTails('x')
  await disk.write('y', markOf('a'), Uint8Array.of(0))
  const listed = new Deferred<void>()
  const slow = new MemoryBackend(platter.files, { ...HEALTHY, read: () => listed.promise })
  const look = slow.look.bind(slow)
  spyOnFiles('look').mockImplementationOnce(look).mockImplementationOnce(look)
  const lookups = Promise.all([disk.look('x'), disk.look('y')])
  await nextTurn()
  const waiting = append('y', 2)
  await append('x', 3)
  listed.resolve()
  expect((await lookups).map(({ snapshots }) => snapshots[0]?.version)).toEqual([3, 1])
  await waiting
})

test('a closing disk writes nothing', async () => {
  const { platter, disk } = await withTails('xy')
  platter.syncs = 0
  await disk.close()
  expect([platter.syncs, platter.log.size]).toEqual([0, 2])
})

test('a compaction reads no record that this process has just written', async () => {
  const { platter, append } = await withTails('x')
  const get = vi.spyOn(platter.log, 'get')
  for (let version = 3; platter.files.get('x')!.stored.length === 1; version++) await append('x', version)
  expect(get).not.toHaveBeenCalled()
})

test('the log recalls changes from memory and disk in order, up to the first missing one', async () => {
  const platter = new Platter()
  const log = new ChangeLog(platter.parts().storage)
  const entries = [1, 20_000, 2, 20_001, 3].map((size, i) => {
    const change = replacementBy(new Uint8Array(size))!
    const bytes = encodeRecord('x', markOf('a', 1, i + 2), { base: i + 1, size, change })
    return { bytes, record: log.reader.read(bytes)! }
  })
  const [links, lengths] = [await log.append(entries), entries.map(({ record }) => record.change.length)]
  const recall = async () => (await log.recall(links)).map(({ length }) => length)
  expect(await recall()).toEqual(lengths)
  platter.log.delete([...platter.log.keys()][3]!)
  expect(await recall()).toEqual(lengths.slice(0, 3))
  await log.delete(links)
  expect(await recall()).toEqual([])
})

test.each([false, true])('a claim waits for the write of an accepted change; it fails: %s', async (fails) => {
  const { platter, disk, append } = await withTails('xy')
  const writes: string[] = []
  platter.fails = (kind) => writes.push(kind) === 2 && fails
  void append('y', 3)
  // The next change waits for this group.
  await Promise.resolve()
  append('x', 3).catch(() => {})
  await disk.claim('x', markOf('b', 2))
  expect(writes).toEqual(['log', 'log', 'file'])
})

test('a closing disk finishes a change that it is still writing', async () => {
  const { platter, disk, append } = await withTails('')
  await disk.write('x', markOf('a', 1, 2), Uint8Array.of(0))
  await append('x', 2)
  await nextTurn()
  const appended = append('x', 3)
  await disk.close()
  const left = platter.copy()
  expect([await appended, (await (await left.open()).store.history('x'))[0]?.version]).toEqual([{}, 3])
})

test('a change does not overtake one that waits in the queue', async () => {
  const { append } = await withTails('x')
  const [first, second] = [append('x', 3), append('x', 4)]
  expect(await Promise.all([second, first.then(() => append('x', 5))])).toEqual([{}, {}])
})

test('the changes of idle units share one completion', async () => {
  const { append } = await withTails('xy')
  await nextTurn()
  expect(append('x', 3)).toBe(append('y', 3))
})

test('no record is deleted while a compaction holds the changes that it has recalled', async () => {
  const { platter, disk, append } = await withTails('x')
  const [{ recall }, resumed] = [ChangeLog.prototype, gate<void>()]
  const spy = vi.spyOn(ChangeLog.prototype, 'recall').mockImplementation(function (this: ChangeLog, links) {
    return recall.call(this, links).finally(() => resumed.passed)
  })
  onTestFinished(() => spy.mockRestore())
  for (let version = 3; spy.mock.calls.length === 0; version++) await append('x', version)
  const { size } = platter.log
  for (let version = 100; version < 105; version++)
    await disk.write('x', markOf('a', 1, version), Uint8Array.of(2))
  expect(platter.log.size).toBe(size)
  resumed.open()
  await disk.close()
  expect(platter.log.size).toBe(0)
})

function entryFor(log: ChangeLog) {
  const change = replacementBy(Uint8Array.of(1))!
  const bytes = encodeRecord('x', markOf('a', 1, 2), { base: 1, size: 1, change })
  return { bytes, record: log.reader.read(bytes)! }
}

test('the log reads and continues the keys of earlier releases', async () => {
  const platter = new Platter()
  const log = new ChangeLog(platter.parts().storage)
  const keys = ['00000000000000', '000000000000ff', '0000000000010a', '0000ffffffffff']
  for (const key of keys) platter.log.set(key, entryFor(log).bytes)
  for await (const link of log.load()) expect(await log.read([link])).toHaveLength(1)
  await log.append([entryFor(log)])
  expect([...platter.log.keys()]).toEqual([...keys, '00010000000000'])
})

test('a deletion takes bounded writes, and removes the record of a failed append once', async () => {
  const platter = new Platter()
  const log = new ChangeLog(platter.parts().storage)
  const links = await log.append(Array(SNAPSHOT_LIMITS.deletedRecordsMax).fill(entryFor(log)))
  platter.fails = () => 'late'
  await expect(log.append([entryFor(log)])).rejects.toThrow('full')
  platter.fails = () => false
  platter.syncs = 0
  await log.delete(links)
  await log.delete([])
  expect([platter.log.size, platter.syncs]).toEqual([0, 2])
})

test.each([
  [1, 1000, 2500],
  [4000, 4000, 6000],
])('states of %i bytes compact at %i to %i bytes, and share one log limit', async (size, least, most) => {
  const [compactedAt, refusedAt] = [[] as number[], new Set<number>()]
  const change = replacementBy(Uint8Array.of(1))!
  const read = vi.spyOn(MemoryBackend.prototype, 'read').mockReturnValue(new Promise(() => {}))
  onTestFinished(() => read.mockRestore())
  for (const unit of 'stuvwxyz') {
    const { platter, disk } = await withTails(unit)
    read.mockClear()
    let bytes = 0
    for (let base = 2; ; base += 1) {
      if (read.mock.calls.length === 0) bytes = Buffer.concat([...platter.log.values()]).length
      const reply = await disk.append(encodeRecord(unit, markOf('a', 1, base + 1), { base, size, change }))
      if (reply.has === 0) break
      await nextTurn()
    }
    compactedAt.push(bytes)
    refusedAt.add(platter.log.size)
  }
  expect(Math.max(...compactedAt)).toBeLessThanOrEqual(most)
  expect(Math.max(...compactedAt) - Math.min(...compactedAt)).toBeGreaterThan((most - least) / 2)
  expect(refusedAt.size).toBe(1)
})

test('the fault of a failed append ends with that of its storage, although no save follows', async () => {
  const platter = new Platter()
  const { files, storage } = platter.parts()
  const { disk, store } = await storeOn(files, storage, () => {})
  const [work, claim] = [new Workload(), await store.claim('shard', ownerOf('a'))]
  await work.save(claim)
  platter.fails = () => true
  Object.assign(storage, { fault: 'the disk is full' })
  await expect(work.save(claim)).rejects.toThrow('full')
  expect(disk.fault).toBe('the disk is full')
  Object.assign(storage, { fault: undefined })
  expect(disk.fault).toBeUndefined()
})

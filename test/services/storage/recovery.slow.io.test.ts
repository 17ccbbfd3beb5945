/** Detection of a damaged database, and what is recovered from it. */
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { addChecksum } from '../../../src/services/storage/checksummed-value.js'
import type { Level, Operation } from '../../../src/services/storage/database.js'
import type { StorageFault } from '../../../src/services/storage/faults.js'
import { openStorage } from '../../../src/services/storage/open-storage.js'
import { recover } from '../../../src/services/storage/recovery.js'
import { folderForTest } from '../../support/folders.js'
import { changedAt, loggedBatch, logRecord, tableEntry, tableOf } from './level-files.js'
import { watchFiles } from './watched-files.js'

type Files = Record<string, Buffer | string | undefined>

const written = (key: string, number: number, kind = 1) =>
  tableEntry([...Buffer.from(key), kind, number, ...Buffer.alloc(6)], addChecksum(key, Uint8Array.of(number)))
const LIST = logRecord([2, 3, 3, 9, 4, 1, 7, 0, 2, 0, 0, 0])
/** The manifest lists table 2 and log 3, but not table 4. */
const WHOLE: Files = {
  CURRENT: 'MANIFEST-1\n',
  'MANIFEST-1': LIST,
  '2.ldb': tableOf([written('a', 1)]),
  '3.log': logRecord(loggedBatch(2, 'b')),
  '4.sst': tableOf([written('c', 3)]),
}

async function storeOf(files: Files) {
  const folder = folderForTest()
  const path = join(folder, 'store')
  await mkdir(path)
  for (const [name, bytes] of Object.entries(files))
    if (bytes !== undefined) await writeFile(join(path, name), bytes)
  const level = { batch: vi.fn(async (_operations: Operation[], _options: object) => {}), close: vi.fn() }
  const faults: StorageFault[] = []
  const open = async (at: string) => {
    await mkdir(at)
    return level as unknown as Level
  }
  const run = () => recover(path, open, (fault) => faults.push(fault))
  const operations = () => level.batch.mock.calls[0]![0]
  /** Without the entry that records a loss. */
  const kept = () =>
    operations()
      .filter(({ key }) => !key.startsWith('recovery'))
      .map((put) => `${put.key}${put.type === 'put' && put.value.at(-1)}`)
      .sort()
  return { folder, path, level, faults, run, operations, kept }
}

test.each<Files>([
  WHOLE,
  { LOCK: '' },
  { CURRENT: 'MANIFEST-1\n', 'MANIFEST-1': logRecord([2, 0, 3, 2, 4, 0]) },
])('an intact or newly created database is left alone (%#)', async (files) => {
  const { run, faults, folder } = await storeOf(files)
  await run()
  expect([faults, await readdir(folder)]).toEqual([[], ['store']])
})

test.each<[string, Files, string[]]>([
  ['CURRENT is damaged', { CURRENT: '' }, []],
  ['CURRENT is damaged', { '3.log': WHOLE['3.log'] }, ['b2']],
  ['CURRENT is damaged', { ...WHOLE, 'MANIFEST-1': undefined }, ['a1', 'b2', 'c3']],
  ['MANIFEST-1 is damaged', { ...WHOLE, 'MANIFEST-1': logRecord([2, 3]) }, ['a1', 'b2', 'c3']],
  [
    'MANIFEST-1 is damaged',
    { ...WHOLE, 'MANIFEST-1': Buffer.concat([LIST, changedAt(LIST, 0)]) },
    ['a1', 'b2', 'c3'],
  ],
  ['file 2 is missing', { ...WHOLE, '2.ldb': undefined }, ['b2', 'c3']],
  ['file 3 is missing', { ...WHOLE, '3.log': undefined }, ['a1', 'c3']],
  ['2.ldb is damaged', { ...WHOLE, '2.ldb': '' }, ['b2']],
  ['5.log is damaged', { ...WHOLE, '5.log': logRecord([1]) }, ['a1', 'b2']],
])('if %s, the database is set aside and its live data recovered (%#)', async (why, files, entries) => {
  const { run, faults, path, kept, level } = await storeOf(files)
  const names = await readdir(path)
  const { steps } = await watchFiles()
  await run()
  expect([kept(), faults]).toMatchObject([
    entries,
    [{ path, fault: expect.stringContaining(`${why}; ${entries.length} entries`) }],
  ])
  expect([await readdir(faults[0]!.setAside!), await readdir(path)]).toEqual([names, []])
  expect([level.batch.mock.calls[0]![1], steps]).toEqual([{ sync: true }, ['sync']])
})

test('the last write to a key wins across files, if its value is intact', async () => {
  const { run, kept } = await storeOf({
    '1.log': logRecord(loggedBatch(5, 'a', 'b', '-c', 'd')),
    '2.ldb': tableOf([
      written('a', 4),
      written('b', 7),
      written('c', 1),
      written('d', 9, 0),
      written('e', 0),
    ]),
    '3.log': logRecord(changedAt(loggedBatch(10, 'f'), -1)),
  })
  await run()
  expect(kept()).toEqual(['a5', 'b7', 'e0'])
})

test('a recovery records a possible loss', async () => {
  const { run, operations } = await storeOf({ CURRENT: '' })
  await run()
  expect(operations()).toMatchObject([{ key: expect.stringMatching(/^recovery/) }])
})

test('a failed recovery closes its database, and moves nothing', async () => {
  const { run, level, path } = await storeOf({ CURRENT: '' })
  level.batch.mockRejectedValue(new Error('full'))
  await expect(run()).rejects.toThrow('full')
  expect([level.close.mock.calls.length, await readdir(path)]).toEqual([1, ['CURRENT']])
})

test.each([
  ['data', 'cannot be created'],
  ['data/lock', 'cannot be used'],
  ['data/lock/held-by/file', 'cannot be written to'],
  ['data/store', 'cannot be opened; nothing was changed: ENOTDIR'],
])('with a file at %s the folder %s, and is free afterwards', async (name, why) => {
  const folder = folderForTest()
  const file = join(folder, name)
  await mkdir(join(file, '..'), { recursive: true })
  await writeFile(file, '')
  const open = () => openStorage(join(folder, 'data'), () => {})
  await expect(open()).rejects.toMatchObject({
    code: 'ERR_SKEIN_STORAGE',
    message: expect.stringContaining(why),
  })
  await rm(file.replace(/.file$/, ''), { recursive: true })
  await (await open()).close()
})

test('a folder whose holder has left no name is in use all the same', async () => {
  const folder = folderForTest()
  const storage = await openStorage(folder, () => {})
  await rm(join(folder, 'lock', 'held-by'))
  const second = openStorage(folder, () => {}).finally(() => storage.close())
  await expect(second).rejects.toMatchObject({
    retryable: true,
    cause: expect.any(Error),
    message: expect.stringContaining('an unknown process'),
  })
})

test('a damaged block supplies only intact values, and overrides no intact write', async () => {
  const block = [written('a', 9), written('b', 9), written('c', 9, 0), written('d', 9), written('e', 9, 0)]
  const table = tableOf([
    [...block, written('e', 8), written('f', 9), written('f', 8)].flatMap((one) => [...one]),
  ])
  const { run, kept } = await storeOf({
    '1.log': logRecord(loggedBatch(1, 'b', 'c', '-d')),
    '2.ldb': changedAt(table, block[0]!.length - 1),
  })
  await run()
  expect(kept()).toEqual(['b1', 'c1', 'f9'])
})

test.each([0, 255])('a sector of bytes %i in a table loses only the entries near it', async (byte) => {
  const folder = folderForTest()
  const storage = await openStorage(folder, () => {})
  await storage
    .part('p')
    .write(Array.from({ length: 200 }, (_, i) => ({ key: `${i}`, value: Buffer.alloc(120, 1) })))
  await storage.close()
  // The next start turns the log into a table.
  await (await openStorage(folder, () => {})).close()
  const name = (await readdir(join(folder, 'store'))).find((one) => one.endsWith('.ldb'))!
  const table = await readFile(join(folder, 'store', name))
  const { run, kept } = await storeOf({ [name]: table.fill(byte, 8192, 8192 + 512) })
  await run()
  expect(kept().length).toBeGreaterThanOrEqual(200 - 2 * 16)
  expect(kept().length).toBeLessThan(200)
})

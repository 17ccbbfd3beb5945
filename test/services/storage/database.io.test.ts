/** Recovery and accounting after a failed write. */
import { ClassicLevel } from 'classic-level'
import { expect, onTestFinished, test } from 'vitest'
import {
  Database,
  type Level,
  type Operation,
  withDirectBatches,
} from '../../../src/services/storage/database.js'
import { LevelStorage } from '../../../src/services/storage/level-storage.js'
import { STORAGE_LIMITS } from '../../../src/services/storage/limits.js'
import { folderForTest } from '../../support/folders.js'

const put = (key: string, value: number): Operation => ({ type: 'put', key, value: Uint8Array.of(value) })

/** If `fails` returns true, the write reaches the log but its sync fails. It reappears on reopening. */
async function makeDatabase(fails: () => boolean) {
  const folder = folderForTest()
  let opened = 0
  const open = async (): Promise<Level> => {
    opened += 1
    const level: Level = new ClassicLevel(folder, { keyEncoding: 'utf8', valueEncoding: 'view' })
    await level.open()
    const write = withDirectBatches(level).batch.bind(level) as (...given: unknown[]) => Promise<void>
    const batch = async (...given: unknown[]) => {
      if (!fails()) return write(...given)
      const shown = new Map(await level.iterator().all())
      await write(...given)
      Object.assign(level, { getMany: async (keys: string[]) => keys.map((key) => shown.get(key)) })
      throw new Error('the disk does not sync')
    }
    return Object.assign(level, { batch })
  }
  const database = new Database(folder, await open(), open)
  onTestFinished(() => database.level.close())
  const read = async () => (await database.level.getMany(['a', 'b', 'c'])).map((value) => value?.[0])
  return { database, read, opened: () => opened }
}

test('a closed database refuses a write', async () => {
  const { database } = await makeDatabase(() => false)
  await database.level.close()
  await expect(database.write([put('a', 1)])).rejects.toMatchObject({ code: 'LEVEL_DATABASE_NOT_OPEN' })
})

test('a write whose sync failed is rolled back before the next one', async () => {
  let isFailing = false
  const { database, read, opened } = await makeDatabase(() => isFailing)
  await database.write([put('a', 1), put('b', 1)])
  for (const round of [2, 3]) {
    isFailing = true
    // Overwrite `a`, create `c` and delete `b`.
    const refused = [put('a', 100), put('c', 100), { type: 'del', key: 'b' } as const]
    await expect(database.write(refused)).rejects.toThrow('does not sync')
    isFailing = false
    await database.write([put('b', round)])
    expect(await read()).toEqual([1, round, undefined])
    // Once for each failure, and not before each write that follows.
    await database.write([put('b', round)])
    expect(opened()).toBe(round)
  }
})

test('the database reopens after a failure, even if reads failed too', async () => {
  let isFailing = true
  const { database, opened } = await makeDatabase(() => isFailing)
  // As without file descriptors.
  const getMany = () => Promise.reject(new Error('Too many open files'))
  Object.defineProperty(database.level, 'getMany', { get: () => getMany, set: () => {} })
  await expect(database.write([put('a', 1)])).rejects.toThrow('does not sync')
  isFailing = false
  await database.write([put('b', 1)])
  expect(opened()).toBe(2)
})

test('the write queue is bounded, and is released on success and failure', async () => {
  const { queuedBytesMax } = STORAGE_LIMITS
  STORAGE_LIMITS.queuedBytesMax = 10_000
  onTestFinished(() => {
    STORAGE_LIMITS.queuedBytesMax = queuedBytesMax
  })
  let isFailing = false
  const { database } = await makeDatabase(() => isFailing)
  const storage = new LevelStorage(
    'data',
    database,
    () => {},
    async () => {},
  )
  const part = storage.part('p')
  const write = (key: string) => part.write([{ key, value: new Uint8Array(3000) }])
  for (const fails of [false, true, false, false]) {
    isFailing = fails
    const writes = await Promise.allSettled(['a', 'b', 'c', 'd'].map(write))
    const refusal = { status: 'rejected', reason: { message: expect.stringContaining('cannot keep up') } }
    expect(writes[3]).toMatchObject(refusal)
    expect(writes.slice(0, 3).map(({ status }) => status)).toEqual(
      Array(3).fill(fails ? 'rejected' : 'fulfilled'),
    )
  }
})

test('overlapping batches all take effect, and a later batch repeats none', async () => {
  const { database, read } = await makeDatabase(() => false)
  const { level } = database
  for (let round = 0; round < 20; round += 1) {
    await Promise.all([...'abc'].map((key) => level.batch([put(key, round)], {})))
    expect(await read()).toEqual([round, round, round])
  }
  await level.del('a')
  await database.write([put('b', 1)])
  expect(await read()).toEqual([undefined, 1, 19])
})

test('a database that closes finishes the write in progress', async () => {
  const { database, read } = await makeDatabase(() => false)
  await Promise.all([database.write([put('a', 1)]), database.level.close()])
  await database.level.open()
  expect((await read())[0]).toBe(1)
})

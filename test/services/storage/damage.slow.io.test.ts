/** Corrupted database files never cause a silent loss or rollback. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, cp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { StorageFault } from '../../../src/services/storage/faults.js'
import { readLog } from '../../../src/services/storage/level-log.js'
import { STORAGE_LIMITS } from '../../../src/services/storage/limits.js'
import { openStorage } from '../../../src/services/storage/open-storage.js'
import { folderForTest } from '../../support/folders.js'

const KEYS = ['a', 'b', 'c', 'd']
const valueIn = (key: string, round: number) => new TextEncoder().encode(`${key}${round}`.repeat(5))

/** Two rounds of values: one in a table, one in the log. */
async function makeStore(folder: string): Promise<void> {
  for (const round of [1, 2]) {
    const storage = await openStorage(folder, () => expect.fail('a fault'))
    for (const key of KEYS) await storage.part('p').write([{ key, value: valueIn(key, round) }])
    await storage.close()
  }
}

async function valuesIn(folder: string): Promise<{ faults: StorageFault[]; values: Map<string, string> }> {
  const faults: StorageFault[] = []
  const storage = await openStorage(folder, (fault) => faults.push(fault))
  const values = new Map<string, string>()
  for await (const [key, value] of storage.part('p').entries())
    values.set(key, new TextDecoder().decode(value))
  await storage.close()
  return { faults, values }
}

test('any changed byte is detected, and loses only the affected data', async () => {
  const folder = folderForTest()
  const whole = join(folder, 'whole')
  await makeStore(whole)
  const last = new Map(KEYS.map((key) => [key, new TextDecoder().decode(valueIn(key, 2))]))
  const found = { found: 0, harmless: 0, lost: 0 }
  for (const name of await readdir(join(whole, 'store'))) {
    if (/^LO/.test(name)) continue
    const bytes = await readFile(join(whole, 'store', name))
    for (let at = 0; at < bytes.length; at += 23) {
      const place = join(folder, 'changed')
      await cp(whole, place, { recursive: true })
      const changed = Buffer.from(bytes)
      changed[at]! ^= 1 << (at % 8)
      await writeFile(join(place, 'store', name), changed)
      const { faults, values } = await valuesIn(place)
      const where = `${name} at ${at}`
      const missing = KEYS.filter((key) => values.get(key) !== last.get(key))
      if (faults.length === 0) expect(missing, where).toEqual([])
      found[faults.length === 0 ? 'harmless' : 'found'] += 1
      found.lost += missing.length
      await rm(place, { recursive: true })
    }
  }
  expect(found.found).toBeGreaterThan(10 * found.harmless)
})

test('a torn last write is lost atomically, and nothing else is', async () => {
  const folder = folderForTest()
  const whole = join(folder, 'whole')
  const storage = await openStorage(whole, () => expect.fail('a fault'))
  const part = storage.part('p')
  for (const key of KEYS) await part.write([{ key, value: valueIn(key, 1) }])
  const name = (await readdir(join(whole, 'store'))).find((other) => other.endsWith('.log'))!
  const start = (await stat(join(whole, 'store', name))).size
  await part.write(KEYS.map((key) => ({ key, value: key === 'a' ? undefined : valueIn(key, 2) })))
  await storage.close()
  const bytes = await readFile(join(whole, 'store', name))
  const before = new Map(KEYS.map((key) => [key, new TextDecoder().decode(valueIn(key, 1))]))
  // All of its head, and some of the rest.
  for (let at = start; at < bytes.length; at += at < start + 8 ? 1 : 31)
    for (const isCut of [true, false]) {
      const place = join(folder, 'changed')
      await cp(whole, place, { recursive: true })
      const changed = Buffer.from(isCut ? bytes.subarray(0, at) : bytes)
      if (!isCut) changed[at]! ^= 1 << (at % 8)
      await writeFile(join(place, 'store', name), changed)
      const { faults, values } = await valuesIn(place)
      expect({ at, faults: faults.length, values }).toEqual({ at, faults: isCut ? 0 : 1, values: before })
      await rm(place, { recursive: true })
    }
})

test('acknowledged writes survive a kill', async () => {
  const folder = folderForTest()
  const script = `
    const { writeSync } = await import('node:fs')
    const { openStorage } = await import(process.argv[1])
    const part = (await openStorage(process.argv[2], console.error)).part('p')
    for (let i = Number(process.argv[3]) + 1; ; i += 1) {
      const value = new Uint8Array(1 + i * 997 % 50_000).fill(i)
      await part.write(['a', 'b'].map((key) => ({ key, value })))
      writeSync(1, i + ' ')
    }`
  const built = new URL('../../../dist/services/storage/open-storage.js', import.meta.url).href
  let last = 0
  for (const writes of [1, 20, 50]) {
    const args = ['--input-type=module', '-e', script, built, folder, `${last}`]
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    let output = ''
    child.stdout.on('data', (text) => {
      output += text
      if (output.split(' ').length > writes) child.kill('SIGKILL')
    })
    await once(child, 'close')
    const acknowledged = Number(output.trim().split(' ').at(-1))
    const { faults, values } = await valuesIn(folder)
    expect(faults).toEqual([])
    expect(values.get('a')).toBe(values.get('b'))
    // One more may have been on its way.
    const found = [acknowledged, acknowledged + 1].find(
      (i) => values.get('a') === new TextDecoder().decode(new Uint8Array(1 + ((i * 997) % 50_000)).fill(i)),
    )
    expect(found).toBeDefined()
    last = found!
  }
})

test('an unfinished compaction is not damage', async () => {
  const folder = folderForTest()
  // Enough for tables to be merged meanwhile.
  for (let round = 0; round < 3; round += 1) {
    const storage = await openStorage(folder, ({ fault }) => expect.fail(fault))
    const value = new Uint8Array(1_000_000).fill(round)
    await Promise.all(KEYS.map((key) => storage.part('p').write([{ key, value }])))
    for (let i = 0; i < 12; i += 1) await storage.part('p').write([{ key: `k${i}`, value }])
    await storage.close()
  }
  await writeFile(join(folder, 'store', '999999.ldb'), 'half a table')
  const { faults, values } = await valuesIn(folder)
  expect(faults).toEqual([])
  expect(values.size).toBe(KEYS.length + 12)
})

test('a manifest with an unfinished last record is not damaged', async () => {
  const folder = folderForTest()
  const whole = join(folder, 'whole')
  const storage = await openStorage(whole, () => expect.fail('a fault'))
  const store = join(whole, 'store')
  const isLog = (name: string) => name.endsWith('.log')
  // This much data makes LevelDB write a table, update the manifest and delete the log.
  for (let round = 0; round < 7; round += 1) {
    const value = new Uint8Array(Math.floor(STORAGE_LIMITS.logBytes / 4.2)).fill(round)
    await storage.part('p').write([{ key: `k${round}`, value }])
    const log = (await readdir(store)).find(isLog)!
    if (round === 4) await cp(join(store, log), join(folder, log))
  }
  const log = (await readdir(folder)).find(isLog)!
  // Wait for the last of those steps, because closing would interrupt them.
  await expect.poll(() => readdir(store)).not.toContain(log)
  await storage.close()
  // After a crash during the manifest write, the log would still exist.
  await cp(join(folder, log), join(store, log))
  const name = (await readdir(store)).find((other) => other.startsWith('MANIFEST'))!
  const bytes = await readFile(join(store, name))
  const lengths = readLog(bytes, false).records.map((record) => record.length + 7)
  expect(lengths.length).toBeGreaterThan(1)
  const lastAt = bytes.length - lengths.at(-1)!
  const keys = async (length: number) => {
    const place = join(folder, 'cut')
    await cp(whole, place, { recursive: true })
    await writeFile(join(place, 'store', name), bytes.subarray(0, length))
    const { faults, values } = await valuesIn(place)
    await rm(place, { recursive: true })
    return { length, faults: faults.length, keys: [...values.keys()].join() }
  }
  const all = 'k0,k1,k2,k3,k4,k5,k6'
  for (const length of [lastAt, lastAt + 1, lastAt + 7, lastAt + 12, bytes.length - 1])
    expect(await keys(length)).toEqual({ length, faults: 0, keys: all })
  // A manifest without its start is invalid, but no data is lost.
  for (const length of [0, 5]) expect(await keys(length)).toEqual({ length, faults: 1, keys: all })
})

test.each([0, 255])('a manifest that ends in bytes of %i is not damaged', async (byte) => {
  const folder = folderForTest()
  await makeStore(folder)
  const store = join(folder, 'store')
  const name = (await readdir(store)).find((other) => other.startsWith('MANIFEST'))!
  await appendFile(join(store, name), Buffer.alloc(40, byte))
  const { faults, values } = await valuesIn(folder)
  expect([faults, values.size]).toEqual([[], KEYS.length])
})

test('the loss of an applied manifest record is detected', async () => {
  const folder = folderForTest()
  await makeStore(folder)
  const store = join(folder, 'store')
  const name = (await readdir(store)).find((other) => other.startsWith('MANIFEST'))!
  const bytes = await readFile(join(store, name))
  const lastAt = bytes.length - readLog(bytes, false).records.at(-1)!.length - 7
  await writeFile(join(store, name), bytes.fill(0, lastAt))
  const { faults, values } = await valuesIn(folder)
  expect([faults.length, values.size]).toEqual([1, KEYS.length])
})

test('a CURRENT file without a newline is damaged', async () => {
  const folder = folderForTest()
  await makeStore(folder)
  const current = join(folder, 'store', 'CURRENT')
  for (const _ of ['once', 'again']) {
    await writeFile(current, (await readFile(current, 'utf8')).trimEnd())
    const { faults, values } = await valuesIn(folder)
    expect(faults).toEqual([
      expect.objectContaining({ fault: expect.stringContaining('CURRENT is damaged') }),
    ])
    expect(values.get('d')).toBe(new TextDecoder().decode(valueIn('d', 2)))
    expect(values.size).toBe(KEYS.length)
  }
  // Nothing else is there yet: a store that was being made.
  for (const name of await readdir(join(folder, 'store')))
    if (name !== 'CURRENT') await rm(join(folder, 'store', name))
  await writeFile(current, '')
  expect((await valuesIn(folder)).values.size).toBe(0)
})

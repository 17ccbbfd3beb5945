/** Logs as LevelDB writes them, with records longer than a block, cut short or changed anywhere. */
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { readBatch } from '../../../src/services/storage/level-batch.js'
import { readLog } from '../../../src/services/storage/level-log.js'
import { folderForTest } from '../../support/folders.js'

/** Each byte would do as a type, and four of them as a large number. */
const VALUES = [10, 40_000, 0, 100_000, 300, 70_000, 20].map((length, i) =>
  new Uint8Array(length).fill(1 + (i % 4)),
)
const HEAD_BYTES = 7
const BLOCK_BYTES = 32 * 1024

/** `ends` has the length of the log after each record. */
async function makeLog(values: readonly Uint8Array[]): Promise<{ log: Buffer; ends: readonly number[] }> {
  const folder = folderForTest()
  const level = new ClassicLevel<string, Uint8Array>(folder, { valueEncoding: 'view' })
  await level.open()
  const path = join(folder, (await readdir(folder)).find((name) => name.endsWith('.log'))!)
  const ends: number[] = []
  for (const [i, value] of values.entries()) {
    await level.batch([
      { type: 'put', key: `k${i}`, value },
      { type: 'del', key: 'none' },
    ])
    ends.push((await stat(path)).size)
  }
  await level.close()
  return { log: await readFile(path), ends }
}

const keysIn = (record: Buffer) => readBatch(record)?.map(({ key }) => key.toString())

test('fragments after a damaged first fragment are skipped', async () => {
  const { log } = await makeLog(VALUES)
  const whole = readLog(log, true)
  expect(whole.isDamaged).toBe(false)
  expect(whole.records.map(keysIn)).toEqual(VALUES.map((_, i) => [`k${i}`, 'none']))
  log[log.indexOf('k3')]! ^= 1
  const { records, isDamaged } = readLog(log, true)
  expect(isDamaged).toBe(true)
  expect(records.map(keysIn)).toEqual(whole.records.filter((_, i) => i !== 3).map(keysIn))
})

test('a truncated or corrupted log yields the earlier records, and reports the damage', async () => {
  const { log, ends } = await makeLog(VALUES)
  const whole = readLog(log, true).records
  const blocks = Math.floor(log.length / BLOCK_BYTES)
  const anywhere = fc.oneof(
    fc.nat(log.length - 1),
    // Where the heads are.
    fc.tuple(fc.nat(blocks), fc.nat(HEAD_BYTES)).map(([block, at]) => block * BLOCK_BYTES + at),
    fc.tuple(fc.constantFrom(0, ...ends.slice(0, -1)), fc.nat(HEAD_BYTES)).map(([end, at]) => end + at),
  )
  fc.assert(
    fc.property(anywhere, fc.nat(7), fc.boolean(), (at, bit, isCut) => {
      const changed = Buffer.from(isCut ? log.subarray(0, at) : log)
      if (!isCut) changed[at]! ^= 1 << bit
      const { records, isDamaged } = readLog(changed, true)
      const wholeBefore = ends.filter((end) => end <= at).length
      expect(isDamaged).toBe(!isCut)
      const found = records.map((record) => whole.findIndex((other) => other.equals(record)))
      const before = found.slice(0, wholeBefore)
      expect(before).toEqual([...whole.keys()].slice(0, wholeBefore))
      expect(found.slice(wholeBefore).filter((i) => isCut || i <= wholeBefore)).toEqual([])
    }),
    { numRuns: 300 },
  )
})

test('a log within a value is read as a value only', async () => {
  const inner = (await makeLog([new Uint8Array(5)])).log
  const { log, ends } = await makeLog([new Uint8Array(9), Buffer.concat([inner, inner]), new Uint8Array(7)])
  const keys = (bytes: Buffer) => readLog(bytes, true).records.flatMap(keysIn)
  for (let at = ends[0]!; at < ends[1]!; at += 1) {
    expect(keys(log.subarray(0, at))).toEqual(['k0', 'none'])
    const changed = Buffer.from(log)
    changed[at]! ^= 1
    expect(['k0,none', 'k0,none,k2,none']).toContain(keys(changed).join())
  }
})

test('a malformed batch is rejected', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      const writes = readBatch(Buffer.from(bytes))
      if (writes !== undefined) expect(writes.length).toBeLessThanOrEqual(bytes.length)
    }),
  )
  // Two writes more than there are.
  expect(readBatch(Buffer.from('0100000000000000ffffffff00016b', 'hex'))).toBeUndefined()
})

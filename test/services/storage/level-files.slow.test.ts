/** Boundary cases of LevelDB's file formats. */
import { describe, expect, test } from 'vitest'
import { readBatch } from '../../../src/services/storage/level-batch.js'
import { readLog } from '../../../src/services/storage/level-log.js'
import { liveFilesOf } from '../../../src/services/storage/level-manifest.js'
import { readTable } from '../../../src/services/storage/level-table.js'
import { changedAt, loggedBatch, logRecord, tableEntry, tableOf } from './level-files.js'

describe('a log', () => {
  const part = (type: number) => logRecord([1], type)
  const whole = part(1)
  const leaving = (bytes: number) => logRecord(Buffer.alloc(32_761 - bytes))

  test.each<[string, Buffer[], number[], boolean]>([
    ['parts', [2, 3, 4, 1].map(part), [3, 1], false],
    ['a beginning without the rest', [2, 1].map(part), [1], true],
    ['an end without a beginning', [1, 4].map(part), [1], true],
    ['a damaged middle', [part(2), changedAt(part(3), 7), part(4), whole], [1], true],
    ['a type below the known ones', [2, 0, 4].map(part), [], true],
    ['a type above them', [2, 5, 4].map(part), [], true],
    ['a block that is filled up', [leaving(6), Buffer.alloc(6), whole], [32_755, 1], false],
    ['a filler with room for a record', [leaving(7), Buffer.alloc(7), whole], [32_754, 1], true],
    ['an empty part at the end of a block', [leaving(7), logRecord([], 2), part(4)], [32_754, 1], false],
    ['a record across blocks', [leaving(-1)], [], true],
    ['a cut record that would fill its block', [leaving(0).subarray(0, 20)], [], false],
    ['a cut record that would not fit', [leaving(-1).subarray(0, 20)], [], true],
    ['a last record whose length was changed', [changedAt(whole, 5)], [], true],
    ['another one whose length was changed', [changedAt(whole, 5), whole], [], true],
  ])('with %s', (_, parts, lengths, isDamaged) => {
    const log = readLog(Buffer.concat(parts), true)
    expect([log.records.map(({ length }) => length), log.isDamaged]).toEqual([lengths, isDamaged])
  })

  test('may end in zeros from any point of its last record', () => {
    const last = logRecord(Buffer.alloc(600, 7))
    const log = Buffer.concat([whole, last])
    for (let at = whole.length; at <= log.length - 8; at += 1)
      for (const length of at % 100 === 0 ? [log.length, 40_000] : [log.length]) {
        const { records, isDamaged } = readLog(Buffer.concat([log.subarray(0, at)], length), true, true)
        expect([at, records.length, isDamaged]).toEqual([at, 1, false])
      }
  })

  test('is damaged by any changed byte, even if its last value ends in zeros', () => {
    for (const zeros of [0, 3, 100]) {
      const log = Buffer.concat([whole, logRecord(Buffer.concat([Buffer.alloc(450, 7)], 450 + zeros))])
      for (const [at, byte] of log.entries())
        for (const other of [0, byte ^ 1, byte ^ 0x80, byte ^ 0xff].filter((one) => one !== byte))
          expect([at, readLog(Buffer.from(log.with(at, other)), true, true).isDamaged]).toEqual([at, true])
    }
  })

  test('is damaged by zeros before an intact record', () => {
    expect(readLog(Buffer.concat([whole, Buffer.alloc(512), whole]), true, true).isDamaged).toBe(true)
  })

  test('ends early only where it may', () => {
    for (const log of [part(2), whole.subarray(0, 3), whole.subarray(0, 7)])
      expect([readLog(log, true).isDamaged, readLog(log, false).isDamaged]).toEqual([false, true])
  })
})

test('the writes of a batch are numbered, and as many as it says', () => {
  const batch = loggedBatch(5, 'a', '-b')
  expect([readBatch(batch), readBatch(loggedBatch(5))]).toMatchObject([
    [{ number: 5n }, { number: 6n, value: undefined }],
    [],
  ])
  for (const wrong of [batch.with(8, 1), batch.with(8, 3), batch.subarray(0, -1), batch.subarray(0, 11)])
    expect(readBatch(Buffer.from(wrong))).toBeUndefined()
})

describe('a manifest', () => {
  const numbers = [
    [2, 8],
    [3, 9],
    [4, 1],
  ]

  test('has the tables that were added and not removed, and the last log', () => {
    // Each text would remove a table if it were read as a change.
    const text = [4, 6, 0, 128, 1]
    const added = (...number: number[]) => [7, 0, ...number, 50, ...text, ...text]
    const records = [
      [...numbers.flat(), ...added(128, 1), ...added(5)],
      [1, ...text, 6, 1, 5],
      [5, 0, 3, 0, 0, 0, 2, 10, 5, 0, 1, 2],
    ]
    expect(liveFilesOf(records.map((record) => Buffer.from(record)))).toEqual({
      tables: new Set([128]),
      log: 10,
      isComplete: true,
    })
  })

  test.each([0, 1, 2])('is not complete without each of its numbers: %i', (at) => {
    expect(liveFilesOf([Buffer.from(numbers.toSpliced(at, 1).flat())])).toMatchObject({
      isComplete: false,
      log: at === 0 ? 0 : 8,
    })
  })
})

describe('a table', () => {
  const blocks = [
    [...tableEntry(Buffer.from('ab'), [1]), ...tableEntry(Buffer.from('c'), [2], 1)],
    tableEntry(Buffer.from('d'), [3]),
  ]
  const table = tableOf(blocks)
  const read = (bytes: Buffer) => {
    const { entries, isDamaged } = readTable(bytes)
    return `${isDamaged ? 'damaged' : 'whole'} ${entries.map(({ key, value }) => `${key}${value[0]}`)}`
  }

  test('loses the block in which a byte has changed: nothing with a filter, all with its index', () => {
    expect(read(table)).toBe('whole ab1,ac2,d3')
    const outcomes = new Set(Array.from({ length: table.length - 48 }, (_, at) => read(changedAt(table, at))))
    expect([...outcomes]).toEqual(['damaged d3', 'damaged ab1,ac2', 'damaged ab1,ac2,d3', 'damaged '])
  })

  test('is lost without its end or its beginning, or compressed', () => {
    for (const bytes of [changedAt(table, -1), table.subarray(-47), table.subarray(-48), tableOf(blocks, 1)])
      expect(read(bytes)).toBe('damaged ')
  })
})

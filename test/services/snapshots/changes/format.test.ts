import { expect, test } from 'vitest'
import { atOnce } from '../../../../src/services/snapshots/changes/slices.js'
import { applyChanges, replacementBy } from '../../../../src/services/snapshots/format/change.js'
import {
  decodeBatch,
  encodeBatch,
  encodeRecord,
  RecordReader,
} from '../../../../src/services/snapshots/format/change-record.js'
import { EntityStates } from '../../../../src/services/units/sharding/entity-states.js'
import { markOf } from '../backends.js'
import { contentsOf, Workload } from './workload.js'

test.each([1, 2, 3])(
  'checkpoints keep their state, and joined changes apply to any version in between: seed %i',
  async (seed) => {
    const work = new Workload(seed, 6)
    const taken = Array.from({ length: 40 }, () => {
      work.step()
      work.step()
      return { checkpoint: work.states.checkpoint(), contents: work.contents }
    })
    const joined = Buffer.concat(taken.slice(1).map(({ checkpoint }) => checkpoint.change!))
    for (const { checkpoint, contents } of taken) {
      const bytes = await checkpoint.bytes()
      expect(contentsOf(bytes)).toEqual(contents)
      expect(contentsOf(atOnce(applyChanges(bytes, [joined])))).toEqual(work.contents)
    }
  },
)

test('a large shard is encoded over several turns, unaffected by changes meanwhile', async () => {
  const work = new Workload(1, 5000)
  const [checkpoint, { contents }] = [work.states.checkpoint(), work]
  const bytes = checkpoint.bytes()
  for (let i = 0; i < 50; i += 1) {
    work.step()
    expect(work.states.checkpoint().change?.length).toBeLessThan(60)
  }
  expect(checkpoint.change).toBeUndefined()
  expect(contentsOf(await bytes)).toEqual(contents)
})

test('the bytes of a change are stable', () => {
  const states = new EntityStates()
  states.wake('a')
  states.passivate('b', Uint8Array.of(7))
  states.wake('c')
  states.passivate('c', undefined)
  const bytes = Buffer.concat([states.checkpoint().change!, replacementBy(Uint8Array.of(9))!])
  expect(bytes.toString('hex')).toBe(
    '000100ffffffff61' + '010100010000006207' + '020100ffffffff63' + '0300000100000009',
  )
})

test('a damaged batch and a malformed record are refused', () => {
  const change = replacementBy(Uint8Array.of(1, 2))!
  const recordFrom = (base: number) => encodeRecord('job', markOf('a', 3, 5), { base, size: 2, change })
  const [reader, record] = [new RecordReader(), recordFrom(4)]
  const batch = encodeBatch([record, record])
  expect(decodeBatch(batch)).toEqual([record, record])
  expect(reader.read(record)).toMatchObject({
    header: { unit: 'job', fence: 3 },
    version: 5,
    base: 4,
    change,
  })
  for (let at = 0; at < batch.length; at += 1)
    expect(decodeBatch(batch.with(at, batch[at]! ^ 1))).toBeUndefined()
  for (const bad of [...[0, 5, 1.5].map(recordFrom), ...[10, 40, -1].map((end) => record.subarray(0, end))])
    expect(reader.read(bad)).toBeUndefined()
})

test('a replaced state does not share the bytes of its change', () => {
  const change = replacementBy(Uint8Array.of(1, 2))!
  const state = atOnce(applyChanges(new Uint8Array(), [change]))
  change.fill(0)
  expect(state).toEqual(Uint8Array.of(1, 2))
})

test.each([9, 10, 11])('a batch of 10 bytes is intact with a space of %i', (size) => {
  const [records, space] = [[Buffer.of(1, 2)], Buffer.alloc(size, 255)]
  const batch = encodeBatch(records, space)
  expect([decodeBatch(batch), batch.buffer === space.buffer]).toEqual([records, size >= 10])
})

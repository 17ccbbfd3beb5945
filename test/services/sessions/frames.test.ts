/** Boundary cases of frame validation. */
import { expect, it } from 'vitest'
import { areEntries } from '../../../src/services/sessions/entries.js'
import {
  type Ack,
  ackFrame,
  addAck,
  helloFrame,
  type Range,
  readFrame,
  shortFrame,
  welcomeFrame,
  writeBatchHead,
} from '../../../src/services/sessions/frames.js'
import { ackOf, batchOf, SESSION } from './lone-node.js'
import { upTo } from './world.js'

const ranges = (count: number) => upTo(count).map((at): Range => [at + 1, at + 1])

it('a frame of the wrong length is rejected', () => {
  const frames = [
    helloFrame(SESSION, 1, false),
    welcomeFrame(SESSION, 1, 0),
    shortFrame('end', SESSION, 1),
    shortFrame('unknown', SESSION, 1),
    ackFrame(ackOf({})),
  ]
  for (const frame of frames) expect(readFrame(Uint8Array.of(...frame, 0))).toBeUndefined()
  for (const frame of [...frames, batchOf(1, '')])
    for (const length of upTo(frame.length)) expect(readFrame(frame.subarray(0, length))).toBeUndefined()
})

it('no message has the number 0', () => {
  for (const frame of [helloFrame(SESSION, 0, false), batchOf(0, 't'), batchOf(1, 't', { base: 0 })])
    expect(readFrame(frame)).toBeUndefined()
})

it.each<Partial<Ack>>([
  { handled: 1 },
  { handled: 2, arrived: 3, refused: [2, 3] },
  { handled: 2, arrived: 2, refused: [2, 1] },
  { arrived: 2, ranges: [[2, 3]] },
  { ranges: [[3, 2]] },
  {
    ranges: [
      [2, 4],
      [4, 5],
    ],
  },
  { ranges: ranges(17) },
])('an inconsistent ack is rejected (%#)', (fields) => {
  expect(readFrame(ackFrame(ackOf(fields)))).toBeUndefined()
})

it('an acknowledgement may have sixteen ranges', () => {
  expect(readFrame(ackFrame(ackOf({ ranges: ranges(16) })))).toMatchObject({ ranges: ranges(16) })
})

it('a piggybacked ack is ignored if invalid, and cleared on retransmission', () => {
  const batch = batchOf(1, 't')
  addAck(batch, ackOf({ handled: 1, transmission: 2 ** 31 }))
  expect(readFrame(batch)).toMatchObject({ kind: 'batch', ack: undefined })
  writeBatchHead(batch, 0, { session: SESSION, epoch: 1, base: 1, first: 1, count: 1, transmission: 1 })
  expect(batch).toEqual(batchOf(1, 't'))
})

it.each([
  ['000000800174', true],
  ['00000000', false],
  ['0000008000', false],
  ['00000080017400', false],
])('the first entry names a topic, and nothing follows the last: %s', (hex, isSound) => {
  expect(areEntries(Buffer.from(hex, 'hex'), 0, hex.length / 2, 1)).toBe(isSound)
})

/** The receiver's state machine: delivery, buffering and acks. */
import { expect, it } from 'vitest'
import { type ArrivedBatch, Incoming } from '../../../src/services/sessions/incoming.js'
import { limitTo, SESSION } from './lone-node.js'

/** Each batch has ten bytes, and comes at 0. */
function receiving(all = { bytes: 0 }) {
  const incoming = new Incoming(SESSION, 'b', 1, false, 1, all)
  const take = (first: number, count = 1, rest: Partial<ArrivedBatch> = {}) =>
    incoming.take(
      {
        session: SESSION,
        epoch: 1,
        base: 1,
        first,
        count,
        transmission: 1,
        bytes: Buffer.alloc(12),
        at: 2,
        ...rest,
      },
      0,
    )
  const dueAfter = (first: number, count = 1) => {
    incoming.takeAck()
    take(first, count)
    return incoming.dueMs
  }
  return { incoming, take, dueAfter, all }
}

it('probes, new gaps and filled gaps are acknowledged at once, the rest after a delay', () => {
  const { dueAfter } = receiving()
  expect([
    dueAfter(1),
    dueAfter(1),
    dueAfter(2, 0),
    dueAfter(3),
    dueAfter(4),
    dueAfter(2),
    dueAfter(5),
  ]).toEqual([5, 5, 0, 0, 5, 0, 5])
})

it('every ackEveryBytes bytes trigger an immediate ack', () => {
  limitTo({ ackEveryBytes: 20 })
  const { incoming, take, dueAfter } = receiving()
  for (const first of [1, 3]) {
    expect(dueAfter(first)).toBe(5)
    take(first + 1)
    incoming.progress(1, 3)
    expect(incoming.dueMs).toBe(0)
  }
})

it('acks report the latest transmission until the next hello', () => {
  const { incoming, take } = receiving()
  for (const transmission of [7, 3]) take(1, 1, { transmission })
  expect(incoming.takeAck().transmission).toBe(7)
  incoming.onHello('b', 9, true)
  expect([incoming.takeAck(), incoming.isDurable]).toMatchObject([{ transmission: 0, epoch: 1 }, true])
})

it('duplicates are buffered once, and adjacent ranges merge', () => {
  const { incoming, take, all } = receiving()
  for (const [first, count] of [
    [9, 1],
    [3, 3],
    [3, 3],
    [4, 1],
    [6, 2],
  ] as const)
    take(first, count)
  expect([incoming.takeAck().ranges, all.bytes, incoming.canPiggyback]).toEqual([
    [
      [3, 7],
      [9, 9],
    ],
    40,
    false,
  ])
  take(1, 3)
  take(6, 2)
  expect([incoming.arrived, all.bytes]).toEqual([7, 30])
  expect([incoming.finished(3, 0), incoming.finished(5, 0)]).toMatchObject([
    { after: 3, last: 5 },
    { after: 5, last: 7 },
  ])
  expect([incoming.heldBytes, all.bytes]).toEqual([10, 10])
})

it('only the new part of an overlapping batch is delivered', () => {
  const { incoming, take } = receiving()
  take(1, 2)
  take(2, 2)
  expect(incoming.finished(2, 0)).toMatchObject({ first: 2, after: 2, last: 3 })
  incoming.finished(3, 0)
  expect(take(3, 2)).toMatchObject({ first: 3, after: 3, last: 4 })
})

it.each([
  ['a question', 5, 0],
  ['a repetition', 4, 1],
  ['the next batch', 5, 1],
  ['a later batch', 7, 1],
])('batches behind dropped messages are released by %s', (_, first, count) => {
  const { incoming, take } = receiving()
  take(3)
  take(4)
  expect(take(first, count, { base: 4 })).toMatchObject({ first: 4, after: 3 })
  expect([incoming.handled, incoming.heldBytes]).toEqual([3, first > 4 ? 10 * count : 0])
})

it.each([0, 1])('dropped messages count as handled (batch of %i)', (count) => {
  const { incoming, take } = receiving()
  take(2, count, { base: 2 })
  expect(incoming.takeAck()).toMatchObject({ handled: 1, arrived: 1 + count })
})

it.each([
  [{ heldBytesMax: 20 }, 2],
  [{ heldBytesTotalMax: 120 }, 2],
  [{ heldBatchesMax: 2 }, 2],
  [{ heldBytesMax: 1 }, 1],
])('within %j, %i batches wait: for a handler, or beyond a gap', (limits, batches) => {
  limitTo(limits)
  for (const firsts of [
    [1, 2, 3, 4],
    [2, 3, 4],
    [1, 2, 5, 3],
  ]) {
    const { incoming, take } = receiving({ bytes: 100 })
    for (const first of firsts) take(first)
    expect(incoming.heldBytes).toBe(10 * batches)
  }
})

it('consecutive rejections form one range, repeated until the sender passes it', () => {
  const { incoming, take } = receiving()
  take(1, 5)
  expect([2, 3, 5].map((sequence) => incoming.refuse(sequence, 1))).toEqual([true, true, false])
  expect([incoming.dueMs, incoming.canPiggyback]).toEqual([1, false])
  take(6, 0, { base: 3 })
  expect(incoming.takeAck()).toMatchObject({ refused: [2, 3], handled: 3 })
  take(6, 0, { base: 4 })
  expect([incoming.canPiggyback, incoming.refuse(5, 1), incoming.takeAck().refused]).toEqual([
    true,
    true,
    [5, 5],
  ])
})

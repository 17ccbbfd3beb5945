/** The layout and memory of an outbox. */
import { describe, expect, it } from 'vitest'
import { SESSION_LIMITS } from '../../../src/services/sessions/limits.js'
import { SessionSegments } from '../../../src/services/sessions/segments.js'
import { SessionOutbox } from '../../../src/services/sessions/session-outbox.js'
import { limitTo } from './lone-node.js'
import { upTo } from './world.js'

const { segmentBytes, segmentsPooledMax } = SESSION_LIMITS

describe('an outbox', () => {
  it('seals a batch exactly at its size and age limits', () => {
    limitTo({ batchBytesMax: 20 })
    const outbox = new SessionOutbox(new SessionSegments(), 1, 10)
    const begins = (length: number, nowMs: number) => outbox.append('t', new Uint8Array(length), nowMs)
    expect([begins(4, 0), begins(6, 0), begins(0, 0), begins(0, 10), begins(0, 11)]).toEqual([
      true,
      false,
      true,
      false,
      true,
    ])
    expect(outbox.bytes).toBe(36)
  })

  it('returns copies of dropped messages, and ends with size 0', () => {
    const outbox = new SessionOutbox(new SessionSegments())
    const messages = upTo(200).map((at) => ({
      sequence: at + 1,
      topic: `${at % 3}`.repeat(255),
      bytes: new Uint8Array(at % 20).fill(at),
      maybeDelivered: false,
    }))
    for (const { topic, bytes } of messages) outbox.append(topic, bytes, 0)
    const { bytes } = outbox
    const given = outbox.dropUpTo(2)
    expect(bytes - outbox.bytes).toBe(9)
    for (const handled of [4, 1]) outbox.acknowledge(handled)
    given.push(...outbox.dropUpTo(1000))
    outbox.append('t', new Uint8Array(60_000), 0)
    outbox.acknowledge(1000)
    expect(given).toEqual(messages.toSpliced(2, 2))
    expect([outbox.bytes, outbox.messages, outbox.length, outbox.base, outbox.batch(-1)]).toEqual([
      0,
      0,
      0,
      202,
      undefined,
    ])
  })

  it('grows its segments fourfold up to a maximum', () => {
    const outbox = new SessionOutbox(new SessionSegments())
    for (const _ of upTo(200)) outbox.append('t', new Uint8Array(2000), 0)
    const segments = new Set(upTo(outbox.length).map((place) => outbox.batch(place)!.segment))
    expect([...segments].map(({ bytes }) => bytes.length / 1024)).toEqual([4, 16, 64, 256, 256])
  })

  it.each([
    [1, true],
    [segmentBytes - 322, false],
    [segmentBytes, false],
  ])('retains only a small segment: after %i bytes %s', (length, isKept) => {
    const outbox = new SessionOutbox(new SessionSegments())
    outbox.append('t', new Uint8Array(length), 0)
    const { segment, at } = outbox.batch(0)!
    outbox.acknowledge(1)
    outbox.append('t', new Uint8Array(1), 0)
    expect([outbox.batch(0)!.segment === segment, outbox.batch(0)!.at]).toEqual([isKept, at])
  })

  it('counts restored batches, and neither changes nor rewrites them', () => {
    const outbox = new SessionOutbox(new SessionSegments(), 5)
    outbox.restore(new Uint8Array(30), 3, 7)
    expect([outbox.bytes, outbox.next, outbox.batch(0)]).toMatchObject([
      30,
      8,
      { first: 5, isSealed: true, isStored: true },
    ])
  })
})

it('the pool holds a bounded number of full-size segments', () => {
  const pool = new SessionSegments()
  const takeMany = () => upTo(segmentsPooledMax + 1).map(() => pool.take(1, segmentBytes))
  const before = [pool.take(1, 0), pool.take(segmentBytes + 1, 0), ...takeMany()]
  for (const segment of before) pool.release(Object.assign(segment, { batches: 1 }))
  expect(pool.take(segmentBytes + 1, 0).bytes.length).toBe(segmentBytes + 1)
  const again = takeMany().filter((segment) => before.includes(segment))
  expect(again.map(({ bytes }) => bytes.length)).toEqual(Array(segmentsPooledMax).fill(segmentBytes))
})

/** Limits on the memory that peers can make this node use. */
import { describe, expect, it } from 'vitest'
import { writeEntry } from '../../../src/services/sessions/entries.js'
import { ackFrame, readFrame } from '../../../src/services/sessions/frames.js'
import { type ArrivedBatch, Incoming } from '../../../src/services/sessions/incoming.js'
import { SESSION_LIMITS } from '../../../src/services/sessions/limits.js'
import { numbered, World } from './world.js'

const ID = '0123456789abcdef'

/** One message of `length` bytes. */
function batch(first: number, length = 1): ArrivedBatch {
  const bytes = Buffer.alloc(length + 10)
  const to = writeEntry(bytes, 0, Buffer.from('t'), new Uint8Array(length))
  return {
    session: ID,
    epoch: 1,
    base: 1,
    first,
    count: 1,
    transmission: first,
    bytes: bytes.subarray(0, to),
    at: 0,
  }
}

describe('out-of-order data', () => {
  it('is bounded per session and in total', () => {
    const half = SESSION_LIMITS.heldBytesMax / 2
    const all = { bytes: 0 }
    const incoming = new Incoming(ID, 'a', 1, false, 1, all)
    for (const first of [3, 5, 7]) incoming.take(batch(first, half - 10), 0)
    expect(incoming.takeAck().ranges).toEqual([
      [3, 3],
      [5, 5],
    ])
    expect(all.bytes).toBe(incoming.heldBytes)

    const other = new Incoming(ID, 'b', 1, false, 1, { bytes: SESSION_LIMITS.heldBytesTotalMax })
    for (const first of [3, 5]) other.take(batch(first), 0)
    expect(other.takeAck().ranges, 'one may always be kept').toEqual([[3, 3]])
  })

  it('is bounded by the number of batches', () => {
    const incoming = new Incoming(ID, 'a', 1, false, 1, { bytes: 0 })
    const { heldBatchesMax } = SESSION_LIMITS
    for (let first = 3; first < 2 * heldBatchesMax; first += 1) incoming.take(batch(first), 0)
    expect(incoming.takeAck().ranges).toEqual([[3, heldBatchesMax + 2]])
    // Delivery resumes when the gap closes.
    expect(incoming.take(batch(1), 0)).toMatchObject({ last: 1 })
    incoming.take(batch(2), 0)
    expect(incoming.takeAck().arrived, 'no room while a handler is busy').toBe(1)
    expect(incoming.finished(1, 0)).toBeUndefined()
    expect(incoming.take(batch(2), 0)).toMatchObject({ last: 2 })
    expect(incoming.takeAck().arrived).toBe(heldBatchesMax + 2)
  })

  it('is reported in at most the allowed number of ranges', () => {
    const incoming = new Incoming(ID, 'a', 1, false, 1, { bytes: 0 })
    for (let place = 0; place < SESSION_LIMITS.rangesMax + 5; place += 1)
      incoming.take(batch(3 + 2 * place), 0)
    const ack = incoming.takeAck()
    expect(ack.ranges).toHaveLength(SESSION_LIMITS.rangesMax)
    expect(readFrame(ackFrame(ack))).toEqual({ kind: 'ack', ...ack })
    const beyond = [...ack.ranges, [1000, 1000] as const]
    expect(readFrame(ackFrame({ ...ack, ranges: beyond }))).toBeUndefined()
  })
})

it('sessions of one peer are bounded: one more waits until another has ended', async () => {
  const world = new World()
  const [b, a] = [world.start('b'), world.start('a')]
  b.handle('work', () => {})
  const first = await a.sessions.open('b')
  for (let count = 1; count < SESSION_LIMITS.sessionsPerPeerMax; count += 1) await a.sessions.open('b')
  const last = await a.sessions.open('b')
  last.send('work', numbered(0))
  await world.runUntil(() => false, 10_000)
  expect([b.sessions.received, last.waiting.messages]).toEqual([SESSION_LIMITS.sessionsPerPeerMax, 1])
  expect(b.warnings[0]).toMatch(/too many inbound sessions/)
  await first.close()
  expect(await world.runUntil(() => last.waiting.messages === 0, 10_000)).toBe(true)
})

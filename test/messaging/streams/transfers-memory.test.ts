/** The memory accounted to large messages is released exactly, however they end. */

import { beforeEach, describe, expect, it } from 'vitest'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import type { PeerLink } from '../../../src/messaging/peers/peer-link.js'
import { CHUNK_HEAD_BYTES, DataFlag, DataKind, writeChunkHead } from '../../../src/wire/data-frame.js'
import { addEndpoint } from '../endpoint-world.js'
import { pair } from './stream-support.js'

function chunk(flags: number, correlation: number, bytes: Uint8Array) {
  return { kind: DataKind.chunk, flags, topic: undefined, correlation, bytes, from: 0, to: bytes.length }
}

const HALF = MESSAGING_LIMITS.assemblyBytesMax / 2
const MIB = 2 ** 20

describe('the reassembly budget', () => {
  let link: PeerLink
  beforeEach(() => {
    const { a, b } = pair()
    link = a.to(b)
  })

  /** The first chunk, without bytes; false when it is refused. */
  function begin(id: number, total: number): boolean {
    const { counters } = link.endpoint
    const before = counters.transfersRefused
    const head = new Uint8Array(CHUNK_HEAD_BYTES)
    writeChunkHead(new DataView(head.buffer), 0, {
      total,
      correlation: 0,
      kind: DataKind.message,
      timeoutCode: 0,
    })
    link.transfers.onChunk(chunk(DataFlag.first, id, head))
    return counters.transfersRefused === before
  }
  const more = (id: number, bytes: number, flags: number = DataFlag.last) =>
    link.transfers.onChunk(chunk(flags, id, new Uint8Array(bytes)))

  it.each([
    ['came whole', 9, () => more(1, 9)],
    ['came short', 9, () => more(1, 8)],
    ['ran over', 9, () => more(1, 10, 0)],
    ['was refused', HALF + 1, () => more(1, 9)],
    [
      'was begun twice',
      9,
      () => {
        begin(1, 5)
        more(1, 9)
      },
    ],
    ['was forgotten by its sender', 9, () => link.onPeerReset(link.lane('large'))],
    ['was ended', 9, () => link.onEnded('left')],
  ])('is restored after a transfer that %s', (_, total, end) => {
    begin(1, total)
    end()
    expect([begin(1, HALF), begin(2, HALF), begin(3, 1)]).toEqual([true, true, false])
  })

  it('is not used by refused transfers', () => {
    for (let id = 0; id <= MESSAGING_LIMITS.transfersMax; id += 1) begin(id, 1)
    more(0, 1)
    expect([begin(5000, 1), begin(5001, 1)]).toEqual([true, false])
  })

  it('and outgoing transfers are unaffected by the ordinary lane', () => {
    begin(1, 9)
    link.send('t', new Uint8Array(MIB))
    link.stream('t')
    link.onPeerReset(link.lane('ordinary'))
    link.onAbandoned(link.lane('ordinary'), 'peerReset')
    expect(more(1, 9)?.bytes).toHaveLength(9)
    expect(link.endpoint.counters).toMatchObject({ deadLetters: 0, streamsReset: 0 })
  })
})

describe('outgoing large messages', () => {
  it.each([1, 3])('do not become dead letters once acknowledged: the last %i', async (count) => {
    const { world, a, b } = pair()
    for (let sent = 0; sent < count; sent += 1) a.to(b).send('t', new Uint8Array(70_000))
    await world.pass(200)
    a.endpoint.plane.endPeer(b.node.uid, 'left')
    expect(a.events).toEqual([])
  })

  it('count exactly toward the outbox limit, unless their topic is invalid', () => {
    const { world, b } = pair()
    const link = addEndpoint(world, 2, { largeOutboxBytesMax: 2 * MIB }).to(b)
    link.send('t', new Uint8Array(MIB))
    const room = 2 * MIB - link.endpoint.queuedBytes().large
    expect(() => link.send('', new Uint8Array(room))).toThrow(/topic/)
    expect(() => link.send('t', new Uint8Array(room + 1))).toThrow(/full/)
    link.send('t', new Uint8Array(room))
    expect(link.endpoint.queuedBytes().large).toBe(2 * MIB)
  })
})

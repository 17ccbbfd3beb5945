/** Measures encoding and decoding of data frames, without a socket. */
import { bench, describe } from 'vitest'
import { Lane } from '../../src/transport/data/lane.js'
import { Outbox } from '../../src/transport/data/outbox.js'
import { SegmentPool } from '../../src/transport/data/segments.js'
import type { LaneSocket } from '../../src/transport/lane-socket.js'
import { DataKind, encodeResume, Lane as LaneNumber } from '../../src/wire/data-frame.js'

const FRAMES = 1000

/** A socket that accepts every write, and optionally records it. */
function sinkSocket(kept?: Uint8Array[]): LaneSocket {
  return {
    hasUnwritten: false,
    attach() {},
    write: (bytes, from, to) => {
      kept?.push(bytes.slice(from, to))
      return to - from
    },
    setReading() {},
    shutdown() {},
    destroy() {},
  }
}

const noOne = {
  hasRoomForLateAcks: true,
  largeMessageBytes: 65_536,
  topicOf: (name: string) => name,
  isStraight: true,
  hasSystemClock: false,
  outboxBytesMax: 2 ** 24,
  outboxFramesMax: 2 ** 18,
  writes: { turnMs: 0, inBatch: false, beginBatch() {}, endBatch() {} },
  onBatch() {},
  onWork() {},
  onOwesAck() {},
  onRoom() {},
  onResumed() {},
  onPeerReset() {},
  onForgotten() {},
  onSocketEnd(_lane: unknown, how: string) {
    throw new Error(`the lane ended: ${how}`)
  },
}

/** The bytes that a lane sends for `FRAMES` messages on one topic, including the resume frame. */
function stream(body: Uint8Array): Uint8Array {
  const kept: Uint8Array[] = [
    encodeResume(LaneNumber.ordinary, { epoch: 1, seenEpoch: 0, received: 0, frames: 0 }),
  ]
  const outbox = new Outbox(LaneNumber.ordinary, new SegmentPool(), 1)
  const name = new TextEncoder().encode('topic')
  outbox.append(DataKind.topic, 0, 1, 0, name)
  for (let i = 0; i < FRAMES; i += 1) outbox.append(DataKind.message, 0, 1, 0, body)
  outbox.flush(sinkSocket(kept), true)
  return Buffer.concat(kept)
}

for (const size of [100, 1024]) {
  const body = new Uint8Array(size).fill(0x5a)
  describe(`${FRAMES} messages of ${size} B`, () => {
    const pool = new SegmentPool()
    const outbox = new Outbox(LaneNumber.ordinary, pool, 1)
    const socket = sinkSocket()
    bench('encode into the outbox, flush, acknowledge', () => {
      for (let i = 0; i < FRAMES; i += 1) outbox.append(DataKind.message, 0, 1, 0, body)
      outbox.flush(socket, true)
      outbox.acknowledge(outbox.endPosition, outbox.frames, true)
    })

    const bytes = stream(body)
    let seen = 0
    const receiver = {
      association: { failures: 0 },
      onFrame(_lane: unknown, { from, to }: { from: number; to: number }) {
        seen += to - from
      },
    }
    bench('read in place, frame by frame', () => {
      seen = 0
      const lane = new Lane<string>('ordinary', noOne, receiver, pool, 1)
      lane.adopt(socket, 1, '0000000000000001')
      lane.onData(bytes, 0, bytes.length)
      if (seen !== FRAMES * size) throw new Error(`${seen} bytes of ${FRAMES * size} were seen`)
    })
  })
}

/** Stream windows on long round trips, in virtual time. */
import { expect, it } from 'vitest'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { ReceiveWindow, Windows } from '../../../src/messaging/streams/windows.js'
import type { FakeSocket } from '../../transport/data/lane-world.js'
import { handle, pair } from './stream-support.js'

const { streamWindowBytes: WINDOW, streamWindowBytesMax, streamGrowthBytesMax } = MESSAGING_LIMITS
const MIB = 2 ** 20
const CHUNK = new Uint8Array(64 * 1024)

/** Streams `totalBytes` to a reader that waits `paceMs` after each chunk, at a round trip of 100 ms. */
async function upload(totalBytes: number, paceMs: (readBytes: number) => number) {
  const { world, a, b } = pair()
  const run = { readBytes: 0, aheadBytesMax: 0, unackedBytesMax: 0 }
  handle(b, 'warm', async () => {})
  handle(b, 'file', async (incoming) => {
    for await (const { length } of incoming) {
      run.readBytes += length
      const ms = paceMs(run.readBytes)
      if (ms > 0) await new Promise<void>((resolve) => world.clock.schedule(ms, resolve))
    }
  })
  await world.settle(a.to(b).stream('warm').sent)
  await world.pass(MESSAGING_LIMITS.streamPingMs)
  const lane = a.to(b).lane('large')
  const socket = lane.socket as FakeSocket
  for (const end of [socket, socket.peer]) Object.assign(end, { latencyMs: 50, capacityBytes: 64 * MIB })
  async function* source() {
    for (let given = 0; given < totalBytes; given += CHUNK.length) {
      run.aheadBytesMax = Math.max(run.aheadBytesMax, given - run.readBytes)
      run.unackedBytesMax = Math.max(run.unackedBytesMax, lane.outbox.unackedBytes)
      yield CHUNK
    }
  }
  const startMs = world.clock.nowMs()
  await world.settle(a.to(b).stream('file', source()).sent)
  return { ...run, tookMs: world.clock.nowMs() - startMs }
}

it('grows for a fast reader, beyond the initial window of the lane', async () => {
  const { readBytes, tookMs, aheadBytesMax, unackedBytesMax } = await upload(32 * MIB, () => 0)
  expect(readBytes).toBe(32 * MIB)
  expect(tookMs).toBeLessThan(1000)
  expect(unackedBytesMax).toBeGreaterThan(8 * MIB)
  expect(aheadBytesMax).toBeLessThanOrEqual(streamWindowBytesMax)
})

it('does not grow for a slow reader', async () => {
  const { aheadBytesMax } = await upload(2 * MIB, () => 120)
  expect(aheadBytesMax).toBeLessThanOrEqual(WINDOW)
})

it('resolves `sent` only when a reader that has slowed down has read everything', async () => {
  const { readBytes, aheadBytesMax } = await upload(6 * MIB, (read) => (read < 2 * MIB ? 0 : 50))
  expect([readBytes, aheadBytesMax > WINDOW]).toEqual([6 * MIB, true])
})

function measured(roundTripMs: number): Windows {
  const windows = new Windows()
  windows.wantsPing(0)
  windows.onPong(roundTripMs)
  return windows
}

it('never changes for a peer that does not answer pings, and pings it once', () => {
  const windows = new Windows()
  expect([windows.wantsPing(0), windows.wantsPing(60_000)]).toEqual([true, false])
  expect(windows.resize(new ReceiveWindow(), 8 * MIB, true, 60_000)).toBe(0)
})

it('does not grow on a short round trip, or while data waits for the reader', () => {
  expect(measured(0.5).resize(new ReceiveWindow(), MIB, true, 10)).toBe(0)
  expect(measured(100).resize(new ReceiveWindow(), MIB, false, 200)).toBe(0)
})

it('shares a budget among the streams of a peer, which ended and slow ones return', () => {
  const windows = measured(100)
  const all = Array.from({ length: 4 }, () => new ReceiveWindow())
  const grow = (window: ReceiveWindow, nowMs: number) => windows.resize(window, 8 * MIB, true, nowMs)
  const most = streamWindowBytesMax - WINDOW
  expect(all.map((window) => grow(window, 200))).toEqual([most, most, streamGrowthBytesMax - 2 * most, 0])
  expect(windows.resize(all[0]!, CHUNK.length, false, 1000)).toBe(-CHUNK.length)
  expect(grow(all[3]!, 1000)).toBe(CHUNK.length)
  windows.release(all[1]!)
  expect(grow(all[3]!, 1000)).toBe(most - CHUNK.length)
})

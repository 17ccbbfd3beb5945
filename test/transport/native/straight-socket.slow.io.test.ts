/** How the addon reports a read, and gathers writes. */
import { executionAsyncId } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { retire } from '../../../src/base/platform/shared-buffers.js'
import {
  CALL_AT,
  FRAMES_AT,
  POST_ACK_BYTES,
  POST_FROM,
  POST_TAKEN,
  STAGE_BODY_BYTES,
  type StagedSocket,
} from '../../../src/transport/data/stage.js'
import { NATIVE_LIMITS } from '../../../src/transport/limits.js'
import { loadAddon } from '../../../src/transport/native/load.js'
import { BODY_AT, DataKind, KIND_AT } from '../../../src/wire/data-frame.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { closeNodes, linkedPair } from '../contract/harness.js'
import { isSame, type LaneProbe, openLane, pattern } from '../contract/lane-probe.js'
import { Authority } from '../tls-certificates.js'
import { type Bench, makeBench } from './support.js'

const TLS = new Authority('split').issue({ hosts: ['127.0.0.1'] })
const SIZES = [30, 40, 50]
const CALLS = Buffer.concat(SIZES.map((size) => frameOf(pattern(size - BODY_AT, size))))
const ROUNDS = 20
const BYTE = Uint8Array.of(1)

function frameOf(body: string | Uint8Array, kind: number = DataKind.request): Buffer {
  const frame = Buffer.concat([Buffer.alloc(BODY_AT), Buffer.from(body)])
  frame.writeUInt32LE(frame.length - 4)
  frame[KIND_AT] = kind
  return frame
}

/** Writes a frame with this body, as the straight path does. */
function post({ socket }: LaneProbe, isGathered: boolean, text = ''): void {
  const staged = socket as StagedSocket
  staged.stage.words[POST_FROM] = CALL_AT - FRAMES_AT
  staged.stage.words[POST_ACK_BYTES] = 0
  staged.post(text, isGathered)
}

describe.skipIf(NATIVE_MISSING).each([undefined, TLS])('a native lane (TLS: %#)', (tls) => {
  let bench: Bench
  let here: LaneProbe
  let there: LaneProbe
  /** The size of each delivery at `there`. */
  let offered: number[]
  let sendsBefore: number
  const sendCount = () => loadAddon().lanes.sendCount()
  const sends = () => sendCount() - sendsBefore
  const sendGathered = () => (here.socket as StagedSocket).sendGathered()
  const received = (probe: LaneProbe, bytes: number) =>
    waitFor(() => probe.receivedBytes === bytes, { what: `${bytes} bytes` })

  /** Sends three calls in one write. `during` runs in each delivery, and may return how much it consumes. */
  function deliver(during: (count: number) => unknown): void {
    there.take = (size) => {
      const taken = during(offered.push(size))
      return typeof taken === 'number' ? taken : size
    }
    here.send(CALLS)
    sendsBefore = sendCount()
  }

  /** Returns the sends that each round has noted. A stall of the machine makes held bytes leave early in a round. */
  async function sendsInRounds(round: (note: () => void) => unknown): Promise<number[][]> {
    const counts = Array.from({ length: ROUNDS }, (): number[] => [])
    for (const noted of counts) {
      sendsBefore = sendCount()
      await round(() => void noted.push(sends()))
      for (const _ of [1, 2]) await nextTurn()
    }
    return counts
  }

  beforeEach(async () => {
    bench = makeBench(tls)
    const [a, b] = await linkedPair(bench.harness, bench.open)
    ;[here, there] = await openLane(bench.harness, a, b)
    for (const probe of [here, there]) probe.attach()
    await nextTurn()
    offered = []
    sendsBefore = sendCount()
  })
  afterEach(async () => {
    for (const probe of [here, there]) probe.destroy()
    await closeNodes(bench.harness, bench.open)
    await bench.dispose()
  })

  describe('whose callback gives up the buffer', () => {
    function inEachRead(task: (bytes: Uint8Array) => void): void {
      const { onData } = there
      there.onData = (bytes, from, to) => {
        task(bytes)
        return onData.call(there, bytes, from, to)
      }
    }

    it('takes the unconsumed bytes from the new one', async () => {
      inEachRead((bytes) => {
        retire(bytes.buffer)
        queueMicrotask(() => bytes.fill(0))
      })
      deliver((count) => (count === 1 ? 10 : undefined))
      await received(there, 10)
      here.send(BYTE)
      await received(there, CALLS.length + 1)
      expect(isSame(there.received, Buffer.concat([CALLS, BYTE]))).toBe(true)
    })

    it.each([
      [2, []],
      [1, ['error']],
    ])('without a new one, after consuming %i of 2 bytes, ends with %j', async (taken, ends) => {
      const { lanes } = loadAddon()
      there.take = () => taken
      inEachRead(({ buffer }) => {
        onTestFinished(() => lanes.setBuffer(buffer as ArrayBuffer))
        const detached = new ArrayBuffer(NATIVE_LIMITS.laneReceiveBytes)
        lanes.setBuffer(detached)
        structuredClone(detached, { transfer: [detached] })
      })
      here.send(Uint8Array.of(1, 2))
      await received(there, taken)
      expect(there.ends).toEqual(ends)
    })
  })

  describe('that reports a read', () => {
    async function reportOf(...frames: Uint8Array[]) {
      const bytes = Buffer.concat(frames)
      const reported = new Promise<{ text: string | undefined; asyncId: number }>((resolve) => {
        const onRead = (_: Uint8Array, to: number, text: string | undefined) => {
          if (to < bytes.length) return 0
          resolve({ text, asyncId: executionAsyncId() })
          return to
        }
        Object.assign(there, { onRead })
      })
      here.send(bytes)
      return reported
    }

    it('passes the text of a lone call that may be JSON and fits in the stage', async () => {
      const longest = 'x'.repeat(STAGE_BODY_BYTES)
      expect((await reportOf(frameOf(longest))).text).toBe(longest)
      for (const body of [`${longest}x`, '', '\x01x', 'xü'])
        expect((await reportOf(frameOf(body))).text).toBeUndefined()
      expect((await reportOf(frameOf('x'), frameOf('x', DataKind.message))).text).toBeUndefined()
    })

    it('spends an async id unless a response comes first', async () => {
      expect((await reportOf(frameOf('x'))).asyncId).toBeGreaterThan(0)
      expect((await reportOf(frameOf('x', DataKind.response))).asyncId).toBe(0)
    })
  })

  describe('that gathers', () => {
    it('holds such writes until it is told, and counts them as one', async () => {
      const counts = await sendsInRounds((note) => {
        for (const _ of [1, 2, 3]) post(here, true)
        note()
        there.send(BYTE)
        note()
        sendGathered()
        note()
        // No burst has begun.
        post(here, false)
        note()
      })
      expect(counts).toContainEqual([0, 1, 2, 3])
      await received(there, ROUNDS * 4 * BODY_AT)
    })

    it('sends them together with its next other write', async () => {
      const counts = await sendsInRounds((note) => {
        post(here, true)
        here.send(BYTE)
        note()
        here.send(BYTE)
        note()
      })
      expect(counts).toContainEqual([1, 2])
      await received(there, ROUNDS * (BODY_AT + 2))
    })

    it('sends what the microtasks of a read have gathered, before the next lane is read', async () => {
      const counts = await sendsInRounds(async (note) => {
        const bytes = here.receivedBytes + there.receivedBytes + 2 + 2 * BODY_AT
        let deliveries = 0
        for (const probe of [here, there]) {
          probe.afterData = () => {
            if (++deliveries <= 2) note()
            if (deliveries === 1) queueMicrotask(() => [post(probe, true), post(probe, true), note()])
          }
          probe.send(BYTE)
        }
        sendsBefore = sendCount()
        await waitFor(() => here.receivedBytes + there.receivedBytes === bytes, { what: 'both reads' })
      })
      expect(counts).toContainEqual([0, 0, 1])
    })

    it('stops before the event loop sleeps', async () => {
      post(here, true)
      await received(there, BODY_AT)
      sendsBefore = sendCount()
      post(here, false)
      expect(sends()).toBe(1)
    })

    it.each(['it is told', 'its phase ends'])('starts anew after %s', async (how) => {
      // The end of a read would end the gathering too.
      there.socket.setReading(false)
      const counts = await sendsInRounds(async (note) => {
        for (const _ of [1, 2]) {
          post(here, true)
          if (how === 'it is told') sendGathered()
          else for (const _ of [1, 2]) await nextTurn()
          note()
        }
      })
      expect(counts).toContainEqual([1, 2])
      there.socket.setReading(true)
      await received(there, ROUNDS * 2 * BODY_AT)
    })

    it('leaves the bytes of a burst to the end of the phase', async () => {
      for (let count = 0; count < 10; count += 1) {
        post(here, true)
        sendGathered()
      }
      expect(sends()).toBeLessThan(10)
      await received(there, 10 * BODY_AT)
    })

    it('sends them before a larger write', async () => {
      const counts = await sendsInRounds((note) => {
        post(here, true, 'first')
        post(here, true, 'x'.repeat(9000))
        note()
      })
      expect(counts).toContainEqual([2])
      await received(there, ROUNDS * (2 * BODY_AT + 9005))
      expect(Buffer.from(there.received).indexOf('first')).toBe(BODY_AT)
    })

    it('sends a batch at once', () => {
      post(here, true)
      here.socket.write(BYTE, 0, 1, true)
      expect(sends()).toBeGreaterThan(0)
    })

    it.each(['shutdown', 'destroy'] as const)('sends them before a %s', async (how) => {
      post(here, true)
      here.socket[how]()
      sendGathered()
      await waitFor(() => there.ends.length === 1, { what: 'the end' })
      expect([there.receivedBytes, there.ends]).toEqual([BODY_AT, ['ended']])
    })

    it('takes no more once the socket is full, and loses nothing', async () => {
      const sent: Uint8Array[] = []
      while (here.unsentBytes === 0 && sent.length < 10_000) {
        const bytes = pattern(8000, sent.length)
        post(here, true)
        const isTaken = (here.socket as StagedSocket).stage.words[POST_TAKEN] !== 0
        if (isTaken) sent.push((here.socket as StagedSocket).stage.bytes.slice(CALL_AT, CALL_AT + BODY_AT))
        here.send(bytes)
        sent.push(bytes)
      }
      expect(here.unsentBytes).toBeGreaterThan(0)
      const all = Buffer.concat(sent)
      await received(there, all.length)
      expect(isSame(there.received, all)).toBe(true)
    })
  })
})

/** How the addon splits a read of a few calls, and gathers writes. */
import { AsyncLocalStorage, executionAsyncId } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { retire } from '../../../src/platform/shared-buffers.js'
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
  function split(during: (count: number) => unknown = () => {}): void {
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

  describe('that splits a read', () => {
    it('delivers each call in its own callback, within one turn of the event loop', async () => {
      const order: string[] = []
      split((count) => {
        order.push(`call ${count}`)
        queueMicrotask(() => order.push('microtask'))
        if (count === 1) setImmediate(() => order.push('turn'))
      })
      await waitFor(() => order.length === 7, { what: 'the calls' })
      expect(order.join()).toBe('call 1,microtask,call 2,microtask,call 3,microtask,turn')
      expect(isSame(there.received, CALLS)).toBe(true)
    })

    it('gives each callback an empty async context', async () => {
      const tenant = new AsyncLocalStorage<number>()
      onTestFinished(() => tenant.disable())
      const stores: unknown[] = []
      split((count) => {
        stores.push(tenant.getStore())
        tenant.enterWith(count)
      })
      await received(there, CALLS.length)
      expect(stores).toEqual([undefined, undefined, undefined])
    })

    it('does so for responses too', async () => {
      const tenant = new AsyncLocalStorage<number>()
      onTestFinished(() => tenant.disable())
      const stores: unknown[] = []
      there.afterData = () => tenant.enterWith(stores.push(tenant.getStore()))
      const response = frameOf('x', DataKind.response)
      here.send(Buffer.concat([response, response]))
      await received(there, 2 * response.length)
      expect(stores).toEqual([undefined, undefined])
    })

    it('sends what the callbacks write together, when the last one has ended', async () => {
      const counts = await sendsInRounds(async (note) => {
        const bytes = here.receivedBytes
        split((count) => {
          // Three writes that count separately would be held too, as a burst.
          if (count % 3 !== 0) there.send(BYTE)
          sendGathered()
          note()
        })
        await received(here, bytes + 2)
        note()
      })
      expect(counts).toContainEqual([0, 0, 0, 1])
    })

    it('sends that with the first write of the last callback', async () => {
      const counts = await sendsInRounds(async (note) => {
        const bytes = here.receivedBytes
        split((count) => {
          there.send(BYTE)
          if (count % 3 === 0) there.send(BYTE)
          note()
        })
        await received(here, bytes + 4)
        note()
      })
      expect(counts).toContainEqual([0, 0, 1, 2])
    })

    it.each([
      ['a gathered request', () => post(there, true), BODY_AT],
      ['a write to another lane', () => here.send(BYTE), 1],
    ])('does not send that with %s in the last callback', async (_, write, size) => {
      const total = () => here.receivedBytes + there.receivedBytes
      const counts = await sendsInRounds(async (note) => {
        const bytes = total() + CALLS.length + 1 + size
        let calls = 0
        split(() => {
          calls += 1
          if (calls === 1) there.send(BYTE)
          if (calls !== 3) return
          write()
          note()
        })
        await waitFor(() => total() === bytes, { what: 'the writes' })
      })
      expect(counts).toContainEqual([0])
    })

    it('leaves the bytes of a burst held in the last callback', async () => {
      const counts = await sendsInRounds(async (note) => {
        const bytes = here.receivedBytes
        for (const _ of [1, 2, 3]) there.send(BYTE)
        // Ends the phase, so that no held byte is old enough to be sent for its age.
        for (const _ of [1, 2]) await nextTurn()
        split((count) => {
          if (count % 3 !== 0) return
          sendsBefore = sendCount()
          there.send(BYTE)
          note()
        })
        await received(here, bytes + 4)
      })
      expect(counts).toContainEqual([0])
    })

    it('gathers as usual after a last callback that wrote nothing', async () => {
      const counts = await sendsInRounds(async (note) => {
        const bytes = there.receivedBytes
        split()
        await received(there, bytes + CALLS.length)
        post(there, true)
        there.send(BYTE)
        note()
      })
      expect(counts).toContainEqual([0])
    })

    it('sends that before the next lane is read', async () => {
      const counts = await sendsInRounds(async (note) => {
        const bytes = here.receivedBytes + there.receivedBytes + 2 * CALLS.length + 3
        let deliveries = 0
        for (const probe of [here, there]) {
          probe.afterData = () => {
            if (++deliveries <= 4) note()
            if (deliveries <= 3) probe.send(BYTE)
          }
          probe.send(CALLS)
        }
        sendsBefore = sendCount()
        await waitFor(() => here.receivedBytes + there.receivedBytes === bytes, { what: 'both reads' })
      })
      expect(counts).toContainEqual([0, 0, 0, 1])
    })

    it.each([1, 2])('stops if callback %i destroys it, and sends what they wrote', async (last) => {
      split((count) => {
        there.send(BYTE)
        if (count === last) there.destroy()
      })
      await waitFor(() => here.ends.length === 1, { what: 'the end' })
      expect([offered, there.lateCalls, here.receivedBytes]).toEqual([SIZES.slice(0, last), 0, last])
    })

    it('stops if a callback pauses it, and continues before it reports the end', async () => {
      split((count) => count === 1 && there.socket.setReading(false))
      here.socket.shutdown()
      await received(there, 30)
      await nextTurn()
      expect([offered, there.ends]).toEqual([[30], []])
      there.socket.setReading(true)
      await waitFor(() => there.ends.length === 1, { what: 'the end' })
      expect([offered, there.ends]).toEqual([SIZES, ['ended']])
    })

    it('delivers all calls before it reports the end', async () => {
      split()
      here.socket.shutdown()
      await waitFor(() => there.ends.length === 1, { what: 'the end' })
      expect([offered, there.ends, there.lateCalls]).toEqual([SIZES, ['ended'], 0])
    })

    it.each([0, 10])('offers the rest at once if a callback consumes only %i bytes', async (taken) => {
      split((count) => (count === 1 ? taken : undefined))
      await received(there, CALLS.length)
      expect(offered).toEqual([30, CALLS.length - taken])
      expect(isSame(there.received, CALLS)).toBe(true)
    })

    it('keeps the other calls if a callback overwrites the buffer', async () => {
      const { onData } = there
      there.onData = (bytes, from, to) => {
        const taken = onData.call(there, bytes, from, to)
        bytes.fill(0, 0, CALLS.length)
        return taken
      }
      split()
      await received(there, CALLS.length)
      expect(isSame(there.received, CALLS)).toBe(true)
    })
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
      split((count) => (count === 1 ? 10 : undefined))
      await received(there, CALLS.length)
      expect(isSame(there.received, CALLS)).toBe(true)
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
    it('holds its small writes until it is told, and only until then', async () => {
      const counts = await sendsInRounds((note) => {
        post(here, true)
        for (const _ of [1, 2, 3]) here.send(BYTE)
        note()
        there.send(BYTE)
        note()
        sendGathered()
        note()
        // The four writes have counted as one, so no burst has begun.
        post(here, false)
        note()
      })
      expect(counts).toContainEqual([0, 1, 2, 3])
      await received(there, ROUNDS * (2 * BODY_AT + 3))
    })

    it('stops before the event loop sleeps', async () => {
      post(here, true)
      await received(there, BODY_AT)
      sendsBefore = sendCount()
      post(here, false)
      expect(sends()).toBe(1)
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

import { beforeEach, describe, expect, it } from 'vitest'
import type { Address } from '../../src/base/address.js'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import type { MemoryStream } from '../../src/transport/memory/memory-stream.js'

const LATENCY_MS = 10
const LATENCY = { minMs: LATENCY_MS, maxMs: LATENCY_MS }
const A: Address = { host: '10.0.0.1', port: 1 }
const B: Address = { host: '10.0.0.2', port: 1 }
const C: Address = { host: '10.0.0.3', port: 1 }

interface Heard {
  readonly atMs: number
  readonly what: string
}

/** A stream and each end's events. Data is recorded as its first byte. */
interface Wire {
  readonly dialler: MemoryStream
  readonly atDialler: Heard[]
  readonly atAcceptor: Heard[]
  readonly acceptor: () => MemoryStream | undefined
}

describe('link faults', () => {
  let clock: VirtualClock
  let network: MemoryNetwork
  let accepted: { stream: MemoryStream; heard: Heard[] }[]

  const listenerOf = (heard: Heard[]) => {
    const hear = (what: string) => heard.push({ atMs: clock.nowMs(), what })
    return {
      onOpened: () => hear('opened'),
      onRefused: () => hear('refused'),
      onData: (bytes: Uint8Array) => hear(String(bytes[0])),
      onEnded: () => hear('ended'),
      onClosed: (how: string) => hear(how),
      onWritten: () => {},
    }
  }

  const setUp = (seed = 1) => {
    clock = new VirtualClock()
    network = new MemoryNetwork({ clock, seed, latency: LATENCY })
    accepted = []
    for (const address of [A, B, C]) {
      network.addHost(address, (stream) => {
        const heard: Heard[] = []
        stream.handler = listenerOf(heard)
        accepted.push({ stream, heard })
      })
    }
  }
  beforeEach(() => setUp())

  /** Starts a connect, which a fault may block. */
  const connect = (to: Address = B): Wire => {
    const atDialler: Heard[] = []
    const host = network.addHost({ host: A.host, port: 0 })
    const index = accepted.length
    const dialler = network.connect(host, to, listenerOf(atDialler))
    clock.runFor(3 * LATENCY_MS)
    const end = accepted[index]
    return { dialler, atDialler, atAcceptor: end?.heard ?? [], acceptor: () => accepted[index]?.stream }
  }

  /** Sends 0, 1, 2, ... every so many milliseconds, and waits until all should be there. */
  const sendEvery = (wire: Wire, everyMs: number, count: number) => {
    for (let value = 0; value < count; value += 1) {
      wire.dialler.write(Uint8Array.of(value))
      clock.runFor(everyMs)
    }
  }
  const whats = (heard: readonly Heard[]) => heard.map(({ what }) => what)
  const numbers = (count: number) => Array.from({ length: count }, (_, value) => String(value))

  describe('loss', () => {
    it('is a silence that ends with a resend after 200, 400, 800 ms, then a burst in order', () => {
      const wire = connect()
      const startMs = clock.nowMs()
      network.loss('any', 'any', 1)
      sendEvery(wire, 100, 7)
      expect(wire.atAcceptor).toEqual([])
      network.loss('any', 'any', 0)
      clock.runFor(2000)
      expect(whats(wire.atAcceptor)).toEqual(numbers(7))
      const atMs = startMs + LATENCY_MS + 200 + 400 + 800
      expect(new Set(wire.atAcceptor.map((heard) => heard.atMs))).toEqual(new Set([atMs]))
    })

    it('occurs at the configured rate, and all data eventually arrives', () => {
      const wire = connect()
      network.loss('any', 'any', 0.2)
      const sentMs = clock.nowMs()
      sendEvery(wire, 20_000, 250)
      const late = wire.atAcceptor.filter(({ atMs }, index) => atMs > sentMs + 20_000 * index + LATENCY_MS)
      expect(whats(wire.atAcceptor)).toEqual(numbers(250))
      expect(late.length).toBeGreaterThan(35)
      expect(late.length).toBeLessThan(65)
    })

    it('in one direction does not affect the other', () => {
      const wire = connect()
      network.loss('any', B, 1, { oneWay: true })
      wire.dialler.write(Uint8Array.of(1))
      wire.acceptor()!.write(Uint8Array.of(2))
      clock.runFor(1000)
      expect(wire.atAcceptor).toEqual([])
      expect(whats(wire.atDialler)).toEqual(['opened', '2'])
    })

    it('of a connect is silence: neither opened nor refused', () => {
      network.loss('any', B, 1)
      const wire = connect()
      clock.runFor(10_000)
      expect(wire.atDialler).toEqual([])
    })
  })

  describe('delay', () => {
    it('within a range is jitter: streams overtake each other, bytes of one stream never do', () => {
      network.setLatency('any', B, { minMs: 1, maxMs: 50 })
      const wires = [connect(), connect()]
      clock.runFor(100)
      const order: string[] = []
      for (const [name, { stream }] of accepted.entries()) {
        stream.handler = { ...listenerOf([]), onData: (bytes) => order.push(`${name}:${bytes[0]}`) }
      }
      for (let value = 0; value < 20; value += 1) {
        for (const wire of wires) wire.dialler.write(Uint8Array.of(value))
        clock.runFor(5)
      }
      clock.runFor(100)
      for (const name of [0, 1]) {
        const own = order.filter((entry) => entry.startsWith(`${name}:`))
        expect(own).toEqual(numbers(20).map((value) => `${name}:${value}`))
      }
      const sent = numbers(20).flatMap((value) => [`0:${value}`, `1:${value}`])
      expect(order).not.toEqual(sent)
    })

    it('of some segments lets other streams overtake', () => {
      const [slow, quick] = [connect(), connect()]
      network.reorder('any', B, 1, 1000, { oneWay: true })
      slow.dialler.write(Uint8Array.of(1))
      slow.dialler.end()
      network.reorder('any', B, 0, 0)
      quick.dialler.write(Uint8Array.of(2))
      clock.runFor(LATENCY_MS)
      expect([whats(slow.atAcceptor), whats(quick.atAcceptor)]).toEqual([[], ['2']])
      clock.runFor(1000)
      expect(whats(slow.atAcceptor)).toEqual(['1', 'ended'])
    })
  })

  it('a clogged link accepts connects but holds data, then releases it', () => {
    const wire = connect()
    network.clog('any', B, 5000)
    sendEvery(wire, 100, 5)
    expect(whats(connect().atDialler)).toEqual(['opened'])
    expect(wire.atAcceptor).toEqual([])
    clock.runFor(5000)
    expect(whats(wire.atAcceptor)).toEqual(numbers(5))
    expect(new Set(wire.atAcceptor.map(({ atMs }) => atMs)).size).toBe(1)
  })

  describe('a bandwidth limit', () => {
    const KIB = 1024

    it('is shared by the streams of a link, per direction', () => {
      const [first, second] = [connect(), connect()]
      network.limit('any', B, 100 * KIB)
      const startMs = clock.nowMs()
      first.dialler.write(new Uint8Array(100 * KIB).fill(1))
      second.dialler.write(new Uint8Array(100 * KIB).fill(2))
      first.acceptor()!.write(Uint8Array.of(3))
      clock.runFor(5000)
      expect(first.atAcceptor).toEqual([{ atMs: startMs + 1000 + LATENCY_MS, what: '1' }])
      expect(second.atAcceptor).toEqual([{ atMs: startMs + 2000 + LATENCY_MS, what: '2' }])
      expect(first.atDialler.at(-1)!.atMs - startMs).toBeLessThan(LATENCY_MS + 1)
    })

    it('causes backpressure once the kernel buffer is full', () => {
      const wire = connect()
      network.limit('any', B, 100 * KIB)
      const chunk = new Uint8Array(64 * KIB)
      let taken = 0
      while (wire.dialler.writeSome(chunk) === chunk.length) taken += chunk.length
      expect(taken).toBe(1024 * KIB)
      clock.runFor(1000)
      expect(wire.dialler.writeSome(chunk)).toBe(chunk.length)
    })
  })

  it('a flapping link alternates between down and up until it is healed', () => {
    const wire = connect()
    const startMs = clock.nowMs()
    network.flap('any', B, { downMs: 1000, upMs: 500 })
    sendEvery(wire, 100, 30)
    expect(whats(wire.atAcceptor)).toEqual(numbers(30))
    const waves = wire.atAcceptor.map(({ atMs }) => Math.floor((atMs - startMs) / 500))
    // Up from 1000 to 1500 ms and from 2500 to 3000: a burst, then as it is sent.
    expect(new Set(waves)).toEqual(new Set([2, 5]))
    network.heal('any', B)
    clock.runFor(10_000)
    expect(clock.nextEventMs()).toBeUndefined()
  })

  it('a reset ends only the matching streams, at both ends, after the data in flight', () => {
    const [broken, other] = [connect(B), connect(C)]
    broken.dialler.write(Uint8Array.of(1))
    network.reset('any', B)
    clock.runFor(LATENCY_MS)
    expect(whats(broken.atAcceptor)).toEqual(['1', 'reset'])
    expect(whats(broken.atDialler)).toEqual(['opened', 'reset'])
    expect(whats(other.atDialler)).toEqual(['opened'])
    expect(whats(connect(B).atDialler)).toEqual(['opened'])
  })

  it('a duplicated connect repeats its first data, and its answer is discarded', () => {
    network.duplicate('any', B, 1)
    const atDialler: Heard[] = []
    const host = network.addHost({ host: A.host, port: 0 })
    const stream = network.connect(host, B, {
      ...listenerOf(atDialler),
      onOpened: () => stream.write(Uint8Array.of(7)),
    })
    clock.runFor(4 * LATENCY_MS)
    stream.write(Uint8Array.of(8))
    for (const { stream: end } of accepted) end.write(Uint8Array.of(9))
    clock.runFor(4 * LATENCY_MS)
    expect(accepted.map(({ heard }) => whats(heard)).sort()).toEqual([
      ['7', '8'],
      ['7', 'reset'],
    ])
    expect(whats(atDialler)).toEqual(['9'])
  })

  describe('fault patterns', () => {
    it('apply the most specific match', () => {
      const [toB, toC] = [connect(B), connect(C)]
      network.loss('any', 'any', 1)
      network.loss('any', C, 0)
      for (const wire of [toB, toC]) wire.dialler.write(Uint8Array.of(1))
      clock.runFor(100)
      expect([toB, toC].map((wire) => whats(wire.atAcceptor))).toEqual([[], ['1']])
    })

    it('are healed by the same pattern, or by any', () => {
      const wires = [connect(B), connect(C)]
      const heard = () => {
        for (const wire of wires) wire.dialler.write(Uint8Array.of(1))
        clock.runFor(100)
        return wires.map((wire) => wire.atAcceptor.splice(0).length > 0)
      }
      network.cut(B, 'any')
      network.cut(wires[1]!.dialler.host.address, C)
      expect(heard()).toEqual([false, false])
      network.heal(B, wires[0]!.dialler.host.address)
      expect(heard()).toEqual([false, false])
      network.heal('any', C)
      expect(heard()).toEqual([false, true])
      network.heal(B, 'any')
      expect(heard()).toEqual([true, true])
    })
  })

  it('a seed determines the run under all faults', () => {
    const run = (seed: number) => {
      setUp(seed)
      network.loss('any', 'any', 0.2)
      network.reorder('any', 'any', 0.3, 200)
      network.duplicate('any', 'any', 0.5)
      network.setLatency('any', 'any', { minMs: 1, maxMs: 30 })
      const wires = [connect(B), connect(C), connect(B)]
      for (const wire of wires) if (wire.atDialler.length > 0) sendEvery(wire, 30, 50)
      clock.runFor(10_000)
      return JSON.stringify([accepted.map(({ heard }) => heard), wires.map(({ atDialler }) => atDialler)])
    }
    expect(run(3)).toBe(run(3))
    expect(run(3)).not.toBe(run(4))
  })
})

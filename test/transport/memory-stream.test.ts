/** How simulated streams and processes end, and how they recover from faults. */

import { beforeEach, describe, expect, it } from 'vitest'
import type { Address } from '../../src/base/address.js'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { type DialHandler, MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import type { MemoryStream } from '../../src/transport/memory/memory-stream.js'

const A: Address = { host: '10.0.0.1', port: 1 }
const B: Address = { host: '10.0.0.2', port: 1 }
const BYTE = Uint8Array.of(1)

let clock: VirtualClock
let network: MemoryNetwork
let near: MemoryStream
let far: MemoryStream
let heard: string[]

function listenerOf(name: string): DialHandler {
  const hear = (what: string | number) => void heard.push(`${name} ${what}`)
  return {
    onOpened() {},
    onRefused: () => hear('refused'),
    onData: ({ length }) => hear(length),
    onEnded: () => hear('ended'),
    onClosed: hear,
    onWritten: (bytes) => hear(`wrote ${bytes}`),
    onRoom: () => hear('room'),
  }
}

function heardIn(ms: number): string[] {
  clock.runFor(ms)
  return heard.splice(0)
}

beforeEach(() => {
  clock = new VirtualClock()
  heard = []
  network = new MemoryNetwork({ clock, latency: { minMs: 10, maxMs: 10 } })
  network.addHost(B, (stream) => {
    far = stream
    far.handler = listenerOf('far')
  })
  near = network.connect(network.addHost(A), B, listenerOf('near'))
  clock.runFor(100)
})

describe('a simulated stream', () => {
  it('sends FIN after queued data, ignores later writes, and is released by both hosts', () => {
    near.write(new Uint8Array(2 ** 20))
    near.write(BYTE)
    near.end()
    near.write(BYTE)
    expect(heardIn(100)).toEqual(['near wrote 1', 'far 1048576', 'far 1', 'far ended'])
    expect(near.writeSome(BYTE)).toBe(0)
    far.end()
    expect(heardIn(100)).toEqual(['far closed', 'near ended', 'near closed'])
    expect([near.host.openStreams, far.host.openStreams]).toEqual([[], []])
  })

  it('announces room once', () => {
    near.writeSome(new Uint8Array(2 ** 20 + 1))
    expect(heardIn(100)).toContain('near room')
    near.writeSome(BYTE)
    expect(heardIn(100)).toEqual(['far 1'])
  })

  it('caps the retransmission timeout at two minutes, and resets it after delivery', () => {
    for (const [lostMs, waitMs] of [
      [205_000, 120_000],
      [20, 200],
    ] as const) {
      network.loss(A, B, 1)
      near.write(BYTE)
      expect(heardIn(lostMs)).toEqual([])
      network.healAll()
      expect(heardIn(waitMs)).toEqual(['far 1'])
    }
  })

  it.each([
    ['clogging', () => network.clog(A, B, 1000)],
    ['a limit', () => network.limit(A, B, 1)],
    ['straggling', () => network.reorder(A, B, 1, 1000)],
    ['flapping', () => network.flap(A, B, { downMs: 10, upMs: 1 })],
    ['doubling', () => network.duplicate(A, B, 1)],
  ])('is healed of %s, from either end', (_, spoil) => {
    spoil()
    network.heal(B, A)
    clock.runFor(15)
    near.write(BYTE)
    expect(heardIn(10)).toEqual(['far 1'])
    network.connect(near.host, B, listenerOf('second'))
    clock.runFor(100)
    expect(far.host.openStreams).toHaveLength(2)
  })

  it('is released once per partition', () => {
    network.cut(A, B)
    near.write(BYTE)
    clock.runFor(100)
    network.healAll()
    expect(heardIn(100)).toEqual(['far 1'])
    network.healAll()
    expect(clock.nextEventMs()).toBeUndefined()
  })

  it('that is refused is forgotten', () => {
    network.connect(far.host, A, listenerOf('second'))
    expect([heardIn(100), far.host.openStreams.length]).toEqual([['second refused'], 1])
  })
})

describe('a simulated process', () => {
  it('has its full backlog in each pause, and receives buffered data once', () => {
    for (let round = 0; round < 2; round += 1) {
      network.pause(B)
      near.write(BYTE)
      expect(Array.from({ length: 4100 }, () => far.host.takeBacklogSlot()).indexOf(false)).toBe(4096)
      expect([heardIn(100), network.isPaused(B)]).toEqual([[], true])
      network.resume(B)
      expect(heardIn(0)).toEqual(['far 1'])
    }
  })

  it('that is killed with bytes unread resets, runs nothing more, and leaves its address to the next', () => {
    network.pause(B)
    near.write(BYTE)
    clock.runFor(100)
    network.crash(B)
    far.host.pause()
    far.host.defer(() => heard.push('ran'))
    expect([heardIn(100), far.host.isPaused]).toEqual([['near reset'], false])
    network.addHost(B)
    network.removeHost(far.host)
    expect(() => network.addHost(B)).toThrow(/in use/)
  })

  it('draws a port that is free', () => {
    network.addHost({ ...A, port: 49_152 })
    expect(network.addHost({ ...A, port: 0 }).address.port).toBe(49_153)
  })
})

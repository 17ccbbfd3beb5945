/** NetSocket's events and writes, over a fake socket. */

import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { NetSocket } from '../../src/transport/net/net-socket.js'
import { turn } from './data/lane-world.js'

function accepted(allowHalfOpen = true) {
  const written: number[] = []
  const reported: (string | number)[] = []
  const stream = new Duplex({
    allowHalfOpen,
    read() {},
    write(chunk: Uint8Array, _, done) {
      written.push(chunk.length)
      done()
    },
  })
  const raw = Object.assign(stream, { setNoDelay: vi.fn(), resetAndDestroy: vi.fn(() => stream.destroy()) })
  const report = (what: string | number) => void reported.push(what)
  const socket = NetSocket.accepted(raw as unknown as Socket, {
    onOpened() {},
    onFailed: report,
    onRejected: report,
    onData: () => report('data'),
    onEnded: () => report('ended'),
    onClosed: report,
    onWritten: report,
  })
  onTestFinished(() => socket.destroy())
  return { socket, raw, written, reported }
}

describe('a socket of the engine', () => {
  it('coalesces small writes per task, and reports every byte once', async () => {
    const { socket, raw, written, reported } = accepted()
    for (const lengths of [
      [1, 2],
      [2 ** 18, 1],
      [3, 4],
    ]) {
      for (const length of lengths) socket.write(new Uint8Array(length))
      await turn()
    }
    socket.write(new Uint8Array(5))
    socket.end()
    await turn()
    expect(written).toEqual([3, 2 ** 18, 1, 7, 5])
    expect([reported, raw.writableEnded]).toEqual([written, true])
    expect(raw.setNoDelay).toHaveBeenCalledWith(true)
  })

  it.each([
    ['destroy', 0],
    ['reset', 1],
  ] as const)('writes and reports nothing after %s', async (end, resets) => {
    const { socket, raw, written, reported } = accepted()
    socket.write(new Uint8Array(1))
    socket[end]()
    await turn()
    expect([written, reported, raw.destroyed]).toEqual([[], [], true])
    expect(raw.resetAndDestroy).toHaveBeenCalledTimes(resets)
  })

  it.each([
    [undefined, 'closed'],
    ['EPIPE', 'reset'],
    ['EIO', 'error'],
  ])('that ends with %s is %s, and becomes no lane', async (code, how) => {
    const { socket, raw, reported } = accepted()
    raw.destroy(code === undefined ? undefined : Object.assign(new Error(code), { code }))
    await turn()
    expect([reported, socket.handOver(new Uint8Array(0))]).toEqual([[how], undefined])
  })

  it('that is not secured yet neither reads nor writes, and ends by closing', async () => {
    const { socket, raw, written, reported } = accepted(false)
    raw.push(new Uint8Array(1))
    socket.write(new Uint8Array(1))
    await turn()
    socket.end()
    await turn()
    expect([written, reported]).toEqual([[], ['closed']])
  })
})

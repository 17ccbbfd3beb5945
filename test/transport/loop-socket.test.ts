/** The socket whose other end is this node. */

import { beforeEach, describe, expect, it } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { LoopSocket } from '../../src/transport/loop-socket.js'

let clock: VirtualClock
beforeEach(() => {
  clock = new VirtualClock()
})

describe('a lane to this node itself', () => {
  function loop() {
    const callbacks: (number | string)[] = []
    const socket = new LoopSocket((run) => clock.schedule(0, run))
    socket.attach({
      onData: (_, from, to) => {
        callbacks.push(to - from)
        return to - from
      },
      onWritable: () => callbacks.push('room'),
      onEnd: (how) => callbacks.push(how),
    })
    return { socket, callbacks, write: (bytes: number) => socket.write(new Uint8Array(bytes), 0, bytes) }
  }

  it('frees its buffer on delivery, and calls onWritable only after a refused write', () => {
    const { socket, callbacks, write } = loop()
    expect([2 ** 20 - 1, 1, 1].map(write)).toEqual([2 ** 20 - 1, 1, 0])
    clock.runFor(1)
    write(2)
    write(3)
    socket.shutdown()
    clock.runFor(1)
    socket.shutdown()
    socket.destroy()
    clock.runFor(1)
    expect(callbacks).toEqual([2 ** 20, 'room', 5, 'ended'])
  })

  it('keeps what is written while reading is off', () => {
    const { socket, callbacks, write } = loop()
    socket.setReading(false)
    clock.runFor(1)
    write(1)
    clock.runFor(1)
    expect(callbacks).toEqual([])
    socket.setReading(true)
    clock.runFor(1)
    expect(callbacks).toEqual([1])
  })
})

/** A malformed frame inside a burst that is larger than the addon's receive buffer. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createTransport } from '../../../src/node/create-transport.js'
import { Lane } from '../../../src/transport/data/lane.js'
import { BODY_AT, LANE_AT, LENGTH_AT, SEQUENCE_AT, TOPIC_AT } from '../../../src/wire/data-frame.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { Authority } from '../tls-certificates.js'

const PATIENT = { timeoutMs: 120_000 }
/** With their headers, 512 of these fill the receive buffer. */
const BURST = Array.from({ length: 700 }, (_, number) => `<message ${number}>`.padEnd(512 - BODY_AT, '.'))
const POSITIONS = [2, 512, BURST.length - 1]

type Damage = (frame: Buffer) => unknown
const DAMAGE: [what: string, reason: string, damage: Damage][] = [
  ['a length within its header', 'frameTooShort', (frame) => frame.writeUInt32LE(15, LENGTH_AT)],
  ['a huge length', 'frameTooLarge', (frame) => frame.writeUInt32LE(2 ** 31 - 1, LENGTH_AT)],
  ['a negative length', 'frameTooLarge', (frame) => frame.writeInt32LE(-4, LENGTH_AT)],
  ['an unknown topic', 'badTopic', (frame) => frame.writeUInt32LE(999, TOPIC_AT)],
  ['another lane', 'unexpectedFrame', (frame) => frame.writeUInt8(99, LANE_AT)],
  ['a wrong sequence number', 'sequenceGap', (frame) => frame.writeUInt32LE(2 ** 30, SEQUENCE_AT)],
]

/** Damages the frame of `next.message` once, on its way to the socket. The sender's outbox stays intact. */
function damageWrites(damage: Damage) {
  const next: { message: string | undefined } = { message: undefined }
  const { adopt } = Lane.prototype
  const spy = vi.spyOn(Lane.prototype, 'adopt')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: Lane<unknown>, socket, ...rest) {
    const write = socket.write.bind(socket)
    socket.write = (bytes, from, to) => {
      const copy = Buffer.from(bytes.subarray(from, to))
      const at = next.message === undefined ? -1 : copy.indexOf(next.message) - BODY_AT
      if (at >= 0) damage(copy.subarray(at))
      const taken = write(copy, 0, copy.length)
      if (at >= 0 && taken > at) next.message = undefined
      return taken
    }
    return adopt.call(this, socket, ...rest)
  })
  return next
}

describe.skipIf(NATIVE_MISSING).each(['tcp', 'unix', 'tls'])('a burst over %s', (carrier) => {
  const options = {
    listen: '127.0.0.1:0',
    transport: 'native',
    unixSockets: carrier === 'unix',
    tls: carrier === 'tls' ? new Authority('bursts').issue({ hosts: ['127.0.0.1'] }) : undefined,
  } as const

  it.each(DAMAGE)('arrives once and in order, although a frame has %s', async (_, reason, damage) => {
    const next = damageWrites(damage)
    for (const position of POSITIONS) {
      await using a = await createTransport(options)
      await using b = await createTransport(options)
      const received: string[] = []
      const faults: string[] = []
      b.on('laneRejected', (event) => faults.push(event.reason))
      b.handle('burst', (bytes) => void received.push(`${Buffer.from(bytes)}`))
      b.handle('ping', () => 'pong')
      await a.request(b.address, 'ping', '', PATIENT)
      next.message = BURST[position]
      for (const message of BURST) a.send(b.address, 'burst', message)
      await a.request(b.address, 'ping', '', PATIENT)
      expect(faults).toEqual([reason])
      expect(received).toEqual(BURST)
    }
  })
})

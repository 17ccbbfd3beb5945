/** Records what the nodes of a test send on the in-memory network. */
import { onTestFinished, vi } from 'vitest'
import { MemoryNetwork } from '../../../src/transport/memory/memory-network.js'
import type { TransportEvent } from '../../../src/transport/transport.js'
import { DataKind, FLAGS_AT, KIND_AT } from '../../../src/wire/data-frame.js'

export function tapNetwork() {
  const sent = {
    control: [] as Uint8Array[],
    lanes: [] as Buffer[],
    resumeFlags: [] as number[],
    links: [] as Extract<TransportEvent, { type: 'linkUp' }>[],
  }
  const create = MemoryNetwork.prototype.createTransport
  const spy = vi.spyOn(MemoryNetwork.prototype, 'createTransport')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: MemoryNetwork, options) {
    const transport = create.call(this, options)
    const [start, send] = [transport.start.bind(transport), transport.send.bind(transport)]
    const adapt = (event: TransportEvent): TransportEvent => {
      if (event.type === 'linkUp') sent.links.push(event)
      if (event.type !== 'laneOpened') return event
      const write = event.socket.write.bind(event.socket)
      let isFirst = true
      event.socket.write = (bytes, from, to) => {
        if (isFirst && bytes[from + KIND_AT] === DataKind.resume) {
          sent.resumeFlags.push(bytes[from + FLAGS_AT]!)
        }
        isFirst = false
        sent.lanes.push(Buffer.from(bytes.subarray(from, to)))
        return write(bytes, from, to)
      }
      return event
    }
    transport.start = (sink) => start((batch) => sink(batch.map(adapt)))
    transport.send = (uid, bytes, hasMore) => {
      sent.control.push(Uint8Array.from(bytes))
      return send(uid, bytes, hasMore)
    }
    return transport
  })
  return sent
}

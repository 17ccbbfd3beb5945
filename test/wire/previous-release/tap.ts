/** Observes and alters what the nodes of a test send on the in-memory network. */
import { onTestFinished, vi } from 'vitest'
import { MemoryNetwork } from '../../../src/transport/memory/memory-network.js'
import type { TransportEvent } from '../../../src/transport/transport.js'
import { DataKind, FLAGS_AT, KIND_AT } from '../../../src/wire/data-frame.js'

/** The flags of a `resume` of 0.5.0 and of 0.8.0. */
export const FLAGS = { '0.5.0': 0xf8, '0.8.0': 0xf9 } as const

/**
 * A node in `releases`, by its nodeId, has the protocol version and the `resume` flags of that release. While
 * `areLanesSilent` is set, its new lanes write nothing.
 */
export function tapNetwork(releases: Readonly<Record<string, keyof typeof FLAGS>> = {}) {
  const sent = {
    areLanesSilent: false,
    control: [] as Uint8Array[],
    lanes: [] as Buffer[],
    resumeFlags: [] as number[],
    links: [] as Extract<TransportEvent, { type: 'linkUp' }>[],
  }
  const create = MemoryNetwork.prototype.createTransport
  const spy = vi.spyOn(MemoryNetwork.prototype, 'createTransport')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: MemoryNetwork, options) {
    const release = releases[options.identity.nodeId]
    const transport = create.call(this, options)
    const [start, send] = [transport.start.bind(transport), transport.send.bind(transport)]
    const adapt = (event: TransportEvent): TransportEvent => {
      if (event.type === 'linkUp') {
        sent.links.push(event)
        // An old node screens no peer.
        return event.peer.nodeId in releases && release === undefined
          ? { ...event, protocolVersion: 1 }
          : event
      }
      if (event.type !== 'laneOpened') return event
      if (release !== undefined && sent.areLanesSilent) {
        event.socket.write = (_bytes, from, to) => to - from
        return event
      }
      const write = event.socket.write.bind(event.socket)
      let isFirst = true
      event.socket.write = (bytes, from, to) => {
        if (isFirst && bytes[from + KIND_AT] === DataKind.resume) {
          if (release !== undefined) bytes[from + FLAGS_AT] = FLAGS[release]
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

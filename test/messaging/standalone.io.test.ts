/** A transport without membership, on a simulated network and under simulated time. */

import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { formatAddress } from '../../src/base/address.js'
import { systemClock } from '../../src/base/time/clock.js'
import type { MessageTransport, MessageTransportEvent } from '../../src/messaging/message-transport.js'
import { copyBytes } from '../../src/messaging/messaging.js'
import { requestChannel } from '../../src/messaging/requests/request-tracing.js'
import { createTransport } from '../../src/node/create-transport.js'
import { MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import type { TransportOptions } from '../../src/transport/transport.js'
import { nextUncaught } from '../cluster/support.js'
import { errorOf } from '../support/errors.js'

const BODY = Uint8Array.of(1, 2, 3)

let a: MessageTransport
let b: MessageTransport

async function settled<T>(promise: Promise<T>): Promise<T> {
  await Promise.allSettled([promise, vi.advanceTimersByTimeAsync(3000)])
  return promise
}

beforeEach(async () => {
  vi.useFakeTimers()
  const network = new MemoryNetwork({ clock: systemClock, latency: { minMs: 1, maxMs: 1 } })
  const transport = (options: TransportOptions) => network.createTransport(options)
  a = await createTransport({ listen: '10.0.0.1:1', nodeId: 'a', transport })
  b = await createTransport({ listen: '10.0.0.2:0', transport, messaging: { handlers: { echo: copyBytes } } })
})

afterEach(async () => {
  try {
    await settled(Promise.all([a.close(), b.close()]))
  } finally {
    vi.useRealTimers()
  }
})

describe('a standalone transport', () => {
  it('finds a peer by each of its names, and itself', async () => {
    for (const to of [formatAddress(b.address), b.address, b])
      expect(await settled(a.request(to, 'echo', BODY))).toEqual(BODY)
    expect(await settled(b.request(b.address, 'echo', BODY))).toEqual(BODY)
    expect(a.counters()).toMatchObject({ requestsOut: 3, linksUp: 1, laneFaults: 0 })
    expect([a.nodeId, b.nodeId, a.kind]).toEqual(['a', `10.0.0.2/${b.uid}`, 'memory'])
  })

  it.each(['nowhere', { host: '10.0.0.2', port: 0 }, { host: '10.0.0.2', port: 65_536 }])(
    'rejects %j as an address',
    (to) => {
      expect(() => a.send(to, 't', BODY)).toThrow(
        expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' }),
      )
    },
  )

  it('rejects setTls without TLS', () => {
    expect(() => a.setTls({ cert: '', key: '', ca: '' })).toThrow(/started without option tls/)
  })

  it('emits link and dead-letter events until the listener is removed', async () => {
    const reported: string[] = []
    const hear = ({ type }: MessageTransportEvent) => reported.push(type)
    b.on('linkUp', hear).on('deadLetter', hear).on('linkDown', hear).off('linkDown', hear)
    a.send(b, 'nobody', BODY)
    await settled(a.close())
    // The message waits for a handler until its receiver closes.
    await settled(b.close())
    expect(reported).toEqual(['linkUp', 'deadLetter'])
  })

  it('calls the other listeners if one throws, and rethrows later', async () => {
    const hear = vi.fn()
    a.on('deadLetter', () => {
      throw new Error('of a listener')
    }).on('deadLetter', hear)
    a.send(b, 't', BODY)
    const uncaught = nextUncaught()
    a.quarantine(b.uid)
    expect(hear).toHaveBeenCalledOnce()
    expect(await uncaught).toMatchObject({ message: 'of a listener' })
  })

  it('quarantines for both ends', async () => {
    await settled(a.request(b, 'echo', BODY))
    a.quarantine(b.uid)
    expect((await settled(errorOf(a.request(b, 'echo', BODY)))).code).toBe('ERR_SKEIN_QUARANTINED')
    expect(() => b.send(a, 't', BODY)).toThrow(/quarantined/)
  })

  it('closes once, and has no peers from then on', async () => {
    await settled(a.request(b, 'echo', BODY))
    expect(a.peers()).toMatchObject([{ uid: b.uid }])
    const closed = a.close()
    expect(a.peers()).toEqual([])
    expect(a.close()).toBe(closed)
    await settled(a.close())
    expect(b.peers()).toEqual([])
  })

  it('has its requests traced', async () => {
    const trace = vi.fn()
    requestChannel.asyncEnd.subscribe(trace)
    onTestFinished(() => void requestChannel.asyncEnd.unsubscribe(trace))
    await settled(a.request(b, 'echo', BODY))
    expect(trace.mock.calls[0]![0]).toMatchObject({
      from: { uid: a.uid },
      to: { uid: b.uid },
      topic: 'echo',
      result: BODY,
    })
  })
})

/** A caller without `listen`, and slow handshakes, on a simulated network and clock. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { systemClock } from '../../../src/base/time/clock.js'
import type { MessageTransport } from '../../../src/messaging/message-transport.js'
import type { Sender } from '../../../src/messaging/types.js'
import { type CreateTransportOptions, createTransport } from '../../../src/node/create-transport.js'
import type { LaneSocket } from '../../../src/transport/lane-socket.js'
import { type EngineKind, MemoryNetwork } from '../../../src/transport/memory/memory-network.js'
import { nativeAvailable } from '../../../src/transport/native/load.js'
import type { Transport, TransportOptions } from '../../../src/transport/transport.js'
import { errorOf } from '../../support/errors.js'

const THERE = { host: '10.0.0.2', port: 7355 }
const LARGE = new Uint8Array(700_000)
const IDLE_MS = 5000
const ENGINES: EngineKind[] = nativeAvailable() ? ['typescript', 'native'] : ['typescript']

let network: MemoryNetwork
let open: MessageTransport[]
let caller: MessageTransport
let service: MessageTransport
let from: Sender
let handled: number

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms)

async function within<T>(ms: number, promise: Promise<T>): Promise<T> {
  promise.catch(() => {})
  await pass(ms)
  return Promise.race([promise, Promise.reject(new Error(`no outcome within ${ms} ms`))])
}

async function start(options: CreateTransportOptions = {}): Promise<MessageTransport> {
  const transport = (given: TransportOptions) => network.createTransport(given)
  open.push(await createTransport({ transport, messaging: { laneIdleMs: IDLE_MS }, ...options }))
  return open.at(-1)!
}

/** The response is large, and takes as many seconds as the request has bytes. */
async function serve(options: CreateTransportOptions = {}): Promise<MessageTransport> {
  const node = await start({ listen: THERE, ...options })
  node.handle('work', async ({ length }, context) => {
    from = context.from
    handled += 1
    await new Promise((resolve) => setTimeout(resolve, 1000 * length))
    return LARGE
  })
  return node
}

/** The new service loses its control messages. */
async function replaceBySilentService(): Promise<void> {
  await within(3000, service.close())
  await serve({
    transport: (given) => Object.assign(network.createTransport(given), { send: () => 'sent' as const }),
    messaging: {},
  })
}

function recordingLanes(options: TransportOptions, sockets: LaneSocket[]): Transport {
  const transport = network.createTransport(options)
  const begin = transport.start.bind(transport)
  transport.start = (sink) =>
    begin((batch) => {
      for (const event of batch) if (event.type === 'laneOpened') sockets.push(event.socket)
      sink(batch)
    })
  return transport
}

const work = (seconds = 0, timeoutMs = 10_000, by = caller) =>
  by.request(THERE, 'work', new Uint8Array(seconds), { timeoutMs }).then(({ length }) => length)

describe.each(ENGINES)('on the %s engine', (engine) => {
  beforeEach(async () => {
    vi.useFakeTimers()
    network = new MemoryNetwork({ clock: systemClock, engine, latency: { minMs: 1, maxMs: 1 } })
    open = []
    handled = 0
    caller = await start()
    service = await serve()
  })

  afterEach(async () => {
    await Promise.all([...open.map((node) => node.close()), pass(3000)])
    vi.useRealTimers()
  })

  describe('a caller without listen', callerTests)
  describe('a call to a paused process', slowHandshakeTests)
})

function callerTests(): void {
  it('gets a response, and later a request, after its lanes have closed for idleness', async () => {
    expect(await within(31_000, work(30, 60_000))).toBe(LARGE.length)
    await pass(4 * IDLE_MS)
    caller.handle('ping', () => 'pong')
    expect(await within(100, service.request(from, 'ping', ''))).toHaveLength(4)
    expect(service.counters()['dials']).toBe(0)
  })

  it('gets a response after its connections were reset', async () => {
    const response = work(1)
    await pass(500)
    network.reset(caller.address, THERE)
    expect(await within(1000, response)).toBe(LARGE.length)
  })

  it('gets a large response from a service that never asks for a lane', async () => {
    await replaceBySilentService()
    expect(await within(2200, work())).toBe(LARGE.length)
  })

  it('gets a response after a gateway has forgotten its connections without closing them', async () => {
    await replaceBySilentService()
    const sockets: LaneSocket[] = []
    const deafened = await start({ transport: (given) => recordingLanes(given, sockets), messaging: {} })
    await within(2200, work(0, 10_000, deafened))
    const response = work(1, 10_000, deafened)
    await pass(500)
    for (const socket of sockets) socket.setReading(false)
    expect(await within(7000, response)).toBe(LARGE.length)
  })

  it('is forgotten by the service once it has closed or crashed', async () => {
    const crashing = await start()
    await within(100, Promise.all([work(), work(0, 10_000, crashing)]))
    network.crash(crashing.address)
    await within(3000, caller.close())
    await pass(20_000)
    expect(service.counters()).toMatchObject({ associationsEnded: 2, dials: 0 })
  })

  it('is named as the cause if the service calls it after it has gone', async () => {
    await within(100, work())
    network.crash(caller.address)
    await pass(100)
    const error = await within(11_000, errorOf(service.request(from, 'ping', '')))
    expect(error.message).toMatch(/has no `listen`/)
  })

  it('cannot have an advertised address', async () => {
    expect((await errorOf(start({ advertise: THERE }))).message).toMatch(/listen/)
  })
}

function slowHandshakeTests(): void {
  it.each([3000, 25_000])('is answered after %i ms, within its timeout', async (ms) => {
    network.pause(THERE)
    const response = work(0, 30_000)
    await pass(ms)
    network.resume(THERE)
    expect(await within(1200, response)).toBe(LARGE.length)
  })

  it('fails as unsent at its timeout, and is not handled later', async () => {
    network.pause(THERE)
    const later = work()
    const error = await within(3200, errorOf(work(0, 3000)))
    expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false, retryable: true })
    expect(error.message).toMatch(/not completed a handshake/)
    network.resume(THERE)
    await within(1200, later)
    expect(handled).toBe(1)
  })

  it('still fails after one dial if the host does not answer', async () => {
    network.partition([caller.address], [THERE])
    expect(await within(1200, errorOf(work()))).toMatchObject({ maybeHandled: false })
  })
}

/** Peers of a standalone transport that crash and restart, on a simulated network and clock. */
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { systemClock } from '../../../src/base/time/clock.js'
import type { MessageTransport } from '../../../src/messaging/message-transport.js'
import { type CreateTransportOptions, createTransport } from '../../../src/node/create-transport.js'
import { MemoryNetwork } from '../../../src/transport/memory/memory-network.js'
import type { TransportOptions } from '../../../src/transport/transport.js'

const THERE = { host: 'fd00::2', port: 7355 }
const TO = '[fd00::2]:7355'
const LARGE_BYTES = 700_000

let network: MemoryNetwork
let caller: MessageTransport
let open: MessageTransport[]
/** Topics and counts of dead letters. */
let lost: string[]

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms)
const dials = () => caller.counters()['dials']!
/** The maximum backoff, so that only an on-demand dial can reach the peer in time. */
const dial = { backoffMinMs: 100, backoffMaxMs: 3_600_000 }

async function start(listen: string, options: CreateTransportOptions = {}): Promise<MessageTransport> {
  const transport = (given: TransportOptions) => network.createTransport(given)
  const node = await createTransport({ listen, transport, dial, ...options })
  open.push(node)
  return node
}

/** Starts a peer that responds with its name and records its messages. */
async function callee(name: string, options: CreateTransportOptions = {}) {
  const node = await start(TO, options)
  const notes: string[] = []
  node.handle('who', () => name)
  node.handle('note', (bytes, { headers }) => void notes.push(`${bytes.length}${headers['tag'] ?? ''}`))
  return { node, notes }
}

/** Advances the clock and returns the response or the error message. */
async function ask(
  withinMs = 200,
  bytes = 1,
  to: Parameters<MessageTransport['peer']>[0] = TO,
): Promise<string> {
  let outcome = 'no outcome'
  void caller
    .request(to, 'who', new Uint8Array(bytes))
    .then((answer) => new TextDecoder().decode(answer), String)
    .then((text) => {
      outcome = text
    })
  await pass(withinMs)
  return outcome
}

async function crashed(): Promise<MessageTransport> {
  const { node } = await callee('old')
  expect(await ask()).toBe('old')
  network.crash(THERE)
  open.pop()
  await pass(20)
  return node
}

beforeEach(async () => {
  vi.useFakeTimers()
  network = new MemoryNetwork({ clock: systemClock, latency: { minMs: 1, maxMs: 1 } })
  open = []
  lost = []
  caller = await start('[fd00::1]:7355')
  caller.on('deadLetter', ({ topic, count }) => void lost.push(`${topic} ${count}`))
})

afterEach(async () => {
  await Promise.all([...open.map((node) => node.close()), pass(3000)])
  vi.useRealTimers()
})

describe('a peer that has crashed', () => {
  it.each([0, 3000, 8000, 600_000])('answers the first request when it is back after %i ms', async (ms) => {
    await crashed()
    expect(await ask()).toMatch(/cannot connect to .* not sent/)
    await pass(ms)
    await callee('new')
    expect(await ask()).toBe('new')
  })

  it('is reached at once through a handle, and with a large request', async () => {
    const peer = caller.peer(TO)
    await crashed()
    await pass(60_000)
    const { notes } = await callee('new')
    peer.send('note', new Uint8Array(1))
    expect([await ask(200, LARGE_BYTES), notes]).toEqual(['new', ['1']])
  })

  it('is succeeded by one that gets the messages queued for the address, in order and with headers', async () => {
    await crashed()
    caller.send(TO, 'note', new Uint8Array(1), { headers: { tag: 'a' } })
    caller.send(TO, 'note', new Uint8Array(70_000), { headers: { tag: 'b' } })
    await ask()
    caller.send(TO, 'note', new Uint8Array(LARGE_BYTES))
    for (const length of [2, 60_000, 3]) caller.send(TO, 'note', new Uint8Array(length))
    await pass(8000)
    const { notes } = await callee('new')
    await pass(1200)
    const isLarge = (note: string) => Number.parseInt(note, 10) > 65_536
    expect(notes.filter((note) => !isLarge(note))).toEqual(['1a', '2', '60000', '3'])
    expect([notes.filter(isLarge), lost]).toEqual([['70000b', `${LARGE_BYTES}`], []])
  })

  it('is succeeded by one that gets the messages sent just before this node closes', async () => {
    await crashed()
    await pass(1000)
    const { notes } = await callee('new')
    caller.send(TO, 'note', new Uint8Array(1))
    await Promise.all([caller.close(), pass(3000)])
    expect([notes, lost]).toEqual([['1'], []])
  })

  it('does not pass on messages for its incarnation that were queued while only the large lane was open', async () => {
    const { node: old } = await callee('old')
    caller.send(TO, 'note', new Uint8Array(LARGE_BYTES))
    await pass(200)
    network.pause(THERE)
    caller.send(old, 'note', new Uint8Array(1))
    await pass(20)
    network.crash(THERE)
    open.pop()
    const { notes } = await callee('new')
    await pass(1200)
    expect([notes, lost]).toEqual([[], ['note 1']])
  })

  it('does not pass on messages that were already written', async () => {
    await callee('old')
    await ask()
    network.pause(THERE)
    caller.send(TO, 'note', new Uint8Array(1))
    await pass(20)
    network.crash(THERE)
    open.pop()
    await pass(20)
    caller.send(TO, 'note', new Uint8Array(2))
    const { notes } = await callee('new')
    await pass(1200)
    expect([notes, lost]).toEqual([['2'], ['note 1']])
  })

  it('does not pass on messages addressed to its incarnation', async () => {
    const old = await crashed()
    caller.send(old, 'note', new Uint8Array(1))
    const { notes } = await callee('new')
    await pass(1200)
    expect([notes, lost, await ask()]).toEqual([[], ['note 1'], 'new'])
  })

  it('passes on messages for the address, even after an earlier send to its incarnation', async () => {
    const { node: old } = await callee('old')
    expect(await ask(200, 1, old)).toBe('old')
    network.pause(THERE)
    caller.send(TO, 'note', new Uint8Array(1))
    await pass(20)
    network.crash(THERE)
    open.pop()
    await pass(20)
    caller.send(TO, 'note', new Uint8Array(2))
    const { notes } = await callee('new')
    await pass(1200)
    expect([notes, lost]).toEqual([['2'], ['note 1']])
  })

  it('is not dialled while nothing waits for it', async () => {
    await crashed()
    await pass(1000)
    const before = dials()
    await pass(3_600_000)
    expect(dials()).toBe(before)
  })

  it('is dialed about ten times a second, whatever the request rate', async () => {
    await crashed()
    const before = dials()
    for (let asked = 0; asked < 1000; asked += 1) await ask(1)
    expect(dials() - before).toBeLessThan(40)
  })
})

describe('a running peer', () => {
  it('keeps its back-off while it refuses this node', async () => {
    await callee('stranger', { name: 'other' })
    await ask(5000)
    const before = dials()
    for (let asked = 0; asked < 100; asked += 1) expect(await ask(20)).toMatch(/not sent/)
    expect(dials() - before).toBeLessThan(8)
  })

  it('is resolved again by a handle used in a dead-letter listener', async () => {
    const { node } = await callee('here')
    await ask(200, LARGE_BYTES)
    const peer = caller.peer(TO)
    const accepted: boolean[] = []
    peer.send('note', new Uint8Array(1))
    const listening = caller.on('deadLetter', () => accepted.push(peer.send('note', new Uint8Array(2))), {})
    caller.quarantine(node.uid)
    listening()
    expect(accepted).toEqual([true])
  })

  it('is one peer, however its address is written', async () => {
    await callee('here')
    for (const to of ['[FD00:0:0:0:0:0:0:2]:7355', 'fd00::2:7355', { host: 'fd00::0.0.0.2', port: 7355 }]) {
      expect(await ask()).toBe('here')
      expect(await ask(200, 1, to)).toBe('here')
    }
    expect(caller.counters()).toMatchObject({ linksUp: 1, associationsEnded: 0 })
  })
})

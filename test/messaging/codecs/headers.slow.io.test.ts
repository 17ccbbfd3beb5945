/** Headers arrive with their message, and with no other. */
import { describe, expect, it } from 'vitest'
import { json, text } from '../../../src/messaging/bytes.js'
import type { MessageHeaders } from '../../../src/messaging/headers.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { DataKind } from '../../../src/wire/data-frame.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint, bytesOf, type EndpointNode } from '../endpoint-world.js'
import { ends, WAYS } from '../live-ends.js'
import { all } from './codec-support.js'

const INVALID_OPTION = expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' })
const LANES = ['ordinary', 'large'] as const

/** Headers of the maximum size. */
const LONGEST = { k: 'x'.repeat(MESSAGING_LIMITS.headersBytesMax - '{"k":""}'.length) }

describe.each(WAYS)('headers, %s', (way) => {
  it('go with messages and requests of either lane, and with streams', async () => {
    const { a, b, to } = await ends(way)
    const heard: MessageHeaders[] = []
    b.handle('note', (_, { headers }) => void heard.push(headers))
    b.handle('tell', (_, { headers }) => JSON.stringify(headers))
    b.handleStream('tell', async function* (_, { headers }) {
      yield JSON.stringify(headers)
    })
    const odd = JSON.parse('{"__proto__":"p","Größe":"🪿\\n","":""}')
    for (const headers of [{ user: 'goose' }, undefined, odd, {}, LONGEST]) {
      const expected = JSON.stringify(headers ?? {})
      for (const lane of LANES) {
        a.send(to, 'note', '', { headers, lane })
        expect(text(await a.request(to, 'tell', '', { headers, lane }))).toBe(expected)
        expect(JSON.stringify(heard.splice(0))).toBe(`[${expected}]`)
      }
      expect(text(await a.request(to, 'tell', new Uint8Array(300_000), { headers }))).toBe(expected)
      expect(text(Buffer.concat(await all(a.stream(to, 'tell', undefined, { headers }))))).toBe(expected)
    }
  })
})

describe('headers', () => {
  it('are refused if invalid or too long, without exposing their values', async () => {
    const { a, b, to } = await ends('net')
    b.handle('tell', (_, { headers }) => JSON.stringify([headers, 'constructor' in headers]))
    const wrong = [{ k: `${LONGEST.k}x` }, { k: 1 }, 'k', null, [], new Map([['k', 'v']]), new Headers()]
    for (const headers of wrong as never[]) {
      for (const lane of LANES)
        expect(() => a.send(to, 'tell', '', { headers, lane })).toThrow(INVALID_OPTION)
      expect(() => a.stream(to, 'tell', undefined, { headers })).toThrow(INVALID_OPTION)
      await expect(a.request(to, 'tell', '', { headers })).rejects.toMatchObject({
        maybeHandled: false,
        message: expect.not.stringContaining('xxx'),
      })
    }
    expect(() => a.send(to, '', '', { headers: { of: 'no topic' } })).toThrow(INVALID_OPTION)
    for (const lane of LANES) expect(json(await a.request(to, 'tell', '', { lane }))).toEqual([{}, false])
  })
})

function simulated() {
  const world = new LaneWorld()
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  const heard: string[] = []
  b.endpoint.topics.handle('t', (bytes, { headers }) => {
    heard.push(`${text(bytes).trim()}:${headers['n'] ?? '-'}`)
  })
  return { world, a, b, heard }
}

/** Writes a headers frame without a following message. */
function writeHeaders(
  from: EndpointNode,
  to: EndpointNode,
  body: Uint8Array,
  name: 'ordinary' | 'large',
): void {
  const link = from.to(to)
  link.lane(name).outbox.append(DataKind.headers, 0, 0, 0, body)
  link.queued(link.lane(name))
}

describe.each(LANES)('headers on the %s lane', (lane) => {
  it('stay with their message wherever its socket dies', async () => {
    const { world, a, b, heard } = simulated()
    // Each socket takes a few frames and a part of one.
    let sockets = 0
    world.prepare = (socket) => {
      const bytesMax = 200 + ((sockets++ * 7) % 90)
      socket.takes = (count) => Math.min(count, bytesMax - socket.writtenBytes)
    }
    const expected = Array.from({ length: 90 }, (_, n) => {
      a.to(b).send('t', `${n}`, { lane, headers: n % 3 === 0 ? undefined : { n: `${n}` } })
      return `${n}:${n % 3 === 0 ? '-' : n}`
    })
    for (let round = 0; round < 200 && heard.length < expected.length; round += 1) {
      await world.until(() => world.openLanes.length > 0, 'the next socket')
      await world.pass(20)
      world.killLanes()
    }
    expect(heard).toEqual(expected)
    expect(sockets).toBeGreaterThan(20)
  })

  it('wait for their frame across reconnects, and do not apply to the other lane', async () => {
    const { world, a, b, heard } = simulated()
    writeHeaders(a, b, bytesOf('{"n":"replaced"}'), lane)
    writeHeaders(a, b, bytesOf('{"n":"mine"}'), lane)
    await world.pass(200)
    world.killLanes()
    a.to(b).send('t', 'other', { lane: lane === 'large' ? 'ordinary' : 'large' })
    await world.pass(2000)
    for (const word of ['first', 'second']) a.to(b).send('t', word, { lane })
    await world.pass(2000)
    expect(heard).toEqual(['other:-', 'first:mine', 'second:-'])
  })

  it('are discarded when the sender resets its lane', async () => {
    const { world, a, b, heard } = simulated()
    writeHeaders(a, b, bytesOf('{"n":"stale"}'), lane)
    await world.pass(200)
    a.endpoint.plane.end(a.to(b).association, 'unreachable')
    a.to(b).send('t', 'new', { lane })
    await world.pass(2000)
    expect(heard).toEqual(['new:-'])
  })

  it('are counted if malformed, and the message arrives without them', async () => {
    const { world, a, b, heard } = simulated()
    const bodies = ['', '{', 'null', '["n"]', '{"n":1}', JSON.stringify({ n: `${LONGEST.k}x` })].map(bytesOf)
    for (const body of bodies) {
      writeHeaders(a, b, bytesOf('{"n":"before"}'), lane)
      writeHeaders(a, b, body, lane)
      a.to(b).send('t', 'x', { lane })
    }
    await world.pass(200)
    expect(heard).toEqual(bodies.map(() => 'x:-'))
    expect(b.endpoint.counters.headersRefused).toBe(bodies.length)
  })
})

describe('queued headers', () => {
  it('stay with their message when large messages interleave', async () => {
    const { world, a, b, heard } = simulated()
    for (const n of [1, 2, 3, 4])
      a.to(b).send('t', `${n}`.padEnd(300_000), { headers: n === 3 ? undefined : { n: `${n}` } })
    await world.until(() => heard.length === 4, 'all to arrive')
    expect(heard.sort()).toEqual(['1:1', '2:2', '3:-', '4:4'])
  })

  it('are discarded with an unsent request', async () => {
    const { world, a, b, heard } = simulated()
    const asked = a.to(b).request('t', 'asked', { headers: { n: 'of the request' } })
    a.to(b).onUnreachable()
    await expect(asked).rejects.toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false })
    a.to(b).send('t', 'sent')
    await world.pass(200)
    expect(heard).toEqual(['sent:-'])
  })

  it('count toward the large outbox until sent or canceled', async () => {
    const { world, a, b } = simulated()
    const link = a.to(b)
    const giveUp = new AbortController()
    const options = { lane: 'large', headers: LONGEST } as const
    const fill = () => Array.from({ length: 1000 }, () => link.send('t', '', options))
    expect(fill().at(-1)).toBe(false)
    const asked = link.request('t', 'x', { ...options, signal: giveUp.signal })
    giveUp.abort()
    await expect(asked).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
    await world.until(() => b.endpoint.counters.messagesIn === 1000, 'all to arrive')
    expect(link.waitingBytes).toBe(0)
    fill()
    a.endpoint.plane.end(link.association, 'left')
    expect(link.waitingBytes).toBe(0)
  })
})

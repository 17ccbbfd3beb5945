/** String payloads, copied bytes, error fields, registrations, and how a transport appears in logs. */
import { getEventListeners } from 'node:events'
import { inspect } from 'node:util'
import { describe, expect, it, vi } from 'vitest'
import { json, text } from '../../src/messaging/bytes.js'
import { message } from '../../src/messaging/codecs/message-type.js'
import { copyBytes } from '../../src/messaging/messaging.js'
import { createTransport } from '../../src/node/create-transport.js'
import { errorOf } from '../support/errors.js'
import { all, stream } from './codecs/codec-support.js'
import { ends, gate, nextEvent, WAYS } from './live-ends.js'

const NO_HANDLER = { code: 'ERR_SKEIN_NO_HANDLER' }

describe.each(WAYS)('between two ends, %s', (way) => {
  it('strings are accepted wherever bytes are', async () => {
    const { a, b, to } = await ends(way)
    const heard: string[] = []
    b.handle('note', (bytes) => void heard.push(text(bytes)))
    b.handle('now', (bytes) => `<${text(bytes)}>`)
    b.handle('later', async (bytes) => `<${text(bytes)}>`)
    b.handleStream('count', async function* (incoming) {
      yield `${Buffer.concat(await all(incoming)).length} bytes`
    })
    a.send(to, 'note', 'Gänse 🪿')
    a.peer(to).send('note', '')
    // Below the ordinary lane's limit in characters, but above it in bytes.
    for (const word of ['', 'ä', '日'.repeat(30_000)])
      for (const topic of ['now', 'later']) expect(text(await a.request(to, topic, word))).toBe(`<${word}>`)
    expect(heard).toEqual(['Gänse 🪿', ''])
    const chunks = await all(a.stream(to, 'count', stream(['ä', '', Uint8Array.of(1)])))
    expect(text(Buffer.concat(chunks))).toBe('3 bytes')
  })

  it.each([
    [false, ['first', 'asked', 'large']],
    [true, [expect.not.stringContaining('first'), expect.not.stringContaining('asked'), 'large']],
  ])('with lendBytes %s a handler keeps %j', async (lendBytes, expected) => {
    const kept: Uint8Array[] = []
    const handlers = { keep: (bytes: Uint8Array) => void kept.push(bytes) }
    const { a, to } = await ends(way, { lendBytes, handlers })
    a.send(to, 'keep', 'first')
    await a.request(to, 'keep', 'asked')
    await a.request(to, 'keep', 'large', { lane: 'large' })
    expect(kept.map(text)).toEqual(expected)
  })

  it('errors carry peer, topic and maybeHandled', async () => {
    const { a, b, to } = await ends(way, { messageBytesMax: 2 ** 20 })
    b.handle('fail', () => Promise.reject(new Error('no luck')))
    b.handle('never', () => new Promise<void>(() => {}))
    const expectError = async (topic: string, code: string, maybeHandled: boolean, run: () => unknown) =>
      expect(await errorOf(run)).toMatchObject({ code, topic, maybeHandled, peer: { nodeId: 'b' } })
    await expectError('nobody', 'ERR_SKEIN_NO_HANDLER', false, () => a.request(to, 'nobody', ''))
    await expectError('fail', 'ERR_SKEIN_REMOTE_ERROR', true, () => a.request(to, 'fail', ''))
    await expectError('never', 'ERR_SKEIN_TIMEOUT', true, () => a.request(to, 'never', '', { timeoutMs: 1 }))
    const long = new Uint8Array(2 ** 20 + 1)
    await expectError('t', 'ERR_SKEIN_FRAME_TOO_LARGE', false, () => a.send(to, 't', long))
    await expectError('t', 'ERR_SKEIN_FRAME_TOO_LARGE', false, () => a.request(to, 't', long))
    const giveUp = new AbortController()
    const asked = a.request(to, 'never', '', { signal: giveUp.signal })
    giveUp.abort()
    await expectError('never', 'ERR_SKEIN_ABORTED', true, () => asked)
    await expectError('t', 'ERR_SKEIN_ABORTED', false, () =>
      a.request(to, 't', '', { signal: giveUp.signal }),
    )
    const nowhere = { topic: 't', maybeHandled: false }
    await expect(a.request('nowhere', 't', '')).rejects.toMatchObject(nowhere)
    await a.close()
    await expect(a.request(to, 't', '')).rejects.toMatchObject({ ...nowhere, code: 'ERR_SKEIN_CLOSED' })
  })

  it('each stream error carries its own peer and topic', async () => {
    const { a, b, to } = await ends(way)
    const about = (topic: string, maybeHandled: boolean) => ({ topic, maybeHandled, peer: { nodeId: 'b' } })
    await expect(all(a.stream(to, 'nobody'))).rejects.toMatchObject(about('nobody', false))
    const signal = AbortSignal.abort()
    expect(await errorOf(() => a.stream(to, 't', undefined, { signal }))).toMatchObject(about('t', false))
    b.handleStream('fail', () => Promise.reject(new Error('no luck')))
    await expect(all(a.stream(to, 'fail'))).rejects.toMatchObject(about('fail', true))
    const endings = ['one', 'two'].map((topic) => {
      b.handleStream(topic, () => new Promise<void>(() => {}))
      return errorOf(() => all(a.stream(to, topic)))
    })
    await a.close()
    expect(await Promise.all(endings)).toMatchObject([about('one', true), about('two', true)])
  })

  it('handlers are removed by their signal or by using', async () => {
    const { a, b, to } = await ends(way)
    const ending = new AbortController()
    const { signal } = ending
    const typed = message('typed')
    b.handle('bytes', () => {}, { signal })
    b.handle(typed, () => {}, { signal })
    b.handleStream('stream', async () => {}, { signal })
    const asks = [
      () => a.request(to, 'bytes', ''),
      () => a.request(to, typed, 1),
      () => all(a.stream(to, 'stream')),
    ]
    for (const ask of asks) await ask()
    ending.abort()
    b.handle('bytes', () => {}, { signal })
    for (const ask of asks) await expect(ask()).rejects.toMatchObject(NO_HANDLER)
    {
      using _handler = b.handle(typed, () => 'here')
      expect(await a.request(to, typed, 1)).toBe('here')
    }
    await expect(a.request(to, typed, 1)).rejects.toMatchObject(NO_HANDLER)
  })
})

describe('a registration', () => {
  it('removes its abort listener and does not affect a later registration', async () => {
    const { a, b, to } = await ends('net')
    const { signal } = new AbortController()
    const handler = () => 'here'
    const first = b.handle('t', handler, { signal })
    first()
    expect(getEventListeners(signal, 'abort')).toEqual([])
    b.handle('t', handler)
    first()
    expect(() => b.handle('t', handler, { signal })).toThrow('already has a handler')
    expect(getEventListeners(signal, 'abort')).toEqual([])
    expect(text(await a.request(to, 't', ''))).toBe('here')
    expect(() => b.handle('u', handler, { signal: true as never })).toThrow(/signal/)
  })

  it('of a transport listener ends by its signal or by using', async () => {
    const { a, b, to } = await ends('net')
    const [heard, ending] = [vi.fn(), new AbortController()]
    const lose = () => Promise.all([nextEvent(b, 'deadLetter'), a.send(to, 'nobody', '')])
    b.on('deadLetter', () => heard('signal'), { signal: ending.signal })
    {
      using _listener = b.on('deadLetter', () => heard('block'), {})
      await lose()
    }
    ending.abort()
    await lose()
    expect(heard.mock.calls).toEqual([['signal'], ['block']])
  })
})

describe('bytes', () => {
  it('decode as text and JSON at any buffer offset', () => {
    const bytes = Buffer.from('..\uFEFF{"a":"ä"}..').subarray(2, -2)
    expect([text(bytes), json(bytes)]).toEqual(['\uFEFF{"a":"ä"}', { a: 'ä' }])
    expect(() => json(new Uint8Array(0))).toThrow(SyntaxError)
  })

  it('are copied even from a Buffer', () => {
    const bytes = Buffer.from([1, 2, 3])
    const copy = copyBytes(bytes.subarray(1))
    bytes.fill(0)
    expect(copy).toEqual(Uint8Array.of(2, 3))
  })

  it('can be sent with null options', async () => {
    const { a, b, to } = await ends('net')
    const heard = gate<string>()
    b.handle('t', (bytes) => heard.open(text(bytes)))
    a.send(to, 't', 'x', null as never)
    expect(await heard.opened).toBe('x')
  })
})

it.each(WAYS.filter((way) => way !== 'cluster'))(
  'logging a transport shows its identity and no secret: %s',
  async (kind) => {
    const secret = 'geese fly south in the winter time'
    await using node = await createTransport({ listen: '127.0.0.1:0', nodeId: 'a', transport: kind, secret })
    const who = { nodeId: 'a', uid: node.uid, address: `127.0.0.1:${node.address.port}`, kind }
    expect(JSON.parse(JSON.stringify(node))).toEqual(who)
    expect(inspect(node)).toBe(`MessageTransport ${inspect(who)}`)
    const deep = { depth: Number.POSITIVE_INFINITY, customInspect: false, showHidden: true }
    for (const shown of [node, node.peer(node.address)])
      expect(inspect(shown, deep)).not.toMatch(/secret|geese|Buffer|Uint8Array/i)
  },
)

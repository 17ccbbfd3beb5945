/** Message types between real ends, with the schemas of real libraries. */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { json, text } from '../../../src/messaging/bytes.js'
import type { Codec } from '../../../src/messaging/codecs/codec.js'
import { jsonCodec } from '../../../src/messaging/codecs/json.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import type { Shape } from '../../../src/messaging/codecs/shape.js'
import { decodeIssues, encodeIssues, InvalidMessageError } from '../../../src/messaging/invalid-message.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { Nodes } from '../../cluster/support.js'
import { errorOf } from '../../support/errors.js'
import { ends, gate, nextEvent, WAYS } from '../live-ends.js'

interface Basket {
  items: { count: number }[]
}

const zodBasket = z.object({ items: z.array(z.object({ count: z.number() })) })
const SCHEMAS: Record<string, Shape<Basket>> = {
  zod: zodBasket,
  valibot: v.object({ items: v.array(v.object({ count: v.number() })) }),
  arktype: type({ items: type({ count: 'number' }).array() }),
  'zod, asynchronous': zodBasket.refine(async () => true),
  'valibot, asynchronous': v.objectAsync({ items: v.arrayAsync(v.object({ count: v.number() })) }),
}
const GOOD: Basket = { items: [{ count: 1 }, { count: 2 }] }
const BAD = { items: [{ count: 1 }, { count: 'two' }] } as unknown as Basket
const ISSUES = [{ message: expect.stringContaining('number'), path: ['items', 1, 'count'] }]
const INVALID_OPTION = expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' })

const uint16: Codec<number> = {
  name: 'uint16',
  encode: (value) => Uint8Array.of(value & 0xff, value >> 8),
  decode(bytes) {
    if (bytes.length !== 2) throw new RangeError('not two bytes')
    return bytes[0]! | (bytes[1]! << 8)
  },
}

describe.each(WAYS)('a message type, %s', (way) => {
  it.each(Object.keys(SCHEMAS))(
    'with %s accepts valid input and reports the path of each issue',
    async (name) => {
      const { a, b, to } = await ends(way)
      const echo = message('echo', { input: SCHEMAS[name]!, output: SCHEMAS[name]!, validateOutput: false })
      const handler = vi.fn((basket: Basket) => (basket.items.length === 0 ? BAD : basket))
      b.handle(echo, handler)
      expect(await a.request(to, echo, GOOD)).toEqual(GOOD)

      const refused = await errorOf(() => a.request(to, echo, BAD))
      expect(refused).toBeInstanceOf(InvalidMessageError)
      expect(refused).toMatchObject({
        code: 'ERR_SKEIN_INVALID_MESSAGE',
        issues: ISSUES,
        maybeHandled: false,
        retryable: false,
        topic: 'echo',
        peer: { nodeId: 'b' },
        message: expect.stringContaining('items.1.count: '),
      })
      const failed = nextEvent(b, 'handlerFailed')
      a.send(to, echo, BAD)
      expect(await failed).toMatchObject({ topic: 'echo', from: { nodeId: 'a' }, error: { issues: ISSUES } })
      expect(handler).toHaveBeenCalledOnce()

      const unanswered = await errorOf(() => a.request(to, echo, { items: [] }))
      expect(unanswered).toMatchObject({
        code: 'ERR_SKEIN_INVALID_MESSAGE',
        issues: ISSUES,
        maybeHandled: true,
      })
    },
  )

  it('defaults to JSON at any size, and its values can be retained', async () => {
    const { a, b, to } = await ends(way)
    const shout = message<{ word: string }, string>('shout')
    b.handle(shout, async (value, { from }) => {
      await Promise.resolve()
      return `${from.nodeId}: ${value.word}`
    })
    for (const word of ['ä', 'x'.repeat(100_000)])
      expect(await a.peer(to).request(shout, { word })).toBe(`a: ${word}`)
    expect(json(await a.request(to, 'shout', '{"word":"by hand"}'))).toBe('a: by hand')
    expect(await errorOf(() => a.request(to, 'shout', '{'))).toMatchObject({ issues: [{ path: [] }] })
  })

  it('uses its codec', async () => {
    const { a, b, to } = await ends(way)
    const twice = message('twice', { input: uint16, output: uint16 })
    b.handle(twice, (value) => 2 * value)
    expect(await a.request(to, twice, 300)).toBe(600)
    expect(await a.request(to, 'twice', Uint8Array.of(1, 1))).toEqual(Uint8Array.of(2, 2))
    expect((await errorOf(() => a.request(to, 'twice', 'x'))).message).toContain('not two bytes')
  })

  it('ignores the result for one-way messages and allows empty responses', async () => {
    const { a, b, to } = await ends(way)
    const [note, flush] = [message<number>('note'), message<undefined, void>('flush')]
    const noted: number[] = []
    const failed = vi.fn()
    b.on('handlerFailed', failed)
    b.handle(note, (value) => BigInt(noted.push(value)))
    b.handle(flush, () => {})
    a.send(to, note, 1)
    a.peer(to).send(note, 2)
    expect(await a.request(to, flush, undefined)).toBeUndefined()
    expect([noted, failed.mock.calls]).toEqual([[1, 2], []])
  })
})

describe('a message type', () => {
  it('passes the output of the schema to its handler', async () => {
    const { a, b, to } = await ends('net')
    const input = z.object({ at: z.string().transform((at) => new Date(at)), days: z.number().default(1) })
    const later = message('later', { input })
    b.handle(later, ({ at, days }) => at.getTime() + days)
    expect(await a.request(to, later, { at: '1970-01-01T00:00:01Z' })).toBe(1001)
  })

  it('fails for an unencodable request or response', async () => {
    const { a, b, to } = await ends('net')
    const any = message('any')
    const unsent = { code: 'ERR_SKEIN_INVALID_OPTION', topic: 'any', maybeHandled: false }
    b.handle(any, () => Symbol())
    expect(() => a.send(to, any, Symbol())).toThrow(expect.objectContaining(unsent))
    await expect(a.request(to, any, Symbol())).rejects.toMatchObject(unsent)
    await expect(a.request(to, any, 1)).rejects.toMatchObject({
      code: 'ERR_SKEIN_REMOTE_ERROR',
      maybeHandled: true,
    })
  })

  it('does not blame its input for a validation error in a nested request', async () => {
    const { a, b, to } = await ends('net')
    const [outer, inner] = [message('outer'), message('inner', { input: zodBasket })]
    a.handle(inner, () => {})
    b.handle(outer, (_, { from }) => b.request(from, inner, BAD))
    const error = await errorOf(() => a.request(to, outer, 1))
    expect(error).toMatchObject({ code: 'ERR_SKEIN_REMOTE_ERROR', maybeHandled: true })
  })

  it('works with routers, like strings and headers, and invalid input is not retried', async () => {
    const nodes = new Nodes('memory')
    onTestFinished(() => nodes.end())
    const members = await nodes.form(2, { roles: ['shop'] })
    const count = message<Basket, string>('count', { input: zodBasket })
    const [sent, failed] = [gate<unknown>(), vi.fn()]
    for (const member of members) {
      member.on('handlerFailed', failed)
      member.handle(count, ({ items }, { headers }) => `${items.length} for ${headers['user']}`)
      member.handle('note', (bytes, { headers }) => sent.open([text(bytes), headers['user']]))
    }
    const router = members[0]!.router('shop')
    const options = { headers: { user: 'goose' } }
    expect(await router.request(count, GOOD, options)).toBe('2 for goose')
    expect(json(await router.request('count', '{"items":[]}', options))).toBe('0 for goose')
    await expect(router.request(count, BAD)).rejects.toMatchObject({ issues: ISSUES, maybeHandled: false })
    expect(failed).toHaveBeenCalledOnce()
    router.send(message<number>('note'), 7, options)
    expect(await sent.opened).toEqual(['7', 'goose'])
    await expect(members[0]!.router('nobody').request(count, GOOD)).rejects.toMatchObject({
      topic: 'count',
      maybeHandled: false,
    })
  })

  it('requires a valid topic and valid shapes', () => {
    expect(message('t', { input: jsonCodec() }).topic).toBe('t')
    expect(() => message('')).toThrow(INVALID_OPTION)
    for (const options of [
      { input: null },
      { output: {} },
      { input: { '~standard': { version: 2 } } },
      { inptu: 1 },
    ])
      expect(() => message('t', options as never)).toThrow(INVALID_OPTION)
  })

  it('cannot be replaced by an arbitrary object', async () => {
    const { a, to } = await ends('net')
    for (const other of [{ topic: 't' }, null, 7] as never[]) {
      expect(() => a.send(to, other, 'x')).toThrow(INVALID_OPTION)
      expect(() => a.handle(other, () => {})).toThrow(INVALID_OPTION)
      await expect(a.request(to, other, 'x')).rejects.toEqual(INVALID_OPTION)
    }
    expect(() => a.handle(message('t'), undefined as never)).toThrow(INVALID_OPTION)
  })
})

describe('validation issues sent to the caller', () => {
  it('are limited in number', async () => {
    const { a, b, to } = await ends('net')
    const numbers = message('numbers', { input: z.array(z.number()) })
    b.handle(numbers, () => {})
    const { issues } = (await errorOf(() =>
      a.request(to, numbers, Array(5000).fill('x')),
    )) as InvalidMessageError
    expect(issues.length).toBeGreaterThan(1)
    expect(issues.map(({ path }) => path)).toEqual(issues.map((_, at) => [at]))
  })

  it('are truncated to fit a failure frame', () => {
    const long = '\u0001'.repeat(1000)
    const encoded = encodeIssues([{ message: long, path: Array(100).fill(long) }])
    expect(Buffer.byteLength(encoded)).toBeLessThanOrEqual(MESSAGING_LIMITS.errorTextBytesMax)
    expect(decodeIssues(encoded)).toEqual([{ message: `${long.slice(0, 120)}…`, path: [] }])
  })

  it.each(['no JSON', 'null', '[null]', '[{"message":1,"path":[]}]'])(
    'are passed on as text if malformed: %s',
    (encoded) => {
      expect(decodeIssues(encoded)).toEqual([{ message: encoded, path: [] }])
    },
  )
})

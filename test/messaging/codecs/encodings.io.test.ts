/** What the JSON and structured encodings of a message type do to values. */
import { deepStrictEqual } from 'node:assert'
import { serialize } from 'node:v8'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { json, message } from '../../../src/node/index.js'
import { ends } from '../live-ends.js'

const nested = (depth: number): unknown => (depth === 0 ? 0 : new Set([nested(depth - 1)]))

describe('the structured encoding', () => {
  const row = message('row', { encoding: 'structured' })

  it('preserves values in both directions, even after the receive buffer is reused', async () => {
    const { a, b, to } = await ends('net')
    b.handle(row, async (value) => value)
    const cycle: unknown[] = []
    cycle.push(cycle)
    const values = [
      new Date(-1),
      new Map([[{ id: 1 }, new Set([2n ** 80n])]]),
      Buffer.from('pear'),
      Buffer.alloc(100_000, 7),
      Float64Array.of(0.5),
      Number.NaN,
      -0,
      undefined,
      '\ud800',
      cycle,
      nested(256),
    ]
    for (const value of values) deepStrictEqual(await a.request(to, row, value), value)
  })

  it('validates with a schema', async () => {
    const { a, b, to } = await ends('cluster')
    const year = message('year', { encoding: 'structured', input: z.date() })
    b.handle(year, (date) => date.getUTCFullYear())
    expect(await a.request(to, year, new Date(0))).toBe(1970)
    await expect(a.request(to, year, 0 as never)).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_MESSAGE' })
  })

  it('refuses values that are too deep, too large or malformed', async () => {
    const { a, b, to } = await ends('cluster', { messageBytesMax: 65_536 })
    b.handle(row, () => 'handled')
    await expect(a.request(to, row, nested(257))).rejects.toThrow('256 levels')
    await expect(a.request(to, row, () => {})).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION' })
    await expect(a.request(to, row, Buffer.alloc(70_000))).rejects.toThrow('messageBytesMax')
    for (const bytes of [serialize(nested(257)), serialize('truncated').subarray(0, 6), '{}'])
      await expect(a.request(to, 'row', bytes)).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_MESSAGE' })
    expect(() => message('row', { encoding: 'xml' as never })).toThrow('structured')
  })
})

describe('the JSON encoding', () => {
  const echo = message('echo')

  it('carries a burst of strings of any width across outbox segments', async () => {
    const { a, b, to } = await ends('net')
    b.handle(echo, (value) => value)
    await a.request(to, echo, 0)
    const values = ['a', 'ä', '日', '🪿', '\uFFFD'].flatMap((letter) =>
      Array.from({ length: 50 }, (_, i) => letter.repeat(2 * i * i)),
    )
    expect(await Promise.all(values.map((value) => a.request(to, echo, value)))).toEqual(values)
  })

  it.each(['{', Uint8Array.of(34, 0xff, 34)])('rejects a malformed response: %j', async (response) => {
    const { a, b, to } = await ends('cluster')
    b.handle('echo', () => response)
    await expect(a.request(to, echo, 0)).rejects.toMatchObject({
      code: 'ERR_SKEIN_INVALID_MESSAGE',
      maybeHandled: true,
    })
  })

  it('sends the current content of a headers object that the caller reuses', async () => {
    const { a, b, to } = await ends('cluster')
    b.handle(echo, (_, { headers }) => headers)
    const headers: Record<string, string> = {}
    for (const change of [{ a: '1' }, {}, { a: '2' }, { b: '2' }])
      expect(await a.request(to, echo, 0, { headers: Object.assign(headers, change) })).toEqual(headers)
    expect(await a.request(to, echo, 0, { headers: { a: '2' } })).toEqual({ a: '2' })
  })

  it('shows responses to the interceptors of both ends as bytes', async () => {
    const { a, b, to } = await ends('cluster')
    const seen: unknown[] = []
    for (const end of [a, b]) end.use(async (_, next) => void seen.push(json((await next()) as Uint8Array)))
    b.handle(echo, (value) => value)
    expect([await a.request(to, echo, 7), ...seen]).toEqual([7, 7, 7])
  })
})

/** Interceptors for messages, requests and streams, between real nodes. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import { text } from '../../../src/messaging/bytes.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import type { Interceptor } from '../../../src/messaging/dispatch/interceptors.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { errorOf } from '../../support/errors.js'
import { waitFor } from '../../support/wait.js'
import { all, stream } from '../codecs/codec-support.js'
import { type End, ends, gate, nextEvent, WAYS } from '../live-ends.js'

const INVALID_OPTION = expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' })

/** Different ways to write a pass-through interceptor. */
const PASSING: Record<string, Interceptor> = {
  'returns next()': (_, next) => next(),
  'returns nothing': (_, next) => void next(),
  'awaits next() and returns it': async (_, next) => await next(),
  'awaits next() and returns nothing': async (_, next) => void (await next()),
}

const late: Interceptor = async (_, next) => {
  await turn()
  return next()
}

const refuse = () => {
  throw new Error('not allowed')
}

function serve(end: End): void {
  end.handle('echo', (bytes) => bytes)
  end.handle('fail', refuse)
  end.handleStream('echo', (incoming) => incoming)
}

const echoed = async (end: End, to: string) =>
  text(Buffer.concat(await all(end.stream(to, 'echo', stream(['s'])))))

describe.each(WAYS)('interceptors, %s', (way) => {
  it('wrap each application call, the first outermost, and can add headers', async () => {
    const { a, b, to } = await ends(way)
    const seen: string[] = []
    const noting =
      (name: string): Interceptor =>
      (call, next) => {
        seen.push(`${name} ${call.direction} ${call.kind} ${call.topic}`)
        call.headers['via'] = `${call.headers['via'] ?? ''}${name}`
        return next()
      }
    b.handle('t', (_, { headers, ...rest }) => void seen.push(`${headers['via']} from ${rest.from.nodeId}`))
    for (const name of ['1', '2']) a.use(noting(name))
    for (const name of ['3', '4']) b.use(noting(name))
    b.handleStream(
      't',
      async (_, { headers, from }) => void seen.push(`${headers['via']} from ${from.nodeId}`),
    )
    const headers = Object.freeze({ via: '0' })
    const calls = {
      request: () => a.request(to, message('t'), 1, { headers }),
      stream: () => all(a.stream(to, 't', undefined, { headers })),
      // The request is not intercepted. It uses a system lane, so it may overtake the message.
      message: () => a.send(to, 't', '', { headers }) && errorOf(() => a.request(to, 'skein:none', '')),
    }
    for (const [kind, call] of Object.entries(calls)) {
      await call()
      const lines = ['1 out', '2 out', '3 in', '4 in'].map((who) => `${who} ${kind} t`)
      await waitFor(() => seen.length > lines.length)
      expect(seen.splice(0)).toEqual([...lines, '01234 from a'])
    }
  })

  it.each(Object.keys(PASSING))('have no effect if one %s', async (how) => {
    const { a, b, to } = await ends(way)
    serve(b)
    for (const end of [a, b]) end.use(PASSING[how]!)
    expect(text(await a.request(to, 'echo', 'lent'))).toBe('lent')
    expect(await echoed(a, to)).toBe('s')
    await expect(a.request(to, 'fail', '')).rejects.toThrow('not allowed')
    expect(() => a.send(to, '', '')).toThrow(INVALID_OPTION)
    const failed = nextEvent(b, 'handlerFailed')
    expect(a.send(to, 'fail', '')).toBe(true)
    expect((await failed).error).toMatchObject({ message: 'not allowed' })
    expect(a.send(to, 'echo', new Uint8Array(4 * 2 ** 20))).toBe(false)
  })

  it('can call next() late, even if the bytes were borrowed or overwritten', async () => {
    const { a, b, to } = await ends(way)
    serve(b)
    b.use(late)
    expect(await echoed(a, to)).toBe('s')
    a.use(late)
    const heard = gate<string>()
    b.handle('note', (bytes) => heard.open(text(bytes)))
    const bytes = Buffer.from('as it was')
    a.send(to, 'note', bytes)
    const asked = a.request(to, 'echo', bytes)
    bytes.fill(0)
    expect([await heard.opened, text(await asked)]).toEqual(['as it was', 'as it was'])
    expect(await echoed(a, to)).toBe('s')
  })
})

describe('an interceptor', () => {
  it('can call next() from a callback', async () => {
    const { a, b, to } = await ends('net')
    for (const end of [a, b]) end.use((_, next) => void setImmediate(next))
    const heard = gate<string>()
    b.handle('note', (bytes) => heard.open(text(bytes)))
    const bytes = Buffer.from('as it was')
    a.send(to, 'note', bytes)
    bytes.fill(0)
    expect(await heard.opened).toBe('as it was')
  })

  it.each([refuse, async () => refuse()])(
    'that throws on an incoming call skips the handler: %#',
    async (guard) => {
      const { a, b, to } = await ends('net')
      const handler = vi.fn()
      b.handle('t', handler)
      b.handleStream('t', handler)
      b.use(guard)
      const refused = { code: 'ERR_SKEIN_REMOTE_ERROR', message: expect.stringContaining('not allowed') }
      await expect(a.request(to, 't', '')).rejects.toMatchObject(refused)
      await expect(all(a.stream(to, 't'))).rejects.toMatchObject(refused)
      const failed = nextEvent(b, 'handlerFailed')
      a.send(to, 't', '')
      expect(await failed).toMatchObject({ topic: 't', error: { message: 'not allowed' } })
      expect(handler).not.toHaveBeenCalled()
    },
  )

  it('that throws on an outgoing call fails it, or emits an event if the call has returned', async () => {
    const { a, to } = await ends('net')
    const end = a.use(refuse)
    expect(() => a.send(to, 't', '')).toThrow('not allowed')
    expect(() => a.stream(to, 't')).toThrow('not allowed')
    await expect(a.request(to, 't', '')).rejects.toThrow('not allowed')
    end()
    a.use(async () => refuse())
    const failed = nextEvent(a, 'handlerFailed')
    a.send(to, 't', '')
    expect(await failed).toMatchObject({
      topic: 't',
      from: { nodeId: 'a' },
      error: { message: 'not allowed' },
    })
  })

  it('can replace the response or retry the request', async () => {
    const { a, b, to } = await ends('net')
    let tries = 0
    b.handle('flaky', (bytes) => (++tries === 1 ? refuse() : bytes))
    b.handle('guarded', refuse)
    b.use(({ topic }, next) => (topic === 'guarded' ? 'from there' : next()))
    a.use(({ topic }, next) => (topic === 'cached' ? 'from here' : (next() as Promise<unknown>).catch(next)))
    const bytes = Buffer.from('again')
    const asked = [a.request(to, 'flaky', bytes), a.request(to, 'guarded', ''), a.request(to, 'cached', '')]
    bytes.fill(0)
    expect((await Promise.all(asked)).map(text)).toEqual(['again', 'from there', 'from here'])
    b.use(() => {})
    a.use(async () => {})
    await expect(a.request(to, 'flaky', '')).rejects.toThrow('an interceptor stopped the request')
  })

  it('passes its async context to the handler, whose signal still aborts', async () => {
    const { a, b, to } = await ends('net')
    const user = new AsyncLocalStorage<string | undefined>()
    b.use(({ headers }, next) => user.run(headers['user'], next))
    const [begun, aborted, giveUp] = [gate<unknown>(), gate(), new AbortController()]
    b.handle('t', async (_, { signal }) => {
      await turn()
      signal.addEventListener('abort', () => aborted.open())
      begun.open(user.getStore())
      await aborted.opened
    })
    const asked = errorOf(() => a.request(to, 't', '', { headers: { user: 'goose' }, signal: giveUp.signal }))
    expect(await begun.opened).toBe('goose')
    giveUp.abort()
    await Promise.all([asked, aborted.opened])
  })

  it('is removed per registration by a call, a signal or using', async () => {
    const { a, b, to } = await ends('net')
    serve(b)
    const [counted, ending] = [vi.fn(PASSING['returns next()']!), new AbortController()]
    const calls = async () => {
      counted.mockClear()
      await a.request(to, 'echo', '')
      return counted.mock.calls.length
    }
    const end = b.use(counted)
    b.use(counted, { signal: ending.signal })
    {
      using _interceptor = a.use(counted)
      expect(await calls()).toBe(3)
    }
    end()
    end()
    expect(await calls()).toBe(1)
    ending.abort()
    expect(await calls()).toBe(0)
  })

  it('must be a function, and the count is limited', async () => {
    const { a } = await ends('net')
    expect(() => a.use({} as never)).toThrow(INVALID_OPTION)
    for (let count = 0; count < MESSAGING_LIMITS.interceptorsMax; count += 1) a.use(late)
    expect(() => a.use(late)).toThrow(INVALID_OPTION)
  })
})

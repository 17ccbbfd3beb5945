/** The contract of all callers. `CALLERS` lists the intended differences. */
import { getEventListeners } from 'node:events'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { codeOf, errorOf } from '../../support/errors.js'
import { useStraightPath } from '../../support/paths.js'
import { CALLERS, type CallerName, type Differences, startCallers, work } from './callers.js'

const ROWS = Object.entries(CALLERS) as [CallerName, Differences][]
const NOT_SENT = { topic: 'work', maybeHandled: false }
const INVALID = { code: 'ERR_SKEIN_INVALID_OPTION', ...NOT_SENT }
const PATIENT = { timeoutMs: 20_000 }

let world: Awaited<ReturnType<typeof startCallers>>

function useWorld(requestTimeoutMs?: number): void {
  beforeAll(async () => {
    world = await startCallers(requestTimeoutMs)
    for (const caller of Object.values(world.callers)) await caller.request(work, 'connect', PATIENT)
    world.service.received.length = 0
  })
  afterEach(() => {
    world.service.release()
    world.service.received.length = 0
  })
  afterAll(() => world.close())
}

const arrivalOf = (value: string) =>
  expect.poll(() => world.service.received, { interval: 2, timeout: 20_000 }).toContain(value)

/** Calls keep their order, so the response to a new request follows all that was sent before. */
async function receivedFrom(name: CallerName): Promise<string[]> {
  await world.callers[name].request(work, 'last')
  return world.service.received.slice(0, -1)
}

function requestContract(name: CallerName, { refusesUnknownOptions }: Differences): void {
  const request = (value: string, options?: unknown) => world.callers[name].request(work, value, options)

  it.each([undefined, {}, { signal: null }, { signal: undefined, timeoutMs: undefined }])(
    'accepts the options %o',
    async (options) => {
      expect(await request('a', options)).toBe('a')
    },
  )

  it.each([
    { signal: new AbortController() },
    { signal: {} },
    { signal: false },
    { timeoutMs: 0 },
    { timeoutMs: 1.5 },
    { timeoutMs: '100' },
    { timeoutMs: Number.POSITIVE_INFINITY },
    { timeout: 100 },
    { lane: 'fast' },
    { headers: { count: 1 } },
  ])('rejects %o, and sends nothing', async (options) => {
    expect(await errorOf(request('a', options))).toMatchObject(INVALID)
    expect(await receivedFrom(name)).toEqual([])
  })

  it(`${refusesUnknownOptions ? 'refuses' : 'ignores'} an unrelated option, and takes null for no options`, async () => {
    expect(await codeOf(request('a', { customer: 7 }))).toBe(
      refusesUnknownOptions ? INVALID.code : 'resolved',
    )
    expect(await codeOf(request('a', null))).toBe('resolved')
  })

  it('carries headers', async () => {
    expect(await request('a', { headers: { reply: 'b' } })).toBe('b')
  })

  it("reports the handler's error", async () => {
    expect(await errorOf(request('throw'))).toMatchObject({
      code: 'ERR_SKEIN_REMOTE_ERROR',
      topic: 'work',
      maybeHandled: true,
      cause: { code: 'SOLD_OUT' },
    })
  })

  it('sends nothing if the signal has aborted', async () => {
    const error = await errorOf(request('a', { signal: AbortSignal.abort() }))
    expect(error).toMatchObject({ code: 'ERR_SKEIN_ABORTED', ...NOT_SENT })
    expect(await receivedFrom(name)).toEqual([])
  })

  it.each(['native', 'polyfilled'])('is aborted by a %s signal, and leaves no listener', async (kind) => {
    const controller = new AbortController()
    const polyfill = Object.assign(new EventTarget(), { aborted: false })
    const signal = kind === 'native' ? controller.signal : polyfill
    const error = errorOf(request('hold', { signal }))
    await arrivalOf('hold')
    controller.abort()
    Object.assign(polyfill, { aborted: true }).dispatchEvent(new Event('abort'))
    expect(await error).toMatchObject({ code: 'ERR_SKEIN_ABORTED', topic: 'work', maybeHandled: true })
    expect(getEventListeners(signal, 'abort')).toEqual([])
  })
}

function sendContract(name: CallerName, { buffersSends }: Differences): void {
  const send = (value: string, options?: unknown) => world.callers[name].send(work, value, options)

  it('throws for an invalid option, and sends nothing', async () => {
    for (const options of [{ lane: 'fast' }, { header: {} }, { headers: { count: 1 } }])
      expect(await errorOf(() => send('a', options))).toMatchObject(INVALID)
    expect(await receivedFrom(name)).toEqual([])
  })

  it(`${buffersSends ? 'validates' : 'ignores'} the options of a request`, async () => {
    const code = await codeOf((async () => send('a', { timeoutMs: 0, signal: {} }))())
    expect([code, await receivedFrom(name)]).toEqual(buffersSends ? [INVALID.code, []] : ['resolved', ['a']])
  })

  it(buffersSends ? 'has no back-pressure' : 'returns false until drain() resolves', async () => {
    const caller = world.callers[name]
    let sent = 1
    if (buffersSends) expect([send('a'), caller.drain]).toEqual([undefined, undefined])
    else {
      while (send('x'.repeat(16_000))) sent += 1
      expect(caller.writableNeedDrain).toBe(true)
      await caller.drain()
      expect(caller.writableNeedDrain).toBe(false)
    }
    expect((await receivedFrom(name)).length).toBe(sent)
  })
}

function streamContract(name: CallerName, { hasNoStreams }: Differences): void {
  if (hasNoStreams) return void it('does not exist', () => expect(world.callers[name].stream).toBeUndefined())

  it('opens only with a valid signal or none', async () => {
    const open = (signal: unknown) => world.callers[name].stream(work, ['a'], { signal })
    expect(await errorOf(() => open(new AbortController()))).toMatchObject(INVALID)
    expect(await errorOf(() => open(AbortSignal.abort()))).toMatchObject({
      code: 'ERR_SKEIN_ABORTED',
      ...NOT_SENT,
    })
    for await (const value of open(null)) expect(value).toBe('a')
    expect(world.service.received).toEqual(['a'])
  })
}

describe.each([true, false])('with the default options (straight path: %s)', (isOn) => {
  useStraightPath(isOn)
  useWorld()
  describe.each(ROWS)('%s: request', requestContract)
  describe.each(ROWS)('%s: send', sendContract)
  describe.each(ROWS)('%s: stream', streamContract)
})

describe.each([true, false])('with a short requestTimeoutMs (straight path: %s)', (isOn) => {
  useStraightPath(isOn)
  useWorld(50)

  it.each(ROWS)('%s: applies its default timeout', async (name, { hasOwnDefaultTimeout }) => {
    const caller = world.callers[name]
    const byDefault = errorOf(caller.request(work, 'hold')).catch(() => {})
    const explicit = errorOf(caller.request(work, 'hold', { timeoutMs: 100 }))
    const first = await Promise.race([byDefault, explicit])
    expect(first === (await explicit)).toBe(hasOwnDefaultTimeout === true)
    expect(first).toMatchObject({ code: 'ERR_SKEIN_TIMEOUT', topic: 'work', maybeHandled: true })
  })

  describe('after close()', () => {
    beforeAll(async () => void (await world.close()))

    it.each(ROWS)('%s: refuses calls', async (name) => {
      const caller = world.callers[name]
      const closed = { code: 'ERR_SKEIN_CLOSED', ...NOT_SENT }
      expect(await errorOf(caller.request(work, 'a'))).toMatchObject(closed)
      expect(await errorOf(() => caller.send(work, 'a'))).toMatchObject(closed)
    })
  })
})

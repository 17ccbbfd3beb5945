/** The contract of all callers. `CALLERS` lists the intended differences. */
import { getEventListeners } from 'node:events'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { codeOf, errorOf } from '../../support/errors.js'
import { useStraightPath } from '../../support/paths.js'
import {
  CALLERS,
  type CallerName,
  type Differences,
  inspect,
  inspectRaw,
  startCallers,
  work,
} from './callers.js'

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

function requestContract(name: CallerName): void {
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
    { timeoutMs: -1 },
    { timeoutMs: '100' },
    { timeoutMs: Number.NaN },
    { timeout: 100 },
    { lane: 'fast' },
    { headers: { count: 1 } },
  ])('rejects %o, and sends nothing', async (options) => {
    expect(await errorOf(request('a', options))).toMatchObject(INVALID)
    expect(await receivedFrom(name)).toEqual([])
  })

  it('refuses an unrelated option, and takes null for no options', async () => {
    expect(await codeOf(request('a', { customer: 7 }))).toBe(INVALID.code)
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

function outcomeContract(name: CallerName): void {
  const request = (what: string) => world.callers[name].request(inspect, what)

  it('rejects with a declared error, which is no failure', async () => {
    world.failures.length = 0
    const error = await errorOf(request('declared'))
    expect(error).toMatchObject({ code: 'ERR_SKEIN_REMOTE_ERROR', maybeHandled: true })
    expect(error.cause).toMatchObject({ code: 'NOT_FOUND' })
    expect(Reflect.get(error.cause as object, 'details')).toEqual({ id: '7' })
    expect(inspect.isError(error, 'NOT_FOUND') && error.details).toEqual({ id: '7' })
    expect(world.failures).toEqual([])
  })

  it('gets no field that the output schema lacks', async () => {
    expect(await world.callers[name].request(inspectRaw, 'leaky')).toEqual({
      remainingMs: expect.any(Number),
    })
  })

  it('leaves the report of an invalid response to the handler', async () => {
    world.failures.length = 0
    const cause = { code: 'ERR_SKEIN_INVALID_MESSAGE' }
    expect(await errorOf(request('invalid'))).toMatchObject({ code: 'ERR_SKEIN_REMOTE_ERROR', cause })
    expect(world.failures).toMatchObject([{ ...cause, issues: [{ path: ['remainingMs'] }] }])
  })
}

function deadlineContract(name: CallerName): void {
  const request = (what: string, options: unknown) => world.callers[name].request(inspect, what, options)
  const remainingOf = async (options: unknown) => (await request('remaining', options)).remainingMs
  const HOUR_MS = 3_600_000

  it('shows the handler its deadline, and never a later one', async () => {
    const remainingMs = await remainingOf({ timeoutMs: HOUR_MS })
    expect(remainingMs).toBeLessThanOrEqual(HOUR_MS)
    expect(remainingMs).toBeGreaterThan(0.8 * HOUR_MS)
  })

  it("replaces the default timeout with the parent's deadline, which timeoutMs can only shorten", async () => {
    const parent = await world.parent({ timeoutMs: HOUR_MS })
    expect(await remainingOf({ parent })).toBeGreaterThan(0.8 * HOUR_MS)
    expect(await remainingOf({ parent, timeoutMs: 2 * HOUR_MS })).toBeLessThanOrEqual(HOUR_MS)
    expect(await remainingOf({ parent, timeoutMs: 20_000 })).toBeLessThanOrEqual(20_000)
  })

  it.each(['parent', 'signal'])('with a parent and a signal, is canceled by the %s', async (by) => {
    const controllers = { parent: new AbortController(), signal: new AbortController() }
    const parent = await world.parent({ ...PATIENT, signal: controllers.parent.signal })
    const error = errorOf(request('poll', { parent, signal: controllers.signal.signal }))
    await arrivalOf('hold')
    controllers[by as 'parent'].abort()
    expect(await error).toMatchObject({ code: 'ERR_SKEIN_ABORTED', maybeHandled: true })
    for (const { signal } of [parent, controllers.signal])
      expect(getEventListeners(signal, 'abort')).toEqual([])
  })

  it("sends nothing after the parent's deadline", async () => {
    const parent = { signal: new AbortController().signal, remainingMs: () => 0 }
    const error = await errorOf(world.callers[name].request(work, 'a', { parent }))
    expect(error).toMatchObject({ code: 'ERR_SKEIN_TIMEOUT', ...NOT_SENT })
    expect(await receivedFrom(name)).toEqual([])
  })

  it('refuses the call options of gRPC', async () => {
    for (const options of [{ metadata: { reply: 'b' } }, { deadline: new Date(0) }]) {
      const outcome = await world.callers[name].request(work, 'a', options).catch(({ message }) => message)
      expect(outcome).toMatch('metadata' in options ? /expected headers/ : /expected timeoutMs/)
    }
  })

  it("ends a nested call at the parent's deadline", async () => {
    const parent = { signal: new AbortController().signal, remainingMs: () => 20 }
    const held = codeOf(request('poll', PATIENT))
    await arrivalOf('hold')
    // An entity's mailbox keeps the nested request waiting, and any other handler holds it.
    expect(await codeOf(request('poll', { parent }))).toBe('ERR_SKEIN_TIMEOUT')
    const releaser = setInterval(() => world.service.release(), 1)
    await Promise.all([held, receivedFrom(name)]).finally(() => clearInterval(releaser))
  })

  it('uses its options as they were when it was made', async () => {
    const options = { headers: { reply: '' }, timeoutMs: 20_000 }
    const replies = ['anna', 'dan'].map((reply) => {
      options.headers.reply = reply
      return world.callers[name].request(work, 'a', options)
    })
    Object.assign(options, { signal: AbortSignal.abort() })
    expect(await Promise.all(replies)).toEqual(['anna', 'dan'])
  })
}

function sendContract(name: CallerName, { buffersSends }: Differences): void {
  const send = (value: string, options?: unknown) => world.callers[name].send(work, value, options)

  it('throws for an invalid option, and sends nothing', async () => {
    for (const options of [{ lane: 'fast' }, { header: {} }, { headers: { count: 1 } }])
      expect(await errorOf(() => send('a', options))).toMatchObject(INVALID)
    expect(await receivedFrom(name)).toEqual([])
  })

  it('refuses the options of a request', async () => {
    const code = await codeOf((async () => send('a', { timeoutMs: 0, signal: {} }))())
    expect([code, await receivedFrom(name)]).toEqual([INVALID.code, []])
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
  describe.each(ROWS)('%s: outcomes', outcomeContract)
  describe.each(ROWS)('%s: deadlines', deadlineContract)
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

/** The stream rows of the contract of callers. They run on real sockets, and both ends pause for drawn times. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { createRandom, pick } from '../../../src/base/time/random.js'
import { type Cluster, type HandlerContext, message, type Peer } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { TEST_SEED } from '../../support/seed.js'
import { CALLERS, type CallerName, type Differences, startCallers, work } from './callers.js'

const NAMES = (Object.entries(CALLERS) as [CallerName, Differences][])
  .filter(([, { hasNoStreams }]) => !hasNoStreams)
  .map(([name]) => name)
const HOUR_MS = 3_600_000
const WAIT = { interval: 2, timeout: 20_000 }

const errors = { QUOTA_EXCEEDED: z.object({ rows: z.number() }) }
/** Its handler reads one value, and then responds or throws. */
const first = message<string, string>('first')
const upload = message('upload', { stream: 'bidi', input: z.string(), output: z.number(), errors })
/** Its handler does what the request names. */
const watch = message('watch', {
  stream: 'server',
  input: z.enum(['tenant', 'remaining', 'hold', 'invalid', 'declared']),
  output: z.object({ value: z.unknown().refine((value) => value !== null) }),
  errors,
})
const onlyRequests = message<string, string>('onlyRequests')

const random = createRandom(TEST_SEED)
const pause = () => pick(random, [() => {}, () => setImmediate(), () => setTimeout(1), () => setTimeout(4)])()
const tenants = new AsyncLocalStorage<string | undefined>()
const held: HandlerContext[] = []
let world: Awaited<ReturnType<typeof startCallers>>

function serve(node: Cluster): void {
  node.use((call, next) => {
    const { tenant } = call.headers
    if (call.direction === 'in' && tenant === 'broke') throw watch.error('QUOTA_EXCEEDED', { rows: 0 })
    return tenants.run(tenant, next)
  })
  node.handle(onlyRequests, (value) => value)
  node.handleStream(first, async function* (values) {
    for await (const value of values) {
      await pause()
      if (value === 'throw') throw Object.assign(new Error('sold out'), { code: 'SOLD_OUT' })
      break
    }
    yield* slowly(['a', 'b', 'c'])
  })
  node.handleStream(upload, async function* (rows) {
    let count = 0
    for await (const _ of rows) {
      if (count === 2) throw upload.error('QUOTA_EXCEEDED', { rows: count })
      yield ++count
    }
  })
  node.handleStream(watch, async function* (what, context) {
    if (what === 'hold' && held.push(context)) return void (await once(context.signal, 'abort'))
    for await (const step of slowly([1, 2])) {
      if (step === 2 && what === 'declared') throw watch.error('QUOTA_EXCEEDED', { rows: 1 })
      if (step === 2 && what === 'invalid') yield { value: null }
      const value = what === 'remaining' ? String(context.remainingMs()) : (tenants.getStore() ?? 'nobody')
      yield { value, passwordHash: 'x' }
    }
  })
}

async function* slowly<T>(values: T[], isEndless = false): AsyncGenerator<T> {
  do {
    for (const value of values) {
      await pause()
      yield value
    }
  } while (isEndless)
}

async function outcomeOf<T>(stream: AsyncIterable<T>): Promise<{ values: T[]; error?: unknown }> {
  const values: T[] = []
  try {
    for await (const value of stream) {
      values.push(value)
      await pause()
    }
    return { values }
  } catch (error) {
    return { values, error }
  }
}

const peerOf = (name: CallerName) => world.callers[name] as unknown as Peer
const repeated = <T>(run: () => Promise<T>) => Promise.all(Array.from({ length: 8 }, run))
const nextHeld = () =>
  expect
    .poll(() => held.length, WAIT)
    .toBe(1)
    .then(() => held.pop()!)

function endingContract(name: CallerName): void {
  it.each([true, false])(
    'gets the values of a handler that leaves its loop (endless: %s)',
    async (isEndless) => {
      const outcomes = await repeated(() => outcomeOf(peerOf(name).stream(first, slowly(['go'], isEndless))))
      for (const outcome of outcomes) expect(outcome).toEqual({ values: ['a', 'b', 'c'] })
    },
  )

  it('gets the error that a handler throws in its loop', async () => {
    const outcomes = await repeated(() => outcomeOf(peerOf(name).stream(first, slowly(['throw'], true))))
    for (const { error } of outcomes) expect(error).toMatchObject({ cause: { code: 'SOLD_OUT' } })
  })

  it('gets a declared error after the earlier values, which is no failure', async () => {
    const peer = peerOf(name)
    const uploaded = await outcomeOf(peer.stream(upload, slowly(['row'], true)))
    expect(uploaded.values).toEqual([1, 2])
    expect(upload.isError(uploaded.error, 'QUOTA_EXCEEDED') && uploaded.error.details).toEqual({ rows: 2 })
    for (const [tenant, rows] of [['anna', 1] as const, ['broke', 0] as const]) {
      const { values, error } = await outcomeOf(peer.stream(watch, 'declared', { headers: { tenant } }))
      expect([values.length, watch.isError(error) && error.details]).toEqual([rows, { rows }])
    }
    expect(world.failures).toEqual([])
  })

  it('gets no field that the output schema lacks, and leaves an invalid response to the handler', async () => {
    const raw = message<string, unknown>('watch', { stream: 'server' })
    const { values, error } = await outcomeOf(peerOf(name).stream(raw, 'invalid'))
    const cause = { code: 'ERR_SKEIN_INVALID_MESSAGE' }
    expect(values).toEqual([{ value: 'nobody' }])
    expect([error, world.failures]).toMatchObject([{ code: 'ERR_SKEIN_REMOTE_ERROR', cause }, [cause]])
  })

  it("shows each step of the handler the call's own headers, through an interceptor's context", async () => {
    const options = { headers: { tenant: '' } }
    const outcomes = ['anna', 'dan'].map((tenant) => {
      options.headers.tenant = tenant
      return outcomeOf(peerOf(name).stream(watch, 'tenant', options))
    })
    const seen = (await Promise.all(outcomes)).flatMap(({ values }) => values.map(({ value }) => value))
    expect(seen).toEqual(['anna', 'anna', 'dan', 'dan'])
  })
}

function deadlineContract(name: CallerName): void {
  const remainingOf = async (options: object) =>
    Number((await outcomeOf(peerOf(name).stream(watch, 'remaining', options))).values[0]!.value)

  it('honours timeoutMs, and validates it', async () => {
    const { error } = await outcomeOf(peerOf(name).stream(upload, [], { timeoutMs: HOUR_MS }))
    expect(error).toBeUndefined()
    const silent = { [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => {}) }) }
    expect(await outcomeOf(peerOf(name).stream(upload, silent, { timeoutMs: 20 }))).toMatchObject({
      error: { code: 'ERR_SKEIN_TIMEOUT', topic: 'upload', maybeHandled: true },
    })
    for (const options of [{ timeoutMs: -1 }, { timeout: 100 }])
      expect((await errorOf(() => peerOf(name).stream(upload, [], options))).code).toBe(
        'ERR_SKEIN_INVALID_OPTION',
      )
  })

  it("shows the handler its deadline, which is at most that of the stream's parent", async () => {
    const controller = new AbortController()
    peerOf(name).stream(watch, 'hold', { timeoutMs: HOUR_MS, signal: controller.signal })
    const parent = await nextHeld()
    expect(await remainingOf({})).toBe(Number.POSITIVE_INFINITY)
    for (const options of [{ timeoutMs: HOUR_MS }, { parent }, { parent, timeoutMs: 2 * HOUR_MS }])
      expect(await remainingOf(options)).toSatisfy((ms) => ms > 0.9 * HOUR_MS && ms <= HOUR_MS + 1000)
    expect(await remainingOf({ parent, timeoutMs: 20_000 })).toBeLessThanOrEqual(20_001)
    controller.abort()
  })

  it.each(['declared', 'undeclared'])('passes on the cancellation of its parent (%s)', async (kind) => {
    const outer = peerOf(name).stream(watch, 'hold')
    const options = { parent: await nextHeld() }
    const inner = outcomeOf(
      kind === 'declared'
        ? peerOf(name).stream(watch, 'hold', options)
        : peerOf(name).stream(message('watch'), ['hold'], options),
    )
    const { signal } = await nextHeld()
    outer.cancel()
    expect((await inner).error).toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
    await expect.poll(() => signal.aborted, WAIT).toBe(true)
  })
}

function mistakeContract(name: CallerName): void {
  it('refuses a declared stream in another kind of call', async () => {
    const peer = peerOf(name)
    for (const call of [() => peer.request(watch as never, ''), () => peer.send(upload as never, '')])
      expect(await errorOf(call)).toMatchObject({
        code: 'ERR_SKEIN_INVALID_OPTION',
        maybeHandled: false,
        message: expect.stringContaining('Call it with stream('),
      })
  })

  it('learns that a topic has only the other kind of handler', async () => {
    const refusal = (text: string) => ({
      code: 'ERR_SKEIN_NO_HANDLER',
      message: expect.stringContaining(text),
    })
    expect(await errorOf(peerOf(name).request(first, ''))).toMatchObject(refusal('only a stream handler'))
    const { error } = await outcomeOf(peerOf(name).stream(onlyRequests, ['']))
    expect(error).toMatchObject(refusal('only a request handler'))
  })
}

beforeAll(async () => {
  world = await startCallers()
  world.servers.forEach(serve)
})
beforeEach(() => {
  world.failures.length = 0
})
afterAll(async () => {
  await world.close()
})

describe.each(NAMES)('%s: the end of a stream', endingContract)
describe.each(NAMES)('%s: the deadline of a stream', deadlineContract)
describe.each(NAMES)('%s: mistakes', mistakeContract)

it('fails a stream that an interceptor stops', async () => {
  for (const node of world.servers) node.use((call, next) => (call.topic === 'work' ? undefined : next()))
  const error = { code: 'ERR_SKEIN_REMOTE_ERROR', message: expect.stringContaining('stopped the stream') }
  for (const name of NAMES)
    expect(await outcomeOf(peerOf(name).stream(work, ['a']))).toMatchObject({ values: [], error })
})

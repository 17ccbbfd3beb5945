/** When the signal of a handler aborts without a cancellation from its caller. */
import { describe, expect, it } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import { type CreateTransportOptions, type HandlerContext, manual, message } from '../../../src/node/index.js'
import { codeOf } from '../../support/errors.js'
import { testCluster } from '../../support/test-cluster.js'
import { addressOf, World } from '../instances/world.js'

const poll = message<void, string>('poll')
const HOUR = { timeoutMs: 3_600_000 }
const LISTENS = { listen: addressOf('caller') }
const CALLERS = [
  ['listens', LISTENS],
  ['has no port', {}],
] as const

async function startPoll(callerOptions: CreateTransportOptions, { timeoutMs } = HOUR) {
  const world = new World()
  const [service, caller] = [await world.instance('service'), await world.start(callerOptions)]
  const [started, news] = [new Deferred<HandlerContext>(), new Deferred<string>()]
  service.handle(poll, (_, context) => {
    context.signal.addEventListener('abort', () => news.resolve('aborted'))
    started.resolve(context)
    return news.promise
  })
  const response = caller.request(service.address, poll, undefined, { timeoutMs })
  response.catch(() => {})
  return { world, service, caller, news, response, context: await world.settle(started.promise) }
}

describe('the deadline', () => {
  it('aborts the signal although no cancellation arrives', async () => {
    const { world, service, context, response } = await startPoll(LISTENS, { timeoutMs: 2000 })
    world.network.cut(service.address, 'any')
    await world.run(1900)
    expect([context.signal.aborted, context.remainingMs() <= 100]).toEqual([false, true])
    await world.run(400)
    expect([context.signal.aborted, context.remainingMs()]).toEqual([true, 0])
    expect(await codeOf(response)).toBe('ERR_SKEIN_TIMEOUT')
  })

  it.each(['before', 'after'])('spares a signal that is first read %s the response', async (when) => {
    const world = new World()
    const [service, caller] = [await world.instance('service'), await world.start()]
    const contexts: HandlerContext[] = []
    const note = (context: HandlerContext) =>
      String(contexts.push(context) && when === 'before' && context.signal)
    service.handle('sync', (_, context) => note(context))
    service.handle('async', async (_, context) => note(context))
    for (const topic of ['sync', 'async']) await world.settle(caller.request(service.address, topic, ''))
    const signals = contexts.map(({ signal }) => signal)
    await world.run(20_000)
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, false])
    expect(JSON.parse(JSON.stringify(contexts[0]))).toMatchObject({ topic: 'sync' })
  })

  it('lets a handler freeze its context', async () => {
    const world = new World()
    const [service, caller] = [await world.instance('service'), await world.start()]
    const check = message<boolean, string>('check')
    service.handle(check, async (isValid, context) => {
      if (!isValid) throw new Error(`invalid ${Object.freeze(context).topic}`)
      return Object.freeze(context).topic
    })
    expect(await world.settle(caller.request(service.address, check, true))).toBe('check')
    await expect(world.settle(caller.request(service.address, check, false))).rejects.toThrow('invalid check')
  })

  it('is infinite for a one-way message', async () => {
    const world = new World()
    const [service, caller] = [await world.instance('service'), await world.start()]
    const remaining = new Deferred<number>()
    service.handle('note', (_, { remainingMs }) => remaining.resolve(remainingMs()))
    caller.send(service.address, 'note', '')
    expect(await world.settle(remaining.promise)).toBe(Number.POSITIVE_INFINITY)
  })
})

describe.each(CALLERS)('a caller that %s', (_, options) => {
  it('aborts its requests and streams with its goodbye', async () => {
    const { world, service, caller, context } = await startPoll(options)
    const opened = new Deferred<AbortSignal>()
    service.handleStream('watch', (_, { signal }) => new Promise(() => opened.resolve(signal)))
    caller.stream(service.address, 'watch').sent.catch(() => {})
    const signal = await world.settle(opened.promise)
    await world.settle(caller.close())
    await world.run(100)
    expect([context.signal.aborted, signal.aborted]).toEqual([true, true])
  })

  it('loses its requests unreachableTimeoutMs after a crash', async () => {
    const { world, service, caller, context } = await startPoll(options)
    await world.run(200_000)
    world.network.crash(caller.address)
    await world.run(9000)
    expect(context.signal.aborted).toBe(false)
    await world.run(2000)
    expect(context.signal.aborted).toBe(true)
    expect((await world.settle(service.shutdown())).cutOff).toBeUndefined()
  })

  it('keeps a request through a brief cut, and through long idleness', async () => {
    const { world, service, context, news, response } = await startPoll(options)
    world.network.cut(service.address, 'any')
    await world.run(5000)
    world.network.healAll()
    await world.run(300_000)
    expect(context.signal.aborted).toBe(false)
    news.resolve('news')
    expect(await world.settle(response)).toBe('news')
  })
})

it('a member that is only unreachable keeps its requests', async () => {
  await using test = await testCluster({ nodes: 2, downing: manual() })
  const [caller, service] = test.nodes
  const [started, news] = [new Deferred<AbortSignal>(), new Deferred<string>()]
  service.handle(poll, (_, { signal }) => {
    started.resolve(signal)
    return news.promise
  })
  caller.request(service.self, poll, undefined, HOUR).catch(() => {})
  await test.advanceUntil(started.promise)
  test.crash(caller)
  await test.advance(60_000)
  expect((await started.promise).aborted).toBe(false)
  news.resolve('')
})

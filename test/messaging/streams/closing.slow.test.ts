/** What happens to a stream's handler and source when its caller leaves, or its node shuts down. */
import { EventEmitter, on, once } from 'node:events'
import { PassThrough } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { sleep } from '../../../src/base/time/delays.js'
import { type HandlerContext, type Interceptor, message } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { World, work } from '../instances/world.js'

const TYPES = {
  server: message('feed', { stream: 'server' }),
  bidi: message('feed', { stream: 'bidi' }),
  undeclared: message('feed'),
  bytes: 'feed',
}
const feed = TYPES.server

async function site() {
  const world = new World()
  const service = await world.instance('service')
  const caller = await world.start()
  const failures: unknown[] = []
  service.on('handlerFailed', ({ error }) => failures.push(error))
  // The overloads cannot express a type that is chosen at run time.
  const handle = (type: unknown, handler: (input: never, context: HandlerContext) => unknown) =>
    service.handleStream(type as never, handler as never)
  const open = (type: unknown) => caller.stream(service.address, type as typeof feed, undefined)
  return { world, service, caller, failures, handle, open }
}

/** Each makes a source that never yields, and a test of whether it is closed. */
const QUIET: Record<string, () => [source: unknown, isClosed: () => boolean]> = {
  'events.on': () => {
    const emitter = new EventEmitter()
    return [on(emitter, 'news'), () => emitter.listenerCount('news') === 0]
  },
  'a Readable': () => {
    const readable = new PassThrough()
    return [readable, () => readable.destroyed]
  },
  'a web stream': () => {
    let isCanceled = false
    const cancel = () => {
      isCanceled = true
    }
    return [new ReadableStream({ cancel }), () => isCanceled]
  },
}

const INTERCEPTORS: Record<string, Interceptor | undefined> = {
  no: undefined,
  'an async': async (_, next) => next(),
}

describe.each(Object.keys(TYPES) as (keyof typeof TYPES)[])('a canceled stream of the kind %s', (kind) => {
  const type = TYPES[kind]

  it.each(
    Object.keys(QUIET).flatMap((name) => Object.keys(INTERCEPTORS).map((which) => [name, which] as const)),
  )('closes %s, behind %s interceptor', async (name, which) => {
    const { world, service, failures, handle, open } = await site()
    if (INTERCEPTORS[which] !== undefined) service.use(INTERCEPTORS[which])
    // The source is returned at once, before the cancellation, or after it.
    for (const delayMs of [0, 50, 200]) {
      const [source, isClosed] = QUIET[name]!()
      const remove = handle(type, () =>
        delayMs === 0 ? source : sleep(world.time, delayMs).then(() => source),
      )
      const stream = open(type)
      await world.run(100)
      expect(isClosed()).toBe(false)
      stream.cancel()
      await world.until(isClosed, 1000)
      remove()
    }
    await world.run(100)
    expect(failures).toEqual([])
  })

  it('ignores the error of a Readable that it closes unread', async () => {
    const { world, handle, open } = await site()
    const source = new PassThrough({ destroy: (_, done) => done(new Error('no such file')) })
    handle(type, () => sleep(world.time, 200).then(() => source))
    const stream = open(type)
    await world.run(100)
    stream.cancel()
    // Without a listener, the error would end the process.
    await world.until(() => source.closed, 1000)
    expect(source.listenerCount('error')).toBeGreaterThan(0)
  })

  it('cancels the upstream stream that its handler has returned', async () => {
    const { world, service, handle, open } = await site()
    const upstream = await world.instance('upstream')
    let signal: AbortSignal | undefined
    upstream.handleStream(type as typeof feed, (_, context) => {
      signal = context.signal
      return once(signal, 'abort').then(() => [])
    })
    handle(type, () => service.router(upstream.address).stream(type as typeof feed, undefined))
    const stream = open(type)
    await world.until(() => signal !== undefined)
    stream.cancel()
    await world.until(() => signal!.aborted, 1000)
  })

  it.each(['function', 'generator'])('keeps a shutdown waiting for the cleanup of its %s', async (form) => {
    const { world, service, handle, open } = await site()
    let cleaned = 0
    const run = async (_: unknown, { signal }: HandlerContext) => {
      await once(signal, 'abort')
      await sleep(world.time, 2000)
      cleaned += 1
    }
    const generator = async function* (_: unknown, context: HandlerContext) {
      yield* await run(_, context).then(() => [])
    }
    handle(type, form === 'function' ? run : generator)
    const stream = open(type)
    await world.run(100)
    stream.cancel()
    await world.run(100)
    expect((await world.settle(service.shutdown())).cutOff).toBeUndefined()
    expect(cleaned).toBe(1)
  })
})

describe('context.draining', () => {
  it('ends a feed when the shutdown begins, and a router opens it elsewhere', async () => {
    const world = new World()
    const { instances, router } = await world.service('a', 'b')
    const running = new Set<(typeof instances)[number]>()
    const failures: unknown[] = []
    for (const instance of instances) {
      instance.on('handlerFailed', ({ error }) => failures.push(error))
      instance.handleStream(feed, (_, { draining }) => {
        running.add(instance)
        return on(new EventEmitter(), 'news', { signal: draining })
      })
    }
    const read = () => errorOf(router.stream(feed, undefined)[Symbol.asyncIterator]().next())
    const first = read().then(read)
    await world.until(() => running.size === 1)
    expect((await world.settle([...running][0]!.shutdown(), 1000)).cutOff).toBeUndefined()
    await world.until(() => running.size === 2, 1000)
    await world.settle(Promise.all([first, ...instances.map((one) => one.shutdown())]), 1000)
    expect(failures).toEqual([])
  })

  it.each(['transport', 'member'])('reaches the handlers of requests and messages on a %s', async (kind) => {
    const world = new World()
    const node = kind === 'member' ? await world.member('a') : await world.start({ listen: 'a:7355' })
    const signals: AbortSignal[] = []
    node.handle(work, (_, { draining }) => String(signals.push(draining)))
    const self = node.peer('a:7355')
    for (const isIntercepted of [false, true]) {
      if (isIntercepted) node.use((_, next) => next())
      self.send(work, {})
      await world.settle(self.request(work, {}))
    }
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, false, false, false])
    const shutdown = node.shutdown()
    await world.until(() => signals.every(({ aborted }) => aborted), 5000)
    await world.settle<unknown>(shutdown)
  })
})

/** What the addon does for calls on the straight path: async contexts, time, delayed acks and pacing. */
import { AsyncLocalStorage, executionAsyncId } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { systemClock } from '../../../src/base/time/clock.js'
import { Backlog } from '../../../src/messaging/flow/backlog.js'
import { AsyncPace } from '../../../src/messaging/inbox/async-pace.js'
import { deadlineOf } from '../../../src/messaging/message-context.js'
import { createTransport, type MessageHandler, message } from '../../../src/node/index.js'
import { Lane } from '../../../src/transport/data/lane.js'
import { Outbox } from '../../../src/transport/data/outbox.js'
import { STAGE_BODY_BYTES } from '../../../src/transport/data/stage.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'

const PATIENT = { timeoutMs: 120_000 }
const work = message<unknown, unknown>('work')

/** Returns a caller whose next request is a lone call. */
async function connected(handler: MessageHandler<unknown, unknown>, unixSockets = false) {
  const options = { listen: '127.0.0.1:0', transport: 'native', unixSockets } as const
  const [caller, callee] = await Promise.all([createTransport(options), createTransport(options)])
  onTestFinished(async () => void (await Promise.all([caller.close(), callee.close()])))
  callee.handle(work, (value, context) => (value === 'connect' ? value : handler(value, context)))
  const ask = (value: unknown) => caller.request(callee.address, work, value, PATIENT)
  for (const _ of [1, 2]) await ask('connect')
  return { caller, callee, ask }
}

function spyOn<T extends object>(object: T, method: keyof T) {
  const spy = vi.spyOn(object as Record<string, () => unknown>, method as string)
  onTestFinished(() => spy.mockRestore())
  return spy
}

describe.skipIf(NATIVE_MISSING)('a call on the addon', () => {
  it.each([false, true])('carries any text up to the size of the stage (Unix socket: %s)', async (isUnix) => {
    const { ask } = await connected((value) => value, isUnix)
    const retain = spyOn(Outbox.prototype, 'retain')
    const longest = STAGE_BODY_BYTES / 3 - 2
    const texts = ['', 'é', '😀', '\ud800', '\ufffd', 'a'.repeat(longest), '€'.repeat(longest)]
    for (const text of texts) expect(await ask(text)).toBe(text)
    expect(retain.mock.calls.length).toBeGreaterThanOrEqual(2 * texts.length - 1)
    expect(await ask('€'.repeat(longest + 1))).toHaveLength(longest + 1)
  })

  it('runs its handler with an async id of its own, and without any store', async () => {
    const tenant = new AsyncLocalStorage<string>()
    onTestFinished(() => tenant.disable())
    const { ask } = await tenant.run('startup', () =>
      connected(() => {
        const seen = [executionAsyncId(), tenant.getStore() ?? 'none']
        tenant.enterWith('handler')
        return seen
      }),
    )
    const seen: [number, string][] = []
    for (const name of ['x', 'y', 'z'])
      await tenant.run(name, async () => {
        seen.push((await ask(name)) as [number, string])
        expect(tenant.getStore()).toBe(name)
      })
    expect(seen.map(([, store]) => store)).toEqual(['none', 'none', 'none'])
    expect(new Set([0, ...seen.map(([id]) => id)]).size).toBe(4)
  })

  it("is retried in its caller's context", async () => {
    const tenant = new AsyncLocalStorage<string>()
    onTestFinished(() => tenant.disable())
    let hangs = 1
    const { caller, callee } = await connected((value) =>
      value === 'hang' && hangs-- > 0 ? new Promise(() => {}) : value,
    )
    const router = caller.router([callee.address])
    for (const _ of [1, 2]) await router.request(work, 'connect', PATIENT)
    const options = { ...PATIENT, idempotent: true, attemptTimeoutMs: 300 }
    const response = tenant.run('x', () => router.request(work, 'hang', options))
    const seen = new Set<string | undefined>()
    caller.use((_, next) => {
      seen.add(tenant.getStore())
      return next()
    })
    expect(await response).toBe('hang')
    expect([...seen]).toEqual(['x'])
  })

  it('carries values that JSON would change', async () => {
    const { ask } = await connected((value) => value)
    for (const value of [{ image: Uint8Array.of(7), at: new Date(0) }, { id: 1n }])
      expect(await ask(value)).toStrictEqual(value)
  })

  it('keeps its id if a getter among its headers makes a request', async () => {
    const { caller, callee, ask } = await connected((value) => value)
    let inner: Promise<unknown> | undefined
    const headers = {
      get token() {
        inner ??= ask('inner')
        return 't'
      },
    }
    expect(await caller.request(callee.address, work, 'outer', { ...PATIENT, headers })).toBe('outer')
    expect(await inner).toBe('inner')
  })

  it.each(['real', 'faked', 'spied'])('gets its deadline from the system clock, which is %s', async (how) => {
    const { ask } = await connected((_, context) => [deadlineOf(context), systemClock.nowMs()])
    const monthMs = 30 * 86_400_000
    if (how === 'spied') spyOn(performance, 'now').mockReturnValue(monthMs)
    if (how === 'faked') {
      vi.useFakeTimers({ toFake: ['performance'] }).advanceTimersByTime(monthMs)
      onTestFinished(() => void vi.useRealTimers())
    }
    const sentMs = systemClock.nowMs()
    const [deadlineMs, handledMs] = (await ask('time')) as [number, number]
    // The timeout is rounded up on the wire.
    const readMs = deadlineMs - 122_880
    expect(readMs).toBeGreaterThanOrEqual(sentMs - 1)
    expect(readMs).toBeLessThanOrEqual(handledMs)
  })

  it.each(['real', 'spied'])('counts its timeout from a split read, on a %s clock', async (how) => {
    const blockMs = 200
    const { ask } = await connected((value, context) => {
      if (value === 'block') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs)
      return deadlineOf(context)
    })
    const deadlinesOf = (...values: string[]) => Promise.all(values.map(ask)) as Promise<number[]>
    if (how === 'spied') spyOn(performance, 'now').mockReturnValue(30 * 86_400_000)
    await deadlinesOf('a', 'b', 'c')
    const [first, ...others] = await deadlinesOf('block', 'b', 'c')
    const later = await deadlinesOf('a', 'b')
    if (how === 'spied') return expect([...others, ...later]).toEqual([first, first, first, first])
    expect(Math.max(...others)).toBeLessThan(first! + blockMs - 2)
    expect(Math.min(...later)).toBeGreaterThanOrEqual(first! + blockMs - 2)
  })

  it.each([2, 6])('shares a tick with the others of a read of %i', async (count) => {
    const values = [...Array(count).keys()]
    const events: unknown[] = []
    const { ask } = await connected((value) => {
      if (events.push(value) === 1) process.nextTick(() => events.push('tick'))
    })
    // On a busy machine, a handler can seem slow or spend the turn's time. The next one would then wait for a later turn.
    for (const method of ['hasTime', 'hasTimeAt'] as const)
      spyOn(Backlog.prototype, method).mockReturnValue(true)
    const room = vi.spyOn(AsyncPace.prototype, 'hasRoom', 'get').mockReturnValue(true)
    onTestFinished(() => room.mockRestore())
    // After two bursts, the request table has its slots, and the requests share a write.
    for (const _ of [1, 2, 3]) {
      events.length = 0
      await Promise.all(values.map(ask))
    }
    expect(events).toEqual([...values, 'tick'])
  })

  it('is acknowledged while its handler waits', async () => {
    let release = (_: unknown): void => {}
    const held = new Promise((resolve) => {
      release = resolve
    })
    const { ask } = await connected(() => held)
    // A busy machine can spend the turn's time. The request would then wait in the backlog, which uses another timer.
    spyOn(Backlog.prototype, 'hasTimeAt').mockReturnValue(true)
    const onRead = spyOn(Lane.prototype, 'onRead')
    // A lane that the timer in JavaScript watches does not use the addon's. An ack of that timer must have arrived too.
    const isWatched = () => (onRead.mock.contexts as Lane<unknown>[]).some(({ isOwing }) => isOwing)
    do {
      await waitFor(() => !isWatched())
      await ask('connect')
    } while (isWatched())
    const [onAckDue, onAck] = [spyOn(Lane.prototype, 'onAckDue'), spyOn(Lane.prototype, 'onAck')]
    const response = ask('hold')
    // The callee reads the ack that the request carries, and the caller reads the delayed one.
    await waitFor(() => onAck.mock.calls.length === 2, { what: 'the ack' })
    expect(onAckDue).toHaveBeenCalledOnce()
    release('done')
    expect(await response).toBe('done')
  })

  it('teaches the pacing that its continuation is slow', async () => {
    const order: string[] = []
    const { ask } = await connected(async (value) => {
      order.push('start')
      await undefined
      const untilMs = performance.now() + 15
      while (value === 'slow' && performance.now() < untilMs);
      order.push('end')
    })
    await ask('slow')
    order.length = 0
    // The requests after the first share one write.
    await Promise.all(['connect', 'slow', 'slow', 'slow'].map(ask))
    expect(order).toEqual(['start', 'end', 'start', 'end', 'start', 'end'])
  })

  it.each(['patched', 'proxied'])('does not bypass the write of a %s socket', async (how) => {
    const { adopt } = Lane.prototype
    let writes = 0
    spyOn(Lane.prototype, 'adopt').mockImplementation(function (this: Lane<unknown>, ...given: unknown[]) {
      const [socket, ...rank] = given as Parameters<typeof adopt>
      const inner = socket.write.bind(socket)
      const write: typeof inner = (...range) => {
        writes += 1
        return inner(...range)
      }
      const get = (_: unknown, name: keyof typeof socket) => {
        const value = name === 'write' ? write : socket[name]
        return typeof value === 'function' ? value.bind(socket) : value
      }
      return adopt.call(
        this,
        how === 'patched' ? Object.assign(socket, { write }) : new Proxy<typeof socket>(socket, { get }),
        ...rank,
      )
    })
    const { ask } = await connected(async (value) => value)
    writes = 0
    expect(await ask('through')).toBe('through')
    expect(writes).toBeGreaterThanOrEqual(2)
  })

  it('survives the end of a worker thread', async () => {
    const fixture = fileURLToPath(new URL('./fixtures/straight-worker.mjs', import.meta.url))
    const { stdout } = await promisify(execFile)(process.execPath, [fixture], {
      env: { ...process.env, NO_COLOR: '1', FORCE_COLOR: undefined },
    })
    expect(stdout).toBe('50\n'.repeat(6))
  })
})

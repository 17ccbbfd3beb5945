/** A session acknowledges only finished work. */
import { describe, expect, it } from 'vitest'
import { message } from '../../../src/node/index.js'
import type { TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { never, range, trio } from './support.js'

const job = message<number, void>('job')

async function sending(count: number, options?: TestClusterOptions) {
  const world = await trio(options)
  const returned: number[] = []
  const session = await world.a.session(world.b.self, {
    onUndelivered: ({ sequence }) => returned.push(sequence - 1),
  })
  for (const id of range(count)) session.send(job, id)
  return {
    ...world,
    session,
    returned,
    calls: [] as number[],
    flushed: () => world.test.advanceUntil(session.flushed()),
  }
}

it.each(['sync', 'async', 'queued', 'subscriber'])(
  'retries in order, and then gives back (%s)',
  async (kind) => {
    const { b, calls, returned, flushed } = await sending(4)
    const others: number[] = []
    const work = (id: number) => {
      if (calls.push(id) === 1 || id === 2) throw new Error('no database')
    }
    const options = { retry: { attempts: 3 }, concurrency: kind === 'queued' ? 2 : undefined }
    b.use((_, next) => next())
    b.topic(job).subscribe((id) => others.push(id))
    if (kind === 'subscriber') b.topic(job).subscribe(work, options)
    else b.handle(job, kind === 'sync' ? work : async (id) => work(id), options)
    await flushed()
    expect([calls, returned, others]).toEqual([
      [0, 0, 1, 2, 2, 2, 3],
      [2],
      kind === 'subscriber' ? range(4) : [],
    ])
  },
)

it.each(['handler', 'queued', 'subscriber', 'interceptor'])('retries by default (%s)', async (kind) => {
  const { b, calls, returned, flushed } = await sending(3)
  const work = (id: number) => {
    if (calls.push(id) === 2 && kind !== 'interceptor') throw new Error('no database')
  }
  if (kind === 'interceptor')
    b.use(async (_, next) => {
      await next()
      if (calls.length === 2) throw new Error('no commit')
    })
  if (kind === 'subscriber') b.topic(job).subscribe(work)
  else b.handle(job, work, { concurrency: kind === 'queued' ? 2 : undefined })
  await flushed()
  expect([calls, returned]).toEqual([[0, 1, 1, 2], []])
})

describe('without onUndelivered', () => {
  const outcome = (flushed: Promise<void>) =>
    flushed.then(
      () => 'resolved',
      ({ code }) => code,
    )
  const LOST = 'ERR_SKEIN_UNDELIVERED'

  async function failing() {
    const { test, a, b } = await trio()
    b.handle(job, (id) => (id < 0 ? Promise.reject(new Error('negative')) : undefined))
    return { test, session: await a.session(b.self) }
  }

  it('each flushed() that awaits a lost message rejects', async () => {
    const { test, session } = await failing()
    const waits = [1, -1, 2].map((id) => {
      session.send(job, id)
      return outcome(session.flushed())
    })
    expect(await test.advanceUntil(Promise.all(waits), { timeoutMs: 60_000 })).toEqual([
      'resolved',
      LOST,
      LOST,
    ])
    expect(await outcome(session.flushed())).toBe('resolved')
  })

  it('the next flushed() reports an earlier loss, once', async () => {
    const { test, session } = await failing()
    session.send(job, -1)
    await test.advanceUntil(() => session.waiting.messages === 0, { timeoutMs: 60_000 })
    await expect(session.flushed()).rejects.toThrow('1 message(s), first number 1 of "job" (unhandled)')
    session.send(job, 1)
    expect(await test.advanceUntil(outcome(session.flushed()))).toBe('resolved')
  })
})

it('backs off, and stops when the session moves', async () => {
  const { test, b, c, session, calls, flushed } = await sending(2)
  const moved: number[] = []
  b.handle(job, (id) => Promise.reject(calls.push(id)), { retry: true })
  c.handle(job, (id) => void moved.push(id))
  await test.advance(1000)
  await session.moveTo(c.self)
  await flushed()
  await test.advance(5000)
  expect([calls, moved]).toEqual([
    [0, 0, 0, 0],
    [0, 1],
  ])
})

it.each(['handler', 'subscriber'])(
  'with `retry: false`, the sender gets back each message for which a %s throws',
  async (kind) => {
    const { b, letters, returned, flushed } = await sending(2100)
    const error = new Error('odd')
    const work = (id: number) => {
      if (id % 2 === 1) throw error
    }
    if (kind === 'handler') b.handle(job, work, { retry: false })
    else b.topic(job).subscribe(work, { retry: false })
    await flushed()
    expect([letters.a.length, returned]).toEqual([1050, range(2100).filter((id) => id % 2 === 1)])
    expect(letters.a[0]).toMatchObject({ reason: 'unhandled', topic: 'job', maybeDelivered: true })
  },
)

it('keeps the message that a loop is working on', async () => {
  const { test, b, session } = await sending(3)
  void (async () => {
    for await (const id of b.topic(job)) if (id === 1) await never()
  })()
  await test.advance(1000)
  expect(session.waiting.messages).toBe(2)
})

it.each([true, false])('a loop that throws has not finished its message (retry: %s)', async (retry) => {
  const { b, calls, letters, flushed } = await sending(2)
  const loop = async () => {
    for await (const id of b.topic(job).messages({ retry }))
      if (calls.push(id) === 1) throw new Error('failed')
  }
  void loop().catch(loop)
  await flushed()
  expect([calls, letters.a.length]).toEqual(retry ? [[0, 0, 1], 0] : [[0, 1], 1])
})

it.each(['loop', 'handler'])('a %s with retry passes its queued messages to its successor', async (kind) => {
  const { test, b, c, calls, letters } = await sending(1)
  const other = await c.session(b.self)
  other.send(job, 1)
  const start = async (work: (id: number) => Promise<void> | void, signal?: AbortSignal) => {
    if (kind === 'handler') b.handle(job, work, { retry: true, concurrency: 1, signal })
    else for await (const id of b.topic(job).messages({ retry: true, signal })) await work(id)
  }
  const first = new AbortController()
  void start((id) => test.sleep(1000).then(() => void calls.push(id)), first.signal)
  await test.advance(500)
  first.abort()
  void start((id) => void calls.push(id))
  await test.advance(2000)
  expect([calls.sort(), letters.b]).toEqual([[0, 1], []])
})

it.each([{}, { rejoin: false }])('keeps retrying after the sender has crashed: %j', async (options) => {
  const { test, a, b, calls } = await sending(5, options)
  const work = (id: number) => {
    if (b.state.members.length === 3 || id % 2 === 1) throw new Error('failed')
    calls.push(id)
  }
  b.handle(job, work, { retry: true })
  await test.advance(500)
  test.crash(a)
  await test.advanceUntil(() => calls.length === 3, { timeoutMs: 200_000 })
  expect(calls).toEqual([0, 2, 4])
})

it('handles no later message if the session moves during the last attempt', async () => {
  const { test, b, c, session, calls } = await sending(2)
  b.handle(job, (id) => test.sleep(1000).then(() => Promise.reject(calls.push(id))), {
    retry: { attempts: 1 },
  })
  c.handle(job, () => {})
  await test.advance(500)
  await session.moveTo(c.self)
  await test.advance(5000)
  expect(calls).toEqual([0])
})

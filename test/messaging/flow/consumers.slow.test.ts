/** The queues and the back-pressure of handlers with `concurrency`, and of `for await` loops. */
import { describe, expect, it } from 'vitest'
import { decodeFlowFrame, encodeFlowFrame } from '../../../src/messaging/flow/frames.js'
import { type Cluster, message, type TypedTopic } from '../../../src/node/index.js'
import { never, range, trio } from './support.js'

const job = message<number, void>('job')

async function publishAll(topic: TypedTopic<number>, count: number) {
  for (const id of range(count)) {
    topic.publish(id)
    if (topic.writableNeedDrain) await topic.drain()
  }
}

describe.each(['subscriber', 'loop'])('a slow %s', (kind) => {
  async function consume(node: Cluster, work: (id: number) => unknown, group?: string) {
    if (kind === 'subscriber') node.topic(job).subscribe(work, { concurrency: 1, group })
    else for await (const id of node.topic(job).messages({ group, bufferMax: 200 })) await work(id)
  }

  it('slows the publishers of its topic only, and misses nothing', async () => {
    const { test, a, b, c } = await trio()
    const heard: number[] = []
    void consume(b, (id) => heard.push(id) === 1 && test.sleep(500))
    b.handle('ping', () => {})
    await test.advance(2000)
    for (const node of [a, b, c]) void publishAll(node.topic(job), 1500)
    await test.advance(200)
    await test.advanceUntil(a.request(b.self, 'ping', ''))
    expect([heard.length, a.topic(job).writableNeedDrain, a.send(b.self, 'ping', '')]).toEqual([
      1,
      true,
      true,
    ])
    await test.advanceUntil(() => heard.length === 4500, { timeoutMs: 650 })
  })

  it.each(['another', 'the same'])(
    'gets little of a burst for its group, with a fast one on %s node',
    async (where) => {
      const { test, a, b, c } = await trio()
      const done = { slow: 0, fast: 0 }
      void consume(b, () => test.sleep(3000).then(() => done.slow++), 'workers')
      void consume(where === 'another' ? c : b, () => test.sleep(20).then(() => done.fast++), 'workers')
      await test.advance(2000)
      void publishAll(a.topic(job), 200)
      await test.advance(4200)
      expect(done.fast).toBeGreaterThan(180)
    },
  )

  it('may publish more than a window to its own group', async () => {
    const { test, a } = await trio()
    let done = 0
    void consume(a, () => done++ === 0 && publishAll(a.topic(job), 50), 'workers')
    a.topic(job).publish(0)
    await test.advanceUntil(() => done === 51, { timeoutMs: 5000 })
  })

  it('that crashes releases its publisher, which reports the queue', async () => {
    const { test, a, b, letters } = await trio()
    void consume(b, never, 'workers')
    await test.advance(2000)
    const published = publishAll(a.topic(job), 8)
    await test.advance(100)
    test.crash(b)
    await test.advanceUntil(published)
    await test.advanceUntil(() => letters.a.length > 0)
    expect(letters.a).toMatchObject([{ topic: 'skein:topic/job', count: 8, maybeDelivered: true }])
  })
})

describe.each([
  ['messages', { bufferMax: 200 }],
  ['bytes', { bufferBytesMax: 500 }],
  ['messages, in a group', { bufferMax: 200, group: 'workers' }],
])('a loop with a limit in %s', (_, options) => {
  it.each(['its own', 'another'])(
    'may wait for a publisher on %s node that fills its buffer',
    async (where) => {
      const { test, a, b } = await trio()
      const publisher = (where === 'another' ? b : a).topic(job)
      const heard: number[] = []
      void (async () => {
        for await (const id of a.topic(job).messages(options))
          if (heard.push(id) === 1) await publishAll(publisher, 200)
      })()
      await test.advance(2000)
      publisher.publish(-1)
      await test.advanceUntil(() => heard.length === 201, { timeoutMs: 20_000 })
      expect(heard).toEqual([-1, ...range(200)])
    },
  )

  it('does not overflow in a long pause, if its publishers check for room after each batch', async () => {
    const { test, a, b } = await trio()
    let heard = 0
    const loop = (async () => {
      for await (const _ of a.topic(job).messages(options)) {
        if (++heard === 1) await test.sleep(20_000)
        if (heard === 1200) return
      }
    })()
    const publish = async (topic: TypedTopic<number>) => {
      for (const id of range(600)) {
        topic.publish(id)
        if (id % 30 === 0) await topic.drain()
      }
    }
    for (const node of [b, a]) {
      await test.advance(8000)
      void publish(node.topic(job))
    }
    await test.advanceUntil(loop)
    expect(heard).toBe(1200)
  })
})

it('a loop still overflows if its publisher ignores back-pressure', async () => {
  const { test, a } = await trio()
  const loop = (async () => {
    for await (const _ of a.topic(job).messages({ bufferMax: 20 })) await test.sleep(10)
  })()
  for (const id of range(50)) a.topic(job).publish(id)
  await expect(test.advanceUntil(loop)).rejects.toMatchObject({ code: 'ERR_SKEIN_EVENTS_OVERFLOW' })
})

it('a loop buffers up to its own limit, even if that exceeds an outbox', async () => {
  const { test, a, b, letters } = await trio({ messaging: { outboxMessagesMax: 1200 } })
  const heard: number[] = []
  void (async () => {
    for await (const id of b.topic(job)) if (heard.push(id) === 1) await test.sleep(900)
  })()
  await test.advance(2000)
  for (const id of range(2000)) {
    a.topic(job).publish(id)
    if (id % 500 === 0) await test.advance(150)
  }
  await test.advance(1000)
  expect([heard, letters.a]).toEqual([range(2000), []])
})

describe('a handler with concurrency', () => {
  it('starts that many calls in order, survives errors, and finishes before its node leaves', async () => {
    const { test, a, b } = await trio()
    const [started, errors]: [number[], unknown[]] = [[], []]
    b.on('handlerFailed', ({ error }) => errors.push(error))
    b.handle(
      job,
      async (id) => {
        started.push(id)
        await test.sleep(100)
        if (id < 3) throw id
      },
      { concurrency: 3 },
    )
    for (const id of range(30)) a.send(b.self, job, id)
    await test.advance(90)
    expect(started).toEqual(range(3))
    await test.advanceUntil(b.shutdown())
    expect([started, errors]).toEqual([range(30), range(3)])
  })

  it('makes send return false and then throw, for its topic only', async () => {
    const { test, a, b } = await trio({ messaging: { outboxMessagesMax: 1200 } })
    const ready = test.sleep(500)
    b.handle(job, () => ready, { concurrency: 1 })
    for (const id of range(1100)) a.send(b.self, job, id)
    await test.advance(200)
    expect(a.send(b.self, job, 0)).toBe(false)
    let isDrained = false
    void a
      .peer(b.self)
      .drain()
      .then(() => {
        isDrained = true
      })
    expect(() => range(100).map((id) => a.send(b.self, job, id))).toThrow('1200 messages')
    expect([a.send(b.self, 'other', ''), a.peer(b.self).writableNeedDrain]).toEqual([true, false])
    await test.advance(200)
    expect(isDrained).toBe(false)
    await test.advance(200)
    expect(isDrained).toBe(true)
  })

  it.each(['noHandler', 'closed'])('reports its waiting messages as %s', async (reason) => {
    const { test, a, b, letters } = await trio()
    const remove = b.handle(job, never, { concurrency: 1 })
    for (const id of range(5)) a.send(b.self, job, id)
    const request = a.request(b.self, job, 5).catch((error) => error)
    await test.advance(100)
    if (reason === 'closed') await test.advanceUntil(b.close())
    else remove()
    expect(letters.b).toMatchObject([{ reason, topic: 'job', count: 4 }])
    if (reason === 'noHandler')
      expect(await test.advanceUntil(request)).toMatchObject({ maybeHandled: false })
  })

  it('refuses invalid options', async () => {
    const { a } = await trio()
    expect(() => a.handle(job, never, { concurrency: 0 })).toThrow('option concurrency')
    expect(() => a.topic(job).subscribe(never, { retry: 3 as never })).toThrow('option retry')
    expect(() => a.handle(job, never, { retry: { backoffMinMs: 9, backoffMaxMs: 5 } })).toThrow(
      'retry.backoffMinMs',
    )
  })
})

it('a malformed flow frame is ignored', () => {
  expect(decodeFlowFrame(encodeFlowFrame('ä', [1, 2]), 2)).toEqual({ key: 'ä', numbers: [1, 2] })
  for (const numbers of [[1], [1, -1], [1, Number.NaN]])
    expect(decodeFlowFrame(encodeFlowFrame('a', numbers), 2)).toBeUndefined()
})

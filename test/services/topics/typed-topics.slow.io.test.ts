/** Typed topics, iterators, signals and direct messages. */
import { getEventListeners } from 'node:events'
import { afterAll, beforeAll, describe, expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { Deferred } from '../../../src/base/time/deferred.js'
import type { EventOf } from '../../../src/cluster/events/events.js'
import { text } from '../../../src/messaging/bytes.js'
import type { Codec } from '../../../src/messaging/codecs/codec.js'
import { jsonCodec } from '../../../src/messaging/codecs/json.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import type { Cluster } from '../../../src/node/skein-node.js'
import type { Undelivered } from '../../../src/services/sessions/ports.js'
import { SERVICE_LIMITS } from '../../../src/services/topics/limits.js'
import { WAIT_MS, waitFor } from '../../support/wait.js'
import { ToolNodes } from './support.js'

const Line = z.object({ says: z.string(), loud: z.boolean().default(false) })

const nodes = new ToolNodes()
let a: Cluster
let b: Cluster
beforeAll(async () => {
  ;[a, b] = (await nodes.form(2, { messaging: { debugPoison: true } })) as [Cluster, Cluster]
  b.handle('ping', () => {})
})
afterAll(() => nodes.end())

const known = (topic: string, count = 1) => waitFor(() => a.topic(topic).members().length === count)
/** Resolves once `b` has delivered the earlier messages of `a`. */
const arrived = () => a.request(b.self, 'ping', '', { timeoutMs: WAIT_MS })

function collectEvents<T extends 'handlerFailed' | 'deadLetter'>(type: T): EventOf<T>[] {
  const events: EventOf<T>[] = []
  const listener = (event: EventOf<T>) => void events.push(event)
  b.on(type, listener)
  onTestFinished(() => void b.off(type, listener))
  return events
}

describe('a topic of values', () => {
  it('accepts a schema, a codec or a message type, interchangeably', async () => {
    const heard: unknown[] = []
    using _schema = b.topic('chat', Line).subscribe((line) => {
      expectTypeOf(line).toEqualTypeOf<{ says: string; loud: boolean }>()
      heard.push(line)
    })
    using _type = b.topic(message<{ says: string }>('chat')).subscribe(({ says }) => heard.push(says))
    using _bytes = b.topic('chat').subscribe((bytes, { headers }) => heard.push(text(bytes) + headers['by']))
    await known('chat')
    a.topic('chat', jsonCodec<{ says: string }>()).publish({ says: 'hi' }, { headers: { by: 'a' } })
    await arrived()
    expect(heard).toEqual([{ says: 'hi', loud: false }, 'hi', '{"says":"hi"}a'])
  })

  it('reports and skips invalid values', async () => {
    const failed = collectEvents('handlerFailed')
    const heard: string[] = []
    using _ = b.topic('strict', Line).subscribe(({ says }) => heard.push(says))
    using lines = b.topic('strict', Line).messages()
    await known('strict')
    // @ts-expect-error a number is not a string
    a.topic('strict', Line).publish({ says: 7 })
    a.topic('strict').publish('no JSON')
    a.topic('strict', Line).publish({ says: 'sound' })
    expect((await lines.next()).value).toEqual({ says: 'sound', loud: false })
    expect(heard).toEqual(['sound'])
    const error = { code: 'ERR_SKEIN_INVALID_MESSAGE' }
    expect(failed).toMatchObject(Array(4).fill({ topic: 'strict', from: { nodeId: 'n1' }, error }))
    expect(failed[0]?.error).toMatchObject({ issues: [{ path: ['says'] }] })
  })

  it('preserves order under an asynchronous schema, with a bounded queue', async () => {
    const failed = collectEvents('handlerFailed')
    const first = new Deferred<boolean>()
    const Slow = z.number().refine(async (number) => (number === 0 ? first.promise : number !== 2))
    const heard: number[] = []
    using _ = b.topic('slow', Slow).subscribe((number) => heard.push(number))
    await known('slow')
    const { unreadMax } = SERVICE_LIMITS
    for (let number = 0; number <= unreadMax; number++) a.topic('slow', Slow).publish(number)
    await arrived()
    expect([heard, failed]).toMatchObject([[], [{ error: { code: 'ERR_SKEIN_BUSY' } }]])
    first.resolve(true)
    await waitFor(() => heard.length === unreadMax - 1)
    expect(heard).toEqual([...Array(unreadMax).keys()].filter((number) => number !== 2))
    expect(failed[1]?.error).toMatchObject({ code: 'ERR_SKEIN_INVALID_MESSAGE' })
  })

  it('reports a subscriber that returns a rejecting thenable', async () => {
    const failed = collectEvents('handlerFailed')
    // biome-ignore lint/suspicious/noThenProperty: the promise of another library
    const foreign = { then: (_: unknown, no: (why: string) => void) => no('no') }
    using _ = b.topic('fails').subscribe(() => foreign)
    b.topic('fails').publish('')
    await waitFor(() => failed.length > 0)
    expect(failed).toMatchObject([{ topic: 'fails', error: 'no' }])
  })

  it('rejects an invalid shape or options', () => {
    expect(() => b.topic('t', {} as never)).toThrow('option shape')
    expect(() => b.topic(message('t') as never, Line)).toThrow('has its own')
    expect(() => b.topic('t').messages({ bufferMax: 0 })).toThrow('option bufferMax')
    expect(() => b.topic('t').subscribe(() => {}, { signal: 1 as never })).toThrow('option signal')
    expect(b.topic('t').members()).toEqual([])
  })
})

describe('a loop over a topic', () => {
  it('is subscribed before it is read, yields bytes to keep, and ends with a break', async () => {
    const messages = b.topic('loop')[Symbol.asyncIterator]()
    await known('loop')
    for (const word of ['one', 'two', 'three']) a.topic('loop').publish(word)
    await arrived()
    const kept: Uint8Array[] = []
    for await (const bytes of messages) if (kept.push(bytes) === 2) break
    expect(kept.map(text)).toEqual(['one', 'two'])
    await known('loop', 0)
  })

  it('keeps values that refer to their bytes', async () => {
    const views: Codec<Uint8Array> = { name: 'view', borrows: true, encode: (v) => v, decode: (v) => v }
    using messages = b.topic('views', views).messages()
    await known('views')
    a.topic('views').publish('stays')
    await arrived()
    expect(text((await messages.next()).value!)).toBe('stays')
  })

  it.each([
    [{ bufferMax: 2 }, ['aaaa', 'bb']],
    [{ bufferBytesMax: 6 }, ['aaaa', 'bb']],
    [{ bufferBytesMax: 1 }, ['aaaa']],
  ])('that overflows %j yields its buffer, then throws', async (bounds, kept) => {
    const topic = `behind ${JSON.stringify(bounds)}`
    const messages = b.topic(topic).messages(bounds)
    await known(topic)
    for (const word of ['aaaa', 'bb', 'c', 'd']) a.topic(topic).publish(word)
    await arrived()
    const read: string[] = []
    const loop = async () => {
      for await (const bytes of messages) read.push(text(bytes))
    }
    await expect(loop()).rejects.toMatchObject({ code: 'ERR_SKEIN_EVENTS_OVERFLOW' })
    expect([read, b.topic(topic).members(), (await messages.next()).done]).toEqual([kept, [], true])
  })

  it('that keeps up has room again for what it has read', async () => {
    using messages = b.topic('steady').messages({ bufferMax: 2, bufferBytesMax: 2 })
    await known('steady')
    a.topic('steady').publish('0')
    for (let number = 0; number < 5; number++) {
      a.topic('steady').publish(`${number + 1}`)
      await arrived()
      expect(text((await messages.next()).value!)).toBe(`${number}`)
    }
  })

  it('in a group reports its unread messages', async () => {
    const letters = collectEvents('deadLetter')
    const messages = b.topic('jobs').messages({ group: 'workers' })
    await known('jobs')
    for (const job of ['1', '2', '3']) a.topic('jobs').publish(job)
    await arrived()
    for await (const _ of messages) break
    expect(letters).toMatchObject([{ topic: 'skein:topic/jobs', count: 2, bytes: 2, peer: { nodeId: 'n1' } }])
  })

  it('yields its buffer, and ends when its node closes', async () => {
    const lone = await nodes.join('lone')
    const topic = lone.topic('last', z.string())
    const [waiting, behind] = [topic.messages(), topic.messages()]
    topic.publish('word')
    await waiting.next()
    const next = waiting.next()
    // It would wait for `closed`, which may wait for it.
    const again = new Promise((resolve) => lone.on('closed', () => resolve((async () => topic.messages())())))
    await Promise.all([lone.close(), expect(again).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })])
    expect([await next, await behind.next(), await behind.next()].map(({ value }) => value)).toEqual([
      undefined,
      'word',
      undefined,
    ])
    expect(() => topic.messages()).toThrow('closed')
  })
})

describe('a signal', () => {
  const registerAll = (signal: AbortSignal) => ({
    messages: b.topic('ends').messages({ signal }),
    others: [
      b.topic('ends').subscribe(() => {}, { signal }),
      b.registry.register('ends', { signal }),
      b.registry.subscribe('ends', () => {}, { signal }),
    ],
  })
  const standing = () => [b.topic('ends').members().length, b.registry.find('ends').length]

  it('ends subscriptions, loops and offers; with one that has fired none begins', async () => {
    const stop = new AbortController()
    const next = registerAll(stop.signal).messages.next()
    expect(standing()).toEqual([1, 1])
    stop.abort()
    expect([(await next).done, standing()]).toEqual([true, [0, 0]])
    const late = registerAll(stop.signal)
    expect([standing(), (await late.messages.next()).done]).toEqual([[0, 0], true])
  })

  it('loses its listener when the subscription is disposed', () => {
    const { signal } = new AbortController()
    const { messages, others } = registerAll(signal)
    for (const registration of [messages, ...others]) registration[Symbol.dispose]()
    expect([standing(), getEventListeners(signal, 'abort')]).toEqual([[0, 0], []])
  })
})

describe('a direct message to a topic', () => {
  it('reaches all outside of groups and one of each group on that node', async () => {
    const heard: string[] = []
    const stop = new AbortController()
    for (const [at, group] of [undefined, undefined, 'g', 'g', 'h'].entries())
      b.topic('sent').subscribe((bytes) => heard.push(`${at}${text(bytes)}`), { group, signal: stop.signal })
    a.send(b.self, 'sent', 'x')
    a.sendToAll('sent', Buffer.from('y'))
    await arrived()
    stop.abort()
    expect(heard.sort().join(' ')).toMatch(/^0x 0y 1x 1y (2x 3y|2y 3x) 4x 4y$/)
  })

  it('prefers the handler, is lost without subscribers, and is never answered by them', async () => {
    const letters = collectEvents('deadLetter')
    const heard: string[] = []
    const unsubscribe = b.topic('both').subscribe((bytes) => heard.push(`subscriber ${text(bytes)}`))
    await expect(a.request(b.self, 'both', '')).rejects.toMatchObject({ code: 'ERR_SKEIN_NO_HANDLER' })
    const unhandle = b.handle('both', (bytes) => void heard.push(`handler ${text(bytes)}`))
    for (const [at, end] of [unhandle, unsubscribe, () => {}].entries()) {
      a.send(b.self, 'both', `${at}`)
      await arrived()
      end()
    }
    expect([heard, letters]).toMatchObject([['handler 0', 'subscriber 1'], [{ reason: 'noHandler' }]])
  })

  it('by a session waits for all subscribers, and is rejected if none accepts it', async () => {
    const failed = collectEvents('handlerFailed')
    const back: Undelivered[] = []
    const steps: string[] = []
    using _ = b.topic('orders', z.number()).subscribe(async (number, { session }) => {
      steps.push(`${number} is ${session?.sequence}`)
      await arrived()
      steps.push('done')
    })
    await using session = await a.session('n2', { onUndelivered: (lost) => back.push(lost) })
    for (const order of ['7', '"eight"', '9']) session.send('orders', order)
    await session.flushed()
    expect(steps).toEqual(['7 is 1', 'done', '9 is 3', 'done'])
    expect([back, failed]).toMatchObject([[{ sequence: 2, reason: 'unhandled' }], [{ topic: 'orders' }]])
  })

  it('by a session waits for an iterator, and is rejected if that ends', async () => {
    const back: Undelivered[] = []
    const messages = b.topic('paced').messages({ bufferMax: 1, retry: false })
    await using session = await a.session('n2', { onUndelivered: (lost) => back.push(lost) })
    for (const word of ['1', '2', '3', '4']) session.send('paced', word)
    const read: string[] = []
    for await (const bytes of messages) {
      await arrived()
      if (read.push(text(bytes)) === 3) break
    }
    await session.flushed()
    expect([read, back.map(({ bytes }) => text(bytes))]).toEqual([
      ['1', '2', '3'],
      ['3', '4'],
    ])
  })
})

/** What handlers see of their bytes after an await or a transfer, on real receive buffers. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { text } from '../../../src/messaging/bytes.js'
import type { Codec } from '../../../src/messaging/codecs/codec.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import { ToolNodes } from '../../services/topics/support.js'
import { ends, WAYS } from '../live-ends.js'

/** The long ones span reads, so that `node:net` assembles them in a reused buffer. */
const PAYLOADS = Array.from({ length: 24 }, (_, at) =>
  `${at} `.padEnd(at % 3 === 2 ? 60_000 : 40, `${at % 10}`),
)
const VIEW: Codec<Uint8Array> = { name: 'view', encode: (bytes) => bytes, decode: (bytes) => bytes }

/** Keeps the bytes of each call that returns a promise. The first `synchronous` calls read them at once. */
function keeper(synchronous: number) {
  const kept: (string | Uint8Array)[] = []
  return {
    handler(bytes: Uint8Array): Promise<undefined> | undefined {
      const isLater = kept.length >= synchronous
      kept.push(isLater ? bytes : text(bytes))
      return isLater ? Promise.resolve(undefined) : undefined
    },
    read: () => kept.map((one) => (typeof one === 'string' ? one : text(one))),
  }
}

function synchronousKeeper(_synchronous?: number) {
  const kept: Uint8Array[] = []
  return { handler: (bytes: Uint8Array) => void kept.push(bytes), read: () => kept.map(text) }
}

/** A byte stream detaches the buffer of a chunk, or throws where Node.js protects it. */
function detach(bytes: Uint8Array): void {
  try {
    new ReadableStream({ type: 'bytes', start: (stream) => stream.enqueue(bytes as Uint8Array<ArrayBuffer>) })
  } catch {}
}

describe.each(WAYS.flatMap((way) => [[way, true] as const, [way, undefined] as const]))(
  '%s, lendBytes %s',
  (way, lendBytes) => {
    const pair = () => ends(way, { debugPoison: false, lendBytes })

    it.each([0, 1, 2, 5])('keeps the bytes of a handler that turns async after %i calls', async (calls) => {
      const { a, b, to } = await pair()
      const [plain, typed] = [keeper(calls), keeper(calls)]
      const type = message('typed', { input: VIEW })
      b.handle('plain', plain.handler)
      b.handle(type, typed.handler)
      for (const payload of PAYLOADS) await a.request(to, 'plain', payload)
      b.use(async (_, next) => next())
      await Promise.all(PAYLOADS.map((payload) => a.request(to, type, Buffer.from(payload))))
      expect([plain.read(), typed.read()]).toEqual([PAYLOADS, PAYLOADS])
    })

    it.skipIf(lendBytes)('lets a synchronous handler keep its bytes, or the views of its codec', async () => {
      const { a, b, to } = await pair()
      const [plain, typed] = [synchronousKeeper(), synchronousKeeper()]
      const type = message('typed', { input: VIEW })
      b.handle('plain', plain.handler)
      b.handle(type, typed.handler)
      for (const payload of PAYLOADS) {
        a.send(to, 'plain', payload)
        await a.request(to, type, Buffer.from(payload))
      }
      expect([plain.read(), typed.read()]).toEqual([PAYLOADS, PAYLOADS])
    })

    it.runIf(lendBytes)('lends views to a synchronous handler beside an async one', async () => {
      const { a, b, to } = await pair()
      const areViews: boolean[] = []
      b.handle('later', async () => {})
      b.handle('now', (bytes) => void areViews.push(bytes.buffer.byteLength > bytes.length))
      for (const topic of ['now', 'later', 'now', 'later', 'now']) await a.request(to, topic, 'x')
      expect(areViews).toEqual([false, true, true])
    })

    it('does not transfer the buffer of a message or a small response', async () => {
      const { a, b, to } = await pair()
      const survives = (bytes: Uint8Array) => {
        const buffer = bytes.buffer as ArrayBuffer & { transfer(): void }
        for (const move of [() => structuredClone(bytes, { transfer: [buffer] }), () => buffer.transfer()])
          try {
            move()
          } catch {}
        return text(bytes)
      }
      b.handle('now', survives)
      b.handle('later', async (bytes) => survives(await bytes))
      for (const topic of ['now', 'now', 'later', 'later'])
        expect(survives(await a.request(to, topic, topic))).toBe(topic)
    })

    it.each([0, 1, 2, 23])(
      'loses no message if a handler detaches its bytes from call %i on',
      async (first) => {
        const { a, b, to } = await pair()
        const seen: string[] = []
        b.handle('job', (bytes) => {
          if (seen.push(text(bytes)) > first) detach(bytes)
        })
        await Promise.all(PAYLOADS.map((payload) => a.request(to, 'job', payload)))
        await a.request(to, 'job', 'last')
        expect(seen).toEqual([...PAYLOADS, 'last'])
      },
    )

    it('keeps receiving if a retained view is detached later', async () => {
      const { a, b, to } = await pair()
      const kept: Uint8Array[] = []
      b.handle('keep', (bytes) => void kept.push(bytes))
      b.handle('echo', (bytes) => bytes)
      for (const payload of ['one', 'two']) await a.request(to, 'keep', payload)
      detach(kept[1]!)
      for (const payload of PAYLOADS) expect(text(await a.request(to, 'echo', payload))).toBe(payload)
    })
  },
)

it.each([
  ['async', { lendBytes: true }, keeper],
  ['synchronous', {}, synchronousKeeper],
  ['synchronous, poisoned', { debugPoison: true }, synchronousKeeper],
])(
  'keeps the bytes of subscribers, sessions, broadcasts and local calls: %s',
  async (_, messaging, keeper) => {
    const nodes = new ToolNodes()
    onTestFinished(() => nodes.end())
    const [a, b] = await nodes.form(2, { messaging })
    const keepers = [keeper(0), keeper(3), keeper(3), keeper(3), keeper(3)] as const
    const topic = b!.topic('news')
    topic.subscribe(keepers[0].handler)
    topic.subscribe(keepers[1].handler)
    b!.handle('session', keepers[2].handler)
    b!.handle('all', keepers[3].handler)
    b!.handle('local', keepers[4].handler)
    await expect.poll(() => a!.topic('news').members().length).toBe(1)
    await using session = await a!.session('n2')
    for (const payload of PAYLOADS) {
      a!.topic('news').publish(payload)
      session.send('session', payload)
      await Promise.all([a!.requestAll('all', payload), b!.request('n2', 'local', payload)])
    }
    await session.flushed()
    expect(keepers.map(({ read }) => read())).toEqual(keepers.map(() => PAYLOADS))
  },
)

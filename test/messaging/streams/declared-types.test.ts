/** The types of declared streams, and the errors for wrong guesses. `types` is checked but never called. */
import { expect, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import {
  type Cluster,
  type MessageType,
  message,
  on,
  type Router,
  type TypedStream,
} from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'

function types(node: Cluster, router: Router): void {
  const search = message<string, { title: string }>('search', { stream: 'server' })
  const ticks = message<void, number>('ticks', { stream: 'server' })
  const chat = message('chat', { input: z.string(), output: z.number(), stream: 'bidi' })
  const filled = message('filled', { input: z.object({ size: z.number().default(1) }), stream: 'server' })
  const plain = message<string, number>('plain')

  expectTypeOf(node.stream('b', search, 'geese')).toEqualTypeOf<TypedStream<{ title: string }>>()
  expectTypeOf(node.peer('b').stream(ticks)).toEqualTypeOf<TypedStream<number>>()
  expectTypeOf(router.stream(chat, ['a'], { timeoutMs: 1, key: 'k' })).toEqualTypeOf<TypedStream<number>>()
  router.stream(filled, {})
  router.stream(ticks, undefined, { timeoutMs: 1 })
  node.handleStream(search, async function* (query) {
    expectTypeOf(query).toEqualTypeOf<string>()
    yield { title: query }
  })
  node.handleStream(filled, ({ size }) => [size.toFixed()])
  node.handleStream(chat, async function* (lines) {
    for await (const line of lines) yield line.length
  })
  node.handleStream(message<void, { state: 'on' }>('t', { stream: 'server' }), async function* () {
    yield { state: 'on' }
  })

  // @ts-expect-error: a stream is no request
  void node.request('b', search, 'geese')
  // @ts-expect-error: the same
  void router.request(ticks)
  // @ts-expect-error: a stream is no one-way message
  node.send('b', chat, 'a')
  // @ts-expect-error: a stream needs `handleStream`
  node.handle(search, () => ({ title: '' }))
  // @ts-expect-error: units have no streams
  on(search, () => ({ title: '' }))
  // @ts-expect-error: a stream cannot be published
  node.topic(chat)
  // @ts-expect-error: a server stream takes one value
  node.stream('b', search, ['geese'])
  // @ts-expect-error: the request is missing
  router.stream(search)
  // @ts-expect-error: a bidirectional stream takes many values
  router.stream(chat, 'a')
  router.stream(plain, ['a'], { timeoutMs: 1 })
  // @ts-expect-error: a response is an object
  node.handleStream(search, async function* (query) {
    yield query
  })
  // @ts-expect-error: one response is no stream
  node.handleStream(search, async (title) => ({ title }))

  expectTypeOf<ReturnType<typeof message<string, number>>>().toEqualTypeOf<MessageType<string, number>>()
  expectTypeOf(message<string, number>('t', JSON.parse('{}'))).toEqualTypeOf<MessageType<string, number>>()
}

void types

it.each([
  { stream: true },
  { stream: 'client' },
  { stream: 'duplex' },
  { streaming: 'server' },
  { responseStream: true },
  { serverStreaming: true },
  { kind: 'server_streaming' },
])('answers the guess %o with the right option', async (options) => {
  const { code, message: text } = await errorOf(() => message('t', options as never))
  expect(code).toBe('ERR_SKEIN_INVALID_OPTION')
  expect(text).toMatch(/stream.*'server' for one request and many responses, or 'bidi'/)
})

/** Type inference and hover text of message types. The functions here are type-checked but never called. */
import { join } from 'node:path'
import { type } from 'arktype'
import ts from 'typescript'
import * as v from 'valibot'
import { expect, expectTypeOf, it } from 'vitest'
import { z } from 'zod'
import { json } from '../../../src/messaging/bytes.js'
import { withCodec } from '../../../src/messaging/codec-messaging.js'
import { jsonCodec } from '../../../src/messaging/codecs/json.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import type { MessageTransport, PeerAddress } from '../../../src/messaging/message-transport.js'
import type { ByteHandler, ByteMessaging, BytePeer } from '../../../src/messaging/messaging.js'
import type { Router } from '../../../src/messaging/routing/router.js'
import { ROOT } from '../../repo/source/tree.js'

interface Order {
  id: string
  cents: number
}

const input = z.object({ id: z.string() })
const output = z.object({ id: z.string(), cents: z.number() })

function statedTypes(node: MessageTransport, router: Router): void {
  const getOrder = message<{ id: string }, Order>('order.get', { input, output })
  expectTypeOf(node.request('b', getOrder, { id: '7' })).toEqualTypeOf<Promise<Order>>()
  expectTypeOf(node.peer('b').request(getOrder, { id: '7' })).toEqualTypeOf<Promise<Order>>()
  expectTypeOf(router.request(getOrder, { id: '7' })).toEqualTypeOf<Promise<Order>>()
  node.handle(getOrder, async (asked) => {
    expectTypeOf(asked).toEqualTypeOf<{ id: string }>()
    return { ...asked, cents: 1 }
  })
  // @ts-expect-error: an id is a string
  node.send('b', getOrder, { id: 7 })
  // @ts-expect-error: the value does not widen the type
  void router.request(getOrder, {})
  // @ts-expect-error: no cents
  node.handle(getOrder, ({ id }) => ({ id }))
  // @ts-expect-error: no answer
  node.handle(getOrder, () => {})
  // @ts-expect-error: the schema is of another type
  message<{ id: number }, Order>('order.get', { input })
  // @ts-expect-error: a topic takes bytes or a text
  node.send('b', 'order.get', { id: '7' })
}

function inferredTypes(node: MessageTransport): void {
  const ofZod = message('t', { input, output })
  const ofValibot = message('t', { input: v.object({ id: v.string() }), output: v.number() })
  const ofArktype = message('t', { input: type({ id: 'string' }), output: type('boolean') })
  const ofCodec = message('t', { input: jsonCodec<{ id: string }>(), output: jsonCodec<Order>() })
  expectTypeOf(node.request('b', ofZod, { id: '7' })).toEqualTypeOf<Promise<Order>>()
  expectTypeOf(node.request('b', ofValibot, { id: '7' })).toEqualTypeOf<Promise<number>>()
  expectTypeOf(node.request('b', ofArktype, { id: '7' })).toEqualTypeOf<Promise<boolean>>()
  expectTypeOf(node.request('b', ofCodec, { id: '7' })).toEqualTypeOf<Promise<Order>>()
  // @ts-expect-error: an id is a string
  node.send('b', ofZod, { id: 7 })
  // @ts-expect-error: the same
  node.send('b', ofValibot, { id: 7 })
  // @ts-expect-error: the same
  node.send('b', ofArktype, { id: 7 })
  // @ts-expect-error: the same
  node.send('b', ofCodec, { id: 7 })

  const filled = message('t', { input: z.object({ count: z.number().default(1) }) })
  node.send('b', filled, {})
  node.handle(filled, (value) => expectTypeOf(value).toEqualTypeOf<{ count: number }>())

  const chosen = message<'on' | 'off', { state: 'done' }>('t')
  node.send('b', chosen, 'on')
  node.handle(chosen, () => ({ state: 'done' }))
  node.handle(chosen, async () => ({ state: 'done' }))
}

function bytesAndTexts(node: MessageTransport, handler: ByteHandler): void {
  expectTypeOf(node.request('b', 't', 'text')).toEqualTypeOf<Promise<Uint8Array>>()
  expectTypeOf(json<Order>(new Uint8Array(0))).toEqualTypeOf<Order>()
  expectTypeOf(node).toExtend<ByteMessaging<PeerAddress>>()
  expectTypeOf(node.peer('b')).toExtend<BytePeer>()
  node.handle('t', handler)
  node.handle('t', (_, { headers }) => headers['user'])
  withCodec(node, jsonCodec()).handle('greet', ({ name }) => `hello ${name}`)
}

void [statedTypes, inferredTypes, bytesAndTexts]

it.each([
  ['messaging.ts', 'Messaging'],
  ['messaging.ts', 'Peer'],
  ['messaging.ts', 'ByteMessaging'],
  ['messaging.ts', 'BytePeer'],
  ['codec-messaging.ts', 'TypedMessaging'],
  ['codecs/typed-stream.ts', 'TypedStream'],
])('has hover text on every member in %s of %s', (file, name) => {
  const path = join(ROOT, 'src/messaging', file)
  const { statements } = ts.createSourceFile(path, ts.sys.readFile(path)!, ts.ScriptTarget.Latest, true)
  const { members } = statements.filter(ts.isInterfaceDeclaration).find((one) => one.name.text === name)!
  const bare = members.filter((member) => ts.getJSDocCommentsAndTags(member).length === 0)
  expect(bare.map((member) => member.getText())).toEqual([])
})

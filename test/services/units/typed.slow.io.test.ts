/** Typed values, strings and headers sent to units and entities on real nodes. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { InvalidOptionError } from '../../../src/base/options/invalid-option.js'
import {
  type Cluster,
  InvalidMessageError,
  keepMajority,
  message,
  text,
  type Unit,
} from '../../../src/node/index.js'
import { dispatch, on } from '../../../src/services/units/dispatch.js'
import type { UnitAnswer, UnitContext } from '../../../src/services/units/unit.js'
import { waitFor } from '../../support/wait.js'
import { realNodes } from './real-nodes.js'
import { gate } from './scripted-node.js'

const start = realNodes('typed', () => keepMajority({ stableAfterMs: 1000 }))

const add = message('cart.add', {
  input: z.object({ item: z.string(), count: z.number().default(1) }),
  output: z.number(),
})
const list = message<void, string[]>('cart.list')
const NOTHING = Uint8Array.of()

function put(items: string[], { item, count }: { item: string; count: number }): number {
  return items.push(...Array.from({ length: count }, () => item))
}

/** Each offers a cart, and returns how another node finds it. */
const CARTS: Record<string, (owner: Cluster, asker: Cluster) => Unit> = {
  'a hosted unit': (owner, asker) => {
    owner.host('cart', {
      create: () => ({ items: [] as string[] }),
      snapshot: () => NOTHING,
      restore: () => ({ items: [] }),
      handle: dispatch(
        on(add, (value, state, context) => {
          expectTypeOf(value).toEqualTypeOf<{ item: string; count: number }>()
          expectTypeOf(state).toEqualTypeOf<{ items: string[] }>()
          expectTypeOf(context).toExtend<UnitContext>()
          expectTypeOf(context.remainingMs()).toEqualTypeOf<number>()
          expect(context.name).toBe('cart')
          return put(state.items, value)
        }),
        on(list, async (_nothing, { items }) => items),
      ),
    })
    return asker.unit('cart')
  },
  'a singleton': (owner, asker) => {
    const items: string[] = []
    owner.singleton('cart', {
      run: async () => {},
      handle: dispatch(
        on(add, (value, { fence }) => (fence > 0 ? put(items, value) : 0)),
        on(list, () => items),
      ),
    })
    return asker.unit('cart')
  },
  'what a factory returns': (owner, asker) => {
    const items: string[] = []
    owner.singleton('cart', async () => ({
      handle: dispatch(
        on(add, (value) => put(items, value)),
        on(list, () => items),
      ),
    }))
    return asker.unit('cart')
  },
  'an entity': (owner) => {
    const carts = owner.sharded('carts', {
      shards: 1,
      factory: () => {
        const items: string[] = []
        return {
          handle: dispatch(
            on(add, (value) => put(items, value)),
            on(list, () => items),
          ),
        }
      },
    })
    return carts.entity('anna')
  },
}

test.each(Object.keys(CARTS))('%s accepts values, rejects invalid ones, and keeps running', async (kind) => {
  const a = await start('a')
  const b = await start('b', a)
  const events: unknown[] = []
  for (const node of [a, b])
    for (const type of ['unitFailed', 'unitStopped', 'deadLetter'] as const)
      node.on(type, (event) => void events.push(event))
  const cart = CARTS[kind]!(a, b)
  cart.send(add, { item: 'pear' })
  const count = await cart.request(add, { item: 'fig', count: 2 }, { idempotent: true })
  expectTypeOf(count).toEqualTypeOf<number>()
  expect(count).toBe(3)

  // @ts-expect-error: an item is a string
  const error = await cart.request(add, { item: 7 }).catch((error: unknown) => error)
  expect(error).toBeInstanceOf(InvalidMessageError)
  expect(error).toMatchObject({
    code: 'ERR_SKEIN_INVALID_MESSAGE',
    message: expect.stringContaining(`"${cart.name}"`),
    issues: [{ path: ['item'] }],
    maybeHandled: false,
    topic: 'cart.add',
    peer: { nodeId: 'a', uid: a.self.uid },
  })
  await expect(cart.request(message('cart.pay'), 1)).rejects.toThrow(
    'no handler for "cart.pay", only for "cart.add", "cart.list"',
  )
  await expect(cart.request('pear')).rejects.toThrow('no handler for plain bytes')
  cart.send(add, { item: 7 } as never)
  await waitFor(() => events.length > 0)
  expect(await cart.request(list, undefined)).toEqual(['pear', 'fig', 'fig'])
  expect(events).toMatchObject([{ type: 'deadLetter', reason: 'refused', maybeDelivered: false }])
})

test('an invalid response, or an invalid message sent by the handler, counts as handled', async () => {
  const a = await start('a')
  const cart = CARTS['a singleton']!(a, a)
  const handle = dispatch(
    // @ts-expect-error: the response is a number
    on(add, () => 'many'),
    on(list, () => cart.request(add, null as never).then(() => [])),
  )
  a.singleton('front', () => ({ handle }))
  await expect(a.unit('front').request(add, { item: 'fig' })).rejects.toMatchObject({
    code: 'ERR_SKEIN_REMOTE_ERROR',
    cause: { code: 'ERR_SKEIN_INVALID_MESSAGE' },
    maybeHandled: true,
  })
  await expect(a.unit('front').request(list, undefined)).rejects.toMatchObject({
    code: 'ERR_SKEIN_REMOTE_ERROR',
    maybeHandled: true,
    topic: 'cart.list',
  })
})

test('a byte array state is not mistaken for the message', async () => {
  const a = await start('a')
  a.host('count', {
    create: () => Uint8Array.of(7),
    snapshot: (state) => state,
    restore: (bytes) => new Uint8Array(bytes),
    handle: dispatch(on(add, ({ count }, state) => state[0]! + count)),
  })
  expect(await a.unit('count').request(add, { item: 'fig' })).toBe(8)
})

test('dispatch rejects invalid handler lists', () => {
  const one = on(list, () => [])
  const wrong = [
    () => dispatch(),
    () => dispatch(one, one),
    () => dispatch(list as never),
    () => on('cart.list' as never, () => {}),
    () => on(list, 1 as never),
  ]
  for (const make of wrong) expect(make).toThrow(InvalidOptionError)
})

test('errors name the recipient, and say whether the message may have been handled', async () => {
  const a = await start('a')
  const held = gate()
  const entered = gate()
  a.singleton('slow', () => ({
    handle: () => {
      entered.open()
      return held.passed
    },
  }))
  const control = new AbortController()
  const ask = (...given: Parameters<Unit['request']>) =>
    a
      .unit('slow')
      .request(...given)
      .catch((error: unknown) => error)
  const asked = ask('x', { signal: control.signal })
  await entered.passed
  control.abort()
  held.open()
  const topic = 'skein:unit/slow'
  expect(await asked).toMatchObject({
    code: 'ERR_SKEIN_ABORTED',
    maybeHandled: true,
    topic,
    peer: { nodeId: 'a', address: a.self.address },
  })
  expect(await ask('x', { signal: control.signal })).toMatchObject({ maybeHandled: false, topic })
  for (const headers of [{ n: 1 as never }, { long: 'x'.repeat(9000) }])
    expect(await ask('x', { headers })).toMatchObject({
      code: 'ERR_SKEIN_INVALID_OPTION',
      maybeHandled: false,
      topic,
    })
  const nobody = await a
    .unit('nobody')
    .request('x', { timeoutMs: 1 })
    .catch((error: unknown) => error)
  expect(nobody).toMatchObject({ maybeHandled: false, topic: 'skein:unit/nobody' })
  expect(nobody).not.toHaveProperty('peer')
})

type Handle = (bytes: Uint8Array, context: UnitContext) => Promise<UnitAnswer>

describe.each<[string, (node: Cluster, handle: Handle) => Unit]>([
  ['a unit', (node, handle) => node.unit(node.singleton('job', { run() {}, handle }).name)],
  [
    'an entity',
    (node, handle) =>
      node
        .sharded('jobs', {
          shards: 1,
          factory: (_id, context) => ({ handle: (bytes) => handle(bytes, context) }),
        })
        .entity('one'),
  ],
])('each message that waits for %s', (_kind, offer) => {
  test('has its own headers, and the context of its own interceptors at both ends', async () => {
    const a = await start('a')
    const [sending, handling] = [new AsyncLocalStorage<string>(), new AsyncLocalStorage<string | undefined>()]
    const allHere = gate()
    let arrived = 0
    a.use((call, next) => {
      if (call.direction === 'in') {
        if (++arrived === 3) allHere.open()
        return handling.run(call.headers['trace'], next)
      }
      const trace = sending.getStore()
      if (trace !== undefined) call.headers['trace'] = trace
      return next()
    })
    let seen!: UnitContext
    // It has not started yet: all three wait at the sender, and then in the mailbox.
    const job = offer(a, async (bytes, context) => {
      seen = context
      await allHere.passed
      return `${text(bytes)} ${context.headers['user']} ${handling.getStore()}`
    })
    const headers = { user: 'anna' }
    const answers = [
      sending.run('t1', () => job.request('één', { headers })),
      job.request('two'),
      sending.run('t3', () => job.request('three', { headers: Object.assign(headers, { user: 'ben' }) })),
    ]
    expect((await Promise.all(answers)).map(text)).toEqual([
      'één anna t1',
      'two undefined undefined',
      'three ben t3',
    ])
    expect(seen.headers).toEqual({})
  })
})

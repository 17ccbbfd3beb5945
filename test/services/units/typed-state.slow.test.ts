/** Entities, singletons and jobs with a `state`, on whole nodes in virtual time. */
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { type Cluster, dispatch, json, message, on, type Sharded, text } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const add = message<string, number>('cart.add')
const list = message<void, string[]>('cart.list')
const clear = message<void, void>('cart.clear')
const Cart = z.object({ items: z.array(z.string().min(1)) })

/** One node with a disk. `deploy` crashes it, and starts it again with other declarations. */
async function oneNode<First>(declare: (node: Cluster) => First) {
  const test = await testCluster({ nodes: 1, snapshots: 'replicated' })
  onTestFinished(() => test.close())
  const deploy = async <Next>(next: (node: Cluster) => Next) => next(await test.restart(test.nodes[0]))
  return {
    test,
    first: declare(test.nodes[0]),
    deploy,
    done: <T>(call: Promise<T>) => test.advanceUntil(call),
  }
}

function cartsOn(node: Cluster, options: { schema?: typeof Cart; autoSave?: boolean } = {}): Sharded {
  return node.sharded('carts', {
    shards: 1,
    state: { items: [] as string[] },
    ...options,
    handle: dispatch(
      on(add, (item, cart) => cart.items.push(item)),
      on(list, (_, cart) => cart.items),
      on(clear, (_, _cart, context) => context.delete()),
    ),
  })
}

function byHand(node: Cluster, stored: unknown): Sharded {
  return node.sharded('carts', {
    shards: 1,
    remember: true,
    factory: (_id, context, kept) => ({
      handle: async () => {
        await context.save()
        return kept
      },
      snapshot: () => kept ?? Buffer.from(JSON.stringify(stored)),
    }),
  })
}

const invalidState = (words: string) => ({
  cause: { code: 'ERR_SKEIN_INVALID_STATE', message: expect.stringContaining(words) },
})

describe('entities', () => {
  it('each have their own state, and a crash loses no answered change', async () => {
    const { first, deploy, done } = await oneNode(cartsOn)
    await done(first.entity('anna').request(add, 'pear'))
    expect(await done(first.entity('anna').request(add, 'plum'))).toBe(2)
    expect(await done(first.entity('ben').request(add, 'fig'))).toBe(1)
    expect(await done((await deploy(cartsOn)).entity('anna').request(list))).toEqual(['pear', 'plum'])
  })

  it('fail a change that cannot be stored, and still answer for an unchanged state', async () => {
    const { test, first, done } = await oneNode(cartsOn)
    const anna = first.entity('anna')
    await done(anna.request(add, 'pear'))
    test.failDisk(test.nodes[0], 'full')
    expect(await done(anna.request(list))).toEqual(['pear'])
    const notStored = { cause: { code: 'ERR_SKEIN_STORAGE' } }
    await expect(done(anna.request(add, 'plum'))).rejects.toMatchObject(notStored)
    await expect(done(anna.request(list))).rejects.toMatchObject(notStored)
  })

  it('save only periodically without autoSave', async () => {
    const { test, first, deploy, done } = await oneNode((node) => cartsOn(node, { autoSave: false }))
    await done(first.entity('anna').request(add, 'pear'))
    await test.advance(11_000)
    await done(first.entity('anna').request(add, 'plum'))
    expect(await done((await deploy(cartsOn)).entity('anna').request(list))).toEqual(['pear'])
  })

  it('start afresh after delete(), also after a crash', async () => {
    const { first, deploy, done } = await oneNode(cartsOn)
    const anna = first.entity('anna')
    const answers = [
      anna.request(add, 'pear'),
      anna.request(clear),
      anna.request(add, 'fig'),
      anna.request(clear),
    ]
    expect(await done(Promise.all(answers))).toEqual([1, undefined, 1, undefined])
    expect(await done((await deploy(cartsOn)).entities().count())).toBe(0)
  })

  it('read JSON snapshots that were written by hand, and the reverse', async () => {
    const { first, deploy, done } = await oneNode((node) => byHand(node, { items: ['pear'] }))
    await done(first.entity('anna').request(''))
    expect(await done((await deploy(cartsOn)).entity('anna').request(add, 'plum'))).toBe(2)
    const old = await deploy((node) => byHand(node, undefined))
    expect(json(await done(old.entity('anna').request('')))).toEqual({ items: ['pear', 'plum'] })
  })

  it('keep a stored state that fails the schema, until a schema converts it', async () => {
    const { first, deploy, done, test } = await oneNode((node) => byHand(node, ['pear']))
    await done(first.entity('anna').request(''))
    const strict = await deploy((node) => cartsOn(node, { schema: Cart }))
    await expect(done(strict.entity('anna').request(list))).rejects.toMatchObject(
      invalidState('the stored state of carts/anna is invalid'),
    )
    expect(await done(strict.entity('ben').request(add, 'fig'))).toBe(1)
    await test.advance(11_000)
    const converting = await deploy((node) =>
      node.sharded('carts', {
        shards: 1,
        state: { items: [] },
        schema: z.preprocess((old) => (Array.isArray(old) ? { items: old } : old), Cart),
        handle: dispatch(on(add, (item, cart) => cart.items.push(item))),
      }),
    )
    expect(await done(converting.entity('anna').request(add, 'plum'))).toBe(2)
  })

  it.each([
    ['a schema', Cart],
    ['an asynchronous schema', Cart.refine(async () => true)],
  ])('undo a change that fails %s', async (_, schema) => {
    const { first, done } = await oneNode((node) => cartsOn(node, { schema }))
    const anna = first.entity('anna')
    await done(anna.request(add, 'pear'))
    await expect(done(anna.request(add, ''))).rejects.toMatchObject(invalidState('items.1'))
    expect(await done(anna.request(list))).toEqual(['pear'])
  })

  it('refuse what JSON would lose, and carry over to the structured encoding', async () => {
    const declare = (encoding: 'json' | 'structured') => (node: Cluster) =>
      node.sharded('seen', {
        shards: 1,
        encoding,
        state: (id): { id: string; seen?: Set<string> } => ({ id }),
        handle: (state, bytes) => {
          if (bytes.length > 0) state.seen = (state.seen ?? new Set<string>()).add(text(bytes))
          return [state.id, ...(state.seen ?? [])].join()
        },
      })
    const { first, deploy, done } = await oneNode(declare('json'))
    await done(first.entity('e').request(''))
    await expect(done(first.entity('e').request('x'))).rejects.toMatchObject(invalidState('instance of Set'))
    await done((await deploy(declare('structured'))).entity('e').request('y'))
    expect(text(await done((await deploy(declare('structured'))).entity('e').request('')))).toBe('e,y')
  })
})

it('a singleton continues with its state on another node', async () => {
  const next = message<void, number>('next')
  const declare = (node: Cluster) =>
    node.singleton('ids', { state: { last: 0 }, handle: dispatch(on(next, (_, ids) => ++ids.last)) })
  await using test = await testCluster({ nodes: 3, snapshots: 'replicated' })
  const handles = test.nodes.map(declare)
  expect(await test.advanceUntil(handles[1]!.request(next))).toBe(1)
  const owner = handles.findIndex(({ isRunning }) => isRunning)
  test.crash(test.nodes[owner]!)
  await test.advance(1000)
  expect(await test.advanceUntil(handles[(owner + 1) % 3]!.request(next))).toBe(2)
})

it('a job resumes from the progress that it has saved', async () => {
  const started: number[] = []
  const declare = (node: Cluster) =>
    node.host('import', {
      state: { row: 0 },
      async run(state, { save }) {
        const { row } = state
        state.row += 10
        await save()
        started.push(row)
      },
    })
  const { test, deploy } = await oneNode(declare)
  await test.advanceUntil(() => started.length === 1)
  await deploy(declare)
  await test.advanceUntil(() => started.length === 2)
  expect(started).toEqual([0, 10])
})

it('a wrong declaration names the right form', async () => {
  const { first: node } = await oneNode((node) => node)
  const handle = () => {}
  // @ts-expect-error a handler could not modify a number
  expect(() => node.sharded('a', { state: 0, handle })).toThrow('such as { count: 0 }')
  // @ts-expect-error
  expect(() => node.singleton('a', { initialState: {}, handle })).toThrow('expected state')
  // @ts-expect-error
  expect(() => node.sharded('a', { state: {}, handle: on(add, () => 1) })).toThrow('dispatch(on(')
  // @ts-expect-error
  expect(() => node.sharded('a', { state: {}, handle, remember: false })).toThrow('remember')
  // @ts-expect-error
  expect(() => node.singleton('a', { state: {}, standBy: true })).toThrow('standBy')
})

it('infers the type of the state', () => expectTypeOf(inferredTypes).toBeFunction())

/** Type-checked, but never called. */
function inferredTypes(node: Cluster): void {
  node.sharded('carts', {
    state: (id: string) => ({ owner: id, items: [] as string[] }),
    handle: dispatch(
      on(add, (item, cart, { id }) => {
        expectTypeOf([item, id, cart.owner]).toEqualTypeOf<string[]>()
        expectTypeOf(cart).toEqualTypeOf<{ owner: string; items: string[] }>()
        return cart.items.length
      }),
      // @ts-expect-error the response has the wrong type
      on(list, (_, cart) => cart.owner),
    ),
  })
  node.singleton('cart', {
    state: () => ({ items: [] }),
    schema: Cart,
    run: (cart) => void expectTypeOf(cart.items).toEqualTypeOf<string[]>(),
    handle: dispatch(on(add, (item, cart, { fence }) => cart.items.push(item) + fence)),
  })
  const Order = z.object({
    status: z.enum(['new', 'paid']),
    items: z.array(z.string()),
    at: z.number().nullable(),
  })
  node.sharded('orders', {
    state: { status: 'new', items: [], at: null },
    schema: Order,
    start: (order) => expectTypeOf(order).toEqualTypeOf<z.infer<typeof Order>>(),
    handle: dispatch(
      on(clear, (_, order) => void expectTypeOf(order).toEqualTypeOf<z.infer<typeof Order>>()),
      on(list, (_, order) => order.items, { readOnly: true }),
      // @ts-expect-error the state is read-only
      on(add, (item, order) => order.items.push(item), { readOnly: true }),
      on(add, (item, order, { fence }) => order.items.push(item) + fence, { readOnly: false }),
    ),
  })
  node.singleton('order', {
    schema: Order,
    state: { status: 'new', items: [], at: null },
    handle: dispatch(
      on(clear, (_, order) => void expectTypeOf(order).toEqualTypeOf<z.infer<typeof Order>>()),
    ),
  })
  node.host('order', {
    state: (id: string) => ({ status: 'new' as const, items: [id], at: null }),
    schema: Order,
    handle: dispatch(
      on(clear, (_, order) => void expectTypeOf(order).toEqualTypeOf<z.infer<typeof Order>>()),
    ),
  })
  node.sharded('tickets', {
    state: { status: 'new', cents: 0 },
    schema: z.object({ status: z.enum(['new', 'paid']), cents: z.number() }),
    handle: dispatch(on(clear, (_, { status }) => void expectTypeOf(status).toEqualTypeOf<'new' | 'paid'>())),
  })
  // @ts-expect-error the enum has no such value
  node.singleton('order', { state: { status: 'lost', items: [], at: null }, schema: Order })
  // @ts-expect-error the initial state does not match the schema
  node.singleton('cart', { state: { items: [1] }, schema: Cart })
  expectTypeOf(node.singleton('cart', { state: {} }).request(list)).toEqualTypeOf<Promise<string[]>>()
  // @ts-expect-error this request needs a value
  void node.unit('cart').request(add)
}

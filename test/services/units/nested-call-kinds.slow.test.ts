/** However a handler reaches another entity of its shard, the call succeeds while that shard moves. */
import { describe, expect, test } from 'vitest'
import {
  type Cluster,
  dispatch,
  type EntityContext,
  message,
  on,
  type Sharded,
  text,
} from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'

interface Caller {
  readonly test: Pick<TestCluster, 'sleep'>
  readonly node: Cluster
  readonly context: EntityContext
  readonly orders: Sharded
  /** Its handlers and units wait for 100 ms, and then call the entity `total`. */
  readonly bank: Cluster
  /** Makes the bank call `total`, by a way that skein cannot see. */
  outside(): Promise<unknown>
}

type Call = (caller: Caller) => Promise<unknown>

const account = async ({ node }: Caller, signal?: AbortSignal) =>
  (await node.shardedProxy('accounts', { shards: 1 })).entity('anna').request('', { signal })

const CALLS: Record<string, Call> = {
  'its own shard': ({ orders }) => orders.entity('total').request(''),
  'an entity': (caller) => account(caller),
  'a singleton': ({ node }) => node.unit('ledger').request(''),
  'a plain handler': ({ node, bank }) => node.request(bank.self, 'check', ''),
  'a router': ({ node }) => node.router({ role: 'bank' }).request('check', ''),
  'a lock': async ({ node, bank, outside }) => {
    const held = await bank.lock('books')
    void outside().then(() => held.release())
    return node.withLock('books', () => {})
  },
  'a callback': ({ outside }) => outside(),
}

/** `orders` has one shard, which runs on `leaver`. Each order makes `call`, and `total` counts. */
async function shop(call: Call) {
  const test = await testCluster({ nodes: 3, each: (at) => ({ roles: at === 2 ? ['bank'] : [] }) })
  const [leaver, other, bank] = test.nodes
  const queued: (() => void)[] = []
  const declare = (node: Cluster) => {
    const orders: Sharded = node.sharded('orders', {
      shards: 1,
      factory(id, context, kept) {
        let count = kept?.[0] ?? 0
        const outside = () => new Promise((resolve) => queued.push(() => resolve(check())))
        return {
          snapshot: () => Uint8Array.of(count),
          async handle() {
            context.signal.throwIfAborted()
            if (id !== 'total') await call({ test, node, context, orders, bank, outside })
            return String(++count)
          },
        }
      },
    })
    node.on('handlerFailed', () => {})
    return orders
  }
  declare(leaver)
  const onBank = await bank.shardedProxy('orders', { shards: 1 })
  const total = () => onBank.entity('total').request('').then(text)
  await test.advanceUntil(total())
  const orders = declare(other)
  const check = () => test.sleep(100).then(total)
  bank.handle('check', check)
  bank.singleton('ledger', () => ({ handle: check }))
  bank.sharded('accounts', { shards: 1, factory: () => ({ handle: check }) })
  const poll = async () => {
    for (;;) await test.sleep(5).then(() => queued.splice(0).map((task) => task()))
  }
  void poll()
  await test.advance(1000)
  const order = (id: string) => orders.entity(id).request('').then(text)
  return { test, leaver, order, total, [Symbol.asyncDispose]: () => test.close() }
}

describe.each([0, 700, 3000])('after %d ms, a handler', (ms) => {
  test.each(Object.keys(CALLS))('calls through %s', async (way) => {
    await using all = await shop((caller) => caller.test.sleep(ms + 10).then(() => CALLS[way]!(caller)))
    const { test, leaver, order, total } = all
    const placed = order('first')
    await test.advance(5)
    const left = leaver.shutdown()
    expect(await test.advanceUntil(placed, { timeoutMs: ms + 1000 })).toBe('1')
    expect(await test.advanceUntil(left, { timeoutMs: 3000 })).toMatchObject({ reason: 'left' })
    expect(await test.advanceUntil(total())).toBe('3')
  })
})

test('a request with the signal fails if no unit calls back, and delays the handover no further', async () => {
  await using all = await shop(({ node, bank, context }) =>
    node.request(bank.self, 'check', '', { signal: context.signal }),
  )
  const placed = all.order('first')
  await all.test.advance(5)
  const left = all.leaver.shutdown()
  await expect(all.test.advanceUntil(placed, { timeoutMs: 550 })).rejects.toMatchObject({
    cause: { code: 'ERR_SKEIN_ABORTED' },
  })
  expect(await all.test.advanceUntil(left, { timeoutMs: 2000 })).toMatchObject({ reason: 'left' })
})

test.each([
  ['a slow task', ({ test }: Caller) => test.sleep(700)],
  [
    'a slow task and its own shard',
    (caller: Caller) => caller.test.sleep(700).then(() => CALLS['its own shard']!(caller)),
  ],
  ['an entity', CALLS['an entity']!],
])('under constant orders that await %s, the shard moves and none fails', async (_what, call) => {
  await using all = await shop(call)
  const { test, leaver, order } = all
  const placed: Promise<unknown>[] = []
  let hasStopped = false
  leaver.on('unitStopped', () => {
    hasStopped = true
  })
  for (let at = 0; at < 40 && !hasStopped; at++) {
    placed.push(order(`order-${at}`))
    if (at === 5) void leaver.shutdown()
    await test.advance(80)
  }
  expect(hasStopped).toBe(true)
  await test.advanceUntil(Promise.all(placed), { timeoutMs: 4000 })
})

test.each([
  { ms: 1500, timeoutMs: 5000, orders: 1 },
  { ms: 7000, timeoutMs: 20_000, orders: 1 },
  { ms: 3000, timeoutMs: 20_000, orders: 50 },
])(
  '$orders orders call their shard after $ms ms, in a shutdown of $timeoutMs ms',
  async ({ ms, timeoutMs, orders }) => {
    await using all = await shop((caller) =>
      caller.test.sleep(ms).then(() => CALLS['its own shard']!(caller)),
    )
    const { test, leaver, order } = all
    const placed = [order('first')]
    await test.advance(5)
    const left = leaver.shutdown({ timeoutMs })
    while (placed.length < orders) {
      placed.push(order(`order-${placed.length}`))
      await test.advance(200)
    }
    await test.advanceUntil(Promise.all(placed))
    expect(await test.advanceUntil(left)).toMatchObject({ reason: 'left' })
  },
)

test('a shard serves its other entities beside a hung handler, and still moves in time', async () => {
  await using all = await shop(() => new Promise(() => {}))
  const { test, leaver, order, total } = all
  order('hung').catch(() => {})
  await test.advance(5)
  const left = leaver.shutdown()
  await test.advance(1000)
  expect(await test.advanceUntil(total(), { timeoutMs: 50 })).toBe('2')
  expect(await test.advanceUntil(left, { timeoutMs: 13_000 })).toMatchObject({ reason: 'left' })
  expect(await test.advanceUntil(total())).toBe('3')
})

test('an entity that restarts in a draining shard gets its message intact', async () => {
  await using test = await testCluster({ nodes: 3 })
  const [leaver, other, caller] = test.nodes
  const add = message<number, number>('add')
  const slow = message<void, void>('slow')
  const declare = (node: Cluster) =>
    node.sharded('sums', {
      shards: 1,
      state: { sum: 0 },
      handle: dispatch(
        on(add, (amount, state) => (state.sum += amount)),
        on(slow, () => test.sleep(2000)),
      ),
    })
  declare(leaver)
  const sums = await caller.shardedProxy('sums', { shards: 1 })
  const addToAll = (amount: number) =>
    test.advanceUntil(Promise.all([1, 2, 3].map((n) => sums.entity(`sum-${n}`).request(add, n * amount))))
  await addToAll(1)
  declare(other)
  sums.entity('busy').send(slow, undefined)
  await test.advance(5)
  const left = leaver.shutdown()
  await test.advance(1000)
  expect(await addToAll(10)).toEqual([11, 22, 33])
  await test.advanceUntil(left)
})

test.each([1000, 5000, 10_000])(
  'a shutdown of %d ms saves the entities beside a hung handler',
  async (timeoutMs) => {
    await using test = await testCluster({ nodes: 3 })
    const [leaver, other] = test.nodes
    const count = message<void, number>('count')
    const hang = message<void, void>('hang')
    const declare = (node: Cluster) =>
      node.sharded('counts', {
        shards: 1,
        autoSave: false,
        state: { count: 0 },
        handle: dispatch(
          on(count, (_, state) => ++state.count),
          on(hang, () => new Promise<void>(() => {})),
        ),
      })
    await test.advanceUntil(declare(leaver).entity('idle').request(count))
    const counts = declare(other)
    counts
      .entity('hung')
      .request(hang)
      .catch(() => {})
    await test.advance(100)
    await test.advanceUntil(leaver.shutdown({ timeoutMs }))
    expect(await test.advanceUntil(counts.entity('idle').request(count))).toBe(2)
  },
)

/** A handler on a leaving node awaits an entity elsewhere, which in turn calls back into the same shard. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { type Cluster, type Sharded, text } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

/** `orders` has one shard on the first node, and `stock` one on the second. */
async function shop(
  callStock: 'at once' | 'after an await' | 'with the signal' | 'never' | 'one way' | 'in vain',
) {
  const test = await testCluster({ nodes: 2 })
  const [leaver, other] = test.nodes
  const handledOn: string[] = []
  const declareOrders = (node: Cluster): Sharded =>
    node.sharded('orders', {
      shards: 1,
      factory: (id, { signal }) => ({
        async handle() {
          if (id === 'total') return void handledOn.push(node.self.nodeId)
          if (callStock === 'one way') stockOnLeaver.entity('pears').send('')
          if (callStock === 'in vain')
            await stockOnLeaver
              .entity('pears')
              .request('', { timeoutMs: 10 })
              .catch(() => {})
          if (['never', 'one way', 'in vain'].includes(callStock)) return test.sleep(400)
          if (callStock === 'after an await') await test.sleep(1)
          const own = callStock === 'at once' ? undefined : new AbortController().signal
          return stockOnLeaver
            .entity('pears')
            .request('', { signal: callStock === 'with the signal' ? signal : own })
        },
      }),
    })
  const orders = declareOrders(leaver)
  await test.advance(1000)
  const ordersOnOther = declareOrders(other)
  const handle = async () => {
    await test.sleep(20)
    await ordersOnOther.entity('total').request('')
    return 'reserved'
  }
  other.sharded('stock', { shards: 1, factory: () => ({ handle }) })
  const stockOnLeaver = await test.advanceUntil(leaver.shardedProxy('stock'))
  await test.advanceUntil(orders.entity('total').request(''))
  const order = ordersOnOther.entity('anna').request('')
  await test.advance(5)
  // This request belongs to no shard, although a handler has just run.
  if (callStock === 'never')
    void stockOnLeaver
      .entity('plums')
      .request('')
      .catch(() => {})
  const left = leaver.shutdown()
  return { test, order, left, ordersOnOther, handledOn, [Symbol.asyncDispose]: () => test.close() }
}

test.each(['at once', 'after an await', 'with the signal'] as const)(
  'a draining shard serves the call that a request made %s awaits',
  async (how) => {
    await using all = await shop(how)
    expect(text((await all.test.advanceUntil(all.order, { timeoutMs: 450 }))!)).toBe('reserved')
    expect(await all.test.advanceUntil(all.left, { timeoutMs: 2000 })).toMatchObject({ reason: 'left' })
  },
)

/** Each handler of `orders` awaits `stock` for as many ms as its message says. `stock` never calls back. */
async function slowShop() {
  const test = await testCluster({ nodes: 2 })
  const [leaver, other] = test.nodes
  const declareOrders = (node: Cluster): Sharded =>
    node.sharded('orders', {
      shards: 1,
      factory: (_, { signal }) => ({
        async handle(ms) {
          // The handler obeys the signal, but its request does not carry it.
          if (node === leaver)
            await Promise.race([
              stock.entity(`item-${++items}`).request(ms),
              once(signal, 'abort').then(() => signal.throwIfAborted()),
            ])
          return node.self.nodeId
        },
      }),
    })
  let items = 0
  declareOrders(leaver)
  await test.advance(1000)
  const orders = declareOrders(other)
  other.sharded('stock', { shards: 1, factory: () => ({ handle: (ms) => test.sleep(Number(text(ms))) }) })
  const stock = await test.advanceUntil(leaver.shardedProxy('stock'))
  leaver.on('handlerFailed', () => {})
  const order = (id: string, ms: number) =>
    orders
      .entity(id)
      .request(String(ms))
      .then(text, () => 'failed')
  await test.advanceUntil(order('first', 0))
  /** Resolves with the time that the shard took to stop. */
  const leave = async () => {
    await test.advance(5)
    const startMs = test.nowMs
    void leaver.shutdown()
    return {
      stoppedMs: new Promise((resolve) => leaver.on('unitStopped', () => resolve(test.nowMs - startMs))),
    }
  }
  return { test, order, leave, [Symbol.asyncDispose]: () => test.close() }
}

test.each(['new', 'first', 'queued'])(
  'a message that a draining shard accepts may finish (%s entity)',
  async (id) => {
    await using all = await slowShop()
    const calls = [all.order('slow', 400)]
    if (id === 'queued') calls.push(all.order(id, 300), all.order(id, 300))
    await all.leave()
    await all.test.advance(300)
    if (id !== 'queued') calls.push(all.order(id, 300))
    expect(new Set(await all.test.advanceUntil(Promise.all(calls)))).toEqual(new Set(['node-0']))
  },
)

test.each([
  [10, 500],
  [400, 700],
  [4000, 1000],
])(
  'beside a long poll, an accepted message of %d ms lets the shard stop after %d ms',
  async (ms, expectedMs) => {
    await using all = await slowShop()
    void all.order('poll', 4000)
    const { stoppedMs } = await all.leave()
    await all.test.advance(300)
    void all.order('accepted', ms)
    await all.test.advance(300)
    const late = all.order('late', 4000)
    expect(await all.test.advanceUntil(stoppedMs)).toBeCloseTo(expectedMs, -2)
    expect(await all.test.advanceUntil(late)).toBe('node-1')
  },
)

test('the requests of accepted messages do not keep a shard open', async () => {
  await using all = await slowShop()
  void all.order('slow', 200)
  await all.leave()
  await all.test.advance(100)
  void all.order('accepted', 300)
  await all.test.advance(150)
  expect(await all.test.advanceUntil(all.order('late', 0))).toBe('node-1')
})

test('a shard with only a recent request leaves the calls of other members to its next owner', async () => {
  await using all = await slowShop()
  void all.order('quick', 40)
  await all.leave()
  await all.test.advance(10)
  expect(await all.test.advanceUntil(all.order('late', 0))).toBe('node-1')
})

test.each(['never', 'one way', 'in vain'] as const)(
  'a slow handler that calls %s leaves other calls to the next owner',
  async (how) => {
    await using all = await shop(how)
    await all.test.advance(100)
    await all.test.advanceUntil(all.ordersOnOther.entity('total').request(''))
    expect(all.handledOn.lastIndexOf('node-0')).toBe(0)
    expect(all.handledOn).toContain('node-1')
  },
)

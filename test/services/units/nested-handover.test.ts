/** A handler on a leaving node awaits an entity elsewhere, which in turn calls back into the same shard. */
import { expect, test } from 'vitest'
import { type Cluster, type Sharded, text } from '../../../src/index.js'
import { testCluster } from '../../support/test-cluster.js'

/** `orders` has one shard on the first node, and `stock` one on the second. */
async function shop(callStock: 'at once' | 'later, with the signal' | 'never') {
  const test = await testCluster({ nodes: 2 })
  const [leaver, other] = test.nodes
  const handledOn: string[] = []
  const declareOrders = (node: Cluster): Sharded =>
    node.sharded('orders', {
      shards: 1,
      factory: (id, { signal }) => ({
        async handle() {
          if (id === 'total') return void handledOn.push(node.self.nodeId)
          if (callStock === 'never') return test.sleep(400)
          if (callStock === 'at once') return stockOnLeaver.entity('pears').request('')
          await test.sleep(1)
          return stockOnLeaver.entity('pears').request('', { signal })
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
  const left = leaver.shutdown()
  return { test, order, left, ordersOnOther, handledOn, [Symbol.asyncDispose]: () => test.close() }
}

test.each(['at once', 'later, with the signal'] as const)(
  'a shard whose handler has made its request %s serves the call that this request awaits',
  async (when) => {
    await using all = await shop(when)
    expect(text((await all.test.advanceUntil(all.order, { timeoutMs: 450 }))!)).toBe('reserved')
    expect(await all.test.advanceUntil(all.left, { timeoutMs: 2000 })).toMatchObject({ reason: 'left' })
  },
)

test('a shard whose handler is only slow leaves the calls of other members to its next owner', async () => {
  await using all = await shop('never')
  await all.test.advance(100)
  await all.test.advanceUntil(all.ordersOnOther.entity('total').request(''))
  expect(all.handledOn).toEqual(['node-0', 'node-1'])
})

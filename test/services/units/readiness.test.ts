/** A node with the wrong number of shards is not ready. All times are virtual. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const declare = (node: Cluster, shards: number) =>
  node.sharded('carts', {
    shards,
    remember: true,
    factory: (_id, context) => ({
      snapshot: () => Buffer.from('kept'),
      handle: () => context.save().then(() => 'saved'),
    }),
  })

test("while its count differs from an older member's", async () => {
  await using cluster = await testCluster(2)
  const [a, b] = cluster.nodes
  declare(a, 4)
  await cluster.advance(2000)
  const wrong = declare(b, 2)
  await cluster.advance(1000)
  expect(a.health()).toEqual({ ready: true })
  expect(b.health()).toEqual({ ready: false, why: expect.stringContaining('2 here, 4 there') })
  await cluster.advanceUntil(wrong.close())
  expect(b.health()).toEqual({ ready: true })
})

test('while the stored entities are in another number of shards', async () => {
  await using cluster = await testCluster(1)
  const [a] = cluster.nodes
  const first = declare(a, 4)
  await cluster.advanceUntil(first.entity('one').request(''))
  await cluster.advanceUntil(first.close())
  declare(a, 2)
  await cluster.advance(2000)
  expect(a.health()).toEqual({ ready: false, why: expect.stringContaining('Restart with shards: 4') })
})

/** A client that addresses sharded entities. */
import { expect, test } from 'vitest'
import { type Cluster, connectCluster, joinCluster, keepMajority } from '../../../src/index.js'

test('a client reaches entities, and follows them when their host leaves', async () => {
  const setup = (node: Cluster) =>
    node.sharded('where', { shards: 3, factory: () => ({ handle: () => node.self.nodeId }) })
  const options = { name: 'shop', listen: '127.0.0.1:0', downing: keepMajority(), setup }
  await using a = await joinCluster({ ...options, nodeId: 'a' })
  await using client = await connectCluster({ name: 'shop', contacts: [a.self.address] })
  const proxy = await client.shardedProxy('where')
  const ask = async () => Buffer.from(await proxy.entity('one').request('', { idempotent: true })).toString()
  expect(await ask()).toBe('a')
  await using _b = await joinCluster({ ...options, nodeId: 'b', seeds: [a.self.address] })
  await client.until((members) => members.length === 2)
  await a.leave()
  expect(await ask()).toBe('b')
  expect(await proxy.entities().count()).toBe(1)
  await client.close()
  await expect(ask()).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
})

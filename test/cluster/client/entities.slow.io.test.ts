/** A client that addresses sharded entities. */

import { expect, test } from 'vitest'
import { systemClock } from '../../../src/base/time/clock.js'
import { ShardRouter } from '../../../src/node/client/shard-router.js'
import {
  type Cluster,
  type ClusterClient,
  connectCluster,
  joinCluster,
  keepMajority,
} from '../../../src/node/index.js'
import { silent } from '../../../src/transport/network-options.js'
import { testCluster } from '../../support/test-cluster.js'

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

test("a client's only call, in flight to a silent owner, follows a fast failover", async () => {
  await using run = await testCluster({
    nodes: 3,
    failoverAfterMs: 2500,
    detection: { detectWithinMs: 1000 },
  })
  const [successor, owner, contact] = run.nodes
  for (const node of [owner, successor]) {
    node.sharded('where', { shards: 1, factory: () => ({ handle: () => node.self.nodeId }) })
    await run.advance(10_000)
  }
  // A client cannot use the virtual network, so its router borrows the connections of a member.
  const client = {
    contact: contact.self,
    get members() {
      return contact.state.members
    },
    request: contact.request.bind(contact),
    on: (_type: string, listener: () => void) => contact.on('unreachable', listener),
  }
  const router = new ShardRouter('where', client as unknown as ClusterClient, systemClock, silent, () => {})
  await run.advanceUntil(router.hostedShards())
  const ask = async () =>
    Buffer.from(await router.post.shard('where#0')('one').request('', { idempotent: true })).toString()
  expect(await run.advanceUntil(ask())).toBe(owner.self.nodeId)
  run.cut(owner)
  const call = ask()
  await run.advance(6000)
  expect(await call).toBe(successor.self.nodeId)
  expect(contact.state.members.map(({ status }) => status)).toEqual(['up', 'up', 'up'])
  router.close()
})

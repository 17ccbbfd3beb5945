/** Leaving members hand off their units without a failover delay. */
import { afterEach, test } from 'vitest'
import { type Cluster, joinCluster, manual } from '../../../src/node/index.js'
import type { Sharded } from '../../../src/services/units/sharding/sharded.js'
import { waitFor } from '../../support/wait.js'

/** A tenth of the wait for a member that was removed while it still ran units. */
const AT_ONCE_MS = 1000
const SHARDS = 16

const nodes: Cluster[] = []
afterEach(async () => void (await Promise.all(nodes.splice(0).map((node) => node.close()))))

async function start(nodeId: string): Promise<{ node: Cluster; carts: Sharded }> {
  const [seed] = nodes
  const node = await joinCluster({
    name: 'leaving',
    nodeId,
    listen: '127.0.0.1:0',
    seeds: seed && [`127.0.0.1:${seed.self.address.port}`],
    downing: manual(),
  })
  nodes.push(node)
  const carts = node.sharded('carts', { shards: SHARDS, factory: () => ({ handle: (bytes) => bytes }) })
  return { node, carts }
}

test('two members leave at once, including the coordinator', async () => {
  const [a, b, c, d] = [await start('a'), await start('b'), await start('c'), await start('d')]
  const all = [a, b, c, d]
  const isSpread = () =>
    all.every(({ carts }) => carts.shardsHere > 0) &&
    all.reduce((sum, { carts }) => sum + carts.shardsHere, 0) === SHARDS
  await waitFor(isSpread)
  await Promise.all([a.node.leave(), b.node.leave()])
  await waitFor(() => c.carts.shardsHere + d.carts.shardsHere === SHARDS, { timeoutMs: AT_ONCE_MS })
  await c.node.leave()
  await waitFor(() => d.carts.shardsHere === SHARDS, { timeoutMs: AT_ONCE_MS })
})

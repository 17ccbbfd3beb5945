/** On `node:net`, a blocked event loop looks like a failure, so a short lease would abort its work (R6). */
import { expect, test } from 'vitest'
import { joinCluster } from '../../../src/node/index.js'

test('a node whose heartbeats need the event loop has the long lease', async () => {
  await using node = await joinCluster({ name: 'net', listen: '127.0.0.1:0', transport: 'net' })
  await using _ = await node.lock('report')
  expect(node.explain().authority?.leaseMs).toBe(20_000)
})

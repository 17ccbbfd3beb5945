import { expect, test } from 'vitest'
import { connectWithEnvironment } from '../../../src/node/client/connect-cluster.js'
import type { Cluster } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { sourcesOn, testCluster } from '../../support/test-cluster.js'

const SOON = { timeoutMs: 1000 }
const CLIENT = { host: '10.0.9.9', port: 1 }

type Run = Pick<Awaited<ReturnType<typeof testCluster>>, 'network' | 'nodes' | 'advanceUntil'>

const counters = (node: Cluster, name = 'counters', shards = 1) =>
  node.sharded(name, { shards, state: { count: 0 }, handle: (state) => void state.count++ })

function connect(run: Run) {
  const { network, nodes } = run
  const contacts = nodes.map(({ self }) => self.address)
  const options = { name: 'test', contacts, listen: CLIENT, transport: network.transport }
  return run.advanceUntil(
    connectWithEnvironment(options, { ...sourcesOn(network.clock), clock: network.clock }),
  )
}

test('a proxy names the missing quorum', async () => {
  await using run = await testCluster({ nodes: 3, snapshots: 'replicated' })
  await run.advanceUntil(run.nodes[0].lock('job'))
  await run.advance(1000)
  for (const node of run.nodes) run.crash(node)
  const node = await run.restart(run.nodes[0])
  counters(node)
  const error = await run.advanceUntil(errorOf(node.shardedProxy('counters', { timeoutMs: 8000 })))
  expect(error.message).toContain('wait for a quorum. Missing voters: node-1')
})

test('calls name a full directory, and reach units and subscribers once it has room', async () => {
  await using run = await testCluster({ nodes: 2 })
  const [a, b] = run.nodes
  let records = 0
  for (const length of [16_000, 500, 0])
    expect(() => {
      for (;;) a.directory.put(`filler/${records++}`, 'x'.repeat(length))
    }).toThrow('the directory is full')
  await run.advance(2000)
  a.singleton('greeter', () => ({ handle: () => 'hello' }))
  a.topic('news').subscribe(() => {})
  counters(a)
  for (const call of [() => b.unit('greeter').request('', SOON), () => b.shardedProxy('counters', SOON)])
    expect((await run.advanceUntil(errorOf(call))).message).toContain('the directory is full')
  a.directory.remove('filler/0')
  await run.advance(2000)
  await run.advanceUntil(b.unit('greeter').request('', SOON))
  expect(b.topic('news').members()).toHaveLength(1)
})

test('a client that is cut off does not blame the hosts', async () => {
  await using run = await testCluster({ nodes: 1 })
  const client = await connect(run)
  const proxy = await run.advanceUntil(client.shardedProxy('counters', { shards: 1 }))
  run.network.cut(CLIENT, 'any')
  counters(run.nodes[0])
  await run.advanceUntil(() => client.contact === undefined)
  for (const call of [
    () => proxy.entity('one').request('', SOON),
    () => client.shardedProxy('counters', SOON),
  ])
    expect((await run.advanceUntil(errorOf(call))).message).toContain('no member answers it')
  await run.advanceUntil(client.close())
})

test('a client names the error of its last request for the locations', async () => {
  await using run = await testCluster({ nodes: 1, messaging: { messageBytesMax: 65_536 } })
  const name = 'n'.repeat(100)
  counters(run.nodes[0], name, 400)
  await run.advance(1000)
  const client = await connect(run)
  const error = await run.advanceUntil(errorOf(client.shardedProxy(name, { timeoutMs: 100 })))
  await run.advanceUntil(client.close())
  expect(error.message).toContain('longer than messageBytesMax')
})

/** A caller whose event loop was blocked reads its sockets before it blames a peer. */
import { expect, it } from 'vitest'
import { type Cluster, text } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint } from '../endpoint-world.js'

async function connected() {
  const world = new LaneWorld()
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  b.endpoint.topics.handle('get', () => new Uint8Array(10_000))
  b.endpoint.topics.handle('hang', () => new Promise(() => {}))
  const ask = (topic: string) =>
    a
      .to(b)
      .request(topic, '', { timeoutMs: 1000 })
      .then(
        () => 'answered',
        ({ code }) => code as string,
      )
  await world.settle(ask('get'))
  await world.pass(2000)
  const [own, peers] = world.lanes[0]!.sockets
  /** Blocks the caller after its requests have left. Its timers then run before it reads. */
  const blockFor = async (ms: number) => {
    own.setReading(false)
    await world.pass(10)
    a.node.busyMs += ms
    a.endpoint.plane.onDeadline()
    own.setReading(true)
  }
  return { world, a, peers, ask, blockFor }
}

it.each([
  [995, 1e6],
  [1500, 1e6],
  [1500, 200],
])('after %i ms, responses that are read %i bytes at a time count', async (blockedMs, readBytes) => {
  const { world, peers, ask, blockFor } = await connected()
  peers.pieces = (count) => Math.min(count, readBytes)
  const calls = Array.from({ length: 50 }, () => ask('get'))
  await blockFor(blockedMs)
  expect(new Set(await world.settle(Promise.all(calls)))).toEqual(new Set(['answered']))
})

it('a peer that has not answered still times out, soon after the block', async () => {
  const { world, ask, blockFor } = await connected()
  const call = ask('hang')
  await blockFor(1500)
  expect(await world.settle(call, 2000)).toBe('ERR_SKEIN_TIMEOUT')
})

it('a timeout starts when the task that made the request has ended', async () => {
  const { world, a, ask } = await connected()
  const calls = [ask('get')]
  a.node.busyMs += 1500
  calls.push(ask('get'))
  const hanging = ask('hang')
  await world.pass(0)
  a.endpoint.plane.onDeadline()
  await world.pass(200)
  a.endpoint.plane.onDeadline()
  await world.pass(200)
  a.endpoint.plane.onDeadline()
  await world.pass(1)
  expect([await Promise.all(calls), a.endpoint.counters.requestsTimedOut]).toEqual([
    ['answered', 'answered'],
    0,
  ])
  expect(await world.settle(hanging)).toBe('ERR_SKEIN_TIMEOUT')
})

it('routers, units and requestAll return what arrived while their process was paused', async () => {
  const options = { timeoutMs: 500 }
  await using test = await testCluster(6, {
    each: (index) => ({ roles: [index === 5 ? 'caller' : 'worker'] }),
    setup: (node, { sleep }) => {
      const handle = () => sleep(100).then(() => 'done')
      node.handle('work', handle)
      node.singleton('one', { run: () => {}, handle })
    },
  })
  const caller: Cluster = test.nodes[5]
  const router = caller.router('worker')
  const askWorkers = async (directMax: number) =>
    (await caller.requestAll('work', '', { ...options, role: 'worker', directMax }).collect()).answers.length
  const askAll = () =>
    Promise.all([
      router.request('work', '', options).then(text),
      caller.unit('one').request('', options).then(text),
      askWorkers(64),
      askWorkers(0),
    ])
  await test.advanceUntil(askAll())
  const asked = askAll()
  await test.advance(50)
  test.pause(caller)
  await test.advance(900)
  test.resume(caller)
  expect(await test.advanceUntil(asked)).toEqual(['done', 'done', 5, 5])
})

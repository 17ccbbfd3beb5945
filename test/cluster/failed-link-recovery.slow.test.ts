/** How a failed link affects relay candidates, idle members and closing nodes. Runs in virtual time. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { Readable } from 'node:stream'
import { afterEach, describe, expect, it, onTestFinished } from 'vitest'
import { type Cluster, text } from '../../src/node/index.js'
import type { MemoryNetwork } from '../../src/transport/memory/memory-network.js'
import { testCluster } from '../support/test-cluster.js'

type Test = Awaited<ReturnType<typeof testCluster>>
type Options = NonNullable<Parameters<typeof testCluster>[1]>

let test: Test
afterEach(() => test.close())

async function start(size: number, options: Options = {}) {
  const got: string[] = []
  const dead: string[] = []
  test = await testCluster(size, {
    ...options,
    roles: ['worker'],
    setup: (node) => {
      node.handle('who', () => node.self.nodeId)
      node.handle('note', () => void got.push(node.self.nodeId))
      node.on('deadLetter', ({ reason, peer }) => void dead.push(`${reason} ${peer.nodeId}`))
    },
  })
  const [, a, b, c] = test.nodes as readonly Cluster[]
  return { a: a!, b: b!, c: c!, got, dead }
}

const outcomeOf = (asked: Promise<Uint8Array>) => test.advanceUntil(asked.then(text, (error) => error.code))

/** Sends a request from `node` for a key that `owner` owns. */
async function keyOf(node: Cluster, owner: Cluster) {
  const router = node.router('worker', { strategy: 'rendezvous' })
  for (let key = 0; ; key += 1) {
    const ask = () => outcomeOf(router.request('who', '', { key: `${key}` }))
    if ((await ask()) === owner.self.nodeId) return ask
  }
}

describe('a relay candidate that cannot reach the target', () => {
  it("still routes the target's keys to it", async () => {
    const { a, b, c } = await start(5)
    const ask = await keyOf(c, b)
    // Let pending acks drain, so that only probes remain.
    await test.advance(500)
    test.cut(b, [a, c])
    a.send(b.self, 'note', '')
    await test.advance(7000)
    expect(await ask()).toBe(b.self.nodeId)
  })

  it.each([true, false])("accepts the target's next message after any delay (relay: %s)", async (relay) => {
    const { a, b, c, got, dead } = await start(5, {
      each: (index) => ({ messaging: { relay: relay || index !== 3 } }),
    })
    await outcomeOf(b.request(c.self, 'who', ''))
    await test.advance(1000)
    test.cut(b, [a, c])
    a.send(b.self, 'note', '')
    await test.advance(45_000)
    if (!relay) test.heal()
    b.send(c.self, 'note', '')
    expect(await outcomeOf(b.request(c.self, 'who', ''))).toBe(c.self.nodeId)
    expect([got, dead]).toEqual([[b.self.nodeId, c.self.nodeId], []])
  })
})

describe('a member whose keys were rerouted', () => {
  it('regains them when the link heals, even without traffic', async () => {
    const lines: string[] = []
    const say = (_: object, line: string) => void lines.push(line)
    const logger = { debug: () => {}, info: say, warn: say, error: say }
    const { a, b } = await start(4, { logger, messaging: { relay: false } })
    const ask = await keyOf(a, b)
    test.cut(a, b)
    await ask()
    await test.advance(50_000)
    expect(lines.filter((line) => /^node-2 at \S+ responds to other members/.test(line))).toHaveLength(1)
    test.heal()
    await test.advance(45_000)
    expect(await ask()).toBe(b.self.nodeId)
  })

  it('regains them when a relay becomes available', async () => {
    const { a, b, c } = await start(5, { each: (index) => ({ messaging: { relay: index % 4 > 0 } }) })
    const ask = await keyOf(a, b)
    test.cut(b, [a, c])
    await ask()
    await test.advance(50_000)
    expect(await ask()).not.toBe(b.self.nodeId)
    test.heal(b, c)
    await test.advance(45_000)
    expect(await ask()).toBe(b.self.nodeId)
  })
})

it('close() flushes relayed messages and accepts none from the relay', async () => {
  const { a, b, got, dead } = await start(3)
  const via = test.nodes[0]!
  test.cut(a, b)
  await outcomeOf(a.request(b.self, 'who', ''))
  for (let count = 0; count < 1000; count += 1) a.send(b.self, 'note', new Uint8Array(1000))
  const closed = a.close()
  via.send(a.self, 'note', '', { lane: 'large' })
  await test.advanceUntil(closed)
  expect([got.length, got.includes(a.self.nodeId)]).toEqual([1000, false])
  expect(dead.filter((letter) => letter.endsWith(b.self.nodeId))).toEqual([])
})

it.each([true, false])('a stream outlasts refused dials only with a relay (relay: %s)', async (relay) => {
  const { a, b } = await start(3, { messaging: { relay } })
  b.handleStream('feed', async function* () {
    yield 'first'
    await test.sleep(20_000)
    yield 'last'
  })
  const read = () =>
    Readable.from(a.stream(b.self, 'feed'))
      .map((bytes) => text(bytes))
      .toArray()
      .catch(({ code }) => code)
  const open = read()
  await test.advance(1000)
  const network = test.network as unknown as MemoryNetwork
  const connect = network.connect.bind(network)
  const isBehind = ({ host }: { host: string }) => [a, b].some(({ self }) => self.address.host === host)
  network.connect = (from, to, handler) =>
    connect(from, isBehind(from.address) && isBehind(to) ? { ...to, port: 1 } : to, handler)
  network.reset(a.self.address, b.self.address)
  const outcome = relay ? ['first', 'last'] : 'ERR_SKEIN_UNREACHABLE'
  const both = Promise.all([open, read()])
  expect(await test.advanceUntil(both, { timeoutMs: relay ? 25_000 : 4000 })).toEqual([outcome, outcome])
})

it('a relay search is neither traced nor counted as a timeout', async () => {
  const { a, b } = await start(4)
  const topics: string[] = []
  const note = (trace: unknown) => void topics.push((trace as { topic: string }).topic)
  subscribe('tracing:skein:request:start', note)
  onTestFinished(() => void unsubscribe('tracing:skein:request:start', note))
  await outcomeOf(a.request(b.self, 'who', ''))
  test.pause(b)
  void test.sleep(3500).then(() => test.resume(b))
  expect(await outcomeOf(a.request(b.self, 'who', ''))).toBe(b.self.nodeId)
  expect([topics, a.counters()['requestsTimedOut']]).toEqual([['who', 'who'], 0])
})

it('shutdown() does not wait for a member without a route', async () => {
  const { a, b } = await start(4, {
    dataDir: false,
    each: (index) => ({ messaging: { relay: index % 3 > 0 } }),
  })
  await outcomeOf(a.request(b.self, 'who', ''))
  await test.advance(200)
  test.cut(a, b)
  const beganMs = test.nowMs
  await test.advanceUntil(a.shutdown())
  expect(test.nowMs - beganMs).toBeLessThan(2500)
})

it('relay searches do not cascade when all members are slow', async () => {
  const { a, b } = await start(12)
  await test.advance(70_000)
  const asked = () => test.nodes.reduce((sum, node) => sum + node.counters()['requestsOut']!, 0)
  const before = asked()
  test.network.setLatency('any', 'any', { minMs: 200, maxMs: 200 })
  expect(await outcomeOf(a.request(b.self, 'who', ''))).toBe(b.self.nodeId)
  await test.advance(5000)
  // The request, and at most two searches of three forwarded queries each.
  expect(asked() - before).toBeLessThanOrEqual(13)
})

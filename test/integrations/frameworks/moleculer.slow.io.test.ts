/** Real brokers, each on a node of its own. */
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import moleculer, { type BrokerOptions, type Context, type Middleware, ServiceBroker } from 'moleculer'
import { expect, onTestFinished, test } from 'vitest'
import { SkeinDiscoverer, SkeinTransporter } from '../../../src/integrations/frameworks/moleculer/index.js'
import { type Cluster, type JoinOptions, manual } from '../../../src/node/index.js'
import type { TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { nodesOf, SOON } from './support.js'

function brokerOf(node: Cluster | JoinOptions, nodeID: string, options: BrokerOptions = {}) {
  const transporter = new SkeinTransporter(node)
  const registry = { discoverer: new SkeinDiscoverer(), preferLocal: false, stopDelay: 0 }
  const quiet = { logger: false, skipProcessEventRegistration: true }
  const broker = new ServiceBroker({ nodeID, transporter, registry, ...quiet, ...options })
  const heard: unknown[] = []
  const changes: string[] = []
  broker.createService({
    name: 'shop',
    actions: {
      who(context: Context<unknown, { seen?: string }>) {
        context.meta.seen = nodeID
        return nodeID
      },
      echo: (context: Context) => context.stream,
      fail: () => Promise.reject(new RangeError('too far')),
      hang: () => new Promise(() => heard.push('hangs')),
    },
    events: { news: ({ params }: Context) => void heard.push(params) },
  })
  broker.localBus.on('$node.connected', ({ node }) => changes.push(`+${node.id}`))
  broker.localBus.on('$node.disconnected', ({ node, unexpected }) =>
    changes.push(`${unexpected ? '!' : '-'}${node.id}`),
  )
  onTestFinished(() => broker.stop())
  /** The nodes to which the broker can route. */
  const shops = () =>
    broker.registry
      .getActionEndpoints('shop.who')
      .endpoints.map(({ id }) => id)
      .sort()
      .join('')
  return { broker, transporter, heard, changes, shops }
}

async function three(options?: TestClusterOptions, ofBrokers: () => BrokerOptions = () => ({})) {
  const nodes = await nodesOf(3, options)
  const make = (index: 0 | 1 | 2) => ({
    node: nodes.nodes[index],
    ...brokerOf(nodes.nodes[index], 'abc'[index]!, ofBrokers()),
  })
  const [a, b, c] = [make(0), make(1), make(2)]
  await Promise.all([a, b, c].map(({ broker }) => broker.start()))
  await expect.poll(() => [a, b, c].map(({ shops }) => shops()), SOON).toEqual(['abc', 'abc', 'abc'])
  for (const { changes } of [a, b, c]) changes.length = 0
  return { nodes, a, b, c }
}

type Transmit = Record<'Compression' | 'Encryption', (...options: unknown[]) => Middleware>
// These middlewares are missing from moleculer's type declarations.
const { Compression, Encryption } = (moleculer as unknown as { Middlewares: { Transmit: Transmit } })
  .Middlewares.Transmit
const KINDS: Record<string, () => BrokerOptions> = {
  plainly: () => ({}),
  'in a namespace, compressed and encrypted': () => ({
    namespace: 'staging',
    middlewares: [Encryption('k'.repeat(32), 'aes-256-cbc', Buffer.alloc(16)), Compression({ threshold: 0 })],
  }),
}

test.each(Object.keys(KINDS))('calls, events, streams and pings work: %s', async (kind) => {
  const { a, b, c } = await three({}, KINDS[kind])
  const who = await Promise.all([1, 2, 3].map(() => a.broker.call('shop.who')))
  expect(who.sort()).toEqual(['a', 'b', 'c'])
  const meta = {}
  await a.broker.call('shop.who', {}, { nodeID: 'c', meta })
  expect(meta).toEqual({ seen: 'c' })
  await expect(a.broker.call('shop.fail', {}, { nodeID: 'b' })).rejects.toMatchObject({ message: 'too far' })

  for (const _ of [1, 2, 3]) await a.broker.emit('news', 'one')
  await expect.poll(() => [a.heard, b.heard, c.heard], SOON).toEqual([['one'], ['one'], ['one']])
  await a.broker.broadcast('news', 'all')
  await expect.poll(() => [a, b, c].map(({ heard }) => heard[1]), SOON).toEqual(['all', 'all', 'all'])

  const chunks = [Buffer.alloc(100_000, 1), Buffer.of(2), Buffer.alloc(40_000, 3)]
  const stream = Readable.from(chunks, { objectMode: false })
  const echo = await a.broker.call<Readable, object>('shop.echo', {}, { nodeID: 'b', stream })
  expect((await buffer(echo)).equals(Buffer.concat(chunks))).toBe(true)
  expect(Object.keys((await a.broker.ping(undefined, 30_000)) ?? {}).sort()).toEqual(['b', 'c'])

  const late = c.broker.createService({ name: 'late', actions: { get: () => 7 } })
  await a.broker.waitForServices('late', 30_000, 5)
  expect(await a.broker.call('late.get')).toBe(7)
  await c.broker.destroyService(late)
  await expect.poll(() => a.broker.registry.hasService('late', 'c'), SOON).toBe(false)
})

test('no heartbeats are sent, and a stalled node stays available', async () => {
  const { nodes, a, b, c } = await three()
  const sent = () => [a, b, c].map(({ node }) => node.counters()['messagesOut'])
  await nodes.advance(5000)
  const before = sent()
  for (const _ of [1, 2, 3])
    for (const { broker } of [a, b, c]) await broker.registry.discoverer.sendHeartbeat()
  expect(sent()).toEqual(before)

  nodes.network.blockLoop(c.node.self.address)
  await nodes.advanceUntil(a.node.once('stalled'))
  const answer = a.broker.call('shop.who', {}, { nodeID: 'c' })
  await nodes.advance(20_000)
  a.broker.registry.nodes.get('c').lastHeartbeatTime = -1000
  a.broker.registry.discoverer.checkRemoteNodes()
  nodes.network.unblockLoop(c.node.self.address)
  expect(await nodes.advanceUntil(answer)).toBe('c')
  expect([a.changes, b.changes]).toEqual([[], []])
})

test('a killed node is gone within a second, its calls are rejected, and its nodeID comes back', async () => {
  const { nodes, a, c } = await three()
  const call = a.broker.call('shop.hang', {}, { nodeID: 'c' }).catch((error) => error)
  await expect.poll(() => c.heard, SOON).toEqual(['hangs'])
  nodes.crash(c.node)
  await nodes.advance(1000)
  expect([a.changes, a.shops()]).toEqual([['!c'], 'ab'])
  expect(await call).toMatchObject({ name: 'RequestRejectedError', retryable: true })
  // At another address, while the cluster still has the old member.
  await brokerOf(await nodes.add(), 'c').broker.start()
  await expect.poll(a.shops, SOON).toBe('abc')
  await nodes.advance(60_000)
  expect(await a.broker.call('shop.who', {}, { nodeID: 'c' })).toBe('c')
  expect(a.changes).toEqual(['!c', '+c'])
})

test.each([
  ['stays a member', { downing: manual() }],
  ['is downed and joins again', { rejoin: true }],
])('a node that is partitioned and %s is unavailable until it returns', async (_, options) => {
  const { nodes, a, c } = await three(options)
  nodes.cut(c.node)
  await nodes.advance(40_000)
  expect([a.shops(), c.shops()]).toEqual(['ab', 'c'])
  nodes.heal()
  await nodes.advanceUntil(() => a.shops() === 'abc' && c.shops() === 'abc')
  expect(await nodes.advanceUntil(c.broker.call('shop.who', {}, { nodeID: 'a' }))).toBe('a')
})

test('a stopped broker is removed immediately, and another can start on its node', async () => {
  const { a, b, c } = await three()
  await c.broker.stop()
  await b.broker.stop()
  await expect.poll(() => a.changes.toSorted(), SOON).toEqual(['-b', '-c'])
  const next = brokerOf(c.node, 'c')
  await next.broker.start()
  await expect.poll(() => [a.shops(), next.shops()], SOON).toEqual(['ac', 'ac'])
})

test('a lost service announcement is sent again', async () => {
  const { a, c } = await three()
  const end = c.node.use((call, next) => {
    if (call.direction === 'out') throw new Error('no room')
    return next()
  })
  const failed = new Promise((resolve) => c.broker.localBus.once('$transit.error', resolve))
  c.broker.registry.discoverer.disableHeartbeat()
  c.broker.createService({ name: 'late' })
  await failed
  await c.broker.waitForServices('late', 30_000, 5)
  end()
  await c.broker.registry.discoverer.sendHeartbeat()
  await expect.poll(() => a.broker.registry.hasService('late', 'c'), SOON).toBe(true)
})

test('packets carry the CPU load of their sender for the CpuUsage strategy', async () => {
  const { a, b } = await three()
  const beat = () => a.broker.registry.discoverer.sendHeartbeat()
  const cpu = () => a.broker.registry.nodes.get('b').cpu
  b.broker.registry.discoverer.disableHeartbeat()
  a.broker.registry.discoverer.disableHeartbeat()
  b.broker.registry.nodes.localNode!.cpu = 93
  await a.broker.call('shop.who', {}, { nodeID: 'b' })
  await beat()
  expect(cpu()).toBe(93)
  await beat()
  expect(cpu()).toBe(0)
})

test('given options, the transporter owns its node, and works with the default discoverer', async () => {
  const options = { name: 'own', listen: '127.0.0.1:0', secret: 'a secret of thirty-two bytes, or so' }
  const a = brokerOf(options, 'a')
  await a.broker.start()
  const node = a.transporter.cluster!
  const b = brokerOf({ ...options, seeds: [node.self.address] }, 'b', { registry: { stopDelay: 0 } })
  await b.broker.start()
  await b.broker.registry.discoverer.sendHeartbeat()
  await expect.poll(a.shops, SOON).toBe('ab')
  expect(JSON.stringify(await a.broker.call('$node.options'))).not.toContain(options.secret)
  const removed = node.once('memberRemoved')
  await b.broker.stop()
  expect(await removed).toMatchObject({ cause: 'left' })
  expect(a.changes).toEqual(['+b', '-b'])
})

test('invalid configuration is reported when the broker is created', () => {
  const node = { name: 'own', listen: '127.0.0.1:0' }
  expect(() => new SkeinTransporter({ ...node, sedes: [] } as never)).toThrow('seeds')
  // moleculer logs it, and ends the process.
  const fatal: string[] = []
  class Surviving extends ServiceBroker {
    override fatal(_message: string, error?: Error): void {
      fatal.push(String(error))
    }
  }
  const made = (options: BrokerOptions) => new Surviving({ logger: false, ...options })
  made({ transporter: 'Fake', registry: { discoverer: new SkeinDiscoverer() } })
  made({ transporter: new SkeinTransporter(node), namespace: 'x'.repeat(57) })
  expect(fatal).toEqual([expect.stringContaining('a SkeinTransporter'), expect.stringContaining('namespace')])
})

test('a burst above the outbox limit is answered, and a packet that cannot be sent fails its call', async () => {
  const { a, b } = await three({ messaging: { outboxBytesMax: 400_000, messageBytesMax: 100_000 } })
  b.broker.createService({
    name: 'pages',
    actions: { get: ({ params }: Context<{ length: number }>) => 'x'.repeat(params.length) },
  })
  await a.broker.waitForServices('pages', 30_000, 5)
  const get = (length: number, padding = '') => a.broker.call('pages.get', { length, padding })
  expect(await Promise.all(Array.from({ length: 60 }, () => get(50_000)))).toHaveLength(60)
  await expect(get(200_000)).rejects.toMatchObject({ type: 'RESPONSE_NOT_SENT' })
  await expect(get(1, 'x'.repeat(200_000))).rejects.toMatchObject({ type: 'ERR_SKEIN_FRAME_TOO_LARGE' })
})

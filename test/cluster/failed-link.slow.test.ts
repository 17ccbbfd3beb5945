/** A single link fails, and all members stay reachable in the cluster's view. Runs in virtual time. */
import { afterEach, describe, expect, it } from 'vitest'
import { type Cluster, type Router, text } from '../../src/node/index.js'
import { pattern } from '../messaging/endpoint-world.js'
import { testCluster } from '../support/test-cluster.js'

type Test = Awaited<ReturnType<typeof testCluster>>
type Options = NonNullable<Parameters<typeof testCluster>[1]>

const STRATEGIES = ['roundRobin', 'powerOfTwoChoices', 'leastInFlight', 'rendezvous'] as const
let test: Test
afterEach(() => test.close())

/** `a` sends the requests and will lose its link to `b`, the oldest member, which runs the singleton. */
async function start(size: number, options: Options = {}) {
  const handled: string[] = []
  const lines: string[] = []
  const carts = new Map<Cluster, ReturnType<Cluster['sharded']>>()
  const say = (_: object, line: string) => void lines.push(line)
  test = await testCluster(size, {
    ...options,
    roles: ['worker'],
    logger: { debug: () => {}, info: say, warn: say, error: say },
    setup: (node, { sleep }) => {
      const work = async (bytes: Uint8Array) => {
        handled.push(text(bytes))
        await sleep(20)
        return node.self.nodeId
      }
      node.handle('work', work)
      node.handleStream('echo', (incoming) => incoming)
      node.singleton('one', { run: () => {}, handle: work })
      carts.set(node, node.sharded('carts', { shards: 8, factory: () => ({ handle: work }) }))
    },
  })
  const [b, a] = [test.nodes[0]!, test.nodes.at(-1)!]
  const failures: unknown[] = []
  for (const node of test.nodes) node.on('handlerFailed', ({ error }) => void failures.push(error))
  let asked = 0
  /** Sends a request every 50 ms. Resolves with the responder or error code of each. */
  const load = async (forMs: number, ask: (id: string) => Promise<Uint8Array>) => {
    const all: Promise<string>[] = []
    for (let atMs = 0; atMs < forMs; atMs += 50) {
      asked += 1
      all.push(ask(`${asked}`).then(text, (error) => error.code))
      await test.advance(50)
    }
    return test.advanceUntil(Promise.all(all))
  }
  const by = (router: Router) => (id: string) => router.request('work', id, { key: id })
  const isOnce = () => new Set(handled).size === handled.length
  return { a, b, carts: carts.get(a)!, load, by, lines, failures, isOnce }
}

const countOf = (node: Cluster, name: string) => node.counters()[name]!
const errorsOf = (outcomes: readonly string[]) => outcomes.filter((one) => one.startsWith('ERR_'))
const idsOf = (router: Router) => router.members().map(({ nodeId }) => nodeId)

it.each([300, 400, 450])('no lane is relayed if every packet takes %i ms', async (ms) => {
  const { carts, load } = await start(5)
  const ask = (id: string) => carts.entity(id).request('?')
  await load(1000, ask)
  test.network.setLatency('any', 'any', { minMs: ms, maxMs: ms })
  expect(errorsOf(await load(10_000, ask))).toEqual([])
  expect(test.nodes.map((node) => countOf(node, 'lanesRelayed'))).toEqual([0, 0, 0, 0, 0])
})

it.each([true, false])('a failed link is blamed on a lagging event loop first; relay: %s', async (relay) => {
  const { a, b, lines } = await start(3, { messaging: { relay } })
  await test.advanceUntil(a.request(b.self, 'work', 'before'))
  test.cut(a, b)
  for (let i = 0; i < 20; i += 1) {
    test.network.blockLoop(a.self.address)
    await test.advance(450)
    test.network.unblockLoop(a.self.address)
    a.request(b.self, 'work', `${i}`).catch(() => {})
    await test.advance(550)
  }
  const problem = relay ? 'and this node do not reach each other' : 'responds to other members but not'
  expect(lines.filter((line) => new RegExp(`node-0 at \\S+ ${problem}`).test(line))).toEqual([
    expect.stringMatching(/^the event loop of this node lags, .* Check the CPU first/),
  ])
})

describe('a router', () => {
  it.each(STRATEGIES)('%s loses and duplicates no request, and recovers', async (strategy) => {
    const { a, b, load, by, isOnce, failures } = await start(5)
    const router = a.router('worker', { strategy })
    await load(500, by(router))
    test.cut(a, b)
    expect(errorsOf(await load(2000, by(router)))).toEqual([])
    const later = await load(4000, by(router))
    expect(a.state.unreachable).toEqual([])
    // A key stays with its member, as it does for every other router.
    expect([errorsOf(later), later.includes(b.self.nodeId)]).toEqual([[], strategy === 'rendezvous'])
    test.heal()
    await test.advanceUntil(() => idsOf(router).length === 4)
    expect([isOnce(), failures]).toEqual([true, []])
  })

  it('loses no request during a rolling replacement behind the failed link', async () => {
    const { a, load, by, isOnce } = await start(5)
    const ask = by(a.router('worker', { strategy: 'rendezvous' }))
    const outcomes: string[] = []
    test.cut(a, test.nodes[1]!)
    for (const node of test.nodes.slice(0, 4)) {
      const left = node.leave()
      outcomes.push(...(await load(1500, ask)))
      await test.advanceUntil(left)
      await test.restart(node)
      outcomes.push(...(await load(1500, ask)))
    }
    expect([errorsOf(outcomes), isOnce()]).toEqual([[], true])
  })

  it.each([500, 0])(
    'loses none to a member that leaves as its link is cut, after %i ms of load',
    async (forMs) => {
      const { a, b, load, by, isOnce } = await start(4)
      const ask = by(a.router('worker', { strategy: 'roundRobin' }))
      await load(forMs, ask)
      test.cut(a, test.nodes[1]!)
      const asked = ['x', 'y', 'z'].map((id) => ask(id).then(text, (error) => error.code))
      await test.advanceUntil(test.nodes[1]!.leave())
      expect([errorsOf(await test.advanceUntil(Promise.all(asked))), isOnce()]).toEqual([[], true])
      expect(b.state.members.length).toBe(3)
    },
  )

  it('of the registry loses no request on a node that does not observe the member', async () => {
    const { a, load, by, isOnce } = await start(7, { observersMax: 3 })
    const isWatched = ({ self }: Cluster) => a.peers().some(({ uid, watched }) => uid === self.uid && watched)
    const b = test.nodes.find((node) => node !== a && !isWatched(node))!
    for (const node of test.nodes) node.registry.register('billing')
    const router = a.registry.router('billing', { strategy: 'roundRobin' })
    await test.advanceUntil(() => router.members().length === 6)
    await load(500, by(router))
    test.cut(a, b)
    expect(errorsOf(await load(3000, by(router)))).toEqual([])
    expect([idsOf(router).includes(b.self.nodeId), isWatched(b), isOnce()]).toEqual([false, false, true])
  })

  it('skips a member while it has no route, then uses it again', async () => {
    const { a, b, load, by } = await start(4, { messaging: { relay: false } })
    const routers = [
      a.router('worker', { strategy: 'roundRobin' }),
      a.router('worker', { strategy: 'rendezvous' }),
    ]
    await load(500, by(routers[0]!))
    test.cut(a, b)
    expect(errorsOf(await load(4000, by(routers[0]!))).length).toBeLessThan(5)
    // Beyond the end of the association, and of the one after it.
    for (let round = 0; round < 10; round += 1) {
      for (const router of routers) expect(errorsOf(await load(200, by(router)))).toEqual([])
      expect(routers.flatMap(idsOf)).not.toContain(b.self.nodeId)
      await test.advance(5000)
    }
    test.heal()
    await test.advanceUntil(() => routers.flatMap(idsOf).length === 6)
  })
})

describe('a relay', () => {
  it('carries requests to entities and singletons, including those in flight', async () => {
    const { a, b, carts, load, isOnce, lines } = await start(4)
    const ask = (id: string) =>
      Number(id) % 2 === 0 ? a.unit('one').request(id) : carts.entity(id).request(id)
    await load(1000, ask)
    test.cut(a, b)
    const outcomes = await load(6000, ask)
    expect([errorsOf(outcomes), outcomes.includes(b.self.nodeId), isOnce()]).toEqual([[], true, true])
    expect(lines.join('\n')).toMatch(/node-0 at \S+ and this node do not reach each other, though node-[12]/)
    expect(lines.join('\n')).not.toContain('lags')
    test.heal()
    await test.advanceUntil(() => lines.some((line) => /node-0 at \S+ is reached directly again/.test(line)))
  })

  it.each([false, true])(
    'carries the first requests after an old link failure (one way: %s)',
    async (oneWay) => {
      const { a, b, load } = await start(3, { messaging: { laneIdleMs: 1000 } })
      test.cut(a, b, { oneWay })
      await test.advance(15_000)
      expect(errorsOf(await load(1000, (id) => a.request(b.self, 'work', id)))).toEqual([])
    },
  )

  it('carries a whole stream, and is replaced if it crashes or leaves', async () => {
    const { a, b, failures } = await start(6)
    const bytes = pattern(1024 * 1024)
    const carrier = () => test.running.find((node) => countOf(node, 'lanesCarried') > 0)!
    const faults = [() => test.cut(a, b), () => void carrier().leave(), () => test.crash(carrier())]
    async function* source() {
      for (const [index, fault] of faults.entries()) {
        yield bytes.subarray(index * 300_000, (index + 1) * 300_000)
        await test.sleep(3000)
        fault()
      }
      yield bytes.subarray(900_000)
    }
    const read = async () => {
      const chunks: Uint8Array[] = []
      for await (const chunk of a.stream(b.self, 'echo', source())) chunks.push(chunk)
      return Buffer.concat(chunks)
    }
    expect([(await test.advanceUntil(read())).equals(bytes), failures]).toEqual([true, []])
  })

  it('is not used for a slow or completely unreachable member', async () => {
    // With a short lease, an election would add its requests to the count.
    const { a, b, load } = await start(5, { failoverAfterMs: 20_000 })
    const ask = (id: string) => a.request(b.self, 'work', id)
    await load(200, ask)
    test.network.blockLoop(b.self.address)
    const slow = ask('slow')
    await test.advance(1200)
    test.network.unblockLoop(b.self.address)
    await test.advanceUntil(slow)
    await test.advance(1000)
    test.cut(b)
    const before = test.nodes.map((node) => countOf(node, 'requestsOut'))
    ask('lost').catch(() => {})
    await test.advance(3000)
    expect(test.nodes.map((node) => countOf(node, 'lanesRelayed'))).toEqual([0, 0, 0, 0, 0])
    // Each candidate probes the target once, and starts no search of its own.
    const asked = [1, 2, 3].map((index) => countOf(test.nodes[index]!, 'requestsOut') - before[index]!)
    expect(Math.max(...asked)).toBeLessThanOrEqual(1)
  })
})

it('a request to a unit fails fast with a reason if its owner disables relaying', async () => {
  const { a, b, load, lines } = await start(3, { each: (index) => ({ messaging: { relay: index > 0 } }) })
  await load(200, (id) => a.unit('one').request(id))
  test.cut(a, b)
  a.send(b.self, 'work', 'on the link')
  await test.advance(4000)
  const beganMs = test.nowMs
  const error = await test.advanceUntil(
    a
      .unit('one')
      .request('late')
      .catch((error) => error),
  )
  expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false })
  expect(error.message).toMatch(/^a message to .*one.*: the link between this node and node-0 at \S+ is down/)
  expect(test.nowMs - beganMs).toBeLessThan(100)
  expect(lines.join('\n')).toContain('responds to other members but not to this node')
  test.heal()
  await test.advance(3000)
  expect(text(await test.advanceUntil(a.unit('one').request('healed')))).toBe('node-0')
})

it('a subscriber group gets each message once, and soon avoids relays', async () => {
  const { a, b } = await start(4)
  const got: string[] = []
  for (const node of test.nodes.slice(0, 3))
    node.topic('jobs').subscribe(() => void got.push(node.self.nodeId), { group: 'workers' })
  await test.advanceUntil(() => a.topic('jobs').members().length === 3)
  test.cut(a, b)
  for (let count = 0; count < 60; count += 1) {
    a.topic('jobs').publish('job')
    await test.advance(50)
  }
  expect([got.length, got.slice(-20).includes(b.self.nodeId)]).toEqual([60, false])
})

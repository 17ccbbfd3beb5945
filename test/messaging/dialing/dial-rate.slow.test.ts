/** However many calls and routers need an address that fails, its dials stay within the bound for that failure. */
import { describe, expect, it } from 'vitest'
import { pick, randomInteger } from '../../../src/base/time/random.js'
import type { MessageTransport } from '../../../src/node/index.js'
import type { MemoryNetwork } from '../../../src/transport/memory/memory-network.js'
import { TcpProxy } from '../../application/without-cluster/proxy.js'
import { TEST_SEED } from '../../support/seed.js'
import { addressOf, World, work } from '../instances/world.js'

const TARGET = 'target:7355'
const SECONDS = 20
const BACKOFF_MIN_MS = 100
const ignore = () => {}

const FAILURES: Record<string, (world: World) => unknown> = {
  'refuses connections': ignore,
  'is a black hole': ({ network }) => network.cut(addressOf('target'), 'any'),
  'hangs up': ({ network }) =>
    (network as unknown as MemoryNetwork).addHost(addressOf('target'), (stream) => stream.destroy()),
  'never answers': (world) => new TcpProxy(world, 'target', () => addressOf('none')).loseRoute(true),
  'has a secret': (world) => world.instance('target', { secret: 's'.repeat(32) }),
  'has another name': (world) => world.instance('target', { name: 'other' }),
  'has quarantined the caller': async (world) => {
    const target = await world.instance('target')
    target.on('linkUp', ({ peer }) => target.quarantine(peer.uid))
  },
  'spreads its connections': async (world) => {
    const names = ['a', 'b', 'c']
    for (const name of names) await world.instance(name, { advertise: addressOf('hidden') })
    let turn = 0
    return new TcpProxy(world, 'target', () => addressOf(names[turn++ % names.length]!))
  },
}

const CALLERS: Record<string, (caller: MessageTransport) => () => unknown> = {
  requests: (caller) => () => caller.request(TARGET, work, {}),
  messages: (caller) => () => caller.send(TARGET, work, {}),
  streams: (caller) => () => caller.stream(TARGET, work, [{}]).sent,
  'an idle router': (caller) => {
    caller.router([TARGET])
    return ignore
  },
  'routers and requests': (caller) => {
    const routers = [caller.router([TARGET]), caller.router([TARGET, 'other:7355'], { waitForReady: true })]
    return () =>
      Promise.all([caller.request(TARGET, work, {}), ...routers.map((one) => one.request(work, {}))])
  },
}

/** Dials per second. A listener logs each refusal, and a router that has reached a balancer also samples it. */
function boundOf(failure: string, callers: string): number {
  if (failure === 'has a secret' || failure === 'has another name') return 1
  if (failure === 'spreads its connections' && callers.includes('router')) return 16
  return callers === 'an idle router' ? 2 : 1000 / BACKOFF_MIN_MS
}

describe.each(Object.keys(FAILURES))('an address that %s', (failure) => {
  it.each(Object.keys(CALLERS))('is dialled at a bounded rate for %s', async (callers) => {
    const world = new World(TEST_SEED)
    const network = world.network as unknown as MemoryNetwork
    const connect = network.connect.bind(network)
    let dials = 0
    network.connect = (from, address, handler) => {
      if (address.host === 'target') dials += 1
      return connect(from, address, handler)
    }
    await FAILURES[failure]!(world)
    const listen = pick(world.random, [{}, { listen: addressOf('caller') }])
    const call = CALLERS[callers]!(await world.start({ ...listen, dial: { backoffMinMs: BACKOFF_MIN_MS } }))
    while (world.time.nowMs() < SECONDS * 1000) {
      for (let left = randomInteger(world.random, 1, 3); left > 0; left--)
        Promise.resolve().then(call).catch(ignore)
      await world.run(randomInteger(world.random, 1, 60))
    }
    expect(dials).toBeGreaterThan(0)
    expect(dials / SECONDS).toBeLessThanOrEqual(boundOf(failure, callers))
  })
})

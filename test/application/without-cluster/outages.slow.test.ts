/** An instance ends while calls with mixed timeouts depend on it. Each call learns its outcome within its own bound. */
import { once } from 'node:events'
import { Readable } from 'node:stream'
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/time/delays.js'
import { pick, randomInteger } from '../../../src/base/time/random.js'
import { isSkeinError, type MessageTransport, message } from '../../../src/node/index.js'
import { addressOf, pages, World, work } from '../../messaging/instances/world.js'
import { TEST_SEED } from '../../support/seed.js'
import { TcpProxy } from './proxy.js'

const poll = message<number, void>('poll')
const note = message<number, void>('note')
const watch = message<number, string>('watch', { stream: 'server' })

const SEED_COUNT = Math.ceil(Number(process.env['SKEIN_TRANSPORT_SEEDS'] ?? 18) / 9)
const SEEDS = Array.from({ length: SEED_COUNT }, (_, index) => (TEST_SEED - 1) * SEED_COUNT + index + 1)
const TIMEOUTS_MS = [2000, 10_000, 25_000, 90_000]
const UNREACHABLE_MS = 10_000
const SLACK_MS = 500

/**
 * For each way to end: the time until a call that has reached the instance fails, and the time until a message is a
 * dead letter. A silent connection looks like a suspended receiver, for which the manual states 25 to 40 s.
 */
const WAYS = {
  shutdown: { callMs: 3000, messageMs: UNREACHABLE_MS + 2000 },
  close: { callMs: 2000, messageMs: UNREACHABLE_MS + 1000 },
  crash: { callMs: 2000, messageMs: UNREACHABLE_MS },
  'lost route': { callMs: UNREACHABLE_MS, messageMs: UNREACHABLE_MS },
  'power loss': { callMs: 40_000, messageMs: 40_000 },
}
type Way = keyof typeof WAYS

interface Call {
  readonly kind: 'request' | 'stream' | 'send'
  readonly atMs: number
  readonly timeoutMs: number | undefined
  hasRun: boolean
  endMs?: number
  error?: unknown
}

async function site(seed: number, isProxied: boolean, isRouted: boolean) {
  const world = new World(seed)
  const proxy = new TcpProxy(world, 'proxy', () => addressOf('a'))
  const advertise = isProxied ? addressOf(pick(world.random, ['proxy', 'private'])) : addressOf('a')
  const instance = await world.start({ listen: addressOf('a'), advertise })
  const calls: Call[] = []
  const onEnd = (call: Call, error?: unknown) => Object.assign(call, { endMs: world.time.nowMs(), error })
  const hang = async (id: number, { signal }: { signal: AbortSignal }) => {
    calls[id]!.hasRun = true
    await once(signal, 'abort')
  }
  instance.handle(poll, hang)
  instance.handleStream(watch, (id, context) => hang(id, context).then(() => []))
  instance.handle(note, (id) => void onEnd(calls[id]!))
  const caller = await world.start()
  // The headers of a message do not return with its dead letter, so its size identifies it.
  caller.on('deadLetter', ({ bytes }) => onEnd(calls[bytes - 8]!))
  const to = isProxied ? proxy.address : addressOf('a')
  const target = isRouted ? caller.router(to) : caller.peer(to)
  const call = async (kind: Call['kind'], timeoutMs: number | undefined) => {
    const made: Call = { kind, atMs: world.time.nowMs(), timeoutMs, hasRun: false }
    const id = calls.push(made) - 1
    try {
      if (kind === 'send') return void target.send('note', String(id).padEnd(id + 8))
      if (kind === 'request') await target.request(poll, id, { timeoutMs })
      else for await (const _ of target.stream(watch, id, { timeoutMs }));
      onEnd(made)
    } catch (error) {
      onEnd(made, error)
    }
  }
  return { world, proxy, instance, calls, call }
}

function end(way: Way, world: World, instance: MessageTransport, proxy: TcpProxy): void {
  if (way === 'shutdown') void instance.shutdown({ timeoutMs: 1000 })
  else if (way === 'close') void instance.close()
  else if (way === 'crash') world.network.crash(addressOf('a'))
  else if (way === 'lost route') proxy.loseRoute(true)
  else world.network.cut(addressOf('a'), 'any')
}

const CASES = (Object.keys(WAYS) as Way[])
  .flatMap((way) =>
    [false, true].flatMap((isProxied) => [false, true].map((isRouted) => ({ way, isProxied, isRouted }))),
  )
  .filter(({ way, isProxied }) => isProxied || way !== 'lost route')

describe.each(SEEDS)('with seed %i', (seed) => {
  test.each(CASES)('calls end in time after a $way (proxy: $isProxied, router: $isRouted)', async (given) => {
    const { way, isProxied, isRouted } = given
    const { world, proxy, instance, calls, call } = await site(seed, isProxied, isRouted)
    const { random, time } = world
    const callAtRandom = async (count: number, gapMs: number) => {
      for (let index = 0; index < count; index++) {
        const kind = pick(random, ['request', 'stream', 'send'] as const)
        void call(kind, kind === 'stream' && random() < 0.4 ? undefined : pick(random, TIMEOUTS_MS))
        await sleep(time, randomInteger(random, 1, gapMs))
      }
    }
    void call('request', 90_000)
    void call('stream', undefined)
    await world.settle(callAtRandom(10, 300))
    await world.run(100)
    const endedAtMs = time.nowMs()
    end(way, world, instance, proxy)
    await world.settle(callAtRandom(20, 2000), 60_000)
    await world.run(100_000)

    const { callMs, messageMs } = WAYS[way]
    const boundOf = ({ kind, atMs, timeoutMs = Number.POSITIVE_INFINITY, hasRun }: Call) => {
      const sinceMs = Math.max(atMs, endedAtMs)
      if (kind === 'send') return sinceMs + messageMs
      // An unsent call waits for an address that may still answer.
      const mayWait = !hasRun && (way === 'lost route' || way === 'power loss')
      if (mayWait && kind === 'request') return atMs + timeoutMs
      if (mayWait && isRouted && Number.isFinite(timeoutMs)) return atMs + timeoutMs
      return Math.min(atMs + timeoutMs, sinceMs + callMs)
    }
    expect(
      calls.filter((one) => !(one.endMs! <= boundOf(one) + SLACK_MS)),
      `late after ${endedAtMs}`,
    ).toEqual([])
    const awaited = calls.filter(({ kind }) => kind !== 'send')
    expect(
      awaited.filter(({ error }) => !isSkeinError(error)),
      'each fails',
    ).toEqual([])
    expect(
      awaited.filter(({ error, hasRun }) => hasRun && !Object(error).maybeHandled),
      'maybeHandled',
    ).toEqual([])
  })
})

test('each request waits for a slow listener until its own timeout, and a message for 10 s', async () => {
  const { world, proxy, calls, call } = await site(TEST_SEED, true, false)
  proxy.loseRoute(true)
  for (const timeoutMs of [3000, 15_000, 60_000]) void call('request', timeoutMs)
  await world.run(8000)
  void call('request', 24_000)
  void call('send', undefined)
  await world.run(27_000)
  proxy.hasRoute = true
  await world.until(() => calls[2]!.hasRun)
  const outcomes = calls.map(({ atMs, endMs, error }) => [
    endMs && Math.round((endMs - atMs) / 1000),
    Object(error).maybeHandled,
  ])
  expect(outcomes).toEqual([
    [3, false],
    [15, false],
    [undefined, undefined],
    [24, false],
    [10, undefined],
  ])
  expect(calls.filter(({ hasRun }) => hasRun)).toHaveLength(1)
})

describe.each(['proxy', 'private'])(
  'a proxy switches while an instance that advertises %s drains',
  (advertised) => {
    async function switched(timeoutMs: number) {
      const world = new World()
      let backend = 'old'
      const proxy = new TcpProxy(world, 'proxy', () => addressOf(backend))
      const advertise = addressOf(advertised)
      const [old] = await Promise.all(['old', 'new'].map((name) => world.instance(name, { advertise })))
      const router = (await world.start()).router(proxy.address)
      const long = router.request(work, { ms: 14_000 }, { timeoutMs: 60_000 }).catch((error) => error.code)
      await world.run(3000)
      backend = 'new'
      void old!.shutdown({ timeoutMs })
      return { world, router, long }
    }

    test('new calls reach the successor at once, and the long call finishes', async () => {
      const { world, router, long } = await switched(20_000)
      for (let count = 0; count < 20; count++) {
        expect(await world.settle(router.request(work, {}), 500)).toBe('new')
        await world.run(1000)
      }
      expect(await long).toBe('old')
    })

    test('a call that the shutdown cuts off fails at once', async () => {
      const { world, long } = await switched(5000)
      expect(await world.settle(long, 6000)).toBe('ERR_SKEIN_UNREACHABLE')
    })
  },
)

test('a router finds the process behind a proxy after the former one has lost power', async () => {
  const world = new World()
  let backend = 'old'
  const proxy = new TcpProxy(world, 'proxy', () => addressOf(backend))
  for (const name of ['old', 'new']) await world.instance(name, { advertise: addressOf('private') })
  const router = (await world.start()).router(proxy.address)
  await world.answers(router)
  await world.run(120_000)
  world.network.cut(addressOf('old'), 'any')
  backend = 'new'
  await world.run(5000)
  expect(await world.settle(router.request(work, {}), 500)).toBe('new')
})

test.each([
  ['its address', ['a']],
  ['its incarnation', 'ERR_SKEIN_UNREACHABLE'],
])('the first stream after a restart names %s, and gets %j', async (named, outcome) => {
  const world = new World()
  const { uid, nodeId, address } = await world.instance('a')
  const caller = await world.start()
  const read = (to: Parameters<typeof caller.peer>[0]) =>
    world.settle(
      Readable.from(caller.stream(to, pages, {}))
        .toArray()
        .catch(({ code }) => code),
    )
  await read(address)
  world.network.crash(address)
  await world.run(1000)
  await world.instance('a')
  expect(await read(named === 'its address' ? address : { uid, nodeId, address })).toEqual(outcome)
  expect(world.handled).toHaveLength(named === 'its address' ? 2 : 1)
})

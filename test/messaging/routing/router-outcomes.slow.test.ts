/** Routers learn from the outcomes of their calls. */
import { describe, expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import {
  message,
  type Router,
  type RouterOptions,
  type RouterRequestOptions,
} from '../../../src/node/index.js'
import { nodesOf } from '../../integrations/frameworks/support.js'
import { ANSWER, failure, member, RouterRig, stateOf } from './router-support.js'

const job = message<void, number>('job')
const throws = () => Promise.reject(new Error('no database'))
const hangs = () => new Promise<never>(() => {})

/** A gateway in zone `a`, and one worker for each letter of `zones`. A job takes 20 ms. */
async function service(zones = 'aaaaa', options: RouterOptions = {}) {
  const cluster = await nodesOf(zones.length + 1, {
    each: (at) => ({ zone: `a${zones}`[at]!, roles: at > 0 ? ['worker'] : [] }),
  })
  const [gateway, ...workers] = cluster.nodes
  const works = () => cluster.sleep(20)
  const registrations: ((() => void) | undefined)[] = []
  let got = workers.map(() => 0)
  const behave = (at: number, how: (() => Promise<unknown>) | undefined) => {
    registrations[at]?.()
    registrations[at] =
      how &&
      workers[at]!.handle(job, () => {
        got[at]! += 1
        return how().then(() => at)
      })
  }
  for (const at of workers.keys()) behave(at, works)
  const router = gateway!.router('worker', options)
  /** Makes 40 calls per second. Resolves with the share that failed, and each worker's share. */
  const run = async (seconds: number, call: RouterRequestOptions = {}, routerOf = (): Router => router) => {
    got = workers.map(() => 0)
    const count = 40 * seconds
    let answered = 0
    for (let i = 0; i < count; i++) {
      routerOf()
        .request(job, undefined, call)
        .then(
          () => answered++,
          () => {},
        )
      await cluster.advance(25)
    }
    await cluster.advance(500)
    return { failed: 1 - answered / count, shares: got.map((calls) => calls / count) }
  }
  return { cluster, gateway: gateway!, workers, router, works, behave, run }
}

describe.each(['powerOfTwoChoices', 'roundRobin', 'leastInFlight'] as const)('%s', (strategy) => {
  test.each([
    ['errors', throws],
    ['timeouts', hangs],
    ['noHandler', undefined],
  ])('avoids one of five workers for %s, until it recovers', async (reason, fault) => {
    const { router, workers, works, behave, run } = await service('aaaaa', { strategy })
    await run(1)
    behave(2, fault)
    await run(4.5, { timeoutMs: 500 })
    expect((await run(12, { timeoutMs: 500 })).failed).toBeLessThan(0.02)
    expect(router.avoided()).toEqual([
      { role: 'worker', type: 'job', nodeId: workers[2]!.self.nodeId, reason },
    ])
    behave(2, works)
    await run(17)
    expect((await run(5)).shares[2]).toBeGreaterThan(0.1)
  })
})

test('a worker that hangs is avoided before any call has timed out', async () => {
  const { behave, run } = await service('aaaaa', { strategy: 'roundRobin' })
  behave(0, hangs)
  await run(4.5)
  expect((await run(4)).failed).toBeLessThan(0.02)
})

test('routers that are created for one call learn together, and only about that message', async () => {
  const { cluster, gateway, workers, behave, run } = await service('aa')
  behave(0, throws)
  await run(4, {}, () => gateway.router('worker'))
  expect((await run(4, {}, () => gateway.router('worker'))).failed).toBeLessThan(0.02)
  for (const [at, worker] of workers.entries()) worker.handle('other', () => Uint8Array.of(at))
  const calls = Array.from({ length: 4 }, () => gateway.router('worker').request('other', ''))
  expect((await cluster.advanceUntil(Promise.all(calls))).map(([at]) => at)).toContain(0)
})

test('at most half of the workers are avoided, and the others that throw attract no calls', async () => {
  const { cluster, router, behave, run } = await service()
  for (const at of [0, 1, 2]) behave(at, throws)
  for (const at of [3, 4]) behave(at, () => cluster.sleep(200))
  await run(10)
  expect((await run(5)).failed).toBeLessThan(0.45)
  expect(router.avoided()).toHaveLength(2)
})

test('a message that one of six workers handles always succeeds, without a retry budget', async () => {
  const { behave, run } = await service('aaaaab', { retryRatio: 0, retryPerSecondMin: 0 })
  for (const at of [0, 1, 2, 3, 4]) behave(at, undefined)
  expect((await run(1, { key: 'k' })).failed).toBe(0)
  expect((await run(3)).failed).toBe(0)
})

test('a stream moves past workers without the handler, with its whole source', async () => {
  const { cluster, router, workers } = await service('aaaaa', { strategy: 'roundRobin' })
  const echo = message<number, number>('echo')
  const read = async () => {
    const stream = router.stream(echo, [1, 2, 3])
    const got: number[] = []
    for await (const value of stream) got.push(value)
    await stream.sent
    return got
  }
  const stop = workers[0]!.handleStream(echo, (values) => values)
  const all = await cluster.advanceUntil(Promise.all(workers.map(read)))
  expect(all).toEqual(workers.map(() => [1, 2, 3]))
  expect(router.avoided()).toHaveLength(4)
  stop()
  await expect(cluster.advanceUntil(read())).rejects.toMatchObject({ code: 'ERR_SKEIN_NO_HANDLER' })
})

test.each(['NO_HANDLER', 'ABORTED'])(
  'a stream that ends with %s closes its unread source once',
  async (code) => {
    const { cluster, router } = await service('aa')
    let closed = 0
    const chunks = { next: hangs, return: async () => ({ done: true as const, value: closed++ }) }
    const stream = router.stream('absent', { [Symbol.asyncIterator]: () => chunks })
    if (code === 'ABORTED') stream.cancel()
    await cluster.advance(500)
    await expect(stream.sent).rejects.toMatchObject({ code: `ERR_SKEIN_${code}` })
    expect(closed).toBe(1)
  },
)

test('one-way messages skip workers until they have a handler or a subscriber', async () => {
  const { cluster, router, workers } = await service('aaa', { strategy: 'roundRobin' })
  const got = [0, 0, 0]
  const settled = async () => {
    for (let i = 0; i < 120; i++) {
      if (i === 60) got.fill(0)
      router.send('note', '')
      await cluster.advance(50)
    }
    return got
  }
  await settled()
  workers[0]!.handle('note', () => void got[0]!++)
  expect(await settled()).toEqual([60, 0, 0])
  workers[1]!.topic('note').subscribe(() => void got[1]!++)
  expect(await settled()).toEqual([30, 30, 0])
  expect(router.avoided()).toMatchObject([{ nodeId: workers[2]!.self.nodeId, reason: 'noHandler' }])
})

test('a key stays with its worker, even one that is avoided', async () => {
  const { gateway, router, behave, run } = await service()
  const owner = (
    await run(1, { key: 'k' }, () => gateway.router('worker', { strategy: 'rendezvous' }))
  ).shares.indexOf(1)
  behave(owner, throws)
  await run(4)
  expect(router.avoided()).toHaveLength(1)
  expect((await run(1, { key: 'k' })).shares[owner]).toBe(1)
})

describe('zones', () => {
  test.each([
    ['abbcc', throws],
    ['abbcc', hangs],
    ['aabcc', throws],
  ])('calls leave a zone whose workers all fail, and return: %s %#', async (zones, fault) => {
    const { works, behave, run } = await service(zones)
    const local = [0, 1].filter((at) => zones[at] === 'a')
    for (const at of local) behave(at, fault)
    await run(4.5)
    expect((await run(10)).failed).toBeLessThan(0.02)
    for (const at of local) behave(at, works)
    await run(25)
    expect((await run(2)).shares.slice(2)).toEqual([0, 0, 0])
  })

  test('calls that the local worker cannot finish in time go elsewhere', async () => {
    const { cluster, behave, run } = await service('abb', { zoneInFlightMax: 1000 })
    let queue: Promise<unknown> = Promise.resolve()
    behave(0, () => (queue = queue.then(() => cluster.sleep(50))))
    const { failed, shares } = await run(10, { timeoutMs: 1000 })
    expect(failed).toBe(0)
    expect(shares[0]).toBeGreaterThan(0.3)
  })

  test('errors that all zones return keep calls local', async () => {
    const { works, behave, run } = await service('abb')
    const random = createRandom(1)
    for (const at of [0, 1, 2]) behave(at, () => (random() < 0.3 ? throws() : works()))
    expect((await run(20)).shares[0]).toBeGreaterThan(0.9)
  })
})

test.each([1, 10, 500])(
  'errors that all members return alike avoid nobody, in bursts of %i',
  async (burst) => {
    const rig = new RouterRig([1, 2, 3, 4, 5].map((n) => member(n)))
    const random = createRandom(burst)
    const error = failure('ERR_SKEIN_REMOTE_ERROR')
    let avoided = 0
    for (const rate of [0, 0.3, 0.3, 0.3, 1, 0, 0.3])
      for (let sent = 0; sent < 3000; sent += burst) {
        const requests = Array.from({ length: burst }, () => rig.router.request('t', ANSWER))
        // The responses of one member arrive together.
        for (const call of rig.calls.splice(0).sort((a, b) => a.to.localeCompare(b.to)))
          if (random() < rate) call.reject(error)
          else call.resolve(ANSWER)
        await Promise.allSettled(requests)
        rig.nowMs += 20
        avoided += rig.router.avoided().length
      }
    expect(avoided).toBe(0)
  },
)

test('a member that refuses calls as busy is avoided only briefly', async () => {
  const rig = new RouterRig([member(1), member(2)])
  const run = async (count: number) => {
    for (let i = 0; i < count; i++, rig.nowMs += 5) await rig.router.request('t', ANSWER)
  }
  rig.answers.set(member(1).nodeId, failure('ERR_SKEIN_BUSY')).set(member(2).nodeId, ANSWER)
  await run(4000)
  expect(rig.router.avoided()).toMatchObject([{ reason: 'busy' }])
  rig.answers.set(member(1).nodeId, ANSWER)
  await run(25)
  expect(rig.router.avoided()).toEqual([])
})

test('a member that quarantined this node is used again after a rejoin', async () => {
  const rig = new RouterRig([member(1)])
  rig.answers.set(member(1).nodeId, failure('ERR_SKEIN_QUARANTINED'))
  await expect(rig.router.request('t', ANSWER)).rejects.toThrow()
  expect(rig.router.members()).toEqual([])
  rig.state = stateOf([member(1)], member(1000))
  expect(rig.router.members()).toHaveLength(1)
})

/** A router on a balanced address, in virtual time. */
import { describe, expect, it } from 'vitest'
import type { TransportRouterOptions } from '../../../src/messaging/instances/targets.js'
import type { CreateTransportOptions, Router } from '../../../src/node/index.js'
import { errorOf } from '../../support/errors.js'
import { addBalancer } from '../../support/memory-balancer.js'
import { addressOf, ENGINES, namesOf, World, work } from './world.js'

const SERVICE = 'service:7355'
const podNames = (count: number, prefix = 'pod') => Array.from({ length: count }, (_, at) => prefix + at)

/** A service behind a balancer that chooses at random, and a caller. */
async function site(names: string[], each: (name: string) => CreateTransportOptions = () => ({})) {
  const world = new World()
  const pods = await Promise.all(names.map((name) => world.instance(name, each(name))))
  const balancer = addBalancer(world.network, addressOf('service'), names.map(addressOf), world.random)
  const caller = await world.start()
  const open = (options?: TransportRouterOptions) =>
    caller.router(SERVICE, { strategy: 'roundRobin', ...options })
  const ready = (...hosts: string[]) => {
    balancer.backends = hosts.map(addressOf)
  }
  return { world, pods, balancer, caller, open, ready }
}

/** Calls 50 times a second. The result has the errors and the longest call. */
function traffic(world: World, router: Router) {
  const calls: Promise<unknown>[] = []
  const result = { errors: [] as string[], longestMs: 0 }
  let isStopped = false
  const call = () => {
    if (isStopped) return
    const startedMs = world.time.nowMs()
    const onEnd = () => {
      result.longestMs = Math.max(result.longestMs, world.time.nowMs() - startedMs)
    }
    calls.push(router.request(work, { ms: 20 }).then(onEnd, (error) => result.errors.push(error.message)))
    world.time.schedule(20, call)
  }
  call()
  return async () => {
    isStopped = true
    await world.settle(Promise.all(calls))
    return result
  }
}

describe('behind a balancer', () => {
  it('uses every instance, and loses none of the first calls and messages', async () => {
    const { world, open } = await site(podNames(6))
    const router = open({ attemptsMax: 1 })
    for (let id = 0; id < 20; id++) router.send(work, { id })
    await world.answers(router)
    await world.until(() => router.members().length === 6, 3000)
    expect(await world.answers(router)).toEqual(podNames(6))
    expect(world.handled.filter(({ id }) => id !== undefined)).toHaveLength(20)
    expect(world.warnings).toEqual([])
  })

  it.each([0, 300, 2000])('fails and delays no call in rollouts with %i ms between pods', async (gapMs) => {
    let names = podNames(3)
    const { world, open, ready, pods } = await site(names)
    const router = open()
    const stop = traffic(world, router)
    await world.run(3000)
    for (const prefix of ['second', 'third']) {
      for (const [at, name] of podNames(3, prefix).entries()) {
        const old = pods[at]!
        pods[at] = await world.instance(name)
        names = names.with(at, name)
        ready(...names)
        void old.shutdown()
        await world.run(gapMs)
      }
      await world.until(() => namesOf(router).join() === names.join(), 15_000)
    }
    const { errors, longestMs } = await stop()
    expect(errors).toEqual([])
    expect(longestMs).toBeLessThan(gapMs === 2000 ? 50 : 600)
  })

  it('waits for the successor of its only instance, which the balancer learns of late', async () => {
    const { world, open, ready, pods } = await site(['old'])
    const stop = traffic(world, open({ waitForReady: true }))
    await world.run(3000)
    const slow = open().request(work, { ms: 8000 })
    await world.run(10)
    void pods[0]!.shutdown()
    await world.instance('new')
    await world.run(2000)
    ready('new')
    expect(await world.settle(slow)).toBe('old')
    const { errors, longestMs } = await stop()
    expect(errors).toEqual([])
    expect(longestMs).toBeLessThan(2500)
  })

  it('searches at once for the successor of its only instance, however slow the handshakes are', async () => {
    const { world, open, ready, pods, balancer } = await site(['old'])
    await world.instance('new')
    for (const name of ['old', 'new'])
      world.network.setLatency(addressOf(name), 'any', { minMs: 60, maxMs: 60 })
    const router = open({ waitForReady: true })
    router.request(work, { ms: 40_000 }, { timeoutMs: 60_000 }).catch(() => {})
    await world.run(25_000)
    const { connections } = balancer
    await world.until(() => balancer.connections > connections)
    ready('new')
    void pods[0]!.shutdown()
    await world.run(200)
    expect(await world.settle(router.request(work, {}), 2500)).toBe('new')
  })

  it('finds new instances without any failure, and forgets one that is no longer ready', async () => {
    const { world, open, ready } = await site(podNames(6))
    ready(...podNames(3))
    const router = open()
    await world.run(60_000)
    ready(...podNames(6))
    await world.until(() => router.members().length === 6, 20_000)
    ready(...podNames(5))
    await world.until(() => router.members().length === 5, 40_000)
    expect(await world.answers(router)).toEqual(podNames(5))
  })

  it('keeps its instances while the balancer has none, and never forgets one by chance', async () => {
    const { world, open, ready, balancer } = await site(podNames(6))
    const router = open()
    await world.run(10_000)
    const before = balancer.connections
    expect(await world.time.race(300_000, () => router.members().length < 6)).toBe(false)
    expect((balancer.connections - before) / 300).toBeLessThan(2)
    ready()
    await world.run(60_000)
    expect(await world.answers(router)).toEqual(podNames(6))
  })

  it.each([1, 3])('sends no call to any of %i instances from 4 s after their loss of power', async (lost) => {
    const { world, open, ready } = await site(podNames(4))
    const [dead, alive] = [podNames(lost), podNames(4).slice(lost)]
    if (lost === 3) ready(...dead)
    const router = open()
    await world.run(10_000)
    const stop = traffic(world, router)
    for (const name of dead) world.network.cut(addressOf(name), 'any')
    // The platform takes much longer to notice.
    ready(...podNames(4))
    await world.run(4000)
    const usesDead = () => namesOf(router).some((name) => !alive.includes(name))
    expect(await world.time.race(30_000, usesDead)).toBe(false)
    expect(await world.answers(router)).toEqual(alive)
    await stop()
    world.network.healAll()
    await world.until(() => router.members().length === 4, 40_000)
  })

  it('never calls another service that takes the address of an instance', async () => {
    const { world, open, ready } = await site(['a', 'b'])
    const router = open()
    await world.run(5000)
    world.network.crash(addressOf('a'))
    ready('b')
    await world.instance('a')
    expect(await world.time.race(10, () => namesOf(router).join() === 'b')).toBe(true)
    await world.run(10_000)
    expect(await world.answers(router)).toEqual(['b'])
  })

  it('uses a bounded subset of many instances, at a bounded rate, and gives new ones their share', async () => {
    const { world, open, ready, balancer } = await site(podNames(80))
    ready(...podNames(40))
    const router = open()
    for (let second = 0; second < 20; second++) {
      const before = balancer.connections
      await world.run(1000)
      expect(balancer.connections - before).toBeLessThanOrEqual(17)
    }
    expect(router.members()).toHaveLength(32)
    ready(...podNames(80))
    await world.until(
      () => namesOf(router).filter((name) => !podNames(40).includes(name)).length > 8,
      200_000,
    )
    expect(router.members().length).toBeLessThanOrEqual(32)
  })

  it('includes its own transport', async () => {
    const { world, pods } = await site(['a', 'b', 'c'])
    const routers = pods.map((pod) => pod.router(SERVICE, { strategy: 'roundRobin' }))
    await world.run(120_000)
    for (const router of routers) expect(await world.answers(router)).toEqual(['a', 'b', 'c'])
  })

  it('stops its samples and heartbeats when the router closes', async () => {
    const { world, open, caller, balancer } = await site(podNames(3))
    const router = open()
    await world.run(5000)
    router.close()
    await world.run(1000)
    const { connections } = balancer
    await world.run(60_000)
    expect(balancer.connections).toBe(connections)
    expect(caller.peers().filter(({ watched }) => watched)).toEqual([])
  })

  it.each(ENGINES)('serves each of a series of short-lived routers, on the %s engine', async (engine) => {
    const world = new World(undefined, engine)
    await Promise.all(podNames(3).map((name) => world.instance(name)))
    addBalancer(world.network, addressOf('service'), podNames(3).map(addressOf), world.random)
    const caller = await world.start()
    for (let count = 0; count < 40; count++) {
      const router = caller.router(SERVICE)
      await world.settle(router.request(work, {}), 200)
      router.close()
      await world.run(100)
    }
  })

  it.each(ENGINES)('connects although all instances have older links, on the %s engine', async (engine) => {
    const world = new World(undefined, engine)
    const caller = await world.start({ listen: 'caller:7355' })
    caller.handle(work, () => 'caller')
    for (const [at, name] of podNames(6).entries()) {
      await world.instance(name)
      await world.settle(caller.request(addressOf(name), work, {}))
      // Each reset raises the rank of the link.
      for (let count = 0; count < 2 * at; count++) {
        world.network.reset(caller.address, addressOf(name))
        await world.run(1000)
      }
    }
    addBalancer(world.network, addressOf('service'), podNames(6).map(addressOf))
    await world.settle(caller.router(SERVICE).request(work, {}), 100)
  })

  it.each([1, 2])('keeps the calls of instances to it (%i connections per turn)', async (repeats) => {
    const world = new World()
    const pods = await Promise.all(podNames(3).map((name) => world.instance(name)))
    const turns = podNames(3).flatMap((name) => Array.from({ length: repeats }, () => addressOf(name)))
    addBalancer(world.network, addressOf('service'), turns)
    const orders = await world.instance('orders')
    const calls = Promise.all(pods.map((pod) => pod.request('orders:7355', work, { ms: 1000 })))
    await world.run(100)
    const router = orders.router(SERVICE)
    expect(await world.settle(calls, 1000)).toEqual(['orders', 'orders', 'orders'])
    await world.until(() => router.members().length === 3)
  })

  it('fails at once for a wrong secret', async () => {
    const { world, open } = await site(podNames(3), () => ({ secret: 'a secret that is long enough' }))
    const error = await world.settle(errorOf(open({ waitForReady: true }).request(work, {})), 50)
    expect(error).toMatchObject({ retryable: false, message: expect.stringContaining('secret') })
  })

  it.each(['shutdown', 'close'] as const)('names the router to a direct request after %s', async (how) => {
    const { world, caller, pods, ready } = await site(['a', 'b'])
    ready('a')
    const slow = caller.request(SERVICE, work, { ms: 3000 })
    slow.catch(() => {})
    await world.run(100)
    ready('b')
    void pods[0]![how]()
    await world.run(10)
    const error = await world.settle(errorOf(how === 'close' ? slow : caller.request(SERVICE, work, {})))
    expect(error.message).toContain('router(')
  })
})

describe('behind a published port', () => {
  it.each(['refuses', 'is a black hole', 'leads to a stranger'])(
    'uses that port if the advertised address %s, also after a restart',
    async (kind) => {
      const hidden = { advertise: 'private:7355' }
      const { world, open, balancer } = await site(['a'], () => hidden)
      if (kind === 'is a black hole') world.network.cut(addressOf('private'), 'any')
      const stranger = kind === 'leads to a stranger' ? await world.instance('private') : undefined
      const router = open({ waitForReady: true })
      expect(await world.settle(router.request(work, {}), 30)).toBe('a')
      expect(namesOf(router)).toEqual(['service'])
      world.network.crash(addressOf('a'))
      await world.instance('a', hidden)
      await world.run(5)
      const stop = traffic(world, router)
      await world.run(10_000)
      expect(await stop()).toMatchObject({ errors: [] })
      await world.run(120_000)
      const before = balancer.connections
      await world.run(120_000)
      expect(balancer.connections - before).toBeLessThanOrEqual(5)
      expect(world.handled.every(({ by }) => by === 'a')).toBe(true)
      expect(stranger?.peers() ?? []).toEqual([])
      expect(world.warnings).toEqual([])
    },
  )

  it('connects directly once the advertised address works', async () => {
    const { world, open } = await site(['a'], () => ({ advertise: 'direct:7355' }))
    const direct = addBalancer(world.network, addressOf('direct'), [])
    const router = open()
    const stop = traffic(world, router)
    await world.run(3000)
    expect(namesOf(router)).toEqual(['service'])
    direct.backends = [addressOf('a')]
    await world.until(() => namesOf(router).join() === 'direct')
    expect(await stop()).toMatchObject({ errors: [] })
  })
})

it('takes no sample of an instance that advertises the dialled address', async () => {
  const world = new World()
  const { instances } = await world.service('a')
  await world.run(60_000)
  // The control link and one lane.
  expect(instances[0]!.counters()).toMatchObject({ accepts: 2 })
})

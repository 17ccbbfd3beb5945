/** How a transport's router reacts to the faults of its instances. */
import { expect, it } from 'vitest'
import { errorOf } from '../../support/errors.js'
import { addressOf, namesOf, World, work } from './world.js'

it('skips an instance without a network within 4 s, without any call, and uses it when it returns', async () => {
  const world = new World()
  const { router } = await world.service('a', 'b', 'c')
  world.network.cut(addressOf('b'), 'any')
  await world.run(4000)
  expect(await world.answers(router)).toEqual(['a', 'c'])
  await world.run(60_000)
  world.network.healAll()
  await world.until(() => router.members().length === 3, 5000)
  expect(await world.answers(router)).toEqual(['a', 'b', 'c'])
})

it.each(['crash', 'reboot'])('uses the successor at the same address after a %s', async (fault) => {
  const world = new World()
  const { router } = await world.service('a', 'b')
  if (fault === 'reboot') world.network.cut(addressOf('a'), 'any')
  world.network.crash(addressOf('a'))
  await world.run(fault === 'reboot' ? 4000 : 10)
  expect(await world.answers(router)).toEqual(['b'])
  const { uid } = await world.instance('a')
  world.network.healAll()
  await world.until(() => router.members()[0]?.uid === uid, 5000)
  expect(await world.answers(router)).toEqual(['a', 'b'])
})

it('uses an instance that starts later, and names the cause until then', async () => {
  const world = new World()
  const router = (await world.start()).router(['a:7355'])
  const error = await world.settle(errorOf(router.request(work, {})), 100)
  expect(error).toMatchObject({ code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: false, retryable: true })
  expect(error.message).toContain('a:7355 refuses connections')
  await world.run(60_000)
  await world.instance('a')
  await world.until(() => router.members().length === 1, 1100)
})

it.each([
  [{ secret: 'a'.repeat(16) }, 'secret'],
  [{ name: 'other' }, '`name`'],
])('names the cause, and advises no retry, if its instances refuse %o', async (options, cause) => {
  const world = new World()
  await world.instance('a')
  const router = (await world.start(options)).router(['a:7355'])
  const error = await world.settle(errorOf(router.request(work, {})), 100)
  expect(error).toMatchObject({ retryable: false, message: expect.stringContaining(cause) })
  await world.run(60_000)
  const ofCaller = world.warnings.filter((text) => text.startsWith('cannot connect'))
  expect(ofCaller).toEqual([expect.stringContaining(cause)])
})

it('skips an instance with a blocked event loop, and lets its calls finish', async () => {
  const world = new World()
  const { router } = await world.service('a', 'b')
  const pending = Promise.all([1, 2].map(() => router.request(work, { ms: 100 }, { timeoutMs: 60_000 })))
  await world.run(10)
  world.network.blockLoop(addressOf('a'))
  await world.run(40_000)
  expect(await world.answers(router)).toEqual(['b'])
  world.network.unblockLoop(addressOf('a'))
  expect((await world.settle(pending)).sort()).toEqual(['a', 'b'])
  await world.until(() => router.members().length === 2, 2000)
})

it.each([
  ['blockLoop', 'unblockLoop'],
  ['pause', 'resume'],
] as const)('waits for the only instance during a %s', async (begin, end) => {
  const world = new World()
  const { router } = await world.service('a')
  world.network[begin](addressOf('a'))
  await world.run(5000)
  const request = router.request(work, {})
  await world.run(3000)
  world.network[end](addressOf('a'))
  expect(await world.settle(request)).toBe('a')
})

it('avoids an instance without the handler, also for one-way messages', async () => {
  const world = new World()
  await Promise.all([world.instance('a'), world.start({ listen: addressOf('b') })])
  const router = (await world.start()).router(['a:7355', 'b:7355'], { strategy: 'roundRobin' })
  for (const id of [1, 2]) router.send(work, { id })
  await world.run(500)
  expect(router.avoided()).toMatchObject([{ nodeId: 'b:7355', reason: 'noHandler' }])
  expect(await world.answers(router)).toEqual(['a'])
})

it('maps keys alike in all callers, even if the instances share a name', async () => {
  const world = new World()
  await Promise.all(['a', 'b', 'c'].map((name) => world.instance(name, { nodeId: 'same' })))
  const mapping = async (targets: string[]) => {
    const router = (await world.start()).router(targets)
    return world.settle(
      Promise.all(Array.from({ length: 30 }, (_, key) => router.request(work, {}, { key: `${key}` }))),
    )
  }
  const first = await mapping(['a:7355', 'b:7355', 'c:7355'])
  expect(new Set(first).size).toBe(3)
  expect(await mapping(['c:7355', 'b:7355', 'a:7355'])).toEqual(first)
})

it('includes its own transport unless includeSelf is false', async () => {
  const world = new World()
  const [a] = await Promise.all([world.instance('a'), world.instance('b')])
  const targets = ['a:7355', 'b:7355']
  expect(await world.answers(a.router(targets, { strategy: 'roundRobin' }))).toEqual(['a', 'b'])
  expect(await world.answers(a.router(targets, { includeSelf: false }))).toEqual(['b'])
})

it('skips a quarantined incarnation, and uses its successor', async () => {
  const world = new World()
  const { caller, router, instances } = await world.service('a', 'b')
  caller.quarantine(instances[0]!.uid)
  await world.run(10_000)
  expect(namesOf(router)).toEqual(['b'])
  world.network.crash(addressOf('a'))
  await world.instance('a')
  await world.until(() => router.members().length === 2, 6000)
})

it('keeps no connection to, and stops dialling, the instances that have come and gone', async () => {
  const world = new World()
  const { caller, directory, router } = await world.service('a')
  for (let round = 0; round < 12; round++) {
    const name = `b${round}`
    const instance = await world.instance(name)
    directory.hosts = ['a', name, `absent${round}`]
    directory.changed()
    await world.until(() => namesOf(router).includes(name))
    await world.answers(router)
    if (round % 4 === 0) await world.settle(instance.shutdown())
    else if (round % 4 === 1) world.network.crash(addressOf(name))
    else if (round % 4 === 2) world.network.cut(addressOf(name), 'any')
    else world.time.schedule(10_000, () => void instance.close())
    await world.run(4000)
  }
  directory.hosts = ['a']
  await world.run(180_000)
  const { dials } = caller.counters()
  await world.run(60_000)
  expect(caller.peers().map(({ address }) => address.host)).toEqual(['a'])
  expect(caller.counters()).toMatchObject({ dials })
})

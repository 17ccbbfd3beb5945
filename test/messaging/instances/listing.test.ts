/** A router follows what its source says about the addresses: readiness, priorities, and that none is left. */
import { describe, expect, it } from 'vitest'
import { aggregateDiscovery } from '../../../src/discovery/aggregate.js'
import { type EndpointNotes, withNotes } from '../../../src/discovery/endpoint-notes.js'
import { contactPointsOf, type EndpointSlice } from '../../../src/discovery/kubernetes.js'
import { errorOf } from '../../support/errors.js'
import { addressOf, Directory, namesOf, World, work } from './world.js'

async function listed(notes: Record<string, EndpointNotes>, before = (_: World) => {}) {
  const world = new World()
  const instances = await Promise.all(Object.keys(notes).map((name) => world.instance(name)))
  const directory = new Directory()
  directory.fault = async () => Object.entries(notes).map(([name, note]) => withNotes(addressOf(name), note))
  before(world)
  const router = (await world.start()).router(aggregateDiscovery([directory]), { strategy: 'roundRobin' })
  return { world, instances, router }
}

describe('an endpoint that is not ready', () => {
  it('gets calls only while no other is ready', async () => {
    const notes = { a: { isUnready: false }, b: { isUnready: true } }
    const { world, router } = await listed(notes)
    expect(await world.answers(router)).toEqual(['a'])
    notes.a.isUnready = true
    await world.run(6000)
    expect(await world.answers(router)).toEqual(['a', 'b'])
    notes.b.isUnready = false
    await world.run(6000)
    expect(await world.answers(router)).toEqual(['b'])
  })
})

describe('a pod of a Kubernetes service', () => {
  const sliceOf = (host: string, conditions: object, ports = [{ name: '', port: 7355 }]): EndpointSlice => ({
    addressType: 'FQDN',
    endpoints: [{ addresses: [host], conditions }],
    ports,
  })
  const pointsOf = (slices: EndpointSlice[]) =>
    contactPointsOf('test', slices, { portName: undefined, family: 'IPv4' })
  const routerOver = async (world: World, slices: EndpointSlice[]) =>
    (await world.start()).router(aggregateDiscovery([{ name: 'test', lookup: async () => pointsOf(slices) }]))

  it('that terminates and serves comes after a ready one, and before one that is not ready', async () => {
    const world = new World()
    const [old] = await Promise.all(['old', 'new', 'ready'].map((name) => world.instance(name)))
    const slices = [
      sliceOf('old', { ready: false, serving: true, terminating: true }),
      sliceOf('new', { ready: false, serving: false }),
      sliceOf('ready', { ready: true }),
    ]
    const router = await routerOver(world, slices)
    expect(await world.answers(router)).toEqual(['ready'])
    slices.pop()
    await world.run(6000)
    expect(await world.answers(router)).toEqual(['old'])
    expect(pointsOf(slices), 'what bootstrap sees').toEqual([{ host: 'new' }])
    void old!.shutdown()
    expect(await world.answers(router)).toEqual(['new'])
  })

  it('needs portName only if it has several ports', async () => {
    const world = new World()
    const ports = [7355, 8080].map((port) => ({ name: `p${port}`, port }))
    const router = await routerOver(world, [sliceOf('a', {}, ports)])
    await expect(world.answers(router)).rejects.toThrow('portName')
  })
})

describe('a standby', () => {
  const RANKS = { a: { srvRank: 0 }, b: { srvRank: 0 }, c: { srvRank: 1 }, d: { srvRank: 2 } }

  it('gets calls only while no preferred instance is available', async () => {
    const { world, instances, router } = await listed(RANKS)
    expect(await world.answers(router)).toEqual(['a', 'b'])
    await world.settle(instances[0]!.shutdown())
    expect(await world.answers(router)).toEqual(['b'])
    await world.settle(instances[1]!.shutdown())
    expect(await world.answers(router)).toEqual(['c'])
    await world.instance('a')
    await world.run(2000)
    expect(await world.answers(router)).toEqual(['a'])
  })

  it('does not get the first calls by connecting first', async () => {
    const cut = ({ network }: World) => network.cut(addressOf('a'), 'any')
    const { world, router } = await listed({ a: RANKS.a, c: RANKS.c }, cut)
    const call = router.request(work, {})
    await world.run(500)
    expect(world.handled).toEqual([])
    expect(await world.settle(call, 1000)).toBe('c')
  })
})

describe('after its source has found nothing', () => {
  it('a router keeps its processes, and accepts a new one only once it is listed', async () => {
    const world = new World()
    const { instances, directory, router } = await world.service('a', 'b')
    directory.hosts = []
    await world.run(6000)
    expect(await world.answers(router)).toEqual(['a', 'b'])
    directory.fault = () => Promise.reject(new Error('down'))
    await world.settle(instances[0]!.shutdown())
    await world.instance('a')
    await world.run(6000)
    expect(await world.answers(router)).toEqual(['b'])
    await world.settle(instances[1]!.close())
    await world.instance('b')
    await world.run(6000)
    expect(await world.settle(errorOf(router.request(work, {})))).toMatchObject({ maybeHandled: false })
    Object.assign(directory, { fault: undefined, hosts: ['a'] })
    await world.until(() => namesOf(router).join() === 'a', 1100)
  })

  it('but not after a failed lookup, a router accepts a new process at an old address', async () => {
    const world = new World()
    const { instances, directory, router } = await world.service('a')
    directory.fault = () => Promise.reject(new Error('down'))
    await world.settle(instances[0]!.shutdown())
    await world.instance('a')
    await world.run(2000)
    expect(await world.answers(router)).toEqual(['a'])
  })
})

/** A member of a cluster calls a service without one. */
import { expect, it } from 'vitest'
import { ROUTER_INSTANCES } from '../../../src/operate/metrics/calls.js'
import { meteredNode } from '../../../src/operate/metrics/metered-node.js'
import { isOf } from '../../../src/operate/metrics/metric.js'
import { errorOf } from '../../support/errors.js'
import { addressOf, Directory, World, work } from './world.js'

it('takes each kind of target that is no role, with the secret of the member', async () => {
  const world = new World()
  const secret = 'a secret that is long enough'
  await world.instance('pricing.internal', { secret })
  const member = await world.member('gateway', { secret })
  const host = 'pricing.internal'
  for (const targets of [`${host}:7355`, addressOf(host), [addressOf(host)], new Directory(host)])
    expect(await world.answers(member.router(targets))).toEqual([host])
})

it.each(['shard:1', 'orders.eu:1'])('takes %s for the role that it is', async (role) => {
  const world = new World()
  const member = await world.member('gateway', { roles: [role] })
  member.handle(work, () => 'member')
  expect(await world.answers(member.router(role, { includeSelf: true }))).toEqual(['member'])
  expect((await errorOf(member.router('pricing:7355').request(work, {}))).message).toContain('{ host, port }')
})

it('passes the calls through the interceptors, meter and counters of the member', async () => {
  const world = new World()
  await world.instance('a')
  const member = await world.member('gateway')
  const router = member.router(addressOf('a'))
  const seen: string[] = []
  member.use((call, next) => seen.push(`${call.direction} ${call.topic}`) && next())
  member.operator.measureCalls()
  await world.settle(router.request(work, {}))
  await world.settle(errorOf(router.request('unknown', '')))
  expect(seen.slice(0, 2)).toEqual(['out work', 'out unknown'])
  expect(member.operator.calls().types).toMatchObject([
    { direction: 'out', type: 'work', calls: 1 },
    { direction: 'out', type: 'unknown', errors: { ERR_SKEIN_NO_HANDLER: 1 } },
  ])
  expect(member.counters()['requestsOut']).toBe(seen.length)
})

it('gives a service no access to the handlers of the member', async () => {
  const world = new World()
  const service = await world.instance('a')
  service.handle('back', (_, { from }) => service.request(from, work, {}).catch(({ code }) => code))
  const member = await world.member('gateway')
  member.handle(work, () => 'member')
  const response = await world.settle(member.router(addressOf('a')).request('back', ''))
  expect(Buffer.from(response).toString()).toBe('ERR_SKEIN_NO_HANDLER')
})

it('delivers queued messages in a shutdown, reports the others, and then refuses calls', async () => {
  const world = new World()
  const service = await world.instance('a')
  const member = await world.member('gateway')
  const lost: string[] = []
  member.on('deadLetter', ({ topic }) => lost.push(topic))
  const router = member.router(addressOf('a'))
  router.send(work, { id: 1 })
  member.router(addressOf('absent')).send('lost', '')
  await world.settle(member.shutdown())
  expect([world.handled.map(({ id }) => id), lost]).toEqual([[1], ['lost']])
  expect((await world.settle(errorOf(router.request(work, {})))).code).toBe('ERR_SKEIN_CLOSED')
  await world.until(() => service.peers().every(({ linked }) => !linked), 1000)
})

it('delivers a message that waits for the first connection when the member closes', async () => {
  const world = new World()
  await world.instance('a')
  const member = await world.member('gateway')
  member.router(addressOf('a')).send(work, { id: 1 })
  await world.settle(member.close())
  expect(world.handled.map(({ id }) => id)).toEqual([1])
})

it('has the instances in the metrics of the member', async () => {
  const world = new World()
  await world.instance('a')
  const member = await world.member('gateway')
  await world.answers(member.router(['a', 'absent'].map(addressOf)))
  const node = meteredNode(member, '_')
  const counted = ROUTER_INSTANCES.read(node.calls()).filter(({ value }) => value === 1)
  expect(isOf(ROUTER_INSTANCES, node)).toBe(true)
  expect(counted.map(({ labels }) => labels['state']).sort()).toEqual(['available', 'unreachable'])
})

it("applies the faults of the member's address in a simulated network", async () => {
  const world = new World()
  const service = await world.instance('a')
  const member = await world.member('gateway')
  const router = member.router(addressOf('a'))
  await world.answers(router)
  world.network.cut(addressOf('gateway'), addressOf('a'))
  const error = await world.settle(errorOf(router.request(work, {}, { timeoutMs: 500 })))
  expect(error.code).toBe('ERR_SKEIN_TIMEOUT')
  world.network.healAll()
  await world.answers(router)
  world.network.crash(addressOf('gateway'))
  await world.until(() => service.peers().every(({ linked }) => !linked), 1000)
})

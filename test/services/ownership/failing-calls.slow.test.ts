/** Every member names the message types that are failing, although nobody collects metrics. */
import { expect, it } from 'vitest'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { UNITS } from '../../../src/operate/metrics/catalogue.js'
import { meterOf } from '../../../src/operate/metrics/metered-node.js'
import { MeteredMember } from '../../../src/operate/metrics/reading.js'
import { nodesOf } from '../../integrations/frameworks/support.js'

const price = message<boolean, number>('price')
const findPrice = (fails: boolean) => (fails ? Promise.reject(new Error('no database')) : 7)

async function start() {
  const test = await nodesOf(3)
  const [caller, host, other] = test.nodes
  /** Makes ten calls per second, and waits until the reports have spread. */
  const repeat = async (count: number, call: (index: number) => Promise<unknown>) => {
    for (let index = 0; index < count; index++) {
      call(index).catch(() => {})
      await test.advance(100)
    }
    await test.advance(3000)
  }
  const reports = (node: Cluster = other) => node.explain().failingCalls?.map(({ why }) => why)
  return { test, caller, host, repeat, reports }
}

it('names a handler that keeps failing once, with its error, until it recovers', async () => {
  const { test, caller, host, repeat, reports } = await start()
  host.handle(price, findPrice)
  await repeat(30, (index) => caller.request(host.self, price, index % 5 !== 4))
  const report = new RegExp(`^most calls of "price" on ${host.self.nodeId} have failed for .*: no database$`)
  for (const node of test.nodes) expect(reports(node)).toEqual([expect.stringMatching(report)])
  await repeat(15, () => caller.request(host.self, price, false))
  expect(reports()).toBeUndefined()
  expect(test.nodes.map((node) => meterOf(node).isOn)).toEqual([false, false, false])
})

it('names the calls that find no member, and forgets them after a minute', async () => {
  const { test, caller, repeat, reports } = await start()
  const router = caller.router('pricing')
  await repeat(20, () => router.request(price, false))
  expect(reports()).toEqual([expect.stringMatching(/"price" from .*no member with the role "pricing"/)])
  await test.advance(61_000)
  expect([reports(), meterOf(caller).isOn]).toEqual([undefined, false])
})

it('names a rare type of an entity that fails beside a frequent one that works', async () => {
  const { test, caller, host, repeat, reports } = await start()
  const list = message('list')
  const handle = dispatch(
    on(price, findPrice),
    on(list, () => 0),
  )
  host.sharded('carts', { shards: 1, factory: () => ({ handle }) })
  const cart = (await test.advanceUntil(caller.shardedProxy('carts'))).entity('anna')
  await repeat(100, (index) => (index % 10 === 0 ? cart.request(price, true) : cart.request(list)))
  expect(reports()).toEqual([expect.stringMatching(/"price" to "carts" on .*: no database$/)])
})

it('names a type of which a tenth fails, without a gap, until it recovers', async () => {
  const { caller, host, repeat, reports } = await start()
  host.handle(price, findPrice)
  const ten = () => repeat(10, (index) => caller.request(host.self, price, index === 0))
  for (let round = 0; round < 10; round++) {
    await ten()
    if (round > 4) expect(reports()).toEqual([expect.stringMatching(/^over 5% of the calls of "price" on /)])
  }
  await repeat(100, () => caller.request(host.self, price, false))
  expect(reports()).toBeUndefined()
})

it.each([{}, { concurrency: 2 }])(
  'names a topic whose subscriber with %j throws, but not in a metric',
  async (options) => {
    const { caller, host, repeat, reports } = await start()
    const metered = new MeteredMember(host, '_')
    metered.measureCalls()
    host.topic('news').subscribe((bytes) => findPrice(bytes.length > 0), options)
    await repeat(0, async () => {})
    await repeat(20, async () => caller.topic('news').publish('bad'))
    expect(reports()).toEqual([
      expect.stringMatching(/^most calls of "news" to its subscribers on .*: no database$/),
    ])
    expect(UNITS.find(({ name }) => name === 'skein.work_failing')!.read(metered.read())).toMatchObject({
      subscribers: 1,
    })
    expect(metered.calls().types).toEqual([])
    await repeat(15, async () => caller.topic('news').publish(''))
    expect(reports()).toBeUndefined()
  },
)

it('names one failing entity among healthy ones, until it recovers', async () => {
  const { caller, host, repeat, reports } = await start()
  const carts = host.sharded('carts', { shards: 1, state: {}, handle: dispatch(on(price, findPrice)) })
  await repeat(150, (index) =>
    carts.entity(index % 25 === 0 ? 'anna' : 'ben').request(price, index % 25 === 0),
  )
  expect(reports()).toBeUndefined()
  expect(caller.explain().faults).toMatchObject([
    { reason: 'handler', ids: ['anna'], why: expect.stringMatching(/no database$/) },
  ])
  await repeat(10, () => carts.entity('anna').request(price, false))
  expect(caller.explain().faults).toBeUndefined()
})

it('ignores occasional failures, declared errors and cancellations', async () => {
  const { caller, host, repeat, reports } = await start()
  host.handle(price, findPrice)
  await repeat(150, (index) => caller.request(host.self, price, index % 25 === 0))
  expect(reports()).toBeUndefined()
  await repeat(20, () => caller.request(host.self, price, true, { signal: AbortSignal.abort() }))
  const find = message('find', { errors: { NOT_FOUND: true } })
  host.handle(find, () => Promise.reject(find.error('NOT_FOUND')))
  await repeat(20, () => caller.request(host.self, find))
  expect(reports()).toBeUndefined()
})

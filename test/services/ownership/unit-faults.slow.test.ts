/** Operators see which entities cannot load, and which handlers hang. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { UNITS } from '../../../src/operate/metrics/catalogue.js'
import { MeteredMember } from '../../../src/operate/metrics/reading.js'
import { testCluster } from '../../support/test-cluster.js'

const pay = message<string, void>('pay')

async function twoNodes() {
  const run = await testCluster({ nodes: 2 })
  onTestFinished(() => run.close())
  return { run, host: run.nodes[0], other: run.nodes[1] }
}

function metricsOf(node: Cluster) {
  const metered = new MeteredMember(node, '_')
  return () =>
    UNITS.filter(({ name }) => /unloadable|handler/.test(name)).map(({ read }) => read(metered.read()))
}

test('every member names two entities whose handlers hang, until they end', async () => {
  const { run, host, other } = await twoNodes()
  const metrics = metricsOf(host)
  const accounts = host.sharded('accounts', {
    shards: 2,
    state: {},
    handle: dispatch(on(pay, (to) => run.sleep(to === '' ? 100 : 20_100))),
  })
  for (const id of ['anna', 'ben']) await run.advanceUntil(accounts.entity(id).request(pay, ''))
  accounts.entity('anna').send(pay, 'ben')
  accounts.entity('ben').send(pay, 'anna')
  await run.advance(4000)
  expect(host.explain().faults).toBeUndefined()
  await run.advance(6000)
  const forMs = expect.closeTo(10_000, -3)
  for (const node of [host, other])
    expect(node.explain().faults).toMatchObject([
      {
        reason: 'hang',
        name: 'accounts',
        ids: ['anna', 'ben'],
        messageType: 'pay',
        nodeId: host.self.nodeId,
        forMs,
      },
    ])
  expect(metrics()).toEqual([{}, { 'accounts#pay': 2 }, { 'accounts#pay': expect.closeTo(10, 0) }])
  expect(metricsOf(other)()).toEqual([{}, {}, {}])
  await run.advance(15_000)
  expect(other.operator.faults()).toEqual([])
  expect(metrics()).toEqual([{}, { 'accounts#pay': 0 }, { 'accounts#pay': 0 }])
})

test('a hung singleton, start and alarm are named, and plain bytes are not shown', async () => {
  const { run, host, other } = await twoNodes()
  const hang = () => run.sleep(30_000)
  host.singleton('poller', { handle: hang }).send('\x06\x00secret')
  const orders = host.sharded('orders', {
    shards: 1,
    state: {},
    start: (_state, { id }) => (id === 'new' ? hang() : undefined),
    alarm: hang,
    handle: dispatch(on(pay, (_to, _state, context) => context.setAlarm({ afterMs: 1 }))),
  })
  for (const id of ['new', 'due']) orders.entity(id).send(pay, '')
  await run.advance(20_000)
  const named = other.operator.faults().map(({ messageType, name, ids }) => [messageType, name, ...ids])
  expect(named.sort()).toEqual([
    ['(alarm)', 'orders', 'due'],
    ['(bytes)', 'poller'],
    ['(start)', 'orders', 'new'],
  ])
  await run.advance(50_000)
})

test('a failed start is named until the entity starts, or expires unless its state is invalid', async () => {
  const { run, host, other } = await twoNodes()
  let isDown = true
  const orders = host.sharded('orders', {
    shards: 2,
    schema: z.object({ id: z.string().max(1) }),
    state: async (id: string) =>
      isDown && id !== 'long' ? Promise.reject(new Error('no database')) : { id },
    handle: dispatch(on(pay, () => {})),
  })
  const faultsAfter = async (ids: readonly string[], ms = 3000) => {
    for (const id of ids)
      await run.advanceUntil(
        orders
          .entity(id)
          .request(pay, '')
          .catch(() => {}),
      )
    await run.advance(ms)
    return other.operator.faults()
  }
  const why = expect.stringMatching(/"e" and 2 more of "orders" .* unable to load .*: no database/)
  expect(await faultsAfter([...'abcdef', 'long'])).toMatchObject([{ reason: 'load', count: 7, why }])
  expect(metricsOf(host)()).toEqual([{ orders: 7 }, {}, {}])
  isDown = false
  expect(await faultsAfter([...'abcde'])).toMatchObject([{ ids: ['f', 'long'] }])
  expect(await faultsAfter([], 300_000)).toMatchObject([{ ids: ['long'] }])
  await run.advanceUntil(orders.close())
  expect(await faultsAfter([])).toEqual([])
})

/** Operators see pending and parked messages and crash loops, and can delete a message. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import type { TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { type EntityRequest, executeEntityRequest } from '../../../src/operate/control-socket/entities.js'
import { UNITS } from '../../../src/operate/metrics/catalogue.js'
import { MeteredMember } from '../../../src/operate/metrics/reading.js'
import { silent } from '../../../src/transport/network-options.js'
import { testCluster } from '../../support/test-cluster.js'

const pay = message<{ to: string; cents: number; times?: number }, void>('pay')
const credit = message<number, void>('credit')
const order = message<void, void>('order')
const ask = message<void, void>('ask')

async function bank(options: TestClusterOptions & { nodes?: number } = {}) {
  const world = { isBroken: true, credited: 0 }
  const setup = (node: Cluster) => {
    const wallets = node.sharded('wallets', {
      shards: 4,
      state: { cents: 0 },
      handle: dispatch(
        on(pay, ({ to, cents, times = 1 }) => {
          for (let count = 0; count < times; count++) wallets.entity(to).send(credit, cents)
        }),
        on(credit, (cents, wallet) => {
          if (world.isBroken) throw new Error('frozen')
          wallet.cents += cents
          world.credited += cents
        }),
        on(order, (): void => node.unit('shipping').send(credit, 1)),
        on(ask, (): Promise<void> => wallets.entity('slow').request(credit, 1, { idempotencyKey: 'k' })),
      ),
      start: (_wallet, { id }) => (id === 'slow' ? run.sleep(4000) : undefined),
    })
  }
  const run = await testCluster({ nodes: 3, logger: silent, ...options, setup })
  onTestFinished(() => run.close())
  const proxy = await run.advanceUntil(run.running.at(-1)!.shardedProxy('wallets'))
  const wallet = (id: string) => proxy.entity(id)
  const command = (request: EntityRequest) =>
    run.advanceUntil(executeEntityRequest(run.running[0]!.operator, { name: 'wallets', ...request }))
  const transfer = (to: string, cents: number, times = 1) =>
    run.advanceUntil(wallet('anna').request(pay, { to, cents, times }))
  return { run, world, wallet, command, transfer }
}

function gaugesOf(nodes: readonly Cluster[]): number[] {
  const readings = nodes.map((node) => new MeteredMember(node, '_').read())
  return UNITS.filter(({ name }) => /messages_p/.test(name)).map(({ read }) =>
    readings.reduce((sum, reading) => sum + (read(reading) as { wallets: number }).wallets, 0),
  )
}

test('a parked message is reported, also by its next owner, until it is deleted or handled', async () => {
  const { run, world, command, transfer } = await bank()
  for (const cents of [5, 7]) await transfer('ben', cents)
  await run.advance(3000)
  const why = expect.stringMatching(/^entity "ben" .* 2 parked messages of type "credit" for .*frozen/)
  const fault = { reason: 'parked', name: 'wallets', ids: ['ben'], messageType: 'credit', messages: 2, why }
  for (const node of run.nodes) expect(node.explain().faults).toMatchObject([fault])
  expect(gaugesOf(run.nodes)).toEqual([0, 2])

  const { nodeId } = run.nodes[0]!.operator.faults()[0]!
  await run.advanceUntil(run.nodes.find(({ self }) => self.nodeId === nodeId)!.leave())
  await run.advance(3000)
  for (const node of run.running) expect(node.explain().faults).toMatchObject([fault])

  const { messages = [] } = await command({ action: 'messages' })
  const row = { entity: 'ben', to: { name: 'wallets', id: 'ben' }, isParked: true, type: 'credit' }
  expect(messages).toMatchObject(['5', '7'].map((payload) => ({ ...row, payload })))
  expect((await command({ action: 'messages', id: 'anna' })).messages).toEqual([])
  for (const count of [1, 0])
    expect(await command({ action: 'deleteMessage', message: messages[0]!.id })).toEqual({ count })
  for (const message of ['4-1', 'ben', undefined as never])
    await expect(command({ action: 'deleteMessage', message })).rejects.toThrow('skein entities messages')
  world.isBroken = false
  await run.advance(20_000)
  expect(world.credited).toBe(7)
  for (const node of run.running) expect(node.explain().faults).toBeUndefined()
  expect(gaugesOf(run.running)).toEqual([0, 0])
})

test('a message to a unit without an owner is reported with its cause, and listed in pages', async () => {
  const { run, wallet, command } = await bank({ nodes: 1 })
  await run.advanceUntil(Promise.all(Array.from({ length: 501 }, () => wallet('anna').request(order))))
  const node = run.nodes[0]!
  expect(gaugesOf([node])).toEqual([501, 0])
  const first = await command({ action: 'messages', id: 'anna' })
  expect(await command({ action: 'messages', after: first.next })).toMatchObject({
    count: 1,
    messages: [{ entity: 'anna', to: { name: 'shipping' }, isParked: false, payload: '1' }],
  })
  await run.advance(65_000)
  const why = expect.stringMatching(/501 pending messages .* unit "shipping" .* no node has started it/)
  expect(node.operator.faults()).toMatchObject([{ reason: 'pending', ids: ['anna'], why }])
  node.singleton('shipping', { state: {}, handle() {} })
  await run.advance(5000)
  expect(node.operator.faults()).toEqual([])
})

test('a request that its handler awaits cannot be deleted', async () => {
  const { run, world, wallet, command } = await bank({ nodes: 1 })
  world.isBroken = false
  const asked = wallet('anna').request(ask)
  await run.advance(3000)
  const { messages = [] } = await command({ action: 'messages' })
  await expect(command({ action: 'deleteMessage', message: messages[0]!.id })).rejects.toThrow(
    'still running',
  )
  await run.advanceUntil(asked)
})

test('a rollout and a failover report no message', async () => {
  const { run, world, wallet } = await bank()
  world.isBroken = false
  const reasons = new Set<string>()
  const work = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      for (const to of 'abcd') wallet(to).send(pay, { to: `${to}2`, cents: 1 })
      await run.advance(1000)
      for (const node of run.running) for (const { reason } of node.operator.faults()) reasons.add(reason)
    }
  }
  await work(3)
  const left = run.nodes[0]!.leave()
  await work(5)
  await run.advanceUntil(left)
  await run.restart(run.nodes[0]!)
  await work(5)
  run.crash(run.nodes[1]!)
  await work(40)
  expect(world.credited).toBeGreaterThan(150)
  expect([...reasons]).toEqual([])
})

test('parked messages cause one warning, and their retries do not flood a log', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => emitWarning.mockRestore())
  const warn = vi.fn()
  for (const logger of [undefined, { ...silent, warn }]) {
    const { run, transfer } = await bank({ nodes: 1, logger })
    await transfer('ben', 1, 20)
    await run.advance(100_000)
  }
  expect(emitWarning.mock.calls.map(([text]) => `${text}`)).toEqual([expect.stringContaining('frozen')])
  expect(warn.mock.calls.length).toBeLessThan(6)
})

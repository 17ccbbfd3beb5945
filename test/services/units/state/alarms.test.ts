/** The stored alarm of an entity. */
import { expect, it, vi } from 'vitest'
import type { Sharded } from '../../../../src/index.js'
import { testCluster } from '../../../support/test-cluster.js'
import { app, type Handler } from './app.js'

const after =
  (afterMs: number): Handler =>
  (_, context) =>
    context.setAlarm({ afterMs })

it.each(['one node', 'all nodes'])(
  'wakes passivated entities after a rollout and a crash of %s',
  async (who) => {
    const [expired, handles]: [string[], Sharded[]] = [[], []]
    await using test = await testCluster({
      nodes: 3,
      snapshots: 'replicated',
      setup: (node) =>
        handles.push(
          node.sharded('orders', {
            shards: 3,
            state: {},
            passivateAfterMs: 100,
            handle: (_state, _bytes, context) => context.setAlarm({ afterMs: 20_000 }),
            alarm(_, context) {
              expired.push(context.id)
              context.delete()
            },
          }),
        ),
    })
    const ids = Array.from({ length: 30 }, (_, i) => `${i + 10}`)
    await test.advanceUntil(Promise.all(ids.map((id) => handles[0]!.entity(id).request(''))))
    for (const node of [...test.running]) {
      await test.advanceUntil(node.shutdown())
      await test.restart(node)
    }
    const crashed = test.running.slice(0, who === 'one node' ? 1 : undefined)
    for (const node of crashed) test.crash(node)
    if (who === 'all nodes') await Promise.all(crashed.map((node) => test.restart(node)))
    expect(expired).toEqual([])
    await test.advanceUntil(() => expired.length >= ids.length)
    expect([expired.sort(), await test.advanceUntil(handles.at(-1)!.entities().count())]).toEqual([ids, 0])
  },
)

it('follows virtual time in a test cluster that has the real date', async () => {
  await using test = await testCluster({ nodes: 1, startDateMs: undefined })
  const alarm = vi.fn()
  const orders = test.nodes[0].sharded('orders', {
    shards: 1,
    state: {},
    alarm,
    handle: (_state, _bytes, context) => context.setAlarm({ afterMs: 30_000 }),
  })
  await test.advanceUntil(orders.entity('one').request(''))
  await test.advance(31_000)
  expect(alarm).toHaveBeenCalledOnce()
})

it('can be replaced, removed, or deleted with its entity', async () => {
  const fired: string[] = []
  const { call, test } = await app({ state: {}, alarm: (_, { id }) => fired.push(id) })
  for (const id of ['kept', 'later', 'removed', 'deleted']) await call(after(1000), id)
  await call((_, context) => context.setAlarm(new Date(+context.getAlarm()! + 2 ** 32)), 'later')
  await call((_, context) => context.setAlarm(null), 'removed')
  await call((_, context) => context.delete(), 'deleted')
  await expect(call(after(Number.NaN))).rejects.toThrow('a valid Date')
  await test.advance(3000)
  expect(fired).toEqual(['kept'])
})

it('is retried with a backoff until its handler succeeds, which may set the next', async () => {
  const alarm = vi.fn<Handler>().mockRejectedValueOnce(new Error('not now')).mockImplementationOnce(after(0))
  const { call, test, events } = await app({ state: {}, alarm })
  await call(after(0))
  await test.advance(300)
  expect([alarm.mock.calls.length, events]).toEqual([1, ['not now']])
  await test.advance(3000)
  expect(alarm).toHaveBeenCalledTimes(3)
})

it('outlasts a crash within its handler, and a release without one', async () => {
  const alarm = vi
    .fn<Handler>()
    .mockImplementationOnce((_, { save }) => save().then(() => new Promise(() => {})))
  const { call, test, deploy } = await app({ state: { n: 0 }, alarm })
  await call(after(0))
  await test.advance(300)
  await deploy({ state: { n: 0 } })
  await call((state) => ++state.n)
  await expect(call(after(0))).rejects.toThrow('alarm')
  await deploy()
  await test.advance(5000)
  expect(alarm).toHaveBeenCalledTimes(2)
})

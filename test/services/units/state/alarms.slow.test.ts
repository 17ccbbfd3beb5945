/** The stored alarm of an entity. */
import { describe, expect, it, vi } from 'vitest'
import type { Cluster, Sharded } from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'
import { app, type Handler } from './app.js'

const dueIn =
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
    // An entity stops once its deletion is saved.
    await test.advance(1000)
    expect([expired.sort(), await test.advanceUntil(handles.at(-1)!.entities().count())]).toEqual([ids, 0])
  },
)

it.each([undefined, Date.UTC(2030, 0)])(
  'follows context.now(), with the start date %s',
  async (startDateMs) => {
    await using test = await testCluster({ nodes: 1, startDateMs })
    const times: number[] = []
    const lots = test.nodes[0].sharded('lots', {
      shards: 1,
      state: {},
      handle(_state, _bytes, context) {
        context.setAlarm({ afterMs: 5000 })
        times.push(context.now() + 5000, Number(context.getAlarm()))
      },
      alarm: (_, context) => times.push(context.now()),
    })
    lots.entity('a').send('')
    await test.advanceUntil(() => times.length === 3)
    expect(times[1]).toBe(times[0])
    expect(Math.floor((times[2]! - times[0]!) / 1000)).toBe(0)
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
  for (const id of ['kept', 'later', 'removed', 'deleted']) await call(dueIn(1000), id)
  await call((_, context) => context.setAlarm(new Date(+context.getAlarm()! + 2 ** 32)), 'later')
  await call((_, context) => context.setAlarm(null), 'removed')
  await call((_, context) => context.delete(), 'deleted')
  await expect(call(dueIn(Number.NaN))).rejects.toThrow('a valid Date')
  await test.advance(3000)
  expect(fired).toEqual(['kept'])
})

it('is retried with a backoff until its handler succeeds, which may set the next', async () => {
  const alarm = vi.fn<Handler>().mockRejectedValueOnce(new Error('not now')).mockImplementationOnce(dueIn(0))
  const { call, test, events } = await app({ state: {}, alarm })
  await call(dueIn(0))
  await test.advance(300)
  expect([alarm.mock.calls.length, events]).toEqual([1, ['not now']])
  await test.advance(3000)
  expect(alarm).toHaveBeenCalledTimes(3)
})

it('can be set by background work just as its handler ends', async () => {
  const fired: string[] = []
  const setLater: Handler = async (_, context) => {
    for (let ticks = Number(context.id); ticks > 0; ticks -= 1) await undefined
    context.setAlarm({ afterMs: 1000 })
  }
  const { call, test } = await app({
    state: {},
    alarm(state, context) {
      fired.push(context.id)
      void setLater(state, context)
    },
  })
  for (const id of '1234') await call(dueIn(0), id)
  await test.advance(1500)
  expect(fired.sort().join('')).toBe('11223344')
})

it('outlasts a crash within its handler, and a release without one', async () => {
  const alarm = vi
    .fn<Handler>()
    .mockImplementationOnce((_, { save }) => save().then(() => new Promise(() => {})))
  const { call, test, deploy } = await app({ state: { n: 0 }, alarm })
  await call(dueIn(0))
  await test.advance(300)
  await deploy({ state: { n: 0 } })
  await call((state) => ++state.n)
  await expect(call(dueIn(0))).rejects.toThrow('alarm')
  await deploy()
  await test.advance(5000)
  expect(alarm).toHaveBeenCalledTimes(2)
})

it.each([true, false])('fires only once it is saved (autoSave %s)', async (autoSave) => {
  const alarm = vi.fn()
  const { call, read, test } = await app({ state: {}, autoSave, alarm })
  await read()
  test.failDisk(test.nodes[0], 'full')
  await call(dueIn(0)).catch(() => {})
  await test.advance(2000)
  expect(alarm).not.toHaveBeenCalled()
  test.repairDisk(test.nodes[0])
  await test.advance(60_000)
  // With `autoSave`, the failed save has undone the message.
  expect(alarm).toHaveBeenCalledTimes(autoSave ? 0 : 1)
})

it('does not see the unsaved change of a message that was ahead of it', async () => {
  const alarm = vi.fn()
  const { call, test } = await app({ state: { n: 0 }, alarm })
  await call(dueIn(100))
  test.failDisk(test.nodes[0], 'full')
  await expect(call((state) => test.sleep(200).then(() => ++state.n))).rejects.toThrow()
  await test.advance(2000)
  expect(alarm).not.toHaveBeenCalled()
})

it.each([
  ['sets the next', dueIn(1000), 3],
  ['removes it', ((_, context) => context.setAlarm(null)) as Handler, 0],
])('wakes an entity whose start hook %s', async (_, start, count) => {
  const alarm = vi.fn()
  const { call, test } = await app({ state: {}, passivateAfterMs: 100, start, alarm })
  await call(dueIn(1000))
  await test.advance(3500)
  expect(alarm).toHaveBeenCalledTimes(count)
})

it('survives a start hook that saves another alarm after a crash', async () => {
  const alarm = vi.fn<Handler>(() => new Promise(() => {}))
  const start: Handler = (_, context) => {
    context.setAlarm({ afterMs: 3_600_000 })
    return context.save()
  }
  const { call, test, deploy } = await app({ state: {}, start, alarm })
  await call(dueIn(0))
  for (const count of [1, 2, 3]) {
    await test.advanceUntil(() => alarm.mock.calls.length === count)
    await deploy()
  }
})

describe.each([true, false])('with undoOnError %s', (undoOnError) => {
  describe.each<[string, Handler, unknown]>([
    ['setAlarm', dueIn(3_600_000), [1, true]],
    ['setAlarm(null)', (_, context) => context.setAlarm(null), [1, false]],
    ['delete', (_, context) => context.delete(), [0, false]],
  ])('after %s', (_, change, saved) => {
    const look: Handler = ({ n }, context) => [n, context.getAlarm() !== null]

    it('is retried if it throws without a later save', async () => {
      const seen: number[] = []
      const alarm: Handler = async (state, context) => {
        if (seen.push(state.n) > 1) return
        await context.save()
        change(state, context)
        state.n += 1
        throw new Error('not now')
      }
      const { call, test } = await app({ state: { n: 0 }, undoOnError, alarm })
      await call(dueIn(0))
      await test.advance(3000)
      expect(seen).toEqual([0, undoOnError ? 0 : 1])
    })

    it.each(['throw', 'throw during the save', 'crash'])('a save outlasts a %s', async (end) => {
      const alarm = vi.fn<Handler>(async (state, context) => {
        state.n += 1
        change(state, context)
        const saving = context.save()
        if (end !== 'throw during the save') await saving
        context.setAlarm({ afterMs: 0 })
        await (end === 'crash' ? new Promise(() => {}) : Promise.reject(new Error('declined')))
      })
      const { call, test, deploy } = await app({ state: { n: 0 }, undoOnError, alarm })
      await call(dueIn(0))
      await test.advance(1500)
      if (end === 'crash') await deploy()
      expect([await call(look), alarm.mock.calls.length]).toEqual([saved, 1])
    })

    it('is retried if its save fails', async () => {
      const alarm = vi.fn<Handler>().mockImplementationOnce((state, context) => {
        change(state, context)
        test.failDisk(test.nodes[0], 'full')
        return context.save().finally(() => test.repairDisk(test.nodes[0]))
      })
      const { call, test } = await app({ state: { n: 0 }, undoOnError, alarm })
      await call((state, context) => dueIn(++state.n)(state, context))
      await test.advanceUntil(() => alarm.mock.calls.length === 2)
      expect(await call(look)).toEqual([1, false])
    })
  })
})

/** One node whose entities all have their alarm at the same instant. */
async function burst(names: Record<string, [count: number, alarm: () => unknown]>) {
  const test = await testCluster({ nodes: 1 })
  const dueMs = test.nowMs + 5000
  for (const [name, [count, alarm]] of Object.entries(names)) {
    const { entity } = test.nodes[0].sharded(name, {
      shards: 4,
      state: {},
      alarm,
      handle: (_state, _bytes, context) => context.setAlarm({ afterMs: dueMs - test.nowMs }),
    })
    await test.advanceUntil(
      Promise.all(Array.from({ length: count }, (_, id) => entity(`${id}`).request(''))),
    )
  }
  await test.advance(dueMs - test.nowMs - 10)
  return test
}

it('starts a bounded number at once, and hung ones block neither their own name nor another', async () => {
  const [hung, healthy] = [vi.fn(() => new Promise(() => {})), vi.fn()]
  await using test = await burst({ hung: [500, hung], healthy: [20, healthy] })
  await test.advance(50)
  expect(hung).toHaveBeenCalledTimes(64)
  await test.advance(100)
  expect(healthy).toHaveBeenCalledTimes(20)
  await test.advance(200)
  expect(hung).toHaveBeenCalledTimes(500)
})

it('spreads the retries of alarms that have failed together', async () => {
  const times = new Set<number>()
  const alarm = (): never => {
    times.add(test.nowMs)
    throw new Error('not now')
  }
  await using test = await burst({ failing: [50, alarm] })
  await test.advance(1100)
  expect(times.size).toBeGreaterThan(30)
})

/** Three nodes, and 30 entities whose alarms are due in a second. */
async function threeNodes(alarm: (node: Cluster, entities: Sharded, id: string) => unknown) {
  const [handles, failures]: [Sharded[], unknown[]] = [[], []]
  const test = await testCluster({
    nodes: 3,
    setup(node) {
      node.on('unitFailed', ({ error }) => failures.push(error))
      const entities: Sharded = node.sharded('accounts', {
        shards: 6,
        state: {},
        handle: (_state, bytes, context) => (bytes.length > 0 ? context.setAlarm({ afterMs: 1000 }) : ''),
        alarm: (_, { id }) => alarm(node, entities, id),
      })
      handles.push(entities)
    },
  })
  await test.advanceUntil(() => handles.every(({ shardsHere }) => shardsHere === 2))
  const ids = Array.from({ length: 30 }, (_, id) => `${id}`)
  await test.advanceUntil(Promise.all(ids.map((id) => handles[0]!.entity(id).request('arm'))))
  return Object.assign(test, { failures })
}

it('finishes its nested calls before its shard moves', async () => {
  let paid = 0
  await using test = await threeNodes(async (_, entities, id): Promise<void> => {
    await test.sleep(100)
    await entities.entity(`payee ${id}`).request('')
    paid += 1
  })
  await test.advance(1020)
  await test.advanceUntil(test.nodes[2].shutdown(), { timeoutMs: 3000 })
  await test.advance(3000)
  expect([paid, test.failures]).toEqual([30, []])
})

it('does not fire on an owner whose lease has ended during a pause', async () => {
  const owners: string[] = []
  await using test = await threeNodes((node) => owners.push(node.self.nodeId))
  await test.advance(990)
  test.pause(test.nodes[2])
  test.cut(test.nodes[2])
  await test.advanceUntil(() => owners.length === 30)
  test.resume(test.nodes[2])
  await test.advance(5000)
  expect(owners).not.toContain('node-2')
})

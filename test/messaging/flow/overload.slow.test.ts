/** Each kind of queue refuses what it cannot finish in time, and nothing else. */
import { describe, expect, it } from 'vitest'
import { LoadShedder } from '../../../src/messaging/flow/load-shedder.js'
import { dispatch, message, on } from '../../../src/node/index.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint } from '../endpoint-world.js'
import { range, trio } from './support.js'

const outcomeOf = (request: Promise<unknown>) =>
  request.then(
    () => 'ok',
    ({ code, maybeHandled }) => (code === 'ERR_SKEIN_BUSY' && !maybeHandled ? 'refused' : code),
  )

describe.each(['handler', 'entity'])('one %s that serves 50 requests a second', (kind) => {
  async function service() {
    const { test, a, b } = await trio()
    const work = { calls: 0, extraMs: 0 }
    const take = (ms: number) => {
      const { extraMs } = work
      Object.assign(work, { calls: work.calls + 1, extraMs: 0 })
      return test.sleep(ms + extraMs)
    }
    b.handle('work', () => take(40), { concurrency: 2 })
    const entity = a
      .sharded('things', { shards: 1, factory: () => ({ handle: () => take(20) }) })
      .entity('hot')
    const ask = (timeoutMs = 1000) =>
      outcomeOf(
        kind === 'entity'
          ? entity.request('x', { timeoutMs })
          : a.request(b.self, 'work', 'x', { timeoutMs }),
      )
    await test.advanceUntil(ask(60_000))
    work.calls = 0
    const all = (requests: Promise<string>[]) => test.advanceUntil(Promise.all(requests))
    return { test, work, ask, all }
  }

  it('wastes no work under overload, and recovers', async () => {
    const { test, work, ask, all } = await service()
    const offer = async (ticks: number, perTick: number) => {
      const requests: Promise<string>[] = []
      for (const _ of range(ticks)) {
        requests.push(...range(perTick).map(() => ask()))
        await test.advance(40)
      }
      return requests
    }
    const [spike, calm] = [await offer(75, 8), await offer(25, 1)]
    const outcomes = await all([...spike, ...calm])
    expect(new Set(outcomes)).toEqual(new Set(['ok', 'refused']))
    expect(outcomes.filter((outcome) => outcome === 'ok')).toHaveLength(work.calls)
    expect(work.calls).toBeGreaterThan(175)
    expect(outcomes.slice(-20)).not.toContain('refused')
  })

  it('serves a burst that fits, despite a cold start or an impatient caller', async () => {
    const { test, work, ask, all } = await service()
    expect(new Set(await all(range(48).map(() => ask())))).toEqual(new Set(['ok']))
    work.extraMs = 400
    const first = range(26).map(() => ask())
    await test.advance(500)
    const [impatient, ...others] = await all([ask(50), ...first, ...range(20).map(() => ask())])
    expect([impatient, new Set(others)]).toEqual(['refused', new Set(['ok'])])
  })

  it('refuses the excess of a burst long before its deadline', async () => {
    const { test, ask } = await service()
    const outcomes: string[] = []
    for (const _ of range(200)) void ask().then((outcome) => outcomes.push(outcome))
    await test.advance(400)
    expect(outcomes.filter((outcome) => outcome === 'refused').length).toBeGreaterThanOrEqual(150)
  })
})

it('a slow topic does not cause refusals of a quick one behind it', async () => {
  const world = new LaneWorld()
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  b.endpoint.topics.handle('quick', () => {})
  b.endpoint.topics.handle('slow', () => {
    b.node.busyMs += 20
  })
  const requests = range(300).map((index) =>
    a.to(b).request(index < 40 ? 'slow' : 'quick', 'x', { timeoutMs: 1000 }),
  )
  expect(new Set(await world.settle(Promise.all(requests.map(outcomeOf))))).toEqual(new Set(['ok']))
})

it('queues that take turns lose only what exceeds their share', () => {
  const kept = [100, 100, 5]
  const queues = kept.map((count, queue) =>
    range(count)
      .map(() => ({ arrivedAtMs: 0, deadlineMs: 1000, costMs: 20, refuse: () => void kept[queue]!-- }))
      .values(),
  )
  new LoadShedder().shed(250, queues)
  expect(kept).toEqual([26, 25, 5])
})

it('a cold start of all concurrent calls does not cause refusals', async () => {
  const { test, a, b } = await trio()
  let calls = 0
  b.handle('work', () => test.sleep(calls++ < 10 ? 400 : 5), { concurrency: 10 })
  const requests = range(200).map(() => outcomeOf(a.request(b.self, 'work', 'x', { timeoutMs: 1000 })))
  expect(new Set(await test.advanceUntil(Promise.all(requests)))).toEqual(new Set(['ok']))
})

it('a slow message type of an entity does not cause refusals of a quick one behind it', async () => {
  const { test, a } = await trio()
  const [slow, quick] = [message<number, void>('slow'), message<number, void>('quick')]
  const factory = () => ({
    handle: dispatch(
      on(slow, () => test.sleep(30)),
      on(quick, () => {}),
    ),
  })
  const entity = a.sharded('things', { shards: 1, factory }).entity('hot')
  await test.advanceUntil(entity.request(quick, 0))
  const requests = range(200).map((id) =>
    outcomeOf(entity.request(id < 10 ? slow : quick, id, { timeoutMs: 1000 })),
  )
  expect(new Set(await test.advanceUntil(Promise.all(requests)))).toEqual(new Set(['ok']))
})

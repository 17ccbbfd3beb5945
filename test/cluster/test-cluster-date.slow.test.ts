/** `advanceDate` sets the wall clock of a test cluster forward. */
import { expect, it } from 'vitest'
import type { Sharded } from '../../src/node/index.js'
import type { TestClusterOptions } from '../../src/node/subpaths/testing.js'
import { START_DATE_MS, testCluster } from '../support/test-cluster.js'

const DAY_MS = 86_400_000
const MONTH_MS = 30 * DAY_MS

/** Three nodes whose entities get an invoice every month. */
async function billing(options: TestClusterOptions = {}) {
  const invoices: { id: string; atMs: number }[] = []
  const handles: Sharded[] = []
  const test = await testCluster({
    nodes: 3,
    ...options,
    setup: (node) =>
      handles.push(
        node.sharded('plans', {
          shards: 3,
          state: {},
          passivateAfterMs: 100,
          handle: (_state, _bytes, context) => context.setAlarm({ afterMs: MONTH_MS }),
          alarm(_, context) {
            invoices.push({ id: context.id, atMs: context.now() })
            context.setAlarm({ afterMs: MONTH_MS })
          },
        }),
      ),
  })
  const ids = ['a', 'b', 'c', 'd', 'e', 'f']
  await test.advanceUntil(Promise.all(ids.map((id) => handles[0]!.entity(id).request(''))))
  const takeBilled = () => invoices.splice(0).map(({ id }) => id)
  return { test, ids, invoices, takeBilled }
}

it.each([undefined, START_DATE_MS])('fires a monthly alarm for a year, from %s', async (startDateMs) => {
  const { test, ids, takeBilled } = await billing({ startDateMs })
  await using _ = test
  const faults: unknown[] = []
  for (const node of test.nodes) node.on('unreachable', (event) => faults.push(event))
  const startMs = test.nowMs
  for (let month = 0; month < 12; month += 1) {
    await test.advanceDate(MONTH_MS - DAY_MS)
    expect(takeBilled()).toEqual([])
    await test.advanceDate(DAY_MS)
    expect(takeBilled().sort()).toEqual(ids)
  }
  expect([test.nowMs - startMs, faults]).toEqual([24_000, []])
})

it('fires an alarm on time if a step ends just before it', async () => {
  const { test, ids, invoices } = await billing()
  await using _ = test
  const dueAtMs = START_DATE_MS + test.nowMs + MONTH_MS
  await test.advanceDate(MONTH_MS - 5000)
  expect(invoices).toEqual([])
  await test.advance(4500)
  expect(invoices.map(({ atMs }) => Math.abs(atMs - dueAtMs) < 500)).toEqual(ids.map(() => true))
})

it('fires the alarms of a paused node when it resumes', async () => {
  const { test, ids, takeBilled } = await billing()
  await using _ = test
  test.pause(test.nodes[2])
  await test.advanceDate(MONTH_MS)
  const early = takeBilled()
  expect(early.length).toBeLessThan(ids.length)
  test.resume(test.nodes[2])
  await test.advance(2000)
  expect([...early, ...takeBilled()].sort()).toEqual(ids)
})

it.each([undefined, START_DATE_MS])('keeps the date across restarts, from %s', async (startDateMs) => {
  const { test, ids, takeBilled } = await billing({ startDateMs, snapshots: 'replicated' })
  await using _ = test
  const fences: number[] = []
  for (const index of [0, 1, 2] as const) {
    await test.advanceDate(MONTH_MS)
    await test.advanceUntil(test.nodes[index].shutdown())
    const node = await test.restart(test.nodes[index])
    await test.advanceUntil(node.withLock('books', ({ fence }) => fences.push(fence)))
    await test.advance(3000)
    expect(takeBilled().sort()).toEqual(ids)
  }
  expect(fences).toEqual([...new Set(fences)].sort((a, b) => a - b))
})

it('refuses a step that is no duration, or that passes the year 2100', async () => {
  const test = await testCluster({ nodes: 1 })
  for (const ms of [-1, Number.NaN, new Date(), 80 * 365 * DAY_MS])
    await expect(test.advanceDate(ms as number)).rejects.toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION' })
  await test.close()
  await expect(test.advanceDate(1)).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
})

/** Scenarios report when too few nodes are eligible. */
import { expect, it } from 'vitest'
import { sharedClockMs } from '../../../src/lab/live/shared-clock.js'
import { churn, leave, rollingRestart } from '../../../src/lab/load/changes.js'
import { ClusterTime } from '../../../src/lab/load/dilation/cluster-time.js'
import type { LoadTest } from '../../../src/lab/load/load-test.js'
import { Ledger } from '../../../src/lab/load/work/ledger.js'

/** A stub process with three seeds, in which each restart appears to take an hour. */
function testOf(nodes: number): LoadTest {
  const uids = Array.from({ length: nodes }, (_, i) => `uid-${i}`)
  const nothing = async () => {}
  let restarts = 0
  const ask = async () => ({
    started: { uids: ['new'], startedMs: sharedClockMs() + 3_600_000 * ++restarts },
  })
  const cluster = {
    hosts: [
      { uids, seeds: 3, nodes: uids.map((_, i) => ({ isSeed: i < 3, roles: i < 4 ? ['worker'] : [] })) },
    ],
    agree: async () => true,
    uids,
    ask,
    time: new ClusterTime(),
    expect: nothing,
    excuse: nothing,
    ledger: new Ledger([]),
    deadline: { start() {} },
  }
  return {
    cluster,
    note() {},
    sleep: nothing,
    measure: (happen: () => unknown) => happen(),
  } as unknown as LoadTest
}

it('a rolling restart averages over the nodes actually restarted', async () => {
  const { remark } = await rollingRestart(testOf(5), { kind: 'rolling-restart', count: 5 })
  expect(remark).toMatch(/^36\d\d\.\d s per node; only 2 of 5 were restarted: /)
})

it('leave and churn report how many nodes they affected', async () => {
  expect((await leave(testOf(5), { kind: 'leave', count: 2 })).remark).toBe('')
  expect((await leave(testOf(5), { kind: 'leave', count: 4 })).remark).toContain('only 2 of 4 left')
  const { remark } = await churn(testOf(5), { kind: 'churn', sharePerMinute: 1, forMs: 120_000 })
  expect(remark).toContain('only 2 of 10 were replaced')
})

it('a scenario with a role also stops seeds, but keeps one running', async () => {
  const test = testOf(6)
  const uids = () => test.cluster.hosts[0]!.uids
  await leave(test, { kind: 'leave', count: 2, role: 'worker' })
  expect(uids()).toEqual(['uid-0', 'uid-2', 'uid-4', 'uid-5'])
  await rollingRestart(test, { kind: 'rolling-restart', count: 2, role: 'worker' })
  expect(uids()).toEqual(['new', 'new', 'uid-4', 'uid-5'])
  const alone = testOf(6)
  expect((await leave(alone, { kind: 'leave', count: 4, role: 'worker' })).remark).toContain(
    'only 3 of 4 left',
  )
  await expect(rollingRestart(alone, { kind: 'rolling-restart', count: 1, role: 'worker' })).rejects.toThrow(
    'one seed always runs',
  )
})

it('a scenario without eligible nodes fails', async () => {
  await expect(rollingRestart(testOf(3), { kind: 'rolling-restart', count: 3 })).rejects.toThrow(
    'no node is eligible for rolling-restart',
  )
})

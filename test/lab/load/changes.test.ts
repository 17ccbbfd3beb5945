/** Scenarios that are asked for more nodes than they may take say so. */
import { expect, it } from 'vitest'
import { sharedClockMs } from '../../../src/lab/live/shared-clock.js'
import { churn, leave, rollingRestart } from '../../../src/lab/load/changes.js'
import type { LoadTest } from '../../../src/lab/load/load-test.js'

/** One process with three seeds, which does at once what it is told. A restart takes an hour. */
function testOf(nodes: number): LoadTest {
  const uids = Array.from({ length: nodes }, (_, i) => `uid-${i}`)
  const nothing = async () => {}
  let restarts = 0
  const ask = async () => ({
    started: { uids: ['new'], startedMs: sharedClockMs() + 3_600_000 * ++restarts },
  })
  const cluster = { hosts: [{ uids, seeds: 3 }], uids, ask, expect: nothing, excuse: nothing }
  return { cluster, sleep: nothing, measure: (happen: () => unknown) => happen() } as unknown as LoadTest
}

it('a rolling restart shares its time among those that were restarted', async () => {
  const { remark } = await rollingRestart(testOf(5), { kind: 'rolling-restart', count: 5 })
  expect(remark).toMatch(/^36\d\d\.\d s for each; only 2 of 5 were restarted: /)
})

it('leave and churn tell how many they took', async () => {
  expect((await leave(testOf(5), { kind: 'leave', count: 2 })).remark).toBe('')
  expect((await leave(testOf(5), { kind: 'leave', count: 4 })).remark).toContain('only 2 of 4 have left')
  const { remark } = await churn(testOf(5), { kind: 'churn', sharePerMinute: 1, forMs: 120_000 })
  expect(remark).toContain('only 2 of 10 were replaced')
})

it('one that is done to nobody does not pass', async () => {
  await expect(rollingRestart(testOf(3), { kind: 'rolling-restart', count: 3 })).rejects.toThrow(
    'nobody is left for rolling-restart',
  )
})

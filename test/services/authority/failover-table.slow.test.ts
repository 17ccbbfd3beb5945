/**
 * The failover times of docs/guarantees.md, after random short outages and pauses. By default they last three
 * minutes. `SKEIN_FAILOVER_SEEDS=100` runs that many seeds, from `SKEIN_TEST_SEED` on, with an hour each.
 */
import { describe, expect, it } from 'vitest'
import { createRandom, pick, randomInteger } from '../../../src/base/time/random.js'
import { type Cluster, keepMajority } from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'
import { TEST_SEED } from '../../support/seed.js'
import { DISKS, deploy } from './deployment.js'

const SWEEP = process.env['SKEIN_FAILOVER_SEEDS']
const SEEDS = Array.from({ length: Number(SWEEP ?? 1) }, (_, index) => TEST_SEED + index)
const FAULTS_MS = SWEEP === undefined ? 180_000 : 3_600_000
/** After this time the detectors have forgotten the last fault. Until then they may take this much longer. */
const CALM_MS = 200_000
const EXTRA_TIMEOUTS_MAX = 4

const COLUMNS = [
  { name: 'the defaults', options: { downing: keepMajority() }, killedMs: 5000, silentMs: 5000 },
  {
    name: 'a long stableAfterMs',
    options: { downing: keepMajority({ stableAfterMs: 21_000 }) },
    killedMs: 22_000,
    silentMs: 25_000,
  },
  {
    name: 'fast failover',
    options: { downing: keepMajority(), failoverAfterMs: 2500, detection: { detectWithinMs: 1000 } },
    killedMs: 3000,
    silentMs: 4000,
    stretched: { killedMs: 5000, silentMs: 7000 },
  },
]

async function disturb(test: TestCluster<5>, seed: number): Promise<void> {
  const random = createRandom(seed)
  for (const endMs = test.nowMs + FAULTS_MS; test.nowMs < endMs; ) {
    const node = pick(random, test.running)
    const isPause = random() < 0.5
    if (isPause) test.pause(node)
    else test.cut(node)
    await test.advance(randomInteger(random, 200, 8000))
    if (isPause) test.resume(node)
    else test.heal()
    await test.advance(randomInteger(random, 10_000, 60_000))
  }
}

describe.each(COLUMNS)('with $name', (column) => {
  it.each(SEEDS)('work moves in the documented times after the outages of seed %i', async (seed) => {
    await using deployment = await deploy(5, { ...DISKS, ...column.options, seed })
    const { test, owners } = deployment
    await disturb(test, seed)
    const check = async (fault: (owner: Cluster) => unknown, row?: 'killedMs' | 'silentMs', extraMs = 0) => {
      const isStretched = test.running.some((node) => node.detection().nearest !== undefined)
      const bounds = (isStretched && column.stretched) || column
      const owner = test.running.find(({ self }) => owners().includes(self.nodeId))!
      const sinceMs = test.nowMs
      const done = Promise.resolve(fault(owner))
      await test.advanceUntil(() =>
        owners().some((id) => id !== owner.self.nodeId || !test.running.includes(owner)),
      )
      expect
        .soft(test.nowMs - sinceMs, String(fault))
        .toBeLessThanOrEqual(row === undefined ? 1000 : bounds[row] + extraMs)
      await test.advanceUntil(done)
      test.heal()
      await test.advance(30_000)
    }
    await check(
      (owner) => test.cut(owner),
      'silentMs',
      EXTRA_TIMEOUTS_MAX * test.running[0]!.detection().set.silenceMs,
    )
    await test.advance(CALM_MS)
    await check((owner) => test.cut(owner), 'silentMs')
    await check((owner) => test.restart(owner))
    await check((owner) => test.crash(owner), 'killedMs')
    await check((owner) => owner.leave())
  })
})

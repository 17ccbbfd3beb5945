/** Q9 in whole nodes. `SKEIN_ROLLOUT_SEEDS=300` runs that many seeds. */
import { expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { testCluster } from '../../../src/node/subpaths/testing.js'
import { rollOutWithCrashes } from './rollout-with-crashes.js'

const AWAY_MAX_MS = 15_000
/** The first seeds in which the quorum needs a late restart. */
const LATE_SEEDS = [16, 19, 22, 30, 33, 55]
const length = Number(process.env['SKEIN_ROLLOUT_SEEDS'] ?? 0)
const seeds = length > 0 ? Array.from({ length }, (_, i) => i + 1) : LATE_SEEDS

test.each(seeds)('a rolling restart with crashes loses no healthy member, with seed %i', async (seed) => {
  expect(await rollOutWithCrashes(testCluster, createRandom(seed), AWAY_MAX_MS)).toEqual([])
})

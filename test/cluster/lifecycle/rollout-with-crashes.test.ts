/** Q9 in whole nodes. `SKEIN_ROLLOUT_SEEDS=300` runs that many seeds. */
import { expect, test } from 'vitest'
import { testCluster } from '../../../src/subpaths/testing.js'
import { createRandom } from '../../../src/time/random.js'
import { rollOutWithCrashes } from './rollout-with-crashes.js'

const AWAY_MAX_MS = 15_000
const seeds = Array.from({ length: Number(process.env['SKEIN_ROLLOUT_SEEDS'] ?? 30) }, (_, i) => i + 1)

test.each(seeds)('a rolling restart with crashes loses no healthy member, with seed %i', async (seed) => {
  expect(await rollOutWithCrashes(testCluster, createRandom(seed), AWAY_MAX_MS)).toEqual([])
})

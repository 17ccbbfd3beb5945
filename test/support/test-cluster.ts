/** Clusters in virtual time that repeat exactly. */

import { createRandom } from '../../src/base/time/random.js'
import { type NodeSources, seededSources } from '../../src/cluster/lifecycle/sources.js'
import { testCluster as startCluster, type TestClusterOptions } from '../../src/node/subpaths/testing.js'
import { TEST_SEED } from './seed.js'

export const START_DATE_MS = Date.UTC(2026, 0)
const REPEATABLE = { startDateMs: START_DATE_MS, seed: TEST_SEED }

/** For nodes that a test starts itself on a virtual clock. */
export function sourcesOn(clock: { nowMs(): number }): NodeSources {
  return seededSources(createRandom(TEST_SEED), () => START_DATE_MS + Math.floor(clock.nowMs()))
}

export const testCluster = ((
  first: number | (TestClusterOptions & { nodes: number }),
  second?: TestClusterOptions | TestClusterOptions['each'],
) =>
  typeof first === 'number'
    ? startCluster(first, { ...REPEATABLE, ...(typeof second === 'function' ? { each: second } : second) })
    : startCluster({ ...REPEATABLE, ...first })) as typeof startCluster

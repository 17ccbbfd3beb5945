import { onTestFinished } from 'vitest'
import type { TestCluster, TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'

/** Polling options for conditions that become true asynchronously. */
export const SOON = { timeout: 30_000, interval: 5 }

/** Starts a test cluster with `debugPoison`. It closes after the resources that the test registers later. */
export async function nodesOf<Count extends number>(
  count: Count,
  options: TestClusterOptions = {},
): Promise<TestCluster<Count>> {
  const test = await testCluster(count, {
    ...options,
    messaging: { debugPoison: true, ...options.messaging },
  })
  onTestFinished(() => test.close())
  return test
}

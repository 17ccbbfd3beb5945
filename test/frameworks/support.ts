import { onTestFinished } from 'vitest'
import { type TestCluster, type TestClusterOptions, testCluster } from '../../src/subpaths/testing.js'

/** For what comes about by itself, a moment later. */
export const SOON = { timeout: 30_000, interval: 5 }

/** Lent bytes are overwritten, so that an adapter that keeps them fails. It closes after what a test registers later. */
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

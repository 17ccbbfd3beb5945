import { expect, test } from 'vitest'
import { errorOf } from '../../support/errors.js'
import { testCluster } from '../../support/test-cluster.js'

test('a leave that times out names the work that the node is still finishing', async () => {
  await using run = await testCluster({ nodes: 2 })
  run.nodes[1].beforeExit(() => run.sleep(10_000))
  expect(await run.advanceUntil(errorOf(run.nodes[1].leave({ timeoutMs: 2000 })))).toMatchObject({
    code: 'ERR_SKEIN_LEAVE_TIMEOUT',
    message: expect.stringContaining('phase userTasks, and the work of beforeExit is unfinished'),
  })
})

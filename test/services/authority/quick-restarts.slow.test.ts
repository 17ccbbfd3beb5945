/** A process that restarts with its `dataDir` waits for no lease. All times are virtual. */
import { expect, onTestFinished, test } from 'vitest'
import { DefaultLogger } from '../../../src/base/options/default-logger.js'
import { dispatch, message, on } from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'
import { DiskInMemory } from '../../../src/node/test-cluster/memory-storage.js'
import { testNetwork } from '../../../src/node/test-cluster/test-network.js'
import { TestProcess } from '../../../src/node/test-cluster/test-process.js'
import { TestTime } from '../../../src/node/test-cluster/test-time.js'
import { sourcesOn, testCluster } from '../../support/test-cluster.js'

const PROMPT_MS = 2000
const add = message<void, number>('add')

test('the youngest member gets its lease at once, although it returns with a lower upNumber', async () => {
  await using run = await testCluster({ nodes: 4, setup: (node) => void node.singleton('job', () => {}) })
  const [, , c, d] = run.nodes
  await run.advanceUntil(c.shutdown())
  const again = await run.restart(d)
  expect(again.self.upNumber).toBeLessThan(d.self.upNumber)
  await run.advanceUntil(again.lock('lock'), { timeoutMs: PROMPT_MS })
})

test.each([7355, 0])(
  'a sole node on loopback port %i serves its state within 2 s of a kill',
  async (port) => {
    const time = new TestTime()
    onTestFinished(() => time.stop())
    const network = testNetwork({ clock: time })
    const world = {
      test: {} as TestCluster,
      time,
      network,
      sources: sourcesOn(time),
      logger: new DefaultLogger(),
    }
    const machine = { index: 0, address: { host: '127.0.0.1', port }, disk: new DiskInMemory() }
    for (const count of [1, 2, 3]) {
      // Like a program that names no seed and no nodeId.
      const process = new TestProcess(world, machine, { dataDir: 'data', nodeId: undefined }, {})
      const served = process.joined.then((node) =>
        node
          .sharded('carts', { state: { count: 0 }, handle: dispatch(on(add, (_, cart) => ++cart.count)) })
          .entity('anna')
          .request(add),
      )
      expect(await time.raceFor(served, PROMPT_MS)).toBe(true)
      expect(await served).toBe(count)
      network.crash(process.node!.self.address)
      process.crash()
      await time.race(1)
    }
  },
)

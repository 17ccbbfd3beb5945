/** The listeners of R8 belong to the process, so this test needs one without other nodes. */
import { expect, test } from 'vitest'
import { joinCluster } from '../../src/node/index.js'
import { silent } from '../../src/transport/network-options.js'

test('a process has one listener for all its nodes, and none once they have closed or failed to join', async () => {
  const count = () => process.listenerCount('exit')
  const options = { name: 'exit', listen: '127.0.0.1:0', transport: 'net', logger: silent } as const
  const before = count()
  const [a, b] = [await joinCluster(options), await joinCluster(options)]
  expect(count()).toBe(before + 1)
  await expect(joinCluster({ ...options, listen: a.self.address })).rejects.toThrow()
  await Promise.all([a.shutdown(), b.close()])
  expect(count()).toBe(before)
})

/** As with a real `dataDir`, only one process at a time writes to the disk of a test cluster's machine. */
import { expect, it, onTestFinished } from 'vitest'
import { testCluster } from '../support/test-cluster.js'

it('a restart discards the hung writes of a node that has already closed', async () => {
  const test = await testCluster({ nodes: 2, dataDir: 'data' })
  onTestFinished(() => test.close())
  const [, node] = test.nodes
  const session = await node.session('absent', { durable: 'jobs' })
  test.failDisk(node, 'hung')
  session.send('job', 'late')
  const stored = Promise.allSettled([session.stored()])
  await test.advanceUntil(node.shutdown())

  // The next process does not find the message, so the former one must not confirm it.
  const next = await test.restart(node)
  expect((await next.session('absent', { durable: 'jobs' })).sequence).toBe(0)
  test.repairDisk(next)
  expect(await test.advanceUntil(stored)).toMatchObject([{ reason: { code: 'ERR_SKEIN_STORAGE' } }])
})

it.each([
  { name: 'no node', each: () => ({}), results: ['fulfilled', 'fulfilled'] },
  {
    name: 'the first node',
    each: (index: number) => (index === 0 ? { dataDir: 'data' } : {}),
    results: ['fulfilled', 'rejected'],
  },
])('gives default disks only if `each` chooses none: it names $name', async ({ each, results }) => {
  const test = await testCluster(2, each)
  onTestFinished(() => test.close())
  const opened = test.nodes.map(async (node) => node.session('absent', { durable: 'jobs' }))
  expect((await test.advanceUntil(Promise.allSettled(opened))).map(({ status }) => status)).toEqual(results)
})

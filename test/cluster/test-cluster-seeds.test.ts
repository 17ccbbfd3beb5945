import { expect, test } from 'vitest'
import { testCluster } from '../support/test-cluster.js'

test('nodes return although the only seed of a starting node has crashed', async () => {
  await using run = await testCluster({ nodes: 3 })
  const [a, b, c] = run.nodes
  for (const node of [b, c]) run.crash(node)
  run.pause(a)
  const first = run.restart(b)
  run.crash(a)
  const nodes = await run.advanceUntil(Promise.all([first, run.restart(c), run.restart(a)]))
  await run.advanceUntil(() => nodes.every(({ members }) => members.length === 3))
  expect(nodes.map(({ self }) => self.status)).toEqual(['up', 'up', 'up'])
})

test('a seed returns while a node with its own seeds waits for it', async () => {
  await using run = await testCluster({ nodes: 1 })
  const [seed] = run.nodes
  run.crash(seed)
  const waiting = run.add({ seeds: [seed.self.address] })
  const nodes = await run.advanceUntil(Promise.all([waiting, run.restart(seed)]))
  expect(nodes.map(({ members }) => members.length)).toEqual([2, 2])
})

/** F5: a copied `dataDir`, and the moves that resemble one. */
import { expect, it } from 'vitest'
import { isCopy } from '../../../src/cluster/join-as-member.js'
import { keepMajority } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const at = (host: number) => ({ host: `10.0.0.${host}`, port: 1 })
const storedWith = (seeds: number[]) => [
  { nodeId: 'a', address: at(1) },
  { nodeId: 'c', address: at(3), isFormer: true },
  ...seeds.map((host) => ({ nodeId: '', address: at(host), isSeed: true })),
]

it.each([
  ['another nodeId', [1], 'trial', 9, [9], true],
  ['another nodeId without seeds', [], 'trial', 9, undefined, true],
  ['another nodeId at the old address', [1], 'trial', 3, [3], true],
  ['a default nodeId that is its own new seed', [1], '10.0.0.9:1', 9, [9], true],
  ['a generated nodeId that drops its seeds', [1], undefined, 9, undefined, true],
  ['a move of the only seed', [1], 'a', 9, [9], false],
  ['a move after a leave', [1], 'c', 9, [9], false],
  ['a new nodeId with another seed', [1], 'd', 9, [9, 7], false],
  ['a renamed seed', [1], 'first', 1, [1], false],
  ['a generated nodeId that never had seeds', [], undefined, 9, undefined, false],
  ['a default nodeId that never had seeds', [], '10.0.0.9:1', 9, undefined, false],
])('%s', (_, before, nodeId, host, seeds, expected) => {
  const node = { nodeId, listen: at(host), advertise: at(host), seeds: seeds?.map(at) }
  expect(isCopy(storedWith(before), node)).toBe(expected)
})

it('keeps a copy with votes and members on its disk apart from the running cluster', async () => {
  await using test = await testCluster(3, { downing: keepMajority(), snapshots: 'replicated' })
  const [a, , c] = test.nodes
  const declare = (node: typeof a) => node.singleton('job', () => ({}))
  for (const node of test.nodes) declare(node)
  await test.advance(5000)
  void c.shutdown()
  await test.advance(5000)
  const trial = await test.restart(c, { nodeId: 'trial', seeds: [c.self.address] })
  declare(trial)
  await test.advance(20_000)
  expect([a.state.members.length, trial.state.members.length]).toEqual([2, 1])
})

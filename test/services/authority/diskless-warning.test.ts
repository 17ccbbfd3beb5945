/** One member warns, once, if members without disks can outvote those with disks. */
import { expect, test } from 'vitest'
import { downAll, keepMajority } from '../../../src/index.js'
import { testCluster } from '../../support/test-cluster.js'

const logger = { debug() {}, info() {}, warn() {}, error() {} }

async function warningsOf({
  workers = 2,
  gateways = 3,
  roles = ['worker'],
  downing = keepMajority(),
  later = 0,
}) {
  const warnings: string[] = []
  const worker = { roles, dataDir: 'data' }
  await using run = await testCluster({
    nodes: workers + gateways,
    downing,
    logger,
    dataDir: false,
    each: (index) => (index < workers ? worker : {}),
    setup: (node) => node.on('downingWarning', ({ warning }) => warnings.push(warning)),
  })
  run.nodes[0]!.singleton('counter', { handle: () => '' })
  await run.advance(2000)
  for (let added = 0; added < later; added++) await run.add(worker)
  await run.advance(15_000)
  await run.add()
  await run.advance(15_000)
  return warnings
}

test('the warning names the role that the members with disks have, or proposes one', async () => {
  expect(await warningsOf({})).toEqual([expect.stringContaining("keepMajority({ role: 'worker' })")])
  expect(await warningsOf({ roles: [] })).toEqual([
    expect.stringContaining('Give only the members with disks'),
  ])
})

test.each([
  ['only workers count', { downing: keepMajority({ role: 'worker' }) }],
  ['workers are a majority', { workers: 3, gateways: 1 }],
  ['more workers start soon', { workers: 1, gateways: 2, later: 3 }],
  ['no member has a disk', { workers: 0 }],
  ['no side survives anyway', { downing: downAll() }],
])('there is no warning if %s', async (_, layout) => {
  expect(await warningsOf(layout)).toEqual([])
})

test.each([
  [undefined, 5],
  ['worker', 3],
])('with a quorum of role %s, explain counts %i voters', async (role, voters) => {
  await using run = await testCluster({
    nodes: 5,
    downing: keepMajority({ role }),
    each: (index) => (index < 3 ? { roles: ['worker'], dataDir: 'data' } : { dataDir: false }),
  })
  run.nodes[0]!.singleton('counter', { handle: () => '' })
  await run.advance(5000)
  expect(run.nodes[0]!.explain().authority).toMatchObject({ voters, durableVoters: 3 })
})

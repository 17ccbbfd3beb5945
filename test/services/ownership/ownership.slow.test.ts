/** `cluster.operator.ownership()` on real nodes in virtual time. */

import { expect, onTestFinished, test } from 'vitest'
import type { Cluster } from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'
import { decodeInventory } from '../../../src/services/ownership/inventory.js'
import { OWNERSHIP_LIMITS } from '../../../src/services/ownership/limits.js'
import { testCluster } from '../../support/test-cluster.js'

const query = (run: Pick<TestCluster, 'advanceUntil'>, node: Cluster, prefix = '') =>
  run.advanceUntil(node.operator.ownership({ prefix }))

test('a member that hosts nothing lists the owner of every unit and shard', async () => {
  await using run = await testCluster(3)
  const [a, b, c] = run.nodes
  const job = b.singleton('job', { run: () => {} })
  for (const node of [a, b]) node.sharded('carts', { shards: 4, factory: () => ({ handle: () => '' }) })
  a.election('boss')
  await run.advance(5000)
  const { units, unanswered } = await query(run, c)
  expect(unanswered).toBe(0)
  expect(units.map(({ name, kind, state, owner }) => `${name} ${kind} ${state} ${owner}`)).toEqual([
    'carts sharded running node-0',
    'carts sharded running node-1',
    'job singleton running node-1',
    'skein:election/boss election running node-0',
  ])
  expect(units.flatMap(({ shards = [] }) => shards).sort()).toEqual([0, 1, 2, 3])
  await run.advanceUntil(job.close())
  expect((await query(run, c, 'job')).units).toEqual([])
})

test('a unit that cannot start is listed with its error', async () => {
  await using run = await testCluster(2)
  const [a, b] = run.nodes
  const create = () => {
    throw new Error('no database')
  }
  b.host('job', { create, restore: create, snapshot: () => new Uint8Array(), run: async () => {} })
  await run.advance(3000)
  expect((await query(run, a)).units).toMatchObject([
    { kind: 'hosted', state: 'starting', owner: 'node-1', why: expect.stringContaining('no database') },
  ])
})

test('a partitioned owner is listed as unconfirmed until its unit and lock fail over', async () => {
  await using run = await testCluster(3)
  const [a, b, c] = run.nodes
  await run.advanceUntil(a.lock('table-runs-here'))
  c.singleton('order-job', { run: () => {} })
  const { fence } = await run.advanceUntil(c.lock('order:1'))
  const next = b.lock('order:1')
  await run.advance(1000)
  const held = { name: 'order:1', holder: 'node-2', fence, waiting: 1, waiters: ['node-1'] }
  expect((await query(run, b, 'order')).locks).toEqual([held])

  run.cut(c)
  expect((await query(run, b, 'order')).units[0]?.why).toBe('node-2 did not answer (ERR_SKEIN_TIMEOUT)')
  await run.advanceUntil(() => b.state.unreachable.length === 1)
  const why = 'node-2 is unreachable'
  expect(await query(run, b, 'order')).toMatchObject({
    units: [{ name: 'order-job', state: 'unconfirmed', owner: 'node-2', why }],
    locks: [{ ...held, why }],
    unanswered: 1,
  })
  await run.advanceUntil(next)
  expect((await query(run, a, 'order')).locks).toMatchObject([{ holder: 'node-1', waiting: 0 }])
})

test('long lists are truncated, and a prefix finds the omitted rows', async () => {
  await using run = await testCluster(2)
  const [a, b] = run.nodes
  await run.advanceUntil(Promise.all(Array.from({ length: 300 }, (_, i) => b.lock(`lock-${100 + i}`))))
  const { locks, isTruncated } = await query(run, a)
  expect([locks.length, isTruncated]).toEqual([200, true])
  expect(await query(run, a, 'lock-399')).toMatchObject({ locks: [{ holder: 'node-1' }], isTruncated: false })
})

test('a long prefix, a fifth concurrent query and a closed node are rejected', async () => {
  await using run = await testCluster(1)
  const [a] = run.nodes
  const codeOf = (prefix: string) =>
    a.operator.ownership({ prefix }).then(
      () => 'ok',
      ({ code }) => code,
    )
  expect(await codeOf('x'.repeat(513))).toBe('ERR_SKEIN_INVALID_OPTION')
  expect((await Promise.all([...'abcdae'].map(codeOf))).join(' ')).toBe('ok ok ok ok ok ERR_SKEIN_BUSY')
  await run.advanceUntil(a.close())
  expect(await codeOf('')).toBe('ERR_SKEIN_CLOSED')
})

test('the inventory format of 0.3.0 decodes, and malformed ones do not', () => {
  const sample =
    '{"declared":[["c","sharded",4]],"units":[["c#0","running",""]],"locks":[["l","00000000000000a1","n",7,0]]}'
  expect(decodeInventory(Buffer.from(sample))).toEqual(JSON.parse(sample))
  for (const text of ['', 'null', '{}', sample.replace('4', '4e9'), sample.replace('"c#0"', '0')])
    expect(() => decodeInventory(Buffer.from(text))).toThrow()
})

test('all locks are listed even if there are too many members to query', async () => {
  const { membersMax } = OWNERSHIP_LIMITS
  Object.assign(OWNERSHIP_LIMITS, { membersMax: 1 })
  onTestFinished(() => void Object.assign(OWNERSHIP_LIMITS, { membersMax }))
  await using run = await testCluster(4)
  const [, b, c, d] = run.nodes
  b.singleton('job', { run: () => {} })
  await run.advance(5000)
  await run.advanceUntil(c.lock('order'))
  expect((await query(run, d)).locks).toMatchObject([{ name: 'order', holder: 'node-2' }])
})

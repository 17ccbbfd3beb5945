/** Joins, leaves and rolling restarts while another member has failed. All times are virtual. */
import { describe, expect, test } from 'vitest'
import { type Cluster, keepMajority, manual } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'

const statuses = (node: Cluster) => node.members.map(({ status }) => status)

describe.each([
  ['keeps its quorum', 3, 2],
  ['has lost its quorum', 2, 0],
])('by default, a side that %s', (_, size, failed) => {
  test('lets one node after another join and leave before it downs any member', async () => {
    await using cluster = await testCluster(size)
    const survivor = cluster.nodes[1] as Cluster
    cluster.crash(cluster.nodes[failed] as Cluster)
    await cluster.advanceUntil(() => survivor.state.unreachable.length > 0)
    const before = statuses(survivor)
    for (let round = 0; round < 2; round++) {
      const began = cluster.nowMs
      let tookMs = Number.POSITIVE_INFINITY
      const setup = (node: Cluster) =>
        void node.once('memberWeaklyUp', () => (tookMs = cluster.nowMs - began))
      const joiner = await cluster.add({ setup })
      expect(tookMs).toBeLessThan(100)
      expect(await cluster.advanceUntil(joiner.shutdown())).toMatchObject({ reason: 'left' })
      expect(statuses(survivor)).toEqual(before)
    }
  })
})

test.each([
  [2, 1, 4200],
  [3, 1, 5000],
  [4, 1, 3800],
  [5, 2, 8000],
  [12, 3, 8000],
])(
  'a node that joins %i members knows the %i that were cut off %i ms ago, and its calls succeed',
  async (size, lost, agoMs) => {
    const start = (node: Cluster) =>
      node.sharded('carts', { shards: 16, factory: () => ({ handle: () => 'ok' }) })
    const carts = new Map<Cluster, ReturnType<typeof start>>()
    const setup = (node: Cluster) => void carts.set(node, start(node))
    const callAll = (node: Cluster) =>
      Promise.all(Array.from({ length: 32 }, (_, i) => carts.get(node)?.entity(`${i}`).request('?')))
    await using cluster = await testCluster(size, { setup })
    const oldest = cluster.nodes[0] as Cluster
    await cluster.advanceUntil(callAll(oldest))
    for (const node of cluster.nodes.slice(-lost)) cluster.network.cut(node.self.address, 'any')
    await cluster.advance(agoMs)
    let seen: Promise<unknown> | undefined
    await cluster.add({
      setup: (node) => {
        setup(node)
        node.on('memberWeaklyUp', () => {
          seen = Promise.all([node.state.unreachable.length, callAll(node).then(() => 'ok', String)])
        })
      },
    })
    expect(await cluster.advanceUntil(seen as Promise<unknown>)).toEqual([lost, 'ok'])
  },
)

test('a quick restart restores the quorum after a joiner has come and gone', async () => {
  await using cluster = await testCluster(2)
  const [a, b] = cluster.nodes
  cluster.crash(a)
  await cluster.advanceUntil((await cluster.add()).shutdown())
  const { uid } = b.self
  await cluster.restart(a)
  await cluster.advance(30_000)
  expect([statuses(b), b.self.uid]).toEqual([['up', 'up'], uid])
})

describe('under manual downing', () => {
  const downing = manual()

  test('a member that leaves during an outage waits for its end', async () => {
    await using cluster = await testCluster(3, { downing })
    const [a, , c] = cluster.nodes
    cluster.cut(c)
    const closed = c.shutdown()
    await cluster.advance(10_000)
    expect(c.self.status).toBe('leaving')
    cluster.heal()
    expect(await cluster.advanceUntil(closed)).toMatchObject({ reason: 'left' })
    expect(statuses(a)).toEqual(['up', 'up'])
  })

  test('a leader that is cut off just as it exits waits likewise', async () => {
    await using cluster = await testCluster(3, { downing })
    const [a, b] = cluster.nodes
    a.on('memberExited', () => cluster.cut(a))
    let hasClosed = false
    const closed = a.shutdown().finally(() => {
      hasClosed = true
    })
    await cluster.advance(10_000)
    expect([a.self.status, statuses(b)[0], hasClosed]).toEqual(['exiting', 'leaving', false])
    cluster.heal()
    expect(await cluster.advanceUntil(closed)).toMatchObject({ reason: 'left' })
    await cluster.advance(1000)
    expect(statuses(b)).toEqual(['up', 'up'])
  })

  test('a weakly up member waits likewise, also after its join timeout', async () => {
    await using cluster = await testCluster(2, { downing })
    const [a, failed] = cluster.nodes
    cluster.crash(failed)
    const leaver = await cluster.add()
    await cluster.advance(35_000)
    cluster.cut(leaver)
    const closed = leaver.shutdown()
    await cluster.advance(10_000)
    cluster.heal()
    expect(await cluster.advanceUntil(closed)).toMatchObject({ reason: 'left' })
    await cluster.advance(1000)
    expect(statuses(a)).toEqual(['up', 'up'])
  })

  test('a rolling restart stops before the last voter, until the failed member is downed', async () => {
    await using cluster = await testCluster(4, { downing })
    const [a, b, c, failed] = cluster.nodes
    const { uid } = failed.self
    const readyAtOnce: boolean[] = []
    const replace = async (node: Cluster) => {
      await cluster.advanceUntil(node.shutdown())
      const setup = (next: Cluster) =>
        void next.on('memberWeaklyUp', ({ member }) => {
          if (member.uid === next.self.uid) readyAtOnce.push(next.health().ready)
        })
      return cluster.restart(node, { setup })
    }
    cluster.crash(failed)
    await cluster.advance(5000)
    const first = await replace(c)
    expect(first.health()).toEqual({ ready: true })
    const second = await replace(b)
    await cluster.advance(10_000)
    expect(second.health()).toEqual({ ready: false, why: expect.stringContaining('or down them') })
    expect(readyAtOnce).toEqual([true, false])
    expect([a.health().ready, first.health().ready]).toEqual([true, true])
    a.down(uid)
    await cluster.advanceUntil(() => second.health().ready)
    await cluster.advance(1000)
    expect(statuses(a)).toEqual(['up', 'up', 'up'])
  })

  test('a newcomer is ready beside the only survivor of a crash, until that one leaves', async () => {
    await using cluster = await testCluster(2, { downing })
    const [a, failed] = cluster.nodes
    cluster.crash(failed)
    const newcomer = await cluster.add()
    await cluster.advance(5000)
    expect([newcomer.self.status, newcomer.health().ready]).toEqual(['weaklyUp', true])
    void a.shutdown()
    await cluster.advance(1000)
    expect(newcomer.health()).toEqual({ ready: false, why: expect.stringContaining('will end') })
  })

  test('a weakly up member admits a joiner', async () => {
    await using cluster = await testCluster(2, { downing })
    cluster.crash(cluster.nodes[1])
    await cluster.advance(5000)
    const { address, status } = (await cluster.add()).self
    const joiner = await cluster.add({ seeds: [`${address.host}:${address.port}`] })
    expect([status, joiner.self.status]).toEqual(['weaklyUp', 'weaklyUp'])
  })

  test('the last voter is ready, although others have left', async () => {
    await using cluster = await testCluster(3, { downing })
    const [a, b, failed] = cluster.nodes
    cluster.crash(failed)
    await cluster.advanceUntil(b.shutdown())
    expect(a.health()).toEqual({ ready: true })
  })
})

describe('under keepMajority, the healthy members survive a rolling restart', () => {
  const downing = keepMajority()

  test('in which one of five crashes and another restarts quickly', async () => {
    await using cluster = await testCluster(5, { downing })
    const [a, b, c, d, e] = cluster.nodes
    await cluster.advance(15_000)
    cluster.crash(a)
    await cluster.advanceUntil(d.shutdown())
    const restarts = [cluster.restart(d)]
    await cluster.advance(2000)
    restarts.push(cluster.restart(e))
    await cluster.advanceUntil(Promise.all(restarts))
    await cluster.advance(40_000)
    expect([statuses(b), c.self.status]).toEqual([['up', 'up', 'up', 'up'], 'up'])
  })

  test('in which the lowest member and a joiner both restart quickly', async () => {
    await using cluster = await testCluster(3, { downing })
    const [a, b, c] = cluster.nodes
    await cluster.advance(15_000)
    await cluster.advanceUntil(c.shutdown())
    cluster.crash(a)
    const joiners: Cluster[] = []
    cluster.restart(c, { setup: (node) => void joiners.push(node) }).catch(() => {})
    await cluster.advance(1000)
    cluster.crash(joiners[0] as Cluster)
    await cluster.advance(2000)
    await Promise.all([cluster.restart(a), cluster.restart(joiners[0] as Cluster)])
    expect(statuses(b)).toEqual(['up', 'up', 'up'])
  })
})

import { describe, expect, it } from 'vitest'
import { type Cluster, keepMajority, manual, text } from '../../../src/node/index.js'
import type { TestCluster, TestNodeOptions } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'
import { record } from './support.js'

const downing = keepMajority({ stableAfterMs: 3000 })

function start(centers: string, options: TestNodeOptions = {}) {
  return testCluster(centers.length, (i) => ({
    dataCenter: centers[i],
    roles: ['api'],
    downing,
    setup: (node) => node.handle('who', () => node.self.nodeId),
    ...options,
  }))
}

const inCenter = (test: Pick<TestCluster, 'running'>, name: string) =>
  test.running.filter(({ self }) => self.dataCenter === name)
const uidsOf = (members: readonly { uid: string }[]) => members.map(({ uid }) => uid).sort()
const seen = ({ state }: Cluster) =>
  state.dataCenters?.map(({ name, reachability, members }) => [name, reachability, uidsOf(members)])

/** Each has the members of its own centre, and knows those of all others. */
function expectWhole(test: Pick<TestCluster, 'running'>): void {
  const names = [...new Set(test.running.map(({ self }) => self.dataCenter!))].sort()
  const there = (name: string) => uidsOf(inCenter(test, name).map(({ self }) => self))
  for (const node of test.running) {
    const { dataCenter } = node.self
    expect(uidsOf(node.state.members)).toEqual(there(dataCenter!))
    const others = names.filter((name) => name !== dataCenter)
    expect(seen(node)).toEqual(others.map((name) => [name, 'reachable', there(name)]))
  }
}

describe('data centres', () => {
  it('#76 discover each other through one contact, have separate leaders, and are forgotten when empty', async () => {
    await using test = await start('aabb')
    await test.add({ dataCenter: 'c', dataCenterContacts: [test.nodes[3]!.self.address] })
    await test.advance(2000)
    expectWhole(test)
    expect(new Set(test.nodes.map(({ state }) => state.leader?.uid)).size).toBe(3)
    const reported = record(test.nodes[0]!, /^dataCenterUnreachable/)
    await test.advanceUntil(test.nodes[4]!.leave())
    await test.advance(10_000)
    expectWhole(test)
    expect(reported).toEqual([])
  })

  it('#74 keep running in a partition, down only local members, and catch up afterwards', async () => {
    await using test = await start('aaabbbb')
    const reported = record(test.nodes[0]!, /^(dataCenter(Unr|R)eachable|memberDowned|convergenceBlocked)/)
    test.cut(inCenter(test, 'a'))
    await test.advance(40_000)
    expect(reported).toEqual([{ type: 'dataCenterUnreachable', dataCenter: 'b' }])
    expect(test.nodes[0]!.explain().dataCenters).toMatchObject([
      { name: 'b', reachability: 'unreachable', members: 4 },
    ])
    await test.advanceUntil(test.nodes[2]!.leave())
    test.crash(test.nodes[3]!)
    await test.advanceUntil(() => test.nodes[4]!.state.members.length === 3)
    await test.restart(test.nodes[5]!)
    test.heal()
    await test.advance(15_000)
    expectWhole(test)
    expect(reported.slice(1)).toEqual([{ type: 'dataCenterReachable', dataCenter: 'b' }])
  })

  it('#11 converge while a remote member is unreachable', async () => {
    await using test = await start('aabb', { downing: manual() })
    test.crash(test.nodes[3]!)
    await test.advance(5000)
    const newcomer = await test.add({ dataCenter: 'a' })
    expect(newcomer.state).toMatchObject({ converged: true, self: { status: 'up' }, unreachable: [] })
    expect(test.nodes[2]!.state.converged).toBe(false)
    const [{ members }] = newcomer.state.dataCenters as [NonNullable<Cluster['state']['dataCenters']>[number]]
    expect(members.map(({ reachability }) => reachability)).toEqual(['reachable', 'unreachable'])
    await expect(async () => newcomer.down(members[1]!)).rejects.toMatchObject({
      code: 'ERR_SKEIN_NOT_MEMBER',
    })
  })

  it('#75 stay reachable while their members are killed, paused and replaced in turn', async () => {
    await using test = await start('abbb')
    const reported = record(test.nodes[0]!, /^dataCenterUnreachable/)
    for (const i of [1, 2, 3, 1, 2, 3]) {
      if (test.nodes[i]!.self.upNumber > 3) test.pause(test.nodes[i]!)
      else test.crash(test.nodes[i]!)
      await test.advance(12_000)
      await test.restart(test.nodes[i]!)
      await test.advance(2000)
    }
    expectWhole(test)
    expect(reported).toEqual([])
  })

  it('are rediscovered after all their members are replaced', async () => {
    await using test = await start('aabb')
    for (const node of inCenter(test, 'b')) test.crash(node)
    await test.advance(10_000)
    await test.add({ dataCenter: 'b' })
    await test.advance(3000)
    expectWhole(test)
  })

  it('are rediscovered if replacements start before the loss is detected', async () => {
    await using test = await start('aab')
    const [lost] = inCenter(test, 'b') as [Cluster]
    test.cut(lost)
    test.crash(lost)
    await test.add({ dataCenter: 'b' })
    await test.advance(15_000)
    expectWhole(test)
  })

  it('are sent to by name and by role, with live metadata, and each runs its own singleton', async () => {
    await using test = await start('aabb', {
      setup: (node) => {
        node.handle('who', () => node.self.nodeId)
        node.singleton('boss', { run: () => {}, handle: () => node.self.nodeId })
      },
    })
    const [a, , , d] = test.nodes as [Cluster, Cluster, Cluster, Cluster]
    const replyText = async (answer: Promise<Uint8Array>) => text(await test.advanceUntil(answer))
    expect(await replyText(a.request('node-3', 'who', ''))).toBe('node-3')
    const abroad = a.router('api', { dataCenter: 'b' })
    expect(await replyText(abroad.request('who', ''))).toMatch(/node-[23]/)
    expect(await replyText(a.router('api').request('who', ''))).toBe('node-1')
    expect([
      await replyText(a.unit('boss').request('')),
      await replyText(d.unit('boss').request('')),
    ]).toEqual(['node-0', 'node-2'])
    d.setMetadata({ load: '3' })
    await test.advanceUntil(() => a.state.dataCenters?.[0]?.members[1]?.metadata['load'] === '3')
    await test.advanceUntil(d.leave())
    await test.advance(1000)
    await expect(async () => a.request('node-3', 'who', '')).rejects.toMatchObject({
      code: 'ERR_SKEIN_NOT_MEMBER',
    })
    test.cut(a, test.nodes[2]!)
    await test.advance(15_000)
    await expect(abroad.request('who', '')).rejects.toThrow(
      /in data centre b is available: node-2.*is unreachable/,
    )
  })

  it('reject seeds of another data centre, and contacts without dataCenter', async () => {
    await using test = await start('a')
    const seeds = [test.nodes[0]!.self.address]
    await expect(test.add({ dataCenter: 'b', seeds })).rejects.toThrow(
      /is in data centre a.*dataCenterContacts/,
    )
    await expect(start('a', { dataCenter: undefined, dataCenterContacts: seeds })).rejects.toThrow(
      /dataCenter/,
    )
  })
})

it('a running cluster can adopt a data centre name in a rolling restart', async () => {
  await using test = await testCluster(3, { downing })
  await expect(test.add({ dataCenter: 'a', seeds: [test.nodes[0].self.address] })).rejects.toThrow(
    /dataCenter=a/,
  )
  const seeds = test.running.map(({ self }) => self.address)
  for (const node of test.running) {
    await test.advanceUntil(node.leave())
    await test.restart(node, { dataCenter: 'a', compatibilityCheck: 'warn', seeds })
    expect(test.running.map(({ state }) => state.members.length)).toEqual([3, 3, 3])
  }
  await test.add({ dataCenter: 'b' })
  await test.advance(2000)
  expectWhole(test)
})

/** A peer before 0.8.0 is refused, with the upgrade step. */
import { describe, expect, test } from 'vitest'
import { World, work } from '../../messaging/instances/world.js'
import { testCluster } from '../../support/test-cluster.js'
import { tapNetwork } from './tap.js'

const STEP = /runs a release before 0\.8\.0; upgrade it to 0\.8\.0 first/

function recorder() {
  const warnings: string[] = []
  const warn = (_: object, line: string) => void warnings.push(line)
  return { warnings, logger: { debug() {}, info() {}, warn, error: warn } }
}

describe('a node of 0.5.0', () => {
  test('cannot join', async () => {
    tapNetwork({ old: '0.5.0' })
    const { warnings, logger } = recorder()
    await using cluster = await testCluster(2, { logger })
    const joined: string[] = []
    for (const node of cluster.nodes) node.on('memberJoined', ({ member }) => void joined.push(member.nodeId))
    const old = { nodeId: 'old', logger: recorder().logger }
    await expect(cluster.add(old)).rejects.toMatchObject({
      code: 'ERR_SKEIN_JOIN_REFUSED',
      message: expect.stringMatching(STEP),
    })
    await expect(cluster.add({ ...old, compatibilityCheck: 'warn' })).rejects.toThrow()
    expect(joined).toEqual([])
    expect(warnings).toContainEqual(expect.stringMatching(STEP))
  })

  test('cannot admit a node', async () => {
    tapNetwork({ old: '0.5.0' })
    await using cluster = await testCluster(1, { nodeId: 'old', logger: recorder().logger })
    await expect(cluster.add({ nodeId: 'new' })).rejects.toMatchObject({
      code: 'ERR_SKEIN_JOIN_REFUSED',
      message: expect.stringMatching(STEP),
    })
    expect(cluster.nodes[0]!.state.members).toHaveLength(1)
  })

  test('cannot be called', async () => {
    tapNetwork({ old: '0.5.0' })
    const world = new World()
    await world.instance('old', { nodeId: 'old', logger: recorder().logger })
    const caller = await world.instance('caller', { logger: recorder().logger })
    await expect(world.settle(caller.request('old:7355', work, {}), 100)).rejects.toMatchObject({
      code: 'ERR_SKEIN_UNREACHABLE',
      retryable: false,
      message: expect.stringMatching(STEP),
    })
  })

  test('cannot call', async () => {
    tapNetwork({ old: '0.5.0' })
    const world = new World()
    const { warnings, logger } = recorder()
    const callee = await world.instance('callee', { logger })
    let calls = 0
    callee.handle('count', () => void calls++)
    const old = await world.instance('old', { nodeId: 'old', logger: recorder().logger })
    await expect(
      world.settle(old.request('callee:7355', 'count', '', { timeoutMs: 500 }), 1000),
    ).rejects.toThrow()
    expect(calls).toBe(0)
    expect(warnings).toContainEqual(expect.stringMatching(STEP))
  })
})

test('a node of 0.8.0 joins, and admits a node', async () => {
  tapNetwork({ 'node-0': '0.8.0', 'node-2': '0.8.0' })
  const { warnings, logger } = recorder()
  await using cluster = await testCluster(2, { logger })
  const [, second] = cluster.nodes
  const third = await cluster.add({ seeds: [second!.self.address] })
  expect(third.state.members.map(({ status }) => status)).toEqual(['up', 'up', 'up'])
  expect(warnings).toEqual([])
})

test('seeds found no second cluster while their lanes to a member of 0.8.0 are slow to open', async () => {
  const network = tapNetwork({ 'node-0': '0.8.0' })
  await using cluster = await testCluster(1)
  const member = cluster.nodes[0]!.self.address
  network.areLanesSilent = true
  const founders: string[] = []
  const seeds = [member, ...['10.0.0.2', '10.0.0.3'].map((host) => ({ ...member, host }))]
  const start = (nodeId: string) =>
    cluster.add({
      nodeId,
      seeds,
      setup: (node) => void node.on('clusterFounded', () => void founders.push(nodeId)),
    })
  const [first] = await Promise.all(['first', 'second'].map(start))
  expect(founders).toEqual([])
  expect(first!.state.members.map(({ nodeId }) => nodeId)).toContain('node-0')
})

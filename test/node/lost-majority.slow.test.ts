/** A side without a quorum keeps its plain calls, and starts no history (F2, A7). All times are virtual. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../src/node/index.js'
import type { TestCluster } from '../../src/node/subpaths/testing.js'
import { testCluster } from '../support/test-cluster.js'

const options = { roles: ['worker'] }

/** The time in which requests between the two nodes fail, out of 45 s. */
async function failingMs(run: TestCluster<5>, from: Cluster, to: Cluster): Promise<number> {
  to.handle('who', () => 'me')
  const router = from.router('worker', { includeSelf: false })
  let failures = 0
  for (let tick = 0; tick < 180; tick++) {
    if (tick > 20) router.request('who', '', { timeoutMs: 200 }).catch(() => failures++)
    await run.advance(250)
  }
  return failures * 250
}

test.each([
  ['silent', 'data'],
  ['silent', false],
  ['killed', 'data'],
] as const)(
  'if the majority is %s, calls between the others fail for at most 10 s (dataDir: %s)',
  async (how, dataDir) => {
    await using run = await testCluster(5, { ...options, dataDir })
    const [a, b, c, d, e] = run.nodes
    if (how === 'silent') run.cut([a, b, c], [d, e])
    else for (const node of [a, b, c]) run.crash(node)
    expect(await failingMs(run, e, d)).toBeLessThanOrEqual(10_000)
    expect(e.state.members.map(({ nodeId }) => nodeId)).toEqual(['node-3', 'node-4'])
    run.heal()
    if (how === 'killed') await Promise.all([a, b, c].map((node) => run.restart(node)))
    await run.advanceUntil(() => run.running.every(({ state }) => state.members.length === 5))
  },
)

test.each([
  ['every node has a disk', 'data', []],
  ['no node has a disk', false, []],
  ['gateways form its cluster', 'data', [false, false, false]],
] as const)(
  'a side that loses grants no first lock, although it has the seed: %s',
  async (_, dataDir, others) => {
    await using run = await testCluster(1, { dataDir })
    const [first] = run.nodes
    const gateways: Cluster[] = []
    for (const none of others) gateways.push(await run.add({ dataDir: none }))
    const [second, last] = [await run.add(), await run.add()]
    // The seed has the highest address, so it forms a cluster only if it is alone.
    const seeds = [last.self.address]
    const restart = async (node: Cluster) => {
      await run.advanceUntil(node.shutdown())
      return run.restart(node, { seeds })
    }
    const [seed, a, b] = [await restart(last), await restart(first), await restart(second)]
    const losers = [seed]
    for (const gateway of gateways) losers.push(await restart(gateway))
    await run.advance(3000)
    run.cut(losers, [a, b])
    await run.advanceUntil(seed.once('rejoined'))
    const lock = await run.advanceUntil(a.lock('job'))
    await expect(run.advanceUntil(seed.lock('job', { timeoutMs: 30_000 }))).rejects.toThrow('skein found')
    run.heal()
    await run.advanceUntil(() => a.state.members.length === run.running.length)
    await run.advanceUntil(lock.release())
    await run.advanceUntil(seed.lock('job'))
  },
)

/** A side without a quorum keeps its plain calls, and starts no history (F2, A7). All times are virtual. */
import { expect, test } from 'vitest'
import type { Cluster } from '../../src/index.js'
import type { TestCluster } from '../../src/subpaths/testing.js'
import { testCluster } from '../support/test-cluster.js'

const options = { roles: ['worker'] }
const DISK_KINDS = [[false]] as const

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

test.each(DISK_KINDS)('a minority with the only seed grants no first lock (dataDir: %s)', async (dataDir) => {
  await using run = await testCluster(1, { ...options, dataDir })
  const [seed] = run.nodes
  const seeds = [seed.self.address]
  const [a, b] = [await run.add({ seeds }), await run.add({ seeds })]
  await run.advance(3000)
  run.cut(seed, [a, b])
  await run.advanceUntil(seed.once('rejoined'))
  const lock = await run.advanceUntil(a.lock('job'))
  let isGranted = false
  const second = seed.lock('job', { timeoutMs: 70_000 }).then(
    () => (isGranted = true),
    () => {},
  )
  await run.advanceUntil(second, { timeoutMs: 80_000 })
  expect([isGranted, lock.signal.aborted]).toEqual([false, false])
  run.heal()
  await run.advanceUntil(() => a.state.members.length === 3)
  await run.advanceUntil(lock.release())
  await run.advanceUntil(seed.lock('job'))
})

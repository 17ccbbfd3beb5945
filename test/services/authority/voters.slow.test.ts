/** Voters that are stalled, misconfigured or refusing at an awkward moment. All times are virtual. */
import { expect, test, vi } from 'vitest'
import { keepMajority, manual } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'
import { DISKS, deploy } from './deployment.js'

const downing = keepMajority({ stableAfterMs: 7000 })

test('leavers keep voting for a member that stays, while its event loop is blocked', async () => {
  await using run = await deploy(3, DISKS)
  const [a, b, c] = run.test.nodes
  for (const node of [a, b]) node.beforeExit(() => run.test.sleep(5000))
  const left = Promise.all([a.shutdown(), b.shutdown()])
  await run.test.advance(1000)
  run.test.network.blockLoop(c.self.address)
  await run.test.advance(12_000)
  run.test.network.unblockLoop(c.self.address)
  expect(await run.test.advanceUntil(left)).toMatchObject([{ reason: 'left' }, { reason: 'left' }])
  expect(c.explain().authority).toMatchObject({ voters: 1, hasLease: true })
})

test('one voter that has discarded its record does not end the history', async () => {
  await using run = await deploy(3, { ...DISKS, downing })
  const [a, b, c] = run.test.nodes
  await expect(run.test.restart(c, { downing: manual() })).rejects.toThrow()
  await run.test.restart(run.test.nodes[2], { downing })
  run.test.crash(a)
  await run.failoverMs(b)
  expect(run.histories).toEqual(['firstStart'])
})

test('a new member that outlives all voters before it has their record starts no history', async () => {
  await using run = await deploy(1, { ...DISKS, downing })
  const [a] = run.test.nodes
  // All requests between the two are lost, so the new member has only what the membership has told it.
  vi.spyOn(a, 'request').mockImplementation(() => new Promise<never>(() => {}))
  const b = await run.test.add()
  vi.spyOn(b, 'request').mockImplementation(() => new Promise<never>(() => {}))
  await run.test.advanceUntil(a.shutdown())
  await run.test.advance(20_000)
  expect(b.explain().authority?.wait).toMatchObject({ reason: 'voters', missing: [{ nodeId: 'node-0' }] })
  expect(run.histories).toEqual(['firstStart'])
})

test('a successor that was paused is confirmed by members that are exiting, and takes over from them', async () => {
  await using run = await deploy(2, DISKS)
  const [a, b] = run.test.nodes
  a.beforeExit(() => {
    run.test.pause(b)
    return run.test.sleep(1000)
  })
  const left = a.shutdown()
  await run.test.advance(12_000)
  run.test.resume(b)
  await run.test.advanceUntil(left, { timeoutMs: 4000 })
  expect(await run.failoverMs(b)).toBeLessThan(3000)
})

test('a leaver gives up its lock and its vote although a crashed member blocks its exit', async () => {
  await using cluster = await testCluster(5, { aggregation: 'any' })
  const [a, b, , , e] = cluster.nodes
  const held = await cluster.advanceUntil(a.lock('order'))
  held.signal.addEventListener('abort', () => void held.release())
  const exitTask = vi.fn()
  a.beforeExit(exitTask)
  cluster.crash(e)
  await cluster.advance(8000)
  const closed = a.shutdown()
  await cluster.advanceUntil(b.lock('order'), { timeoutMs: 10_500 })
  await cluster.advanceUntil(() => b.explain().authority?.voters === 4, { timeoutMs: 500 })
  expect(a.self.status).toBe('leaving')
  expect([(await cluster.advanceUntil(closed)).reason, exitTask.mock.calls.length]).toEqual(['left', 1])
})

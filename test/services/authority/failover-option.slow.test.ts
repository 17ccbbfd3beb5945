/** The option `failoverAfterMs`. All times are virtual. */
import { expect, test } from 'vitest'
import { describeOptions, type JoinOptions, manual, optionsFromEnv } from '../../../src/node/index.js'
import { memoryArbiter } from '../../../src/node/subpaths/testing.js'
import { DISKS, deploy } from './deployment.js'

const FAST = { detection: { detectWithinMs: 1000 }, failoverAfterMs: 2500 }
const describe = (options: Partial<JoinOptions>) =>
  describeOptions({ name: 'c', listen: '127.0.0.1:0', ...options })

test.each([499, 3_600_001, 1000.5, '2000', false])('%j is refused', (failoverAfterMs) => {
  expect(() => describe({ failoverAfterMs } as JoinOptions)).toThrow(/failoverAfterMs.*from 500 to 3600000/)
})

test('it applies under every strategy', () => {
  expect(describe({ downing: manual(), failoverAfterMs: 500 })).toMatchObject({
    failoverAfterMs: { value: 500, origin: 'given' },
  })
})

test('it is read from the environment', () => {
  const env = { SKEIN_CLUSTER: 'c', SKEIN_LISTEN: '127.0.0.1:0', SKEIN_FAILOVER_AFTER_MS: '3000' }
  expect(optionsFromEnv(env).failoverAfterMs).toBe(3000)
})

test('a lease lasts at least twice the detection time', async () => {
  await using run = await deploy(2, { failoverAfterMs: 500, detection: FAST.detection })
  const leaseMs = run.test.nodes[0].explain().authority?.leaseMs
  expect(leaseMs).toBeGreaterThan(1500)
  expect(leaseMs).toBeLessThanOrEqual(2000)
})

test.each([
  ['a quorum', () => DISKS],
  ['an arbiter', () => ({ arbiter: memoryArbiter() })],
])('with %s, a paused owner loses its work, stays a member, and gets a new lease', async (_, options) => {
  await using run = await deploy(3, { ...FAST, ...options() })
  const [a, b] = run.test.nodes
  const [{ uid }, held] = [a.self, await run.lock(a)]
  const causes: string[] = []
  a.on('leaseExpired', ({ cause }) => causes.push(cause))
  run.test.pause(a)
  expect(await run.failoverMs(b)).toBeLessThan(5000)
  await (await run.lock(b)).release()
  run.test.resume(a)
  await run.test.advanceUntil(() => a.explain().authority?.hasLease, { timeoutMs: 5000 })
  expect([held.signal.aborted, run.expired, causes]).toEqual([true, ['node-0'], ['expired']])
  await run.test.advanceUntil(held.release())
  await run.lock(a)
  expect([a.self.uid, a.explain().authority?.coordinator]).toEqual([uid, b.self.uid])
})

test('the work of a stalled coordinator does not move, and the others keep their leases', async () => {
  await using run = await deploy(3, FAST)
  const [a, , c] = run.test.nodes
  const held = await run.lock(c)
  run.test.network.blockLoop(a.self.address)
  await run.test.advance(8000)
  expect(held.signal.aborted).toBe(false)
  expect([...run.expired, ...run.owners()].filter((nodeId) => nodeId !== 'node-0')).toEqual([])
})

/** The lease time while detection adapts (A5). All times are virtual. */
import { expect, test } from 'vitest'
import { deploy } from './deployment.js'

const FAST = { detection: { detectWithinMs: 1000 }, failoverAfterMs: 2500 }

test('the lease time follows the detection time in both directions, without an election', async () => {
  await using run = await deploy(3, FAST)
  const [a, b, c] = run.test.nodes
  const { term } = a.explain().authority!
  const held = await run.lock(a)
  for (let pauses = 0; pauses < 12; pauses++) {
    const node = pauses % 2 === 0 ? b : c
    run.test.pause(node)
    await run.test.advance(1400)
    run.test.resume(node)
    await run.test.advance(20_000)
  }
  expect(a.explain().authority).toMatchObject({ term, leaseMs: 2 * a.detection().set.silenceMs })
  await run.test.advance(3_700_000)
  expect(a.explain().authority).toMatchObject({ term, leaseMs: FAST.failoverAfterMs })
  expect(held.signal.aborted).toBe(false)
})

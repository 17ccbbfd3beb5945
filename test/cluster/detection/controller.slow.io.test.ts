/** Retuning of heartbeats end to end, on a simulated network. */
import { afterEach, expect, it } from 'vitest'
import type { EventOf } from '../../../src/cluster/events/events.js'
import type { Membership } from '../../../src/cluster/membership.js'
import { DetectionWorld } from './world.js'

const MINUTE_MS = 60_000

let world: DetectionWorld

afterEach(async () => {
  await world.end()
})

it('sends more heartbeats under jitter, and reports infeasible targets', async () => {
  world = new DetectionWorld()
  const detection = { detectWithinMs: 1000, mistakesPerNodeDay: 0.001 }
  const [node] = (await world.form(3, { detection })) as [Membership]
  const reported: EventOf<'detectionInfeasible'>[] = []
  node.on('detectionInfeasible', (event) => reported.push(event))
  const begun = node.detection()
  expect(begun.set.basis).toBe('assumed')
  await world.run(2 * MINUTE_MS)
  const quiet = node.detection()
  expect(quiet.set).toMatchObject({ basis: 'measured', intervalMs: begun.set.intervalMs })
  expect(quiet.links).toMatchObject({ mistakes: 0, pA: 1 })
  expect(quiet.links.tdMaxMs).toBeLessThan(1000)

  world.network.setLatency('any', 'any', { minMs: 0, maxMs: 60 })
  await world.run(4 * MINUTE_MS)
  const uneven = node.detection()
  expect(uneven.set.intervalMs).toBeLessThan(quiet.set.intervalMs)
  expect(uneven.links.tdMaxMs).toBeLessThan(1000)
  expect(reported).toEqual([])

  world.network.loss('any', 'any', 0.2)
  await world.run(4 * MINUTE_MS)
  expect(reported.length).toBe(1)
  const { nearest, set, why, shadows } = node.detection()
  expect(nearest?.detectWithinMs).toBeGreaterThan(1100)
  expect(why).toContain(`detectWithinMs ${nearest?.detectWithinMs}`)
  // Detection is slower, within its bound.
  expect(set.silenceMs).toBeGreaterThan(uneven.set.silenceMs)
  expect(set.silenceMs).toBeLessThan(2000)
  expect(node.peers().every(({ detection }) => detection.suspectAfterMs > 1000)).toBe(true)
  const mistakes = shadows.map((shadow) => shadow.mistakes)
  expect(mistakes).toEqual(mistakes.toSorted((a, b) => b - a))
  expect(mistakes[0]).toBeGreaterThan(0)
})

it('detects a frozen member within the target time', async () => {
  world = new DetectionWorld()
  const [node, , frozen] = (await world.form(3, { detection: { detectWithinMs: 600 } })) as [
    Membership,
    Membership,
    Membership,
  ]
  await world.run(MINUTE_MS)
  let reportedMs = Number.POSITIVE_INFINITY
  node.on('unreachable', () => {
    reportedMs = world.clock.nowMs()
  })
  const { address } = frozen.self
  const frozenMs = world.clock.nowMs()
  world.network.pause(address)
  await world.run(2000)
  world.network.resume(address)
  expect(reportedMs - frozenMs).toBeLessThanOrEqual(node.detection().set.expected!.detectWithinMs)
  await world.run(10_000)
  expect(node.detection().members.mistakes).toBe(1)
})

/** Counts the snapshot requests of simulated nodes, under all rules of the simulator. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { readPlan } from '../../../src/lab/sim/plan/read-plan.js'
import { Run } from '../../../src/lab/sim/run-plan.js'
import { SimulatedMember } from '../../../src/lab/sim/services/member.js'

const NODES = 20
const CRASH_MS = 10_000

test('when the coordinator and another owner crash, only the next coordinator contacts a quorum', async () => {
  const settings = { shards: NODES, minMembers: NODES, stableAfterMs: 7000 }
  const faults = [{ kind: 'crash', atMs: CRASH_MS, nodes: [1, 12] }]
  const run = new Run(
    readPlan(JSON.stringify({ seed: 1, nodes: NODES, settings, faults, faultsMs: CRASH_MS + 1000 })),
  )
  const sent: { readonly from: string; readonly type: string }[] = []
  const { request } = SimulatedMember.prototype
  const spy = vi.spyOn(SimulatedMember.prototype, 'request')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(function (this: SimulatedMember, to, topic, bytes, options) {
    if (run.sim.nowMs >= CRASH_MS && /^skein:snapshots(:index)?$/.test(topic))
      sent.push({ from: this.node.uid, type: JSON.parse(`${bytes}`).type })
    return request.call(this, to, topic, bytes, options)
  })
  await run.go()
  const of = (...types: string[]) => sent.filter(({ type }) => types.includes(type))
  expect(new Set(of('survey', 'store').map(({ from }) => from)).size).toBe(1)
  expect(of('holders')).toEqual([])
  // Three units move, and each has at most five old and new holders.
  expect(of('claim').length).toBeGreaterThanOrEqual(3)
  expect(of('claim').length).toBeLessThanOrEqual(3 * 5)
  expect(of('look').length).toBeLessThanOrEqual(3 * 5 * 3)
})

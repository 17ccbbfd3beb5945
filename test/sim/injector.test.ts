/** A fault that does nothing makes a search look better than it is. */
import { expect, it } from 'vitest'
import { FAULT_KINDS, type Fault } from '../../src/lab/sim/plan/plan.js'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { Run } from '../../src/lab/sim/run-plan.js'

/** A restart follows: it makes for traffic, and reads the date. */
async function eventsUnder(...faults: readonly object[]) {
  const restart: Partial<Fault> = { kind: 'crash', atMs: 9000, forMs: 500, nodes: [2] }
  const plan = { seed: 1, nodes: 3, faults: [...faults, restart], faultsMs: 12_000 }
  const run = new Run(readPlan(JSON.stringify(plan)))
  await run.go()
  return run.sim.nodes.flatMap(({ events }) => events)
}

it.each(Object.keys(FAULT_KINDS))('%s changes a run, also where it names no others', async (kind) => {
  const fault = { kind, atMs: 2000, forMs: 8000, nodes: [kind === 'join' ? 4 : 2] }
  const plain = await eventsUnder()
  expect(await eventsUnder()).toEqual(plain)
  expect(await eventsUnder(fault)).not.toEqual(plain)
})

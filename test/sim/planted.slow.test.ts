/** Proves that each simulator rule can fail: a plan passes, and then breaks the rule once a bug is planted. */
import { afterEach, expect, it, vi } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { runPlan } from '../../src/lab/sim/run-plan.js'
import { MEMBERSHIP_BUGS } from './planted/membership-bugs.js'
import { OPERATION_BUGS } from './planted/operation-bugs.js'
import { UNIT_BUGS } from './planted/unit-bugs.js'

afterEach(() => {
  vi.restoreAllMocks()
})

for (const bug of [...MEMBERSHIP_BUGS, ...UNIT_BUGS, ...OPERATION_BUGS])
  it(`${bug.rule} catches: ${bug.title}`, async () => {
    const plan = readPlan(JSON.stringify({ seed: 1, nodes: 3, faultsMs: 40_000, ...bug.plan }))
    expect((await runPlan(plan)).violation?.message, 'without the bug').toBeUndefined()
    bug.plant()
    const { violation } = await runPlan(plan)
    expect(violation?.rule, violation?.detail).toBe(bug.rule)
  })

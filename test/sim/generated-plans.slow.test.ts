import { describe, expect, it } from 'vitest'
import { PLAN_LIMITS } from '../../src/lab/sim/plan/plan.js'
import { BadPlan, readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { SCENARIOS } from '../../src/lab/sim/plan/scenarios.js'
import { runPlan } from '../../src/lab/sim/run-plan.js'

const NAMED = Object.entries(SCENARIOS).filter(([name]) => name !== 'swarm')

describe('scenarios', () => {
  it.each(NAMED)('%s breaks no rule and is deterministic', async (name, { draw }) => {
    const options = { seed: 7, nodesMin: 3, nodesMax: 6, faultsMs: 60_000 }
    const { violation, ...figures } = await runPlan(draw(options))
    expect(violation).toBeUndefined()
    expect(await runPlan(draw(options))).toEqual({ violation, ...figures })
    expect(figures.plan.faults.length === 0).toBe(name === 'quiet')
  })

  it.each(Object.entries(SCENARIOS))('%s is read back as it was printed', (_name, { draw }) => {
    for (const nodes of [1, 2, 40]) {
      const plan = draw({ seed: 11, nodesMin: nodes, nodesMax: nodes, faultsMs: 600_000 })
      expect(readPlan(JSON.stringify(plan))).toEqual(plan)
    }
  })

  it('a plan of the maximum duration stays within the fault limit', () => {
    const { draw } = SCENARIOS['swarm']!
    const sizes = Array.from({ length: 20 }, (_, i) => i + 1).map(
      (seed) => draw({ seed, nodesMin: 3, nodesMax: 3, faultsMs: PLAN_LIMITS.faultsMsMax }).faults.length,
    )
    expect(Math.max(...sizes)).toBeLessThanOrEqual(PLAN_LIMITS.faultsMax)
    // The sample includes the highest fault intensity.
    expect(Math.max(...sizes)).toBeGreaterThan(PLAN_LIMITS.faultsMax / 2)
  })
})

describe('a plan from JSON', () => {
  const good = { seed: 1, nodes: 3, faultsMs: 1000 }
  const cut = { kind: 'cut', atMs: 1, nodes: [1] }

  it.each([
    ['{', /not JSON/],
    ['[]', /the plan: expected an object/],
    [{ ...good, nodes: 0 }, /nodes is 0: expected a whole number from 1/],
    [{ ...good, node: 1 }, /the plan has "node": expected only/],
    [{ ...good, faults: {} }, /faults: expected a list/],
    [{ ...good, faults: [{ ...cut, kind: 'cat' }] }, /faults\[0\].kind is "cat": expected one of crash/],
    [{ ...good, faults: [{ ...cut, nodes: ['n1'] }] }, /faults\[0\].nodes\[0\] is "n1"/],
    [{ ...good, faults: [{ ...cut, on: 'never' }] }, /faults\[0\].on is "never"/],
    [{ ...good, settings: { strategy: 'none' } }, /settings.strategy is "none": expected one of/],
    [{ ...good, settings: { observersMax: -1 } }, /settings.observersMax is -1/],
    [{ ...good, settings: { tombstoneKeepMs: 1 } }, /tombstoneKeepMs must be longer than joinTimeoutMs/],
  ])('is refused with the name of the invalid field (%#)', (value, message) => {
    const json = typeof value === 'string' ? value : JSON.stringify(value)
    expect(() => readPlan(json)).toThrow(BadPlan)
    expect(() => readPlan(json)).toThrow(message)
  })
})

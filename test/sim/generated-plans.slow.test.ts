import { describe, expect, it } from 'vitest'
import { BadText } from '../../src/base/options/text-file.js'
import { PLAN_LIMITS, type Plan } from '../../src/lab/sim/plan/plan.js'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { PLAN_DEFAULTS, SCENARIOS } from '../../src/lab/sim/plan/scenarios.js'
import { Run, runPlan } from '../../src/lab/sim/run-plan.js'
import { MACHINE_DEFAULTS } from '../../src/membership/model/settings.js'
import { stepRulesOf } from '../../src/membership/quorum/step-rules.js'

const NAMED = Object.entries(SCENARIOS).filter(([name]) => name !== 'swarm')

const stepRulesIn = (plan: Plan) => stepRulesOf({ ...plan.settings, downing: new Run(plan).sim.downing })

describe('scenarios', () => {
  it.each(NAMED)('%s breaks no rule and is deterministic', async (name, { draw }) => {
    const options = { seed: 7, nodesMin: 3, nodesMax: 6, faultsMs: 60_000 }
    const { violation, ...figures } = await runPlan(draw(options))
    expect(violation).toBeUndefined()
    expect(await runPlan(draw(options))).toEqual({ violation, ...figures })
    expect(figures.plan.faults.length === 0).toBe(name === 'quiet')
  })

  it.each(['ambush', 'partition', 'flapping', 'rolling-restart', 'churn', 'one-bad-link', 'pause', 'leave'])(
    '%s breaks no rule with and without quorum steps',
    async (name) => {
      const plans = Array.from({ length: 30 }, (_, seed) =>
        SCENARIOS[name]!.draw({ seed, nodesMin: 3, nodesMax: 5, faultsMs: 50_000 }),
      )
      for (const rules of ['quorum', 'full']) {
        const plan = plans.find((one) => stepRulesIn(one) === rules && one.settings.aggregation === 'quorum')
        expect((await runPlan(plan!)).violation?.message, rules).toBeUndefined()
      }
    },
  )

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

  it('keeps the meaning that it had in earlier releases, where that differs from the defaults of a node', () => {
    expect(readPlan(JSON.stringify(good)).settings).toMatchObject({
      engine: 'typescript',
      strategy: 'keepMajority',
      stableAfterMs: 5000,
      downAllWhenUnstableMs: 4000,
      explicitDownAll: true,
      dataDir: 'kept',
      seeds: 3,
    })
  })

  it('otherwise has the defaults of a node', () => {
    const shared = Object.entries(MACHINE_DEFAULTS).filter(([name]) => name in PLAN_DEFAULTS)
    expect(shared.length).toBeGreaterThanOrEqual(8)
    expect(PLAN_DEFAULTS).toMatchObject(Object.fromEntries(shared))
  })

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
    expect(() => readPlan(json)).toThrow(BadText)
    expect(() => readPlan(json)).toThrow(message)
  })
})

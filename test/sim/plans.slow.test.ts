/**
 * Runs the stored plans. Each file is also valid input for `skein simulate --plan`.
 *
 * - `plans/`: regression plans, which must break no rule. `SKEIN_PLAN_SEEDS=20` tries 20 more seeds for each.
 *   Half of those that name no engine run the C++ control plane; repeat that with `--set engine=native`.
 *   A plan that omits `explicitDownAll` runs twice: as written, and with the default deadline and its quorum steps.
 * - `known-failures/<rule>/`: plans that still break that rule. They are reported as skipped, not as passed.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import type { Plan } from '../../src/lab/sim/plan/plan.js'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { runPlan } from '../../src/lab/sim/run-plan.js'
import { ENGINES } from './engines.js'

const EXTRA_SEEDS = Number(process.env['SKEIN_PLAN_SEEDS'] ?? 0)

const list = (folder: string) => readdirSync(new URL(folder, import.meta.url))
const textOf = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')
const load = (path: string) => readPlan(textOf(path))

/** Gives every second plan the C++ control plane, if it is built. The name decides, so that a new plan moves no other. */
function loadForEitherEngine(name: string): Plan {
  const text = textOf(`plans/${name}`)
  const plan = readPlan(text)
  const own = (JSON.parse(text) as Partial<Plan>).settings?.engine
  const engine = own ?? ENGINES[name.length % ENGINES.length]!
  return { ...plan, settings: { ...plan.settings, engine } }
}

async function expectNoViolation(plan: Plan): Promise<void> {
  for (let seed = plan.seed; seed <= plan.seed + EXTRA_SEEDS; seed++)
    expect((await runPlan({ ...plan, seed })).violation?.message, `seed ${seed}`).toBeUndefined()
}

/** These two strategies have no down-all deadline. */
function hasOpenDeadline(name: string): boolean {
  const { settings } = JSON.parse(textOf(`plans/${name}`)) as Partial<Plan>
  return (
    settings?.explicitDownAll === undefined &&
    !['manual', 'unsafeAutoDown'].includes(settings?.strategy ?? '')
  )
}

it.each(list('plans'))('%s breaks no rule', (name) => expectNoViolation(loadForEitherEngine(name)))

it.each(list('plans').filter(hasOpenDeadline))('%s breaks no rule with the default deadline', (name) => {
  const plan = loadForEitherEngine(name)
  return expectNoViolation({ ...plan, settings: { ...plan.settings, explicitDownAll: false } })
})

for (const rule of list('known-failures'))
  it.for(list(`known-failures/${rule}`))(`known failure: %s breaks ${rule}`, async (name, context) => {
    const { violation } = await runPlan(load(`known-failures/${rule}/${name}`))
    expect(violation?.rule, 'if the cause is fixed, move the file to plans/').toBe(rule)
    context.skip(`known failure: ${rule}`)
  })

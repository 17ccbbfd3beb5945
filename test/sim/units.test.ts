/** Units under random faults: of each there is one, and never two. */
import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { runPlan } from '../../src/lab/sim/run-plan.js'
import { CLI } from '../cli/process.js'

const SEEDS = 60

it(`${SEEDS} seeds leave no unit with two owners, or without one`, { timeout: 300_000 }, () => {
  const flags = ['--scenario', 'units', '--nodes', '3..7', '--seeds', `${SEEDS}`, '--json']
  const { stdout, stderr } = spawnSync(process.execPath, [CLI, 'simulate', ...flags], { encoding: 'utf8' })
  const lines = stdout.trim().split('\n')
  expect(lines.slice(0, -1), stderr).toEqual([])
  expect(JSON.parse(lines.at(-1) as string)).toMatchObject({
    seeds: SEEDS,
    safetyViolations: 0,
    livenessViolations: 0,
  })
})

it('the directory names the owners that go on where two clusters have become one', async () => {
  const settings = { strategy: 'unsafeAutoDown', shards: 2 }
  const faults = [{ kind: 'cut', atMs: 10_000, forMs: 35_000, nodes: [3], others: [] }]
  const plan = readPlan(JSON.stringify({ seed: 1, nodes: 3, settings, faults, faultsMs: 45_000 }))
  expect((await runPlan(plan)).violation).toBeUndefined()
})

/** Tests the long-job example: first the computation, then the cluster. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import {
  create,
  type Part,
  restore,
  resultOf,
  snapshot,
  step,
  undisturbed,
} from '../../../examples/long-job/job.js'

const SEED = 7
const STEPS = 30

function run(part: Part, steps: number): Part {
  for (let done = 0; done < steps; done += 1) part = step(part)
  return part
}

it('gives the same result when resumed from any snapshot', () => {
  const whole = run(create(SEED, 0), STEPS)
  for (let kept = 0; kept < STEPS; kept += 1) {
    const bytes = snapshot(run(create(SEED, 0), kept))
    expect(run(restore(bytes), STEPS - kept)).toEqual(whole)
  }
  expect(undisturbed(SEED, 1, STEPS)).toBe(resultOf([whole.digest]))
})

it('gives another result for a skipped or repeated step, or another seed or part', () => {
  const whole = run(create(SEED, 0), STEPS)
  const half = run(create(SEED, 0), STEPS / 2)
  const others = [
    run({ ...half, step: half.step + 1 }, STEPS / 2 - 1),
    run({ ...half, step: half.step - 1 }, STEPS / 2 + 1),
    run(create(SEED + 1, 0), STEPS),
    run(create(SEED, 1), STEPS),
  ]
  expect(new Set([whole, ...others].map(({ digest }) => digest)).size).toBe(5)
})

it('is the same on every machine', () => {
  expect(undisturbed(SEED, 6, STEPS)).toBe('2347cf39bb5e8285403fd97fe1b78b60b92203da90014642684b49b424ce8c7d')
})

it('survives a killed and a paused agent without delaying the others', () => {
  const script = fileURLToPath(new URL('../../../scripts/dev/run-example.mjs', import.meta.url))
  const args = [script, 'long-job', '--json', '--steps', '250']
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 240_000 })
  expect(status, stderr).toBe(0)
  const summary = JSON.parse(stdout.trim().split('\n').at(-1) as string)
  expect(summary).toMatchObject({ summary: true, bitEqual: true, kills: 1 })
  // Redoing the whole part would take 250 steps.
  expect(summary.redoneSteps).toBeLessThan(100)
})

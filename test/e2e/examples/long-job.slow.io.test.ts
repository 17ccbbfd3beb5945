/** The long-job example: the job by itself, then all of it. */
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

it('comes to the same bits when it is interrupted anywhere and goes on from its last snapshot', () => {
  const whole = run(create(SEED, 0), STEPS)
  for (let kept = 0; kept < STEPS; kept += 1) {
    const bytes = snapshot(run(create(SEED, 0), kept))
    expect(run(restore(bytes), STEPS - kept)).toEqual(whole)
  }
  expect(undisturbed(SEED, 1, STEPS)).toBe(resultOf([whole.digest]))
})

it('comes to other bits when a step is left out or done twice, or with another seed or part', () => {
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

it('has the same result though an agent is killed and another one stands still, and nobody else waits for them', () => {
  const script = fileURLToPath(new URL('../../../scripts/dev/run-example.mjs', import.meta.url))
  const args = [script, 'long-job', '--json', '--steps', '250']
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 55_000 })
  expect(status, stderr).toBe(0)
  const summary = JSON.parse(stdout.trim().split('\n').at(-1) as string)
  expect(summary).toMatchObject({ summary: true, bitEqual: true, kills: 1 })
  // All of the part would have been 250.
  expect(summary.redoneSteps).toBeLessThan(100)
})

/** Runs random clusters under random faults and all rules. `npm run search` tries fresh seeds. */
import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { CLI } from '../cli/process.js'

const FIXED = 200

interface Summary {
  readonly seeds: number
  readonly safetyViolations: number
  readonly livenessViolations: number
}

/** Fails with each broken rule and the command that reproduces it. */
function swarm(firstSeed: number, seeds: number): Summary {
  // One worker: other tests use the remaining cores.
  const flags = ['--scenario', 'swarm', '--nodes', '3..9', '--workers', '1', '--json']
  const range = ['--first-seed', `${firstSeed}`, '--seeds', `${seeds}`]
  const { stdout, stderr } = spawnSync(process.execPath, [CLI, 'simulate', ...flags, ...range], {
    encoding: 'utf8',
    maxBuffer: 1 << 28,
  })
  const lines = stdout.trim().split('\n')
  const broken = lines.slice(0, -1).map((line) => {
    const { violation, replay } = JSON.parse(line) as { violation: { rule: string }; replay: string }
    return `${violation.rule}: ${replay}`
  })
  expect(broken, stderr).toEqual([])
  return JSON.parse(lines.at(-1) as string) as Summary
}

const CLEAN = { summary: true, safetyViolations: 0, livenessViolations: 0 }

it(`${FIXED} seeds break no rule`, () => {
  expect(swarm(1, FIXED)).toMatchObject({ ...CLEAN, seeds: FIXED })
})

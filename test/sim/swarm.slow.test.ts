/** Random clusters under random faults, held to all rules: seeds that never change, and fresh ones whose numbers are printed. */
import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { CLI } from '../cli/process.js'

const FIXED = 200
const FRESH = 20

interface Summary {
  readonly seeds: number
  readonly safetyViolations: number
  readonly livenessViolations: number
}

/** What broke is the message of a failure, with the command that repeats it. */
function swarm(firstSeed: number, seeds: number): Summary {
  // Other tests have the other cores, and each worker has to warm up for itself.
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

it(`${FIXED} seeds break no rule`, { timeout: 1_200_000 }, () => {
  expect(swarm(1, FIXED)).toMatchObject({ ...CLEAN, seeds: FIXED })
})

it(`${FRESH} fresh seeds break no rule`, () => {
  const first = 1_000_000 + Math.floor(Math.random() * 1e9)
  console.log(
    `fresh seeds: skein simulate --scenario swarm --nodes 3..9 --first-seed ${first} --seeds ${FRESH}`,
  )
  expect(swarm(first, FRESH)).toMatchObject({ ...CLEAN, seeds: FRESH })
})

/** Runs the auto-down-incident example. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'

const SCRIPT = fileURLToPath(new URL('../../../scripts/dev/run-example.mjs', import.meta.url))

interface Outcome {
  readonly downing: string
  readonly events: readonly string[]
  readonly stillMember: boolean
  readonly direct: { readonly answered: number; readonly failed: number }
  readonly routed: { readonly answered: number; readonly failed: number }
  readonly failedAfterHealing: number
}

it('a short partition removes a member under unsafeAutoDown, but not under keepMajority', () => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [SCRIPT, 'auto-down-incident', '--json'], {
    encoding: 'utf8',
    timeout: 240_000,
  })
  expect(status, stderr).toBe(0)
  const [bare, patient] = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Outcome) as [Outcome, Outcome]

  expect(bare).toMatchObject({ downing: 'unsafeAutoDown', stillMember: false })
  expect(bare.events).toEqual(['unreachable', 'down', 'removed', 'quarantined'])
  expect(bare.failedAfterHealing).toBeGreaterThan(0)

  expect(patient).toMatchObject({ downing: 'keepMajority', stillMember: true, failedAfterHealing: 0 })
  expect(patient.events).toEqual(['unreachable', 'reachable'])
  // Routed requests are unaffected.
  expect(patient.routed.failed).toBe(0)
  expect(patient.routed.answered).toBeGreaterThan(20)
})

/** Checks exclusive ownership of units under faults. */
import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { SCENARIOS } from '../../src/lab/sim/plan/scenarios.js'
import { Run, runPlan } from '../../src/lab/sim/run-plan.js'
import { CLI } from '../cli/process.js'

const SEEDS = 60

function simulate(scenario: string, seeds: number) {
  const flags = ['--scenario', scenario, '--nodes', '3..7', '--seeds', `${seeds}`, '--workers', '1', '--json']
  const { stdout, stderr } = spawnSync(process.execPath, [CLI, 'simulate', '--no-shrink', ...flags], {
    encoding: 'utf8',
  })
  const failures = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(failures.pop(), stderr).toMatchObject({ seeds, safetyViolations: 0 })
  return failures
}

it(`${SEEDS} seeds leave no unit or lock with two owners, or without one`, () => {
  const failures = simulate('units', SEEDS)
  // Only an exception of G4 may occur: an election that outlasts the shortest lease, on the slowest network.
  for (const { seed, violation } of failures) {
    const { settings } = SCENARIOS['units']!.draw({ seed, nodesMin: 3, nodesMax: 7, faultsMs: 120_000 })
    const found = [violation.rule, settings.stableAfterMs <= 5000, settings.latencyMaxMs]
    expect(found, `seed ${seed}: ${violation.detail}`).toEqual(['leasesAreRenewed', true, 200])
  }
  expect(failures.length).toBeLessThanOrEqual(3)
})

it('ordinary operations break none of G1 to G4', () => {
  expect(simulate('operations', 12)).toEqual([])
})

it('the directory names the surviving owners after two clusters merge', async () => {
  const settings = { strategy: 'unsafeAutoDown', shards: 2 }
  const faults = [{ kind: 'cut', atMs: 10_000, forMs: 35_000, nodes: [3], others: [] }]
  const plan = readPlan(JSON.stringify({ seed: 1, nodes: 3, settings, faults, faultsMs: 45_000 }))
  expect((await runPlan(plan)).violation).toBeUndefined()
})

it('a partitioned owner with a busy event loop stops before its successor starts', async () => {
  const fault = (kind: string, atMs: number, forMs: number) => ({ kind, atMs, forMs, nodes: [3], others: [] })
  const faults = [
    fault('cut', 15_000, 50_000),
    ...Array.from({ length: 11 }, (_, i) => fault('block', 15_010 + i * 4500, 4490)),
  ]
  const settings = { stableAfterMs: 10_000, shards: 6 }
  const plan = readPlan(JSON.stringify({ seed: 1, nodes: 3, settings, faults, faultsMs: 70_000 }))
  expect((await runPlan(plan)).violation).toBeUndefined()
})

const SEEDS_PARTITIONED = { kind: 'cut', atMs: 10_000, forMs: 50_000, nodes: [1, 2] }
const MAJORITY_DIES = { kind: 'crash', atMs: 10_000, nodes: [1, 2, 3] }

it.each([
  ['a partition outlasts foundAloneAfterMs', SEEDS_PARTITIONED, {}, []],
  ['most seeds restart behind it without disks', SEEDS_PARTITIONED, { dataDir: 'none' }, ['firstStart']],
  ['they do so with an arbiter', SEEDS_PARTITIONED, { dataDir: 'none', arbiter: true }, []],
  ['a durable majority dies', MAJORITY_DIES, {}, ['override']],
  ['a volatile majority dies', MAJORITY_DIES, { dataDir: 'none', rejoin: true }, ['lostVoters']],
])('starts only the expected histories when %s', async (_, fault, more, expected) => {
  const settings = { shards: 1, foundAloneAfterMs: 20_000, ...more }
  const run = new Run(
    readPlan(JSON.stringify({ seed: 1, nodes: 5, settings, faults: [fault], faultsMs: 60_000 })),
  )
  await run.go()
  const votes = [...run.processes!.byUid.values()].flatMap(({ disk }) => disk.votes)
  const reasons = new Map(votes.map(({ record: { history } }) => [history.id, history.reason]))
  expect([...reasons.values()]).toEqual(['firstStart', ...expected])
})

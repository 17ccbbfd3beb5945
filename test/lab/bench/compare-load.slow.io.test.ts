/** The comparison of two checkouts' load tests must not hide a run that failed. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const FOLDER = `${ROOT}bench/membership/compare-load`
const { compare } = await import(`${FOLDER}/compare.mjs`)
const { comparisonLines } = await import(`${FOLDER}/text.mjs`)

/** One run per list of convergence times. */
function runsOf(side: string, ...runs: (number | null)[][]) {
  const resultOf = (lastMs: number | null) => ({
    lastMs,
    ok: lastMs !== null,
    overloaded: lastMs === null,
    falseUnreachable: 2,
  })
  return runs.map((times) => ({ side, results: times.map(resultOf) }))
}

function bench(...flags: string[]) {
  const args = [`${FOLDER}/main.mjs`, '--against', ROOT, '--nodes', '3', ...flags]
  return spawnSync(process.execPath, args, { encoding: 'utf8' })
}

it('takes ratios within rounds, and keeps repeated scenarios apart', () => {
  const [first, second] = compare(
    ['add:1', 'add:1'],
    [
      ...runsOf('current', [100, 1], [200, 1], [400, 1]),
      ...runsOf('baseline', [500, 7], [400, 7], [1200, 7]),
    ],
  )
  expect(first.figures.lastMs.ratio).toEqual({ median: 3, min: 2, max: 5, count: 3 })
  expect(second.figures.lastMs.ratio.median).toBe(7)
})

it('ranks a run that never converged last, and counts a run without a result', () => {
  const runs = [
    ...runsOf('current', [1000], [null], [], [3000]),
    ...runsOf('baseline', [6000], [6000], [6000], [6000]),
  ]
  const lines: string[] = comparisonLines(compare(['form'], runs))
  expect(lines.map((line) => line.trim().split(/ {2,}/))).toEqual(
    expect.arrayContaining([
      ['last node converged, s', '3 (1 to never)', '6', '4 (2 to 6), n=2'],
      ['failed', '2 of 4 (1 no result)', '0 of 4'],
      ['overloaded', '1 of 3', '0 of 4'],
      ['false unreachables', '6', '8'],
    ]),
  )
})

it('alternates the order, and keeps the results and the reason of failed runs', () => {
  const { status, stdout } = bench(
    '--scenario',
    'form',
    '--rounds',
    '2',
    '--json',
    '--',
    '--expect',
    'form.nodes==4',
  )
  const lines = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  const run = {
    results: [{ scenario: 'form', ok: true }],
    failure: expect.stringContaining('limit check failed'),
  }
  expect(lines).toMatchObject([
    ...['current', 'baseline', 'baseline', 'current'].map((side) => ({ side, ...run })),
    { scenario: 'form', figures: { steps: { ratio: { count: 2 } } } },
  ])
  expect(status).toBe(1)
})

it('ends and reports a run that takes too long', () => {
  const { status, stdout } = bench('--scenario', 'quiet:60s', '--rounds', '1', '--run-timeout', '1')
  expect(stdout).toContain('2 of 2 runs failed:\n  round 1, current: exceeded --run-timeout of 1 s')
  expect(status).toBe(1)
})

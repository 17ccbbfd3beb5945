import { expect, it } from 'vitest'
import { comparableRuns, growthOf } from '../../../src/lab/load/growth.js'
import type { LoadResult } from '../../../src/lab/load/result.js'

const result = (nodes: number): LoadResult =>
  ({
    line: { nodes, cpuMsPerNodeSecond: 2, bytesPerNodeSecond: 10 * Math.sqrt(nodes) },
    marginalRssKiBPerNode: 3 * nodes,
  }) as LoadResult

it('fits the exponents of constant, square-root and linear costs', () => {
  expect(growthOf([50, 100, 400, 1000].map(result))).toEqual({
    nodes: [50, 100, 400, 1000],
    exponents: { cpu: 0, bytes: 0.5, memory: 1 },
  })
})

it('compares only the successful runs of the last scenario', () => {
  const run = (scenario: string, ok: boolean) => ({ line: { scenario, ok } }) as LoadResult
  expect(comparableRuns([run('join', true), run('quiet', true), run('quiet', false)])).toEqual([
    run('quiet', true),
  ])
})

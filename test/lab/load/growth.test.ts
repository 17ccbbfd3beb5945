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

it('fits the busiest node, and names the fastest type among those that matter', () => {
  const withTraffic = (nodes: number): LoadResult => {
    const byType = { steady: 9000, presence: 10 * nodes, rare: nodes ** 2 / 1000, [`only-${nodes}`]: 500 }
    const traffic = {
      bytesPerNodeSecond: 10_000,
      byType,
      busiestNodeId: 'node-0',
      busiestBytesPerSecond: nodes,
    }
    return { ...result(nodes), line: { ...result(nodes).line, traffic } }
  }
  expect(growthOf([100, 10].map(withTraffic))).toMatchObject({
    exponents: { traffic: 0, busiestTraffic: 1 },
    fastestType: { type: 'presence', exponent: 1, bytesPerNodeSecond: 1000 },
  })
})

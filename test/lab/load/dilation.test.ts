/** The choice of a dilation factor, CPU accounts, and the warnings of a dilated test. */
import { expect, it } from 'vitest'
import { adviceFor } from '../../../src/lab/load/capacity.js'
import { isWorthRestarting } from '../../../src/lab/load/dilation/auto.js'
import { CpuAccounts } from '../../../src/lab/load/dilation/cpu-accounts.js'
import { estimatedDilation, pacedFactor } from '../../../src/lab/load/dilation/factor.js'
import { remainingMs } from '../../../src/lab/load/durations.js'
import type { LoadLine } from '../../../src/lab/load/result.js'
import { summaryOf } from '../../../src/lab/load/verdicts/summary.js'
import { measured, result } from './results.js'

function advised(line: Partial<LoadLine>) {
  const own = result(line)
  return { ...own, advice: adviceFor(own, 500, [{ descriptors: 1, memoryMiB: 1, cores: 2 }]) }
}

it('estimates the bounds of the factor from the nodes per core', () => {
  expect(estimatedDilation(10, 2)).toEqual({ min: 1, max: 1 })
  expect(estimatedDilation(1000, 2).max).toBe(4 * estimatedDilation(1000, 8).max)
  expect(estimatedDilation(100_000, 1).max).toBe(1000)
})

it('keeps a burst of 15 real seconds below the lag limit, and speeds up afterwards', () => {
  const bounds = estimatedDilation(1000, 2)
  let [factor, lagMs] = [bounds.min, 0]
  for (let waitMs = 0; waitMs < 15_000; waitMs += 50) {
    factor = pacedFactor(factor, waitMs, bounds)
    lagMs += 50 / factor
  }
  expect(factor).toBe(bounds.max)
  expect(lagMs).toBeLessThan(500)
  for (let step = 0; step < 40; step++) factor = pacedFactor(factor, 0, bounds)
  expect(factor).toBe(bounds.min)
})

it('names the factor that would fit', () => {
  expect(advised({ loopLagP99Ms: 2000 }).advice?.text).toContain('Use --dilate 6 ')
  expect(advised({ loopLagP99Ms: 1000, dilation: 4 }).advice?.text).toContain('Use --dilate 12 ')
})

it('estimates the remaining real time', () => {
  const test = { clusterMs: 10_000, realMs: 80_000 }
  expect(remainingMs([3000, 5000], { clusterMs: 1000, realMs: 0 }, test)).toBe(56_000)
  expect(remainingMs([3000, 5000], { clusterMs: 9000, realMs: 0 }, test)).toBe(40_000)
})

it('starts again only while that reduces the lag, and at most twice', () => {
  const first = advised({ loopLagP99Ms: 2000, dilation: 1 })
  const better = advised({ loopLagP99Ms: 700, dilation: 6 })
  expect(isWorthRestarting(advised({ dilation: 1 }), [])).toBe(false)
  expect(isWorthRestarting(first, [])).toBe(true)
  expect(isWorthRestarting(better, [first])).toBe(true)
  expect(isWorthRestarting(advised({ loopLagP99Ms: 1950, dilation: 6 }), [first])).toBe(false)
  expect(isWorthRestarting(better, [first, first])).toBe(false)
})

it('finds the node with the busiest second, and ignores the work of the test', () => {
  let [cpuMs, nowMs] = [0, 0]
  const accounts = new CpuAccounts(
    { cpuMs: () => cpuMs, nowMs: () => nowMs, idleMs: () => nowMs },
    2000,
    () => {},
  )
  const work = (nodeId: string, ms: number) => {
    accounts.enter(accounts.of(nodeId))
    cpuMs += ms
    accounts.enter(accounts.overhead)
    cpuMs += 5000
  }
  for (; nowMs < 4000; nowMs += 500) {
    work('steady', 400)
    if (nowMs >= 3000) work('bursty', 900)
  }
  expect(accounts.busiest()).toEqual({ nodeId: 'bursty', cpuMsPerSecond: 450, peakCpuMsPerSecond: 1800 })
  expect(accounts.sustained()).toMatchObject({ nodeId: 'steady', cpuMsPerSecond: 800 })
  accounts.begin()
  work('steady', 10)
  expect(accounts.busiest()).toEqual({ nodeId: 'steady', cpuMsPerSecond: 10, peakCpuMsPerSecond: 10 })
})

it('warns of what dilation flatters', () => {
  const verdictOf = (line: Partial<LoadLine>, limit = 'form.p99Ms<100') =>
    summaryOf(
      measured([result({ dilation: 4, ...line })], {
        verdicts: [{ limit, scenario: 'form', size: 8, value: 1, holds: true }],
      }),
    ).verdict
  const busiestNode = { nodeId: 'node-3', cpuMsPerSecond: 900, peakCpuMsPerSecond: 2000 }
  expect(verdictOf({})).toMatch(/^Passed \(dilated 4x\):/)
  expect(verdictOf({ busiestNode })).toContain(
    'node-3 would need more than one core (up to 2) during cluster formation',
  )
  expect(verdictOf({ scenario: 'loss:1%' })).toContain('TCP retransmits in real time')
  expect(verdictOf({}, '*.flows.buy.after.p99Ms<5')).toContain('limits on call latency')
  expect(verdictOf({ dilation: 1 }, '*.after.p99Ms<5')).toMatch(/^Passed:/)
})

/** The aggregation of false positives across processes. */
import { expect, it } from 'vitest'
import type { Collected } from '../../../src/lab/load/host-protocol.js'
import { resultOf } from '../../../src/lab/load/measure.js'

function hostReport(
  ...suspicions: readonly (readonly [uid: string, firstMs: number])[]
): Collected & { isVictim: boolean } {
  const counts = { disagreeing: 0, disagreedMs: 0, flaps: 0 }
  const sizes = { rssKiB: 1, ownRssKiB: 0, descriptors: 1, descriptorsMax: 1, work: {} }
  return {
    observed: {
      ...{ ...counts, agreedMs: [0], falseReports: [], views: [], sizes: [] },
      suspicions: suspicions.map(([uid, firstMs]) => ({ uid, nodeId: uid[0]!, firstMs, reports: 2 })),
    },
    costs: {
      ...sizes,
      elapsedMs: 1000,
      cpuMs: 1,
      loopLagP99Ms: 0,
      nodes: [],
      messageBytes: { byType: [], byNode: [] },
    },
    isVictim: false,
  }
}

it('ignores reports about downed members and restarted fault targets', () => {
  const { line, suspected } = resultOf(
    {
      ...{ scenario: 'flap:1', nodes: 5, atMs: 0, ok: true, remark: '', timeWait: 0, beatIntervalMs: 1000 },
      targeted: new Set(['d']),
      downedMs: new Map(Object.entries({ a1: 500, b1: 500 })),
    },
    [hostReport(['a1', 600], ['b1', 600], ['d2', 100]), hostReport(['b1', 400], ['c1', 700])],
  )
  expect(suspected).toEqual([
    { nodeId: 'b', reports: 4 },
    { nodeId: 'c', reports: 2 },
  ])
  expect(line.falseUnreachable).toBe(6)
})

it('counts nodes without measurements as not converged', () => {
  const outcome = {
    scenario: 'form',
    nodes: 2,
    atMs: 0,
    ok: false,
    remark: '',
    timeWait: 0,
    beatIntervalMs: 1000,
  }
  const { line, unconverged } = resultOf(
    { ...outcome, unmeasured: 1, targeted: new Set(), downedMs: new Map() },
    [hostReport()],
  )
  expect(unconverged).toBe(1)
  expect(line).toMatchObject({ firstMs: 0, p50Ms: 0, lastMs: null, cpuMsPerNodeSecond: 1 })
})

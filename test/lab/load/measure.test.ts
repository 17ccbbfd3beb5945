/** Who counts as suspected by mistake, over all processes. */
import { expect, it } from 'vitest'
import type { Collected } from '../../../src/lab/load/host-protocol.js'
import { resultOf } from '../../../src/lab/load/measure.js'

function told(
  ...suspicions: readonly (readonly [uid: string, firstMs: number])[]
): Collected & { isHurt: boolean } {
  const counts = { disagreeing: 0, disagreedMs: 0, flaps: 0, falseUnreachable: suspicions.length }
  const sizes = { rssKiB: 1, ownRssKiB: 0, descriptors: 1, descriptorsMax: 1 }
  return {
    observed: {
      ...{ ...counts, agreedMs: [0], falseReports: [], views: [], sizes: [] },
      suspicions: suspicions.map(([uid, firstMs]) => ({ uid, nodeId: uid[0]!, firstMs, reports: 2 })),
    },
    costs: { ...sizes, elapsedMs: 1000, cpuMs: 1, loopLagP99Ms: 0, nodes: [] },
    isHurt: false,
  }
}

it('is no mistake to miss a member after it was downed, or the restart of one that is being stopped', () => {
  const { line, suspected } = resultOf(
    {
      ...{ scenario: 'flap:1', nodes: 5, atMs: 0, ok: true, remark: '', timeWait: 0, beatIntervalMs: 1000 },
      hurt: new Set(['d']),
      downedMs: new Map(Object.entries({ a1: 500, b1: 500 })),
    },
    [told(['a1', 600], ['b1', 600], ['d2', 100]), told(['b1', 400], ['c1', 700])],
  )
  expect(suspected).toEqual([
    { nodeId: 'b', reports: 4 },
    { nodeId: 'c', reports: 2 },
  ])
  expect(line.falseUnreachable).toBe(6)
})

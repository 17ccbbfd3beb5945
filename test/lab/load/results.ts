/** Load test result fixtures. */
import type { Measured } from '../../../src/lab/load/report/report-data.js'
import type { CallFigures, LoadLine, LoadResult } from '../../../src/lab/load/result.js'
import { liveWorkPerNode } from '../../../src/lab/report/work-per-node.js'

export const WORK = liveWorkPerNode(
  {
    'work.steps': 100,
    'work.handleUs': 25_000,
    'work.evaluations': 40,
    'work.linksOpened': 6,
    'work.newEntries': 4800,
    'work.entriesByKind.members': 2000,
    'work.entriesByKind.reachability': 4000,
    'work.messagesByType.gossip': 2500,
    'work.messagesByType.initJoin': 40,
    'work.messagesByType.initJoinNack': 30,
    'work.messagesByType.vector': 20,
    'work.messagesByType.digest': 16,
    'work.messagesByType.initJoinAck': 10,
    'work.messagesByType.report': 4,
  },
  2,
)

const SPREAD = { mean: 1, p99: 1, max: 1 }

export function result(line: Partial<LoadLine>, more: Partial<LoadResult> = {}): LoadResult {
  return {
    line: {
      ...{ scenario: 'form', nodes: 8, ok: true, firstMs: 10, p50Ms: 20, p99Ms: 30, lastMs: 40, views: 2 },
      ...{
        falseUnreachable: 0,
        flaps: 0,
        bytesPerNodeSecond: 500,
        cpuMsPerNodeSecond: 2,
        rssKiBPerNode: 2048,
      },
      ...{ fdsPerNode: 20, timeWait: 0, loopLagP99Ms: 3, overloaded: false, ...line },
    },
    ...{
      size: line.nodes ?? 8,
      remark: '',
      agreedMs: [10, 40],
      unconverged: 0,
      falseReports: [],
      suspected: [],
      sizes: [[0, 8, 8]],
    },
    ...{
      disagreementNodeSeconds: 0,
      marginalRssKiBPerNode: 1000,
      fdsMaxPerNode: 20,
      bytes: SPREAD,
      messages: SPREAD,
    },
    ...{ messageKinds: { beats: 1, gossip: 1, sent: 0, received: 0 }, coresUsed: 2 },
    timeline: { startMs: 0, durationMs: 1000, timedFromMs: 0, callsFromMs: 0, events: [] },
    ...{ downed: [], decisions: [], troubles: {}, counts: {}, ...more },
  }
}

function calls(more: Partial<CallFigures> = {}): CallFigures {
  return {
    ...{ calls: 10_000, perSecond: 2000, late: 0, failed: 0, lost: 0, duplicates: 0, disordered: 0 },
    ...{ p50Ms: 1, p90Ms: 2, p99Ms: 5, p999Ms: 9, maxMs: 12, why: {}, ...more },
  }
}

const PHASES = {
  before: calls(),
  during: calls({
    late: 300,
    failed: 20,
    p99Ms: 21_000,
    maxMs: 30_000,
    why: { '<b>ERR_SKEIN_UNREACHABLE': 20 },
  }),
  after: calls(),
}

export const CUT = result(
  { scenario: 'partition:6|2:30s', work: WORK },
  {
    downed: ['node-6', 'node-7'].map((nodeId) => ({
      nodeId,
      by: ['node-0'],
      afterMs: 24_000,
      endedAfterMs: 25_000,
      backAfterMs: 31_000,
    })),
    decisions: [
      {
        afterMs: 24_000,
        by: 'node-0',
        strategy: 'keepMajority',
        decision: 'downUnreachable',
        members: 2,
        why: 'the larger side survives',
      },
    ],
    users: {
      ...{ noticedMs: 30_000, duringMs: 2000, ...PHASES, flows: { bid: PHASES } },
      seconds: [-1, 0, 1, 2].map((second) => ({
        second,
        calls: 9,
        late: 1,
        failed: 1,
        lost: 0,
        p50Ms: second === 1 ? null : 1,
        p99Ms: 9,
      })),
    },
    units: {
      units: 4,
      starts: 1,
      ownersMax: 1,
      twoOwnersMs: 0,
      doubleStarts: 0,
      ownerlessMs: 7000,
      fencesFallen: 0,
      ownersStopped: 1,
      withoutOwner: 0,
    },
    counts: { pricesFallen: 0 },
  },
)

export function measured(results: readonly LoadResult[], more: Partial<Measured> = {}): Measured {
  const run = {
    command: 'skein load',
    startedAt: '2026-01-02T03:04:05.000Z',
    tookMs: 1000,
    machine: 'a machine',
    notes: [],
  }
  return { run, settings: { downing: 'keepMajority' }, flows: {}, hosts: [], results, verdicts: [], ...more }
}

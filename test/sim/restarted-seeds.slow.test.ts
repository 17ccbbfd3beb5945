/** F6: without a partition, seeds that restart without their disks start no second history. */
import { expect, it } from 'vitest'
import { readPlan } from '../../src/lab/sim/plan/read-plan.js'
import { Run } from '../../src/lab/sim/run-plan.js'

const STOP_MS = 8000

it.each([
  { seeds: 2, kind: 'restart', forMs: 20_000, loopback: true },
  { seeds: 2, kind: 'crash', forMs: 31_300, loopback: false },
  { seeds: 1, kind: 'restart', forMs: 14_100, loopback: true },
  { seeds: 2, kind: 'restart', forMs: 320_000, loopback: false },
  { seeds: 2, kind: 'restart', forMs: 25_000, loopback: true, blocked: [3] },
  { seeds: 3, kind: 'restart', forMs: 25_000, loopback: true, stopped: [1, 2], blocked: [3] },
])('%j', async ({ seeds, kind, forMs, loopback, stopped = [1, 2].slice(0, seeds), blocked = [] }) => {
  const faults = [
    { kind, atMs: STOP_MS, forMs, nodes: stopped },
    ...blocked.map((node) => ({ kind: 'block', atMs: STOP_MS + forMs - 600, forMs: 4000, nodes: [node] })),
  ]
  const settings = { seeds, loopback, shards: 1, dataDir: 'none' }
  const plan = { seed: forMs, nodes: 5, settings, faults, faultsMs: STOP_MS + forMs + 5000 }
  const run = new Run(readPlan(JSON.stringify(plan)))
  await run.go()
  const votes = [...run.processes!.byUid.values()].flatMap(({ disk }) => disk.votes)
  expect(new Set(votes.map(({ record }) => record.history.id)).size).toBe(1)
})

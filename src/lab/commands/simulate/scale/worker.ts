/** The worker thread of the scenario `scale`. It runs synchronously and posts its progress. */
import type { WorkPerNode } from '../../../report/work-per-node.js'
import { LargeCluster } from '../../../sim/large-cluster.js'
import { serveJobs } from '../../worker-pool.js'

export interface ScalePlan {
  readonly seed: number
  readonly nodes: number
  /** How many nodes crash together after the cluster has formed. */
  readonly killed: number
}

/** One line of `--json`. */
export interface ScaleResult {
  readonly scenario: string
  readonly nodes: number
  /** All nodes reached the correct view. */
  readonly ok: boolean
  /** Virtual time until the last one did. */
  readonly lastMs: number
  readonly falseUnreachable: number
  readonly perNode: WorkPerNode
  readonly cpuSeconds: number
  readonly rssMiB: number
}

export interface ScaleProgress {
  readonly scenario: string
  readonly passedMs: number
  readonly agreeing: number
  readonly rssMiB: number
}

export type ScaleMessage = { readonly result: ScaleResult } | { readonly progress: ScaleProgress }

/** The virtual time within which all nodes must agree. */
const SETTLE_MS_MAX = 60_000
/** Virtual time between two scenarios. */
const REST_MS = 3000
const PROGRESS_MS = 1000
/** Simulation events between two readings of the real clock. */
const PROGRESS_EVENTS = 64

const rssMiB = (): number => Math.round(process.memoryUsage.rss() / 2 ** 20)

serveJobs<ScalePlan, ScaleMessage>(({ seed, nodes, killed }, post) => {
  const cluster = new LargeCluster(seed)
  const hasFormed = run(cluster, 'form', () => cluster.start(nodes), post)
  if (!hasFormed || killed === 0) return
  cluster.rest(REST_MS)
  run(cluster, `crash:${killed}`, () => cluster.kill(killed), post)
})

function run(
  cluster: LargeCluster,
  scenario: string,
  begin: () => void,
  post: (message: ScaleMessage) => void,
): boolean {
  const cpuBefore = process.cpuUsage()
  const falseBefore = cluster.falseUnreachable
  let events = 0
  let postedMs = performance.now()
  begin()
  const ok = cluster.settle(SETTLE_MS_MAX, () => {
    events++
    if (events % PROGRESS_EVENTS !== 0 || performance.now() < postedMs + PROGRESS_MS) return
    postedMs = performance.now()
    const { passedMs, agreeing } = cluster
    post({ progress: { scenario, passedMs, agreeing, rssMiB: rssMiB() } })
  })
  const { user, system } = process.cpuUsage(cpuBefore)
  const result = {
    scenario,
    nodes: cluster.runningCount,
    ok,
    lastMs: Math.round(cluster.passedMs),
    falseUnreachable: cluster.falseUnreachable - falseBefore,
    perNode: cluster.perNode,
    cpuSeconds: Math.round((user + system) / 1e5) / 10,
    rssMiB: rssMiB(),
  }
  post({ result })
  return ok
}

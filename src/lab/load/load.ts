/** Runs a load test plan: starts the cluster, runs each scenario and cleans up. */
import { randomBytes } from 'node:crypto'
import { SkeinError } from '../../base/errors.js'
import { LiveFailure } from '../live/live-failure.js'
import { adviceFor } from './capacity.js'
import { add, churn, leave, quiet, rollingRestart, start, traffic } from './changes.js'
import { DEADLINE_GRACE_MS, LoadTimeout } from './deadline.js'
import { ClusterTime, type Dilation, type Elapsed } from './dilation/cluster-time.js'
import { startPacing } from './dilation/pacer.js'
import { expectedMs, plannedMs, remainingMs } from './durations.js'
import { crash, flap, loss, partition, pause } from './faults.js'
import type { Pulse } from './host-protocol.js'
import { addedProcesses, type Layout, largestSize, layOut, SEEDS, seedsIn } from './layout.js'
import { type HostSpec, LoadCluster } from './load-cluster.js'
import { LoadTest } from './load-test.js'
import type { Environment, Machines } from './machines/environment.js'
import { LocalProcesses } from './machines/local-processes.js'
import { Phases } from './phases.js'
import { hogs, quota } from './pressure.js'
import type { Consequences, LoadResult, ViewResult } from './result.js'
import type { NamedScenario, Scenario } from './scenarios.js'
import { hasWork, type NodeSetup, needsServices, type SetupFacts } from './setup/node-setup.js'
import { checkRoles, nodeIndexesOf } from './targets.js'
import type { Flow } from './work/flows.js'

export interface LoadPlan {
  readonly nodes: number
  /**
   * Default: one per core, or more if the file descriptor limit requires it. Excludes the processes of fault
   * targets.
   */
  readonly processes?: number | undefined
  readonly setup: NodeSetup
  readonly scenarios: readonly NamedScenario[]
  /** The time limit of each step beyond its planned duration. */
  readonly timeoutMs: number
  /** How long calls are measured after each scenario. */
  readonly restMs: number
}

export interface LoadListener {
  /** A new cluster starts. */
  starting(dilation: Dilation): void
  /** `remainingMs` estimates the real time until the last scenario has ended. */
  doing(scenario: string, remainingMs: () => number): void
  result(result: LoadResult): void
  /** Receives a sample from each process every second. If omitted, no samples are taken. */
  readonly pulse?: ((pulses: readonly Pulse[]) => void) | undefined
}

const PULSE_INTERVAL_MS = 1000

/**
 * Validates the user's modules and options in a separate process. Rejects with `ERR_SKEIN_INVALID_OPTION`.
 */
export async function describeLoad(plan: LoadPlan, signal: AbortSignal): Promise<SetupFacts> {
  const { setup, nodes, timeoutMs } = plan
  const localProcesses = new LocalProcesses()
  const stop = () => void localProcesses.close()
  signal.addEventListener('abort', stop)
  // Placeholder addresses for validation. Nothing connects to them.
  const seeds = Array.from({ length: SEEDS }, (_, i) => `127.0.0.1:${i + 1}`)
  const terms = { cluster: 'load', seeds, nodes, nodesMax: largestSize(plan), setup, host: 0, process: 0 }
  try {
    return (
      await localProcesses.start('setup').ask({ cmd: 'describe', terms }, timeoutMs + DEADLINE_GRACE_MS)
    ).facts!
  } catch (error) {
    if (signal.aborted) throw new LiveFailure('interrupted', 'interrupted')
    const why = (error as Error).message.replace(/^setup: describe:? /, '')
    throw new SkeinError('ERR_SKEIN_INVALID_OPTION', `cannot set up the nodes: ${why}. Nothing was started`)
  } finally {
    signal.removeEventListener('abort', stop)
    await localProcesses.close()
  }
}

export interface LoadRun {
  readonly facts: SetupFacts
  readonly machines: Machines
  readonly listener: LoadListener
  readonly signal: AbortSignal
  readonly dilation?: Dilation | undefined
}

/**
 * Rejects with `ERR_SKEIN_CAPACITY` or `ERR_SKEIN_INVALID_OPTION` before starting anything. Rejects with
 * `LiveFailure` if a process exits, a step times out or `signal` fires. Always ends the processes it started.
 */
export async function runLoad(plan: LoadPlan, run: LoadRun): Promise<void> {
  const { listener } = run
  const { test, specs } = await openTest(plan, run)
  const { cluster } = test
  const restMs = hasWork(plan.setup) ? plan.restMs : undefined
  const phases = new Phases(test, restMs)
  const expected = plan.scenarios.map(({ scenario }) => expectedMs(scenario, restMs ?? 0))
  const sinceStart = cluster.time.stopwatch()
  const pacing = startPacing(cluster, test.parts.environment)
  const pulse = watchPulse(cluster, listener)
  try {
    listener.starting(cluster.time.dilation)
    cluster.deadline.start('starting the node processes')
    const hosts = await Promise.all(specs.map((spec) => cluster.addHost(spec)))
    for (const [i, { name, scenario }] of plan.scenarios.entries()) {
      test.scenario = name
      const elapsed = cluster.time.stopwatch()
      listener.doing(name, () => remainingMs(expected.slice(i), elapsed(), sinceStart()))
      const isFirst = scenario.kind === 'form'
      const fromMs = cluster.time.nowMs()
      const report = (result: ViewResult & Consequences) =>
        listener.result(completed({ ...result, size: plan.nodes }, scenario, elapsed(), run))
      cluster.deadline.start(name, plannedMs(scenario))
      const result = await phases
        .around(() => (isFirst ? start(test, hosts) : runScenario(test, scenario)), scenario)
        .catch((error: unknown) => {
          if (error instanceof LoadTimeout) {
            const toMs = cluster.time.nowMs()
            const consequences = cluster.ledger.close({ beforeMs: undefined, fromMs, toMs, endMs: toMs })
            report({ ...test.timedOut(error), ...consequences, sustained: undefined })
          }
          throw error
        })
      report(result)
      if (isFirst && !result.line.ok && plan.scenarios.length > 1)
        throw new LiveFailure(
          'the cluster did not form, so the remaining scenarios were skipped',
          'notFormed',
        )
    }
  } finally {
    clearInterval(pacing)
    clearInterval(pulse)
    await cluster.close()
  }
}

/** Reserves addresses and plans the first processes, but starts none. */
async function openTest(plan: LoadPlan, { facts, machines, signal, dilation }: LoadRun) {
  const { nodes, setup, timeoutMs } = plan
  const scenarios = plan.scenarios.map(({ scenario }) => scenario)
  const capacities = machines.capacities()
  const services = needsServices(setup) ? { callsPerSecond: programRate(facts.flows) } : undefined
  const config = { ...plan, scenarios, services, lanes: lanesFor(facts.flows, nodes) }
  const layout = layOut(config, ...capacities)
  checkRoles(plan.scenarios, facts.roles)
  const indexes = nodeIndexesOf(layout.processes, facts.roles)
  if (dilation !== undefined) await machines.requireDilation()
  const environment = await machines.open(layout, scenarios, facts.certifiedHosts)
  const specs = specsOf(layout, indexes, environment)
  const seeds = specs.flatMap((spec) => spec.places.slice(0, spec.seeds).map(({ listen }) => listen))
  const name = `load-${randomBytes(3).toString('hex')}`
  const terms = { cluster: name, seeds, nodes, nodesMax: largestSize(plan), dilation: dilation?.max, setup }
  const cluster = new LoadCluster(terms, facts, environment, signal, timeoutMs, new ClusterTime(dilation))
  const placement = { side: 0, host: 0 }
  const moreHosts = (count: number): readonly HostSpec[] =>
    addedProcesses(count, capacities[0]!, config).map((own, i) => ({
      name: `process ${cluster.hosts.length + i} (added)`,
      places: environment.places(placement, own),
      seeds: 0,
      ...placement,
    }))
  return {
    specs,
    test: new LoadTest({ cluster, beatIntervalMs: facts.beatIntervalMs, environment, moreHosts }),
  }
}

/** Adds both times to a dilated result, and advice to an overloaded one. */
function completed(
  measured: LoadResult,
  { kind }: Scenario,
  { clusterMs, realMs }: Elapsed,
  { facts, machines, dilation }: LoadRun,
): LoadResult {
  const times = dilation && {
    dilation: dilation.max,
    clusterMs: Math.round(clusterMs),
    realMs: Math.round(realMs),
  }
  const result = { ...measured, line: { ...measured.line, ...times } }
  // These scenarios cause event loop lag on purpose.
  if (kind === 'hogs' || kind === 'quota') return result
  // Timings are unreliable once event loop lag exceeds half a heartbeat interval, or any flow's `lateMs`.
  const lagMaxMs = Math.min(facts.beatIntervalMs / 2, ...facts.flows.map(({ lateMs }) => lateMs))
  return { ...result, advice: adviceFor(result, lagMaxMs, machines.distinct()) }
}

function specsOf(
  layout: Layout,
  indexes: readonly (readonly number[])[],
  environment: Environment,
): readonly HostSpec[] {
  const seeds = seedsIn(layout)
  return layout.processes.map(({ nodes, ...plan }, i) => {
    const places = environment
      .places(plan, nodes)
      .map(({ listen }, place) => ({ nodeId: `node-${indexes[i]![place]}`, listen }))
    return { ...plan, name: `process ${i}`, places, seeds: seeds[i]! }
  })
}

function programRate(flows: readonly Flow[]): number {
  return flows.reduce((sum, { kind, perSecond }) => sum + (kind === 'call' ? perSecond : 0), 0)
}

/** Estimates the extra data connections per node. The targets of a program's calls are unknown. */
function lanesFor(flows: readonly Flow[], nodes: number): number {
  const lanes = flows.map(({ kind, to, shards, subscribers }) => {
    if (kind === 'unit' || kind === 'publish') return 2 * (kind === 'unit' ? shards : subscribers)
    return to === 'any' || to.startsWith('role:') ? nodes : 0
  })
  return Math.min(nodes, Math.max(0, ...lanes))
}

function runScenario(test: LoadTest, scenario: Exclude<Scenario, { kind: 'form' }>): Promise<ViewResult> {
  switch (scenario.kind) {
    case 'quiet':
      return quiet(test, scenario)
    case 'add':
      return add(test, scenario)
    case 'crash':
    case 'silent':
      return crash(test, scenario)
    case 'pause':
      return pause(test, scenario)
    case 'flap':
      return flap(test, scenario)
    case 'partition':
      return partition(test, scenario)
    case 'loss':
      return loss(test, scenario)
    case 'hogs':
      return hogs(test, scenario)
    case 'quota':
      return quota(test, scenario)
    case 'rolling-restart':
      return rollingRestart(test, scenario)
    case 'churn':
      return churn(test, scenario)
    case 'traffic':
      return traffic(test, scenario)
    case 'leave':
      return leave(test, scenario)
  }
}

function watchPulse(cluster: LoadCluster, { pulse }: LoadListener): NodeJS.Timeout | undefined {
  if (pulse === undefined) return undefined
  return setInterval(() => {
    cluster.pulse().then(pulse, () => {
      // The running scenario reports the same failure.
    })
  }, PULSE_INTERVAL_MS)
}

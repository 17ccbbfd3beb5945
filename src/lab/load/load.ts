/** Runs a load test plan: starts the cluster, runs each scenario and cleans up. */
import { randomBytes } from 'node:crypto'
import { SkeinError } from '../../base/errors.js'
import { LiveFailure } from '../live/live-failure.js'
import { adviceFor } from './capacity.js'
import { add, churn, leave, quiet, rollingRestart, start, traffic } from './changes.js'
import { DEADLINE_GRACE_MS, LoadTimeout } from './deadline.js'
import { ClusterTime, type Dilation, type Elapsed } from './dilation/cluster-time.js'
import { startPacing } from './dilation/pacer.js'
import { heaviestOf } from './dilation/saturation.js'
import { expectedMs, plannedMs, remainingMs } from './durations.js'
import { crash, flap, loss, partition, pause } from './faults.js'
import type { Pulse } from './host-protocol.js'
import {
  addedProcesses,
  type Layout,
  largestSize,
  layOut,
  type ProcessPlan,
  SEEDS,
  seedsIn,
} from './layout.js'
import { type HostSpec, LoadCluster } from './load-cluster.js'
import { LoadTest } from './load-test.js'
import type { Environment, Machines } from './machines/environment.js'
import { LocalProcesses } from './machines/local-processes.js'
import { withLaterPhases } from './measure.js'
import { hogs, quota } from './pressure.js'
import type { Consequences, LoadResult, ViewResult } from './result.js'
import type { NamedScenario, Scenario } from './scenarios.js'
import { hasWork, type NodeSetup, needsServices, type SetupFacts } from './setup/node-setup.js'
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
  readonly hasLimits?: boolean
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
      test.needsRecovery = i < plan.scenarios.length - 1 || restMs !== undefined || plan.hasLimits === true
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

const POLL_MS = 250

/** Measures calls before, during and after a scenario. One scenario's `after` is the next one's `before`. */
class Phases {
  /** `restMs` is the length of `after`, or undefined if the test makes no calls. */
  constructor(
    private readonly test: LoadTest,
    private readonly restMs: number | undefined,
  ) {}

  /**
   * Runs a scenario. `during` lasts until its calls have been answered; for `form` it includes their cold
   * start.
   */
  async around(
    runScenario: () => Promise<ViewResult>,
    { kind }: Scenario,
  ): Promise<ViewResult & Consequences> {
    const { test, restMs } = this
    const { ledger, time } = test.cluster
    const fromMs = time.nowMs()
    const isFirst = kind === 'form'
    const measured = await runScenario()
    const result = kind === 'quiet' || kind === 'traffic' ? measured : { ...measured, sustained: undefined }
    if (restMs === undefined || (isFirst && !result.line.ok)) {
      await test.cluster.takeNotes()
      const nowMs = time.nowMs()
      return { ...result, ...ledger.close({ beforeMs: undefined, fromMs, toMs: nowMs, endMs: nowMs }) }
    }
    test.cluster.deadline.start(`measuring the calls of ${test.scenario}`, isFirst ? restMs : 0)
    const recovery = await test.watch(async () => {
      if (isFirst) await this.startCalls().then(() => test.sleep(restMs))
      await this.awaitCalls(time.nowMs(), 'answered')
    })
    const toMs = time.nowMs()
    test.cluster.deadline.start(`measuring the calls after ${test.scenario}`, restMs)
    const rest = await test.watch(() => test.sleep(restMs))
    const endMs = time.nowMs()
    await this.awaitCalls(endMs, 'all')
    const consequences = ledger.close({
      beforeMs: isFirst ? undefined : fromMs - restMs,
      fromMs,
      toMs,
      endMs,
    })
    const { cpuMsPerNodeSecond, rssKiBPerNode, bytesPerNodeSecond, fdsPerNode, loopLagP99Ms } = rest.line
    const atRest = {
      cpuMsPerNodeSecond,
      rssKiBPerNode,
      bytesPerNodeSecond,
      fdsPerNode,
      loopLagP99Ms,
      traffic: rest.line.traffic,
      busiestNode: rest.line.busiestNode,
    }
    const sustained = heaviestOf([result.sustained, rest.sustained])
    return { ...withLaterPhases(result, [recovery, rest]), ...consequences, atRest, sustained }
  }

  /** Starts calls only in processes that are never killed or paused, which keeps the rate constant. */
  private async startCalls(): Promise<void> {
    const { cluster } = this.test
    const nonVictims = cluster.hosts.filter(({ victimsOf }) => victimsOf === undefined)
    const nodes = nonVictims.reduce((sum, { places }) => sum + places.length, 0)
    await Promise.all(
      nonVictims.map((host) => cluster.ask(host, { cmd: 'call', share: host.places.length / nodes })),
    )
  }

  /**
   * Waits for open calls until their timeout or the test's deadline. Drains the journals twice, because a
   * receiver may report an arrival before the sender has reported the call.
   */
  private async awaitCalls(untilMs: number, which: 'answered' | 'all'): Promise<void> {
    const { cluster } = this.test
    const { time } = cluster
    await cluster.takeNotes()
    for (;;) {
      await cluster.takeNotes()
      if (!cluster.ledger.calls.isWaiting(untilMs, time.nowMs(), which)) return
      if (time.nowMs() >= cluster.deadline.atMs) return
      await cluster.sleep(POLL_MS)
    }
  }
}

// Gives the victim processes of a scenario such as `crash:1@worker` nodes with that role. A node's roles follow
// from its index, so the test chooses the indexes of each process accordingly.

/** The roles of each node, by index. */
type Roles = readonly (readonly string[])[]

/** Throws `ERR_SKEIN_INVALID_OPTION` if no node has the role of a scenario. */
export function checkRoles(scenarios: readonly NamedScenario[], roles: Roles): void {
  const known = [...new Set(roles.flat())]
  const aimless = scenarios.find(({ scenario: { role } }) => role !== undefined && !known.includes(role))
  if (aimless === undefined) return
  const remedy =
    known.length === 0
      ? 'Set roles in the options of --program or --settings'
      : `Choose from ${known.join(', ')}`
  throw new SkeinError(
    'ERR_SKEIN_INVALID_OPTION',
    `Scenario ${aimless.name} can never happen: no node has the role ${aimless.scenario.role}. ${remedy}`,
  )
}

/**
 * Returns the node indexes of each process. Victims with a role take its highest indexes, and the other
 * processes take the rest in order. Throws `ERR_SKEIN_INVALID_OPTION` if too few nodes have a role.
 */
export function nodeIndexesOf(
  processes: readonly ProcessPlan[],
  roles: Roles,
): readonly (readonly number[])[] {
  let free = Array.from({ length: processes.reduce((sum, { nodes }) => sum + nodes, 0) }, (_, index) => index)
  const aimed = processes.map(({ nodes, role }) => {
    if (role === undefined) return undefined
    const own = free.filter((index) => roles[index]!.includes(role)).slice(-nodes)
    if (own.length < nodes)
      throw new SkeinError(
        'ERR_SKEIN_INVALID_OPTION',
        `Too few nodes have the role ${role} for the faults that target it. Faults of different sizes need different nodes. Lower their counts, or give more nodes that role`,
      )
    free = free.filter((index) => !own.includes(index))
    return own
  })
  return processes.map(({ nodes }, i) => aimed[i] ?? free.splice(0, nodes))
}

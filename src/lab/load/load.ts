/** A load test from its plan to its last result. */
import { randomBytes } from 'node:crypto'
import { SkeinError } from '../../errors.js'
import { LiveFailure } from '../live/host-process.js'
import { adviceFor } from './capacity.js'
import { add, churn, leave, quiet, rollingRestart, start, traffic } from './changes.js'
import { crash, flap, loss, partition, pause } from './faults.js'
import type { Pulse } from './host-protocol.js'
import { type Layout, layOut, SEEDS, seedsIn } from './layout.js'
import { type HostSpec, LoadCluster } from './load-cluster.js'
import { LoadTest } from './load-test.js'
import type { Ground, Machines } from './machines/ground.js'
import { OwnProcesses } from './machines/own-processes.js'
import { Phases } from './phases.js'
import { hogs, quota } from './pressure.js'
import type { LoadResult, ViewResult } from './result.js'
import type { NamedScenario, Scenario } from './scenarios.js'
import { hasWork, type NodeSetup, type SetupFacts } from './setup/node-setup.js'
import type { Flow } from './work/flows.js'

export interface LoadPlan {
  readonly nodes: number
  /** Default: one for each core, and more where one process may not open enough sockets. */
  readonly processes?: number | undefined
  readonly setup: NodeSetup
  readonly scenarios: readonly NamedScenario[]
  /** For each scenario, beyond the time that it takes by itself. */
  readonly timeoutMs: number
  /** After each scenario, where somebody calls. */
  readonly restMs: number
}

export interface LoadListener {
  doing(scenario: string): void
  result(result: LoadResult): void
  /** Once a second, from each process. Left out, nobody is asked. */
  readonly pulse?: ((pulses: readonly Pulse[]) => void) | undefined
}

const PULSE_INTERVAL_MS = 1000
/** For the user's modules to load. */
const DESCRIBE_TIMEOUT_MS = 120_000

/** Loads what the user brings, in a process of its own. Rejects with `ERR_SKEIN_INVALID_OPTION` for what no node would start with. */
export async function describeLoad({ setup, nodes }: LoadPlan, signal: AbortSignal): Promise<SetupFacts> {
  const own = new OwnProcesses()
  const stop = () => void own.close()
  signal.addEventListener('abort', stop)
  // Nothing listens there: options are checked with some addresses.
  const seeds = Array.from({ length: SEEDS }, (_, i) => `127.0.0.1:${i + 1}`)
  const terms = { cluster: 'load', seeds, nodes, setup, host: 0, process: 0 }
  try {
    return (await own.start('setup').ask({ cmd: 'describe', terms }, DESCRIBE_TIMEOUT_MS)).facts!
  } catch (error) {
    if (signal.aborted) throw new LiveFailure('interrupted')
    const why = (error as Error).message.replace(/^setup: describe:? /, '')
    throw new SkeinError(
      'ERR_SKEIN_INVALID_OPTION',
      `the nodes cannot be set up: ${why}. Nothing was started`,
    )
  } finally {
    signal.removeEventListener('abort', stop)
    await own.close()
  }
}

export interface LoadRun {
  readonly facts: SetupFacts
  readonly machines: Machines
  readonly listener: LoadListener
  readonly signal: AbortSignal
}

/**
 * Rejects with `ERR_SKEIN_CAPACITY` or `ERR_SKEIN_INVALID_OPTION` before anything is started, and with `LiveFailure` when a process ends by
 * itself, the cluster does not recover from a fault, or `signal` fires. However it ends, nothing it started is left.
 */
export async function runLoad(plan: LoadPlan, { facts, machines, listener, signal }: LoadRun): Promise<void> {
  const { nodes, setup, timeoutMs } = plan
  const scenarios = plan.scenarios.map(({ scenario }) => scenario)
  const capacities = machines.capacities()
  const layout = layOut({ ...plan, scenarios, lanes: lanesFor(facts.flows, nodes) }, ...capacities)
  const ground = await machines.open(layout, scenarios)
  const specs = specsOf(layout, ground)
  const seeds = specs.flatMap((spec) => spec.places.slice(0, spec.seeds).map(({ listen }) => listen))
  const name = `load-${randomBytes(3).toString('hex')}`
  const cluster = new LoadCluster({ cluster: name, seeds, nodes, setup }, facts, ground, signal)
  const moreHosts = (count: number): HostSpec => {
    const spot = { side: 0, host: 0 }
    return {
      name: `process ${cluster.hosts.length} (added)`,
      places: ground.places(spot, count),
      seeds: 0,
      ...spot,
    }
  }
  const test = new LoadTest({ cluster, beatIntervalMs: facts.beatIntervalMs, timeoutMs, ground, moreHosts })
  const phases = new Phases(test, hasWork(setup) ? plan.restMs : undefined)
  const lagMaxMs = Math.min(facts.beatIntervalMs, ...facts.flows.map(({ lateMs }) => lateMs * 2)) / 2
  const pulse = watchPulse(cluster, listener)
  try {
    const hosts = await Promise.all(specs.map((spec) => cluster.addHost(spec)))
    for (const { name, scenario } of plan.scenarios) {
      test.scenario = name
      listener.doing(name)
      const isFirst = scenario.kind === 'form'
      const result = await phases.around(() => (isFirst ? start(test, hosts) : play(test, scenario)), isFirst)
      // These starve the nodes on purpose.
      const isStarved = scenario.kind === 'hogs' || scenario.kind === 'quota'
      listener.result({
        ...result,
        size: nodes,
        advice: isStarved ? undefined : adviceFor(result, lagMaxMs, machines.distinct()),
      })
      if (isFirst && !result.line.ok && plan.scenarios.length > 1)
        throw new LiveFailure('the cluster has not formed: nothing else can be measured on it')
    }
  } finally {
    clearInterval(pulse)
    await cluster.close()
  }
}

function specsOf(layout: Layout, ground: Ground): readonly HostSpec[] {
  const seeds = seedsIn(layout)
  return layout.processes.map(({ nodes, ...plan }, i) => {
    return { ...plan, name: `process ${i}`, places: ground.places(plan, nodes), seeds: seeds[i]! }
  })
}

/** With how many others a node exchanges messages on average, beyond its partners. Of a program's own calls nothing is known. */
function lanesFor(flows: readonly Flow[], nodes: number): number {
  const lanes = flows.map(({ kind, to, shards, subscribers }) => {
    if (kind === 'unit' || kind === 'publish') return 2 * (kind === 'unit' ? shards : subscribers)
    return to === 'any' || to.startsWith('role:') ? nodes : 0
  })
  return Math.min(nodes, Math.max(0, ...lanes))
}

function play(test: LoadTest, scenario: Exclude<Scenario, { kind: 'form' }>): Promise<ViewResult> {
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
      // Whoever runs the scenario hears of it too.
    })
  }, PULSE_INTERVAL_MS)
}

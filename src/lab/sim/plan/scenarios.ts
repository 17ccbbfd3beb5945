/** The named scenarios, each of which generates a plan from a seed. */

import { createRandom, pick, type Random, randomInteger } from '../../../base/time/random.js'
import { nativeAvailable } from '../../../transport/native/load.js'
import { drawAmbush } from './ambush.js'
import { withBusyLoop, withSlowness, withSlownessAndFaults } from './busy-loops.js'
import { drawChurn } from './churn.js'
import { fault } from './incidents.js'
import { withLowThresholds, withoutQuorumRule } from './modes.js'
import { drawOperations, drawWithProductDefaults } from './operations.js'
import { type Fault, PLAN_DEFAULTS, type Plan } from './plan.js'
import { withAuthorityFaults } from './recovery-faults.js'
import { drawStaggered } from './staggered.js'
import { drawSwarm, type PlanOptions } from './swarm.js'
import { deadlineOf, withMixedSteps } from './variations.js'
import { withZones } from './zones.js'

export interface Scenario {
  /** One line for `--list`. */
  readonly description: string
  readonly draw: (options: PlanOptions) => Plan
}

export { PLAN_DEFAULTS }

/** Separates the plan's random stream from that of its run. */
const SALT = 0xca1a
const UNIT_SHARDS = 6
/** Enough for a cluster to form first. */
const FORMED_MS = 15_000

type DrawFaults = (random: Random, nodes: number, faultsMs: number) => readonly Fault[]

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  swarm: {
    description: 'random faults and a random configuration',
    draw: drawSwarm,
  },
  units: {
    description: 'a swarm with a singleton, shards, hosted units and locks, under the authority checks',
    draw: drawUnits,
  },
  operations: {
    description:
      'deploys, crash loops, scale-in, a busy coordinator, bad disks and lost stores, under G1 to G4',
    draw: drawOperations,
  },
  gateways: {
    description:
      'a swarm, units or operations in turn, in which every second host that is no seed has no disk',
    draw: drawWithGateways,
  },
  noQuorumRule: {
    description: 'units and locks under manual downing or leaseMajority',
    draw: (options) => withoutQuorumRule(drawUnits(options)),
  },
  defaults: {
    description: 'operations and partitions with no option but dataDir, sometimes beside gateways',
    draw: drawWithProductDefaults,
  },
  busy: {
    description:
      'default settings; any loops block for up to 20 s, links are slow, and nothing may abort or move',
    draw: (options) =>
      withSlowness({
        ...drawWithProductDefaults({ ...options, faultsMs: 0 }),
        faultsMs: options.faultsMs,
      }),
  },
  'busy-with-faults': {
    description: 'the same slowness beside the faults of defaults, with one-way cuts',
    draw: (options) => withSlownessAndFaults(drawWithProductDefaults(options)),
  },
  thresholds: {
    description: 'a swarm that runs the code of large clusters; every third seed has units',
    draw: (options) => withLowThresholds((options.seed % 3 === 0 ? drawUnits : drawSwarm)(options)),
  },
  ambush: {
    description: 'one fault, and up to three more triggered by the events that it causes',
    draw: drawAmbush,
  },
  zones: {
    description: 'a swarm with whole-zone failures and remote data centres',
    draw: (options) => withZones(drawSwarm(options)),
  },
  staggered: {
    description: 'two or three crashes and pauses at random distances, beside a healthy quorum',
    draw: drawStaggered,
  },
  quiet: scenario('a cluster forms, and nothing happens', () => []),
  partition: scenario('every 90 s a network partition of 20 to 45 s', (random, nodes, faultsMs) =>
    every(90_000, faultsMs, (atMs) => {
      const size = randomInteger(random, 1, Math.max(1, Math.floor(nodes / 2)))
      const first = randomInteger(random, 1, nodes - size + 1)
      const part = Array.from({ length: size }, (_, i) => first + i)
      return fault('cut', atMs, randomInteger(random, 20_000, 45_000), part)
    }),
  ),
  flapping: scenario('one node at a time is isolated for 3 s of every 7 s', (random, nodes, faultsMs) =>
    every(60_000, faultsMs, (atMs) => fault('flap', atMs, 40_000, [randomInteger(random, 1, nodes)])),
  ),
  'rolling-restart': scenario(
    'one node after the other is killed and started again',
    (_random, nodes, faultsMs) =>
      every(15_000, faultsMs, (atMs, i) => fault('crash', atMs, 3000, [(i % nodes) + 1])),
  ),
  churn: scenario('every 10 s a node joins, leaves or crashes permanently', (random, nodes, faultsMs) => {
    // The seeds stay, so that new nodes can join.
    const present = Array.from({ length: nodes }, (_, i) => i + 1).slice(3)
    let last = nodes
    return every(10_000, faultsMs, (atMs) => {
      const departs = present.length > 0 && random() < 0.5
      if (departs) {
        const [node] = present.splice(randomInteger(random, 0, present.length - 1), 1)
        return fault(pick(random, ['leave', 'crash'] as const), atMs, 0, [node as number])
      }
      last += 1
      present.push(last)
      return fault('join', atMs, 0, [last])
    })
  }),
  'sustained-churn': {
    description: 'failures, leaves and joins that overlap, at intervals around stableAfterMs',
    draw: drawChurn,
  },
  mixed: {
    description: 'swarm, operations and sustained-churn in turn, with some hosts that take only full steps',
    draw: (options) => withMixedSteps(drawMixable(options)),
  },
  'one-bad-link': scenario(
    'the link between two nodes fails; all other links work',
    (random, nodes, faultsMs) => {
      if (nodes < 2 || faultsMs <= FORMED_MS) return []
      const one = randomInteger(random, 1, nodes - 1)
      return [fault('cut', FORMED_MS, faultsMs - FORMED_MS, [one], [randomInteger(random, one + 1, nodes)])]
    },
  ),
  pause: scenario('one node after the other is stopped (SIGSTOP) for 1 to 25 s', (random, nodes, faultsMs) =>
    every(40_000, faultsMs, (atMs) =>
      fault('pause', atMs, randomInteger(random, 1000, 25_000), [randomInteger(random, 1, nodes)]),
    ),
  ),
  leave: scenario('one node after the other leaves, until one is left', (_random, nodes, faultsMs) =>
    every(10_000, faultsMs, (atMs, i) => fault('leave', atMs, 0, [nodes - i])).slice(0, nodes - 1),
  ),
}

function drawMixable(options: PlanOptions): Plan {
  if (options.seed % 3 === 0) return drawSwarm(options)
  return (options.seed % 3 === 1 ? drawOperations : drawChurn)(options)
}

function drawUnits(options: PlanOptions): Plan {
  const plan = withAuthorityFaults(withBusyLoop(drawSwarm(options)))
  const work = { shards: UNIT_SHARDS, locks: true, discards: true, exits: plan.seed % 2 === 1 }
  return { ...plan, settings: { ...plan.settings, ...work } }
}

function scenario(description: string, drawFaults: DrawFaults): Scenario {
  const draw = (options: PlanOptions): Plan => {
    const { seed, nodesMin, nodesMax, faultsMs } = options
    const random = createRandom(seed ^ SALT)
    const nodes = randomInteger(random, nodesMin, nodesMax)
    const engine = nativeAvailable() ? 'native' : 'typescript'
    return {
      seed,
      nodes,
      settings: { ...PLAN_DEFAULTS, engine, ...deadlineOf(options) },
      faults: drawFaults(random, nodes, faultsMs),
      faultsMs,
    }
  }
  return { description, draw }
}

function every(gapMs: number, untilMs: number, make: (atMs: number, i: number) => Fault): Fault[] {
  const count = Math.max(0, Math.ceil((untilMs - FORMED_MS) / gapMs))
  return Array.from({ length: count }, (_, i) => make(FORMED_MS + i * gapMs, i))
}

function drawWithGateways(options: PlanOptions): Plan {
  const kind = options.seed % 3
  const plan = kind === 0 ? drawSwarm(options) : kind === 1 ? drawUnits(options) : drawOperations(options)
  return { ...plan, settings: { ...plan.settings, dataDir: 'kept', gatewayEvery: 2 } }
}

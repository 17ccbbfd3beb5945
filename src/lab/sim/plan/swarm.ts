/** The scenario `swarm`: random faults and a random configuration, both determined by the seed. */

import { createRandom, pick, type Random, randomInteger } from '../../../base/time/random.js'
import { DOWNING_NAMES } from '../../../membership/downing/by-name.js'
import { drawIncidents } from './incidents.js'
import {
  type Fault,
  type FaultKind,
  PLAN_DEFAULTS,
  PLAN_LIMITS,
  type Plan,
  type PlanSettings,
  SEED_ORDERS,
  TRIGGER_EVENTS,
} from './plan.js'
import { withRecoveryFaults } from './recovery-faults.js'
import { variationsOf } from './variations.js'

/** Separates the plan's random stream from that of its run. */
const SALT = 0x5eed

export interface PlanOptions {
  readonly seed: number
  readonly nodesMin: number
  readonly nodesMax: number
  /** The length of the fault phase. */
  readonly faultsMs: number
  /** The user has set `downAllWhenUnstableMs`. See `deadlineOf` in `variations.ts`. */
  readonly isDeadlineGiven?: boolean
}

/** Relative frequencies. The missing kinds come from incidents, `recovery-faults.ts` and `operations.ts`. */
const WEIGHTS: Readonly<Partial<Record<FaultKind, number>>> = {
  crash: 3,
  move: 2,
  pause: 4,
  block: 4,
  clockJump: 1,
  dateAhead: 1,
  dateBack: 1,
  cut: 8,
  deaf: 5,
  loss: 2,
  lossIn: 2,
  slow: 2,
  flap: 2,
  clog: 2,
  reset: 2,
  join: 3,
  copy: 2,
  leave: 2,
  down: 1,
}

export function drawSwarm({ seed, nodesMin, nodesMax, faultsMs }: PlanOptions): Plan {
  const random = createRandom(seed ^ SALT)
  const nodes = randomInteger(random, nodesMin, nodesMax)
  const settings = { ...drawSettings(random, nodes), ...variationsOf(seed) }
  const { seeds } = settings
  const faults =
    random() < 0.5
      ? drawIncidents(random, { nodes, seeds, next: nodes + 1 }, faultsMs)
      : drawFaults(random, nodes, seeds, faultsMs)
  return withRecoveryFaults({ seed, nodes, settings, faults, faultsMs })
}

/** Favours the default. `unsafeAutoDown` is rare, because it is exempt from several rules. */
function drawStrategy(random: Random): PlanSettings['strategy'] {
  if (random() < 0.5) return 'keepMajority'
  if (random() < 0.01) return 'unsafeAutoDown'
  return pick(
    random,
    DOWNING_NAMES.filter((name) => name !== 'unsafeAutoDown'),
  )
}

export function drawSettings(random: Random, nodes: number): PlanSettings {
  return {
    ...PLAN_DEFAULTS,
    strategy: drawStrategy(random),
    stableAfterMs: pick(random, [3000, 5000, 10_000]),
    downAllWhenUnstableMs: pick(random, [0, 4000, 8000]),
    aggregation: pick(random, ['quorum', 'quorum', 'any'] as const),
    observersMax: pick(random, [2, 4, 10]),
    latencyMaxMs: pick(random, [0.5, 5, 50, 200]),
    driftPpmMax: pick(random, [0, 200, 10_000]),
    minMembers: randomInteger(random, 1, nodes),
    weaklyUpAfterMs: pick(random, [0, 2000, 7000]),
    maxLoopStallMs: pick(random, [20_000, 30_000]),
    ...pick(random, [
      { joinTimeoutMs: 10_000, tombstoneKeepMs: 12_000 },
      { joinTimeoutMs: 30_000, tombstoneKeepMs: 7_200_000 },
    ]),
    restartAfterMs: pick(random, [0, 3000]),
    rejoin: random() < 0.5,
    seeds: randomInteger(random, 1, PLAN_LIMITS.seedsMax),
    seedOrder: pick(random, SEED_ORDERS),
    dataDir: dataDirAt(random()),
    foundAloneAfterMs: pick(random, [0, 120_000]),
    clockErrorMaxMs: pick(random, [0, 0, 60_000, 6 * 3_600_000]),
  }
}

/**
 * Overlapping faults test races. Sequential faults last long enough for a downing decision, whose outcome the
 * rules can then check.
 */
interface Intensity {
  /** The maximum number of faults that begin together. */
  readonly atOnceMax: number
  readonly lastsMs: readonly [min: number, max: number]
  /** The gap to the next fault: from the end of this one if sequential, else from its start. */
  readonly gapMs: readonly [min: number, max: number]
  readonly isSequential: boolean
}

const INTENSITIES: readonly Intensity[] = [
  { atOnceMax: 1, lastsMs: [20_000, 45_000], gapMs: [10_000, 25_000], isSequential: true },
  { atOnceMax: 3, lastsMs: [1000, 45_000], gapMs: [5000, 25_000], isSequential: true },
  { atOnceMax: 2, lastsMs: [100, 30_000], gapMs: [10, 15_000], isSequential: false },
  { atOnceMax: 1, lastsMs: [100, 20_000], gapMs: [10, 3000], isSequential: false },
]

function drawFaults(random: Random, nodes: number, seeds: number, faultsMs: number): Fault[] {
  const intensity = pick(random, INTENSITIES)
  const faults: Fault[] = []
  let nodeCount = nodes
  let atMs = randomInteger(random, 0, 15_000)
  while (atMs < faultsMs) {
    let longestMs = 0
    for (let left = randomInteger(random, 1, intensity.atOnceMax); left > 0; left--) {
      const kind = drawKind(random)
      if (kind === 'join') nodeCount += 1
      const forMs = randomInteger(random, ...intensity.lastsMs)
      const fault = drawFault(random, kind, atMs, forMs, nodeCount, seeds)
      faults.push(random() < 0.25 ? { ...fault, on: pick(random, TRIGGER_EVENTS) } : fault)
      longestMs = Math.max(longestMs, forMs)
    }
    atMs += randomInteger(random, ...intensity.gapMs) + (intensity.isSequential ? longestMs : 0)
  }
  return faults
}

function drawKind(random: Random): FaultKind {
  const kinds = Object.entries(WEIGHTS) as [FaultKind, number][]
  let left = random() * kinds.reduce((sum, [, weight]) => sum + weight, 0)
  for (const [kind, weight] of kinds) {
    left -= weight
    if (left < 0) return kind
  }
  return 'cut'
}

function drawFault(
  random: Random,
  kind: FaultKind,
  atMs: number,
  forMs: number,
  nodeCount: number,
  seeds: number,
): Fault {
  const numbers = Array.from({ length: nodeCount }, (_, i) => i + 1)
  // Node 1 is usually the leader, so it is picked more often.
  const pickNode = (): number => (random() < 0.3 ? 1 : pick(random, numbers))
  const pickNodes = (share: number): number[] => numbers.filter(() => random() < share)
  switch (kind) {
    case 'join':
      return { kind, atMs, forMs: 0, nodes: [nodeCount], others: [] }
    case 'cut':
    case 'deaf':
    case 'lossIn': {
      const nodes = pickNodes(0.4)
      const others = random() < 0.7 ? [] : pickNodes(0.5).filter((n) => !nodes.includes(n))
      return { kind, atMs, forMs, nodes: nodes.length > 0 ? nodes : [pickNode()], others }
    }
    default: {
      const node = pickNode()
      // Seeds keep their addresses.
      const keepsAddress = kind === 'move' && node <= seeds
      return { kind: keepsAddress ? 'crash' : kind, atMs, forMs, nodes: [node], others: [] }
    }
  }
}

function dataDirAt(draw: number): PlanSettings['dataDir'] {
  if (draw < 0.9) return 'kept'
  return draw < 0.95 ? 'none' : 'lost'
}

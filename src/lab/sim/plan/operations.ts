/**
 * The scenario `operations`: what happens to a service on a healthy network, one episode after another. Most
 * episodes have one failing host, so that G4 (docs/guarantees.md) applies: the failure of one member delays
 * only that member's units and locks.
 */

import { createRandom, pick, type Random, randomInteger } from '../../../base/time/random.js'
import { STABLE_AFTER_MS } from '../../../membership/downing/timing.js'
import { type Fault, type FaultKind, PLAN_DEFAULTS, type Plan, type PlanSettings } from './plan.js'
import type { PlanOptions } from './swarm.js'
import { variationsOf } from './variations.js'

/** Separates the plan's random stream from that of its run. */
const SALT = 0x09e7
/** Enough for a cluster to form, and to start its units. */
const FORMED_MS = 12_000
/** An estimate of the time for which a deploy restarts one node, apart from the gap between its processes. */
const RESTART_MS = 2000
/** One in this many seeds has external stores, which members lose. */
const EXTERNAL_EVERY = 4
const EXTERNAL_STORES = [
  { arbiter: true },
  { arbiter: true, sharedStore: true },
  { sharedStore: true },
] as const

export function drawOperations(options: PlanOptions): Plan {
  const { seed, nodesMin, nodesMax, faultsMs } = options
  const random = createRandom(seed ^ SALT)
  const nodes = randomInteger(random, nodesMin, nodesMax)
  const stores = seed % EXTERNAL_EVERY === 0 ? pick(random, EXTERNAL_STORES) : undefined
  const settings = { ...PLAN_DEFAULTS, ...drawSettings(random, nodes), ...stores, ...variationsOf(seed) }
  return {
    seed,
    nodes,
    settings,
    faults: drawEpisodes(new Script(random, nodes, settings), faultsMs, () =>
      stores !== undefined && random() < 0.6 ? loseAccess : pick(random, EPISODES),
    ),
    faultsMs,
  }
}

/**
 * The scenario `defaults`: the same episodes and partitions, for nodes that set no option but `dataDir`. In a
 * third of the seeds, some are gateways. No seed loses its disk, so nothing excuses a second owner.
 */
export function drawWithProductDefaults(options: PlanOptions): Plan {
  const { seed, nodesMin, nodesMax, faultsMs } = options
  const random = createRandom(~seed ^ SALT)
  const nodes = randomInteger(random, nodesMin, nodesMax)
  const settings: PlanSettings = {
    ...PLAN_DEFAULTS,
    engine: variationsOf(seed).engine,
    stableAfterMs: STABLE_AFTER_MS,
    explicitDownAll: false,
    rejoin: true,
    seeds: pick(random, [1, Math.min(3, nodes)]),
    gatewayEvery: pick(random, [0, 0, 0, 0, 1, 2]),
    loopback: random() < 0.5,
    shards: 4,
    locks: true,
    discards: true,
  }
  const script = new Script(random, nodes, settings)
  const faults = drawEpisodes(script, faultsMs, () => (random() < 0.4 ? partition : pick(random, EPISODES)))
  const keepSeedDisks = (fault: Fault): Fault =>
    fault.kind === 'diskLoss' && fault.nodes.some((number) => script.isSeed(number))
      ? { ...fault, kind: 'crash' }
      : fault
  // G4 does not cover a healthy member that an operator downs.
  const isolation = faults.every(({ kind }) => kind !== 'down')
  return { seed, nodes, settings: { ...settings, isolation }, faults: faults.map(keepSeedDisks), faultsMs }
}

function drawEpisodes(
  script: Script,
  faultsMs: number,
  next: () => (script: Script) => void,
): readonly Fault[] {
  while (script.nowMs < faultsMs) {
    next()(script)
    script.nowMs = script.endMs + script.between(5000, 25_000)
  }
  return script.faults.filter(({ atMs }) => atMs < faultsMs).sort((a, b) => a.atMs - b.atMs)
}

function drawSettings(random: Random, nodes: number): Partial<PlanSettings> {
  const stableAfterMs = pick(random, [7000, 7000, 10_000, 20_000])
  return {
    stableAfterMs,
    downAllWhenUnstableMs: 0.75 * stableAfterMs,
    latencyMaxMs: pick(random, [0.5, 5, 20]),
    rejoin: random() < 0.5,
    seeds: randomInteger(random, 1, Math.min(3, nodes)),
    dataDir: pick(random, ['kept', 'kept', 'kept', 'kept', 'none', 'lost'] as const),
    arbiter: random() < 0.1,
    ...pick(random, [{}, {}, { driftPpmMax: 200, clockErrorMaxMs: 60_000 }]),
    failoverAfterMs: pick(random, [0, 0, 7000]),
    shards: 4,
    locks: true,
    discards: true,
    isolation: true,
  }
}

/** The faults so far, and the nodes that they leave running. */
class Script {
  readonly faults: Fault[] = []
  /** The start of the current episode, and the end of its last fault. */
  nowMs = FORMED_MS
  endMs = FORMED_MS
  /** The oldest first, as far as the script can tell. */
  members: number[]
  private lastNumber: number

  constructor(
    readonly random: Random,
    nodes: number,
    readonly settings: PlanSettings,
  ) {
    this.members = Array.from({ length: nodes }, (_, i) => i + 1)
    this.lastNumber = nodes
  }

  between(min: number, max: number): number {
    return randomInteger(this.random, min, max)
  }

  /**
   * Picks a member, other than `except` if possible. Favours the oldest, which is usually the coordinator.
   */
  one(except?: number): number {
    const others = this.members.filter((number) => number !== except)
    if (others.length === 0) return except as number
    return this.random() < 0.4 ? (others[0] as number) : pick(this.random, others)
  }

  isSeed(number: number): boolean {
    return number <= this.settings.seeds
  }

  add(
    kind: FaultKind,
    afterMs: number,
    forMs: number,
    nodes: readonly number[],
    others: readonly number[] = [],
  ): void {
    this.faults.push({ kind, atMs: this.nowMs + afterMs, forMs, nodes, others })
    this.endMs = Math.max(this.endMs, this.nowMs + afterMs + forMs)
  }

  /** Adds a fault after which the nodes are the youngest. */
  restart(kind: FaultKind, afterMs: number, forMs: number, nodes: readonly number[]): void {
    this.add(kind, afterMs, forMs, nodes)
    this.members = [...this.members.filter((number) => !nodes.includes(number)), ...nodes]
  }

  join(afterMs: number): void {
    this.restart('join', afterMs, 0, [++this.lastNumber])
  }
}

/** An episode that is listed twice is drawn twice as often. */
const EPISODES: readonly ((script: Script) => void)[] = [
  deployWithCrash,
  deployWithCrash,
  crashLoop,
  scaleIn,
  restartSeeds,
  restartAll,
  busyCoordinator,
  badDisk,
  badDisk,
  loseOne,
  loseOne,
]

function deployWithCrash(script: Script): void {
  const { random, members } = script
  const gapMs = script.between(500, 5000)
  const takesMs = members.length * (gapMs + RESTART_MS)
  const victim = script.one()
  const order = (random() < 0.7 ? members : members.toReversed()).filter((number) => number !== victim)
  script.restart(pick(random, ['deploy', 'deployElsewhere'] as const), 0, gapMs, order)
  const kind = pick(random, ['crash', 'crash', 'pause'] as const)
  script.restart(kind, script.between(0, takesMs >> 1), script.between(3000, 50_000), [victim])
  script.endMs = Math.max(script.endMs, script.nowMs + takesMs)
}

function crashLoop(script: Script): void {
  const victim = script.one()
  const moves: readonly FaultKind[] = script.isSeed(victim) ? [] : ['move', 'replace', 'replace']
  const kind = pick(script.random, ['crash', 'diskLoss', ...moves] as const)
  for (let left = script.between(3, 6), afterMs = 0; left > 0; left--) {
    const downMs = script.between(300, 3000)
    script.restart(kind, afterMs, downMs, [victim])
    afterMs += downMs + script.between(300, 4000)
  }
}

/** Some members leave, together or one by one. New ones join later. The seeds stay. */
function scaleIn(script: Script): void {
  const leavers = script.members.filter((number) => !script.isSeed(number) && script.random() < 0.7)
  const gapMs = pick(script.random, [0, 300, 2000])
  const backMs = leavers.length * gapMs + script.between(5000, 15_000)
  script.members = script.members.filter((number) => !leavers.includes(number))
  for (const [i, number] of leavers.entries()) {
    script.add('leave', i * gapMs, 0, [number])
    script.join(backMs + i * gapMs)
  }
}

function restartSeeds(script: Script): void {
  const seeds = script.members.filter((number) => script.isSeed(number))
  const kind = pick(script.random, ['restart', 'restart', 'crash', 'diskLoss'] as const)
  script.restart(kind, 0, script.between(3000, 35_000), seeds)
}

/** Without disks this starts a new history, whose fencing tokens must be higher. */
function restartAll(script: Script): void {
  script.restart('crash', 0, script.between(200, 2000), script.members)
}

function busyCoordinator(script: Script): void {
  const [oldest] = script.members as [number]
  const [forMs, everyMs] = [script.between(1500, 4500), script.between(6000, 15_000)]
  const takesMs = script.between(20_000, 60_000)
  for (let afterMs = 0; afterMs < takesMs; afterMs += everyMs) script.add('block', afterMs, forMs, [oldest])
  if (script.random() < 0.6) script.restart('crash', script.between(0, 5000), takesMs, [script.one(oldest)])
}

function badDisk(script: Script): void {
  if (script.settings.dataDir === 'none') return loseOne(script)
  const [victim, forMs] = [script.one(), script.between(15_000, 40_000)]
  script.add(pick(script.random, ['diskFull', 'diskHang'] as const), 0, forMs, [victim])
  if (script.random() < 0.6)
    script.restart('deploy', script.between(0, 10_000), script.between(500, 5000), [script.one(victim)])
}

/** One member is killed or falls silent. It may return before or after it is downed. */
function loseOne(script: Script): void {
  const kind = pick(script.random, ['crash', 'pause', 'cut', 'cut'] as const)
  script.restart(kind, 0, script.between(2000, 15_000 + 2 * script.settings.stableAfterMs), [script.one()])
}

/** Any members are cut off. Behind the partition, some may restart, or an operator may down one. */
function partition(script: Script): void {
  const { random, members } = script
  const first = script.one()
  const side = members.filter((number) => number === first || random() < 0.3)
  const others = members.filter((number) => !side.includes(number))
  if (others.length === 0) return restartAll(script)
  const forMs = script.between(5000, 5 * script.settings.stableAfterMs)
  script.restart('cut', 0, forMs, side)
  const [atMs, draw] = [script.between(0, forMs), random()]
  if (draw < 0.5) script.add('crash', atMs, script.between(300, 5000), pick(random, [[first], side]))
  else if (draw < 0.75) script.add('down', atMs, 0, [first], others)
}

/** One member loses its arbiter, its snapshot store or both. Meanwhile it or another one may be deployed. */
function loseAccess(script: Script): void {
  const { random, settings } = script
  const [victim, forMs] = [script.one(), script.between(3000, 60_000)]
  const how = pick(random, ['Refuses', 'Silent'] as const)
  const losesStore = settings.sharedStore && (!settings.arbiter || random() < 0.7)
  if (losesStore) script.add(`store${how}`, 0, forMs, [victim])
  if (!losesStore || (settings.arbiter && random() < 0.5)) script.add(`arbiter${how}`, 0, forMs, [victim])
  if (script.members.length > 2 && random() < 0.6)
    script.restart('deploy', script.between(0, forMs), script.between(500, 5000), [script.one()])
}

/**
 * Draws what one run contains. Each seed enables a random subset of the features and faults (swarm testing),
 * because a run with everything lets frequent faults mask the bugs that need a calm period. Every third seed is
 * *graceful*: it has operations, but no fault, not even in the application.
 */
import { createRandom, pick, type Random } from '../../src/base/time/random.js'

const FEATURES = [
  'requests',
  'sends',
  'nestedCalls',
  'alarms',
  'alarmInStart',
  'alarmConcurrency',
  'passivation',
  'schemas',
  'undo',
  'versions',
  'export',
  'deletes',
  'manualSaves',
  'dateSteps',
  'singleton',
  'routers',
  'topics',
  'sessions',
  'durableSessions',
  'streams',
  'locks',
  'requestAll',
  'handlerQueues',
  'client',
  'externalStore',
  'fastFailover',
  'noRejoin',
  'largeCluster',
  'appVersions',
  'asyncHandlers',
] as const
/** The application's own faults. */
const LOADS = ['slowHandlers', 'throwingHandlers', 'bursts', 'unawaitedCalls'] as const
/** These faults overlap no other. */
const LOSSES = ['lostMachine', 'lostHolders'] as const
export const FAULTS = ['badDisks', 'slowDisks', 'crashes', 'pauses', 'partitions'] as const
/** Neither is a fault. Only the busy kinds of run have them. */
const SLOWNESS = ['blockedLoops', 'slowLinks'] as const
export const DEPLOYMENTS = ['restarts', 'canaries', 'rollouts', 'pausedRollouts', 'rollbacks'] as const
/** These overlap no fault, because a machine that leaves for good takes its disk with it. */
export const RESIZES = ['joins', 'leaves', 'replacements'] as const
/** What a run of the kind `busyWithFaults` adds to its slowness. */
const BUSY_TROUBLES: readonly (readonly Feature[])[] = [
  ['crashes'],
  ['partitions'],
  ['crashes', 'partitions'],
  ['crashes', 'partitions', 'restarts'],
  ['partitions', 'joins'],
  ['joins', 'leaves', 'restarts'],
  ['replacements'],
]
/** Under `defaults`, the nodes set no option but `dataDir`. The last two differ from `tuned` in their strategy. */
export const CONFIGS = ['defaults', 'tuned', 'manual', 'leaseMajority'] as const
/** The features that are options of `joinCluster`. */
const OPTIONS = ['externalStore', 'fastFailover', 'noRejoin', 'appVersions'] as const
const TRAFFIC = ['steady', 'none', 'bursts'] as const

export const KINDS = ['usual', 'busy', 'busyWithFaults'] as const

export type Kind = (typeof KINDS)[number]
export type Operation = (typeof DEPLOYMENTS | typeof RESIZES)[number]
export type Config = (typeof CONFIGS)[number]
export type Traffic = (typeof TRAFFIC)[number]
export type Feature =
  | (typeof FEATURES | typeof LOADS | typeof LOSSES | typeof FAULTS | typeof SLOWNESS)[number]
  | 'previousRelease'
  | 'wrongClock'
  | Operation

export interface Plan {
  readonly seed: number
  readonly kind: Kind
  readonly isGraceful: boolean
  readonly config: Config
  readonly features: ReadonlySet<Feature>
  /** Each operation and each fault chooses one of these for the time until the next. */
  readonly traffic: readonly Traffic[]
  /** The members with a disk, and those without one. */
  readonly nodes: number
  readonly gateways: number
  readonly shards: number
  readonly entities: number
  readonly latencyMs: number
  /** The longest time of a write on a healthy disk. 0 is the default of `testCluster`, and has other races. */
  readonly diskMs: number
  /** The first this many machines set `heartbeat.freezeToleranceMs`. */
  readonly freezeTolerant: number
}

export function drawPlan(seed: number, given?: Config): Plan {
  const random = createRandom(seed)
  const drawn = pick<Config>(random, ['defaults', 'defaults', 'tuned', ...CONFIGS])
  const config = given ?? drawn
  const isGraceful = seed % 3 === 0
  const features = new Set([
    ...subset(random, FEATURES, 0.55),
    ...(isGraceful ? drawOperations(random) : drawFaults(random)),
  ])
  // By number, so that each run of CI has some.
  if (seed % 6 === 1) features.add('lostHolders')
  if (seed % 3 === 2) features.add('wrongClock')
  if (!features.has('sends')) features.add('requests')
  if (!features.has('alarms')) features.delete('alarmInStart')
  if (!features.has('sessions')) features.delete('durableSessions')
  if (config === 'defaults') for (const option of OPTIONS) features.delete(option)
  // Short leases make the quiet period costly.
  if (random() < 0.5 || features.has('lostHolders')) features.delete('fastFailover')
  // The first two exempt a run from the checks of the members' disks, or of each response.
  for (const feature of ['externalStore', 'manualSaves', 'largeCluster'] as const)
    if (random() < 0.45 || features.has('lostHolders')) features.delete(feature)
  // A majority must outlive an owner and both of its holders.
  const nodes = features.has('lostHolders') ? 7 : pick(random, [1, 1, 2, 2, 3, 3, 3, 4, 5])
  // Gateways may outnumber the others.
  const gateways = nodes > 5 ? 0 : pick(random, [0, 0, 0, 0, 1, nodes < 4 ? nodes + 1 : 1])
  // One of two nodes is no quorum.
  if (nodes < 3) features.delete('lostMachine')
  // A session needs a neighbour.
  if (nodes < 2) for (const feature of ['sessions', 'durableSessions'] as const) features.delete(feature)
  return {
    seed,
    kind: 'usual',
    isGraceful,
    config,
    features,
    traffic:
      !isGraceful && random() < 0.5
        ? ['steady']
        : [pick(random, TRAFFIC), pick(random, TRAFFIC), 'bursts', 'bursts'],
    nodes,
    gateways,
    shards: pick(random, isGraceful ? [2, 12, 24] : [2, 7, 12]),
    entities: pick(random, isGraceful ? [3, 20, 40] : [3, 8, 20]),
    latencyMs: pick(random, [0.5, 5, 25]),
    diskMs: pick(random, isGraceful ? [0, 0, 0, 2, 10, 30] : [0, 2, 10, 30]),
    freezeTolerant: config === 'defaults' ? 0 : pick(random, [0, 0, 2, Number.POSITIVE_INFINITY]),
  }
}

/** A run with default settings, in which loops block and links are slow. The application has no fault of its own. */
export function drawBusyPlan(seed: number, kind: Exclude<Kind, 'usual'>): Plan {
  // Seeds of this form are not graceful, and lose no holders.
  const usual = drawPlan(3 * seed + 2, 'defaults')
  const random = createRandom(~seed)
  const features = new Set([
    // A rollout of versions would need the long quiet period.
    ...FEATURES.filter((feature) => usual.features.has(feature) && feature !== 'versions'),
    'locks' as const,
    ...pick(random, [SLOWNESS, SLOWNESS, ['blockedLoops'], ['slowLinks']] as const),
    ...(kind === 'busy' ? [] : pick(random, BUSY_TROUBLES)),
    ...(kind !== 'busy' && seed % 3 === 0 ? (['previousRelease', 'restarts'] as const) : []),
  ])
  // `advanceDate` cannot wake the alarms of the previous release.
  if (features.has('previousRelease')) features.delete('dateSteps')
  const [nodes, gateways] = [pick(random, [2, 3, 3, 3, 4, 5]), Math.min(usual.gateways, 1)]
  return { ...usual, seed, kind, features, nodes, gateways }
}

function subset(random: Random, all: readonly Feature[], share: number): Feature[] {
  return all.filter(() => random() < share)
}

function drawOperations(random: Random): Feature[] {
  const all = [...DEPLOYMENTS, ...RESIZES]
  return [pick(random, DEPLOYMENTS), pick(random, RESIZES), ...subset(random, all, 0.5)]
}

function drawFaults(random: Random): Feature[] {
  return [
    ...subset(random, LOADS, 0.65),
    ...subset(random, ['lostMachine'], 0.5),
    ...subset(random, FAULTS, pick(random, [0, 0.4, 0.8])),
    ...subset(random, DEPLOYMENTS, pick(random, [0, 0.4, 0.7])),
    ...subset(random, RESIZES, pick(random, [0, 0.6])),
  ]
}

export function describePlan(plan: Plan): string {
  const { seed, isGraceful, features, traffic, nodes, shards, entities, latencyMs, diskMs } = plan
  return `Seed ${seed} (${isGraceful ? 'graceful' : plan.kind}): ${plan.config}, ${nodes} nodes (${Math.min(nodes, plan.freezeTolerant)} tolerate freezes), ${plan.gateways} gateways, ${shards} shards, ${entities} entities, latency up to ${latencyMs} ms, disks up to ${diskMs} ms
Features: ${[...features].join(', ')}
Traffic: ${traffic.join(', ')}`
}

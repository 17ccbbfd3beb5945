/**
 * The scenario `ambush`: one fault, and up to three more that the cluster's reactions trigger. Most link
 * faults last until the end. The `swarm` scenario rarely hits these moments, and often heals before the
 * damage shows.
 */
import { createRandom, pick, type Random, randomInteger } from '../../../base/time/random.js'
import type { Fault, FaultKind, Plan, TriggerEvent } from './plan.js'
import { drawSettings, type PlanOptions } from './swarm.js'
import { deadlineOf, variationsOf } from './variations.js'

/** Separates the plan's random stream from that of its run. */
const SALT = 0xa3b5
const AMBUSHES_MAX = 3

/** Repeated entries are drawn more often. `cut` is a partition, and `deaf` drops inbound traffic. */
const LINK_KINDS: readonly FaultKind[] = ['cut', 'cut', 'deaf', 'deaf', 'deaf']
const NODE_KINDS: readonly FaultKind[] = ['crash', 'crash', 'pause', 'block', 'leave', 'join']
const KINDS = [...LINK_KINDS, ...NODE_KINDS]

const FAILURE_EVENTS: readonly TriggerEvent[] = [
  'unreachable',
  'memberDowned',
  'memberRemoved',
  'leaderChanged',
]
const JOIN_EVENTS: readonly TriggerEvent[] = ['memberJoined', 'memberUp']

/** The events that follow a fault of this kind. */
function eventsAfter(kind: FaultKind): readonly TriggerEvent[] {
  if (kind === 'leave') return ['memberLeft', 'memberExited', 'memberRemoved']
  return kind === 'join' ? JOIN_EVENTS : [...FAILURE_EVENTS, ...FAILURE_EVENTS, ...JOIN_EVENTS, 'reachable']
}

export function drawAmbush(options: PlanOptions): Plan {
  const { seed, nodesMin, nodesMax, faultsMs } = options
  const random = createRandom(seed ^ SALT)
  const nodes = randomInteger(random, nodesMin, nodesMax)
  const settings = { ...drawSettings(random, nodes), ...variationsOf(seed), ...deadlineOf(options) }
  const faults: Fault[] = []
  let nodeCount = nodes
  let atMs = randomInteger(random, 0, 10_000)
  for (let left = randomInteger(random, 1, AMBUSHES_MAX); left >= 0 && atMs < faultsMs; left--) {
    const kind = pick(random, KINDS)
    if (kind === 'join') nodeCount += 1
    const fault = drawFault(random, kind, nodeCount, atMs, faultsMs)
    const earlierFault = faults.length === 0 ? undefined : pick(random, faults)
    faults.push(
      earlierFault === undefined ? fault : { ...fault, on: pick(random, eventsAfter(earlierFault.kind)) },
    )
    if (random() < 0.3) atMs += randomInteger(random, 0, 2 * settings.stableAfterMs)
  }
  return { seed, nodes, settings, faults, faultsMs }
}

function drawFault(
  random: Random,
  kind: FaultKind,
  nodeCount: number,
  atMs: number,
  faultsMs: number,
): Fault {
  if (kind === 'join') return { kind, atMs, forMs: 0, nodes: [nodeCount], others: [] }
  const numbers = Array.from({ length: nodeCount }, (_, i) => i + 1)
  const one = pick(random, numbers)
  const isLinkFault = LINK_KINDS.includes(kind)
  const lastsToEnd = random() < (isLinkFault ? 0.7 : 0.2)
  const forMs = lastsToEnd ? faultsMs - atMs : randomInteger(random, 200, pick(random, [3000, 25_000]))
  if (!isLinkFault) return { kind, atMs, forMs, nodes: [one], others: [] }
  const nodes = numbers.filter((n) => n === one || random() < 0.25)
  const others = random() < 0.6 ? [] : numbers.filter((n) => !nodes.includes(n) && random() < 0.5)
  return { kind, atMs, forMs, nodes, others }
}

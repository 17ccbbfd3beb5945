/** Spreads a swarm plan over zones and data centres, and adds faults of whole zones. */

import { createRandom, pick, randomInteger } from '../../../base/time/random.js'
import { fault } from './incidents.js'
import type { Fault, Plan } from './plan.js'

/** A separate random stream, so that the rest of the plan stays the same. */
const SALT = 0x20e5
const FORMED_MS = 15_000
const BETWEEN_MS = [20_000, 60_000] as const

export function withZones(plan: Plan): Plan {
  const random = createRandom(plan.seed ^ SALT)
  const zones = randomInteger(random, 2, 4)
  const settings = {
    ...plan.settings,
    zones,
    distanceMs: pick(random, [0, 5, 40]),
    otherCenters: randomInteger(random, 0, 2),
  }
  const joiners = plan.faults.flatMap(({ kind, nodes }) => (kind === 'join' ? nodes : []))
  const numbers = [...Array.from({ length: plan.nodes }, (_, i) => i + 1), ...joiners]
  const inZone = (zone: number) => numbers.filter((number) => (number - 1) % zones === zone % zones)
  const faults: Fault[] = []
  const gapMs = () => randomInteger(random, ...BETWEEN_MS)
  for (let atMs = FORMED_MS + gapMs() / 4; atMs < plan.faultsMs; atMs += gapMs()) {
    const zone = randomInteger(random, 0, Math.min(zones, plan.nodes) - 1)
    const kind = pick(random, ['cut', 'cut', 'cut', 'crash', 'deaf'] as const)
    // Separates the zone from one other zone, or from all.
    const others = kind !== 'crash' && random() < 0.3 ? inZone(zone + 1) : []
    faults.push(fault(kind, Math.floor(atMs), randomInteger(random, 2000, 60_000), inZone(zone), others))
  }
  return { ...plan, settings, faults: [...plan.faults, ...faults].sort((a, b) => a.atMs - b.atMs) }
}

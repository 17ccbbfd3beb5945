/**
 * Adds the conditions that test recovery to a swarm plan: partitions that outlast `foundAloneAfterMs`, lost
 * disks and unsynced writes.
 */
import { createRandom, pick, randomInteger } from '../../../base/time/random.js'
import type { Fault, Plan } from './plan.js'

/** Separate random streams, so that the rest of the plan stays the same. */
const RECOVERY_SALT = 0xd15c
const AUTHORITY_SALT = 0xa071
/** Shorter than most partitions. Shortening the timer costs less than lengthening the run. */
const SHORT_FOUND_ALONE_MS = 20_000

export function withRecoveryFaults(plan: Plan): Plan {
  const random = createRandom(plan.seed ^ RECOVERY_SALT)
  const foundAloneAfterMs = random() < 0.25 ? SHORT_FOUND_ALONE_MS : plan.settings.foundAloneAfterMs
  const losesDisks = random() < 0.15
  const faults = plan.faults.map(
    (fault): Fault =>
      losesDisks && fault.kind === 'crash' && random() < 0.5 ? { ...fault, kind: 'diskLoss' } : fault,
  )
  return { ...plan, faults, settings: { ...plan.settings, foundAloneAfterMs } }
}

/** For plans with units. Membership changes trigger the crashes, because voters then write their record. */
export function withAuthorityFaults(plan: Plan): Plan {
  const random = createRandom(plan.seed ^ AUTHORITY_SALT)
  const settings = { ...plan.settings, arbiter: random() < 0.1 }
  const crashes = Array.from(
    { length: pick(random, [0, 0, 0, 1, 2]) },
    (): Fault => ({
      kind: 'crashBeforeSync',
      atMs: randomInteger(random, 0, Math.floor(plan.faultsMs / 2)),
      on: pick(random, ['memberUp', 'memberRemoved', 'unreachable'] as const),
      forMs: randomInteger(random, 200, 5000),
      nodes: [randomInteger(random, 1, plan.nodes)],
      others: [],
    }),
  )
  return { ...plan, settings, faults: [...plan.faults, ...crashes].sort((a, b) => a.atMs - b.atMs) }
}

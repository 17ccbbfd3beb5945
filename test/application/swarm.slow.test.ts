/** A whole application under random features and faults. README.md lists the rules that it checks. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { SIZE_THRESHOLDS } from '../../src/membership/model/size-thresholds.js'
import { SNAPSHOT_LIMITS } from '../../src/services/snapshots/limits.js'
import { StandIns } from '../../src/services/snapshots/replication/stand-ins.js'
import { lower } from '../services/units/scripted-node.js'
import { useStraightPath } from '../support/paths.js'
import { TEST_SEED } from '../support/seed.js'
import type { History } from './history.js'
import { CONFIGS, describePlan, drawPlan, type Plan } from './plan.js'
import { runApplication } from './run.js'

const DEFAULT_COUNT = 54
/** These seeds run a second time, on the general path. */
const GENERAL_EVERY = 4
const { SKEIN_APP_CONFIG, SKEIN_APP_SEEDS, SKEIN_APP_TRACE } = process.env
const config = CONFIGS.find((name) => name === SKEIN_APP_CONFIG)
if (SKEIN_APP_CONFIG && !config)
  throw new Error(`SKEIN_APP_CONFIG is "${SKEIN_APP_CONFIG}". Use one of ${CONFIGS.join(', ')}`)

function seeds(range = `${(TEST_SEED - 1) * DEFAULT_COUNT + 1}-${TEST_SEED * DEFAULT_COUNT}`): number[] {
  const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(range) ?? []
  const length = Number(last) - Number(first) + 1
  if (!(length > 0)) throw new Error(`SKEIN_APP_SEEDS is "${range}". Use a seed, or a range such as 1-300`)
  return Array.from({ length }, (_, index) => Number(first) + index)
}

function report(plan: Plan, { violations, timeline }: History): string {
  const rules = [...new Set(violations.map(({ rule }) => rule))].map((rule) => {
    const all = violations.filter((one) => one.rule === rule)
    return `Violated (${all.length}): ${rule}: ${all[0]!.detail}`
  })
  const repeat = `Repeat: SKEIN_APP_SEEDS=${plan.seed} SKEIN_APP_CONFIG=${plan.config} SKEIN_APP_TRACE=1 npx vitest run test/application`
  return [describePlan(plan), ...rules, repeat, ...timeline].join('\n')
}

/** The seeds in which a new owner has counted a stand-in for a holder. */
const seedsWithStandIns = new Set<number>()

async function check(seed: number, chosen = config): Promise<void> {
  // The states are small, so a disk would otherwise never compact their changes.
  lower(SNAPSHOT_LIMITS, { compactBytesMin: 600 })
  const plan = drawPlan(seed, chosen)
  // From four members on, the directory forwards updates, and the index goes through the coordinator.
  if (plan.features.has('largeCluster')) lower(SIZE_THRESHOLDS, { fewPeersMax: 2 })
  const standIns = plan.features.has('lostHolders') ? vi.spyOn(StandIns.prototype, 'namesOf') : undefined
  onTestFinished(() => standIns?.mockRestore())
  const history = await runApplication(
    plan,
    SKEIN_APP_TRACE ? (line) => process.stdout.write(`${line}\n`) : undefined,
  )
  if (standIns?.mock.results.some(({ value }) => value.length > 0)) seedsWithStandIns.add(seed)
  if (history.violations.length > 0) expect.fail(report(plan, history))
}

test.each(seeds(SKEIN_APP_SEEDS))('the application keeps its guarantees with seed %i', (seed) => check(seed))

test.skipIf(SKEIN_APP_SEEDS)('the export of a singleton survives a holder that leaves', () =>
  check(10_026, 'defaults'),
)

test.skipIf(SKEIN_APP_SEEDS)('the export of a singleton keeps up with a rollout', () =>
  check(10_093, 'defaults'),
)

test.skipIf(SKEIN_APP_SEEDS)('those seeds reach stand-ins', () => {
  expect([...seedsWithStandIns]).not.toEqual([])
})

describe('without the straight path', () => {
  useStraightPath(false)
  const some = seeds(SKEIN_APP_SEEDS).filter(
    (seed, _, all) => all.length < GENERAL_EVERY || seed % GENERAL_EVERY === 0,
  )
  test.for(some)('the application keeps its guarantees with seed %i', (seed) => check(seed))
})

/** A whole application under random features and faults. README.md lists the rules that it checks. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { SIZE_THRESHOLDS } from '../../src/membership/model/size-thresholds.js'
import { SNAPSHOT_LIMITS } from '../../src/services/snapshots/limits.js'
import { StandIns } from '../../src/services/snapshots/replication/stand-ins.js'
import { PREVIOUS_RELEASE } from '../package/released/previous.js'
import { hasCommit } from '../package/released/upgrade/build-release.js'
import { lower } from '../services/units/scripted-node.js'
import { useStraightPath } from '../support/paths.js'
import { TEST_SEED } from '../support/seed.js'
import type { History } from './history.js'
import { CONFIGS, describePlan, drawBusyPlan, drawPlan, KINDS, type Kind, type Plan } from './plan.js'
import { runApplication } from './run.js'

const DEFAULT_COUNTS: Record<Kind, number> = { usual: 54, busy: 3, busyWithFaults: 3 }
/** These seeds run a second time, on the general path. */
const GENERAL_EVERY = 4
const { SKEIN_APP_CONFIG, SKEIN_APP_KIND = 'usual', SKEIN_APP_SEEDS, SKEIN_APP_TRACE } = process.env
const config = CONFIGS.find((name) => name === SKEIN_APP_CONFIG)
if (SKEIN_APP_CONFIG && !config)
  throw new Error(`SKEIN_APP_CONFIG is "${SKEIN_APP_CONFIG}". Use one of ${CONFIGS.join(', ')}`)

if (!KINDS.some((name) => name === SKEIN_APP_KIND))
  throw new Error(`SKEIN_APP_KIND is "${SKEIN_APP_KIND}". Use one of ${KINDS.join(', ')}`)

/** `SKEIN_APP_SEEDS` selects seeds of one kind, and none of the others. */
function seeds(kind: Kind): number[] {
  if (SKEIN_APP_SEEDS && kind !== SKEIN_APP_KIND) return []
  const count = DEFAULT_COUNTS[kind]
  const range = SKEIN_APP_SEEDS ?? `${(TEST_SEED - 1) * count + 1}-${TEST_SEED * count}`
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
  const repeat = `Repeat: SKEIN_APP_SEEDS=${plan.seed} ${plan.kind === 'usual' ? `SKEIN_APP_CONFIG=${plan.config}` : `SKEIN_APP_KIND=${plan.kind}`} SKEIN_APP_TRACE=1 npx vitest run test/application`
  return [describePlan(plan), ...rules, repeat, ...timeline].join('\n')
}

/** The seeds in which a new owner has counted a stand-in for a holder. */
const seedsWithStandIns = new Set<number>()

async function check(plan: Plan): Promise<void> {
  // The states are small, so a disk would otherwise never compact their changes.
  lower(SNAPSHOT_LIMITS, { compactBytesMin: 600 })
  // From four members on, the directory forwards updates, and the index goes through the coordinator.
  if (plan.features.has('largeCluster')) lower(SIZE_THRESHOLDS, { fewPeersMax: 2 })
  const standIns = plan.features.has('lostHolders') ? vi.spyOn(StandIns.prototype, 'namesOf') : undefined
  onTestFinished(() => standIns?.mockRestore())
  const history = await runApplication(
    plan,
    SKEIN_APP_TRACE ? (line) => process.stdout.write(`${line}\n`) : undefined,
  )
  if (standIns?.mock.results.some(({ value }) => value.length > 0)) seedsWithStandIns.add(plan.seed)
  if (history.violations.length > 0) expect.fail(report(plan, history))
}

test.each(seeds('usual'))('the application keeps its guarantees with seed %i', (seed) =>
  check(drawPlan(seed, config)),
)

for (const kind of ['busy', 'busyWithFaults'] as const)
  test.for(seeds(kind))(
    `the application keeps its guarantees with seed %i of the kind ${kind}`,
    (seed, { skip }) => {
      const [plan, { commit }] = [drawBusyPlan(seed, kind), PREVIOUS_RELEASE]
      skip(plan.features.has('previousRelease') && !hasCommit(commit), `the git history lacks ${commit}`)
      return check(plan)
    },
  )

test.skipIf(SKEIN_APP_SEEDS)('the export of a singleton survives a holder that leaves', () =>
  check(drawPlan(10_026, 'defaults')),
)

test.skipIf(SKEIN_APP_SEEDS)('the export of a singleton keeps up with a rollout', () =>
  check(drawPlan(10_093, 'defaults')),
)

test.skipIf(SKEIN_APP_SEEDS)('those seeds reach stand-ins', () => {
  expect([...seedsWithStandIns]).not.toEqual([])
})

describe.runIf(seeds('usual').length > 0)('without the straight path', () => {
  useStraightPath(false)
  const some = seeds('usual').filter(
    (seed, _, all) => all.length < GENERAL_EVERY || seed % GENERAL_EVERY === 0,
  )
  test.for(some)('the application keeps its guarantees with seed %i', (seed) => check(drawPlan(seed, config)))
})

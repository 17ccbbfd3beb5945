/**
 * The rules of the simulator can fail: each of these mistakes, planted into a build of its own, is caught, and the same plans pass without
 * it. Every run begins with a seed that is known to catch it; `SKEIN_PLANTED=all` begins with the first of 200.
 * `SKEIN_PLANTED=unaimed` also asks what a search finds that knows nothing of the bug.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { SCENARIOS, type Scenario } from '../../src/lab/sim/plan/scenarios.js'
import { drawSwarm } from '../../src/lab/sim/plan/swarm.js'
import { ALL_BUGS } from './planted/all.js'
import type { Bug } from './planted/bugs.js'
import { PlantedBuild } from './planted/build.js'
import { RELAPSES } from './planted/relapses.js'
import { SECOND_GUARDS } from './planted/second-guards.js'

const SEEDS = 200
const isFull = process.env['SKEIN_PLANTED'] === 'all'
const isUnaimed = process.env['SKEIN_PLANTED'] === 'unaimed'

const drawPlan = (seed: number) => drawSwarm({ seed, nodesMin: 3, nodesMax: 9, faultsMs: 60_000 })

function plansFor({ from, aim }: Bug) {
  const first = isFull ? 1 : from
  return Array.from({ length: SEEDS - first + 1 }, (_, i) => aim(drawPlan(first + i)))
}

/** What `skein simulate --seeds 200` runs: `units` for a bug that needs them, else `swarm`. */
function unaimedPlansFor({ aim }: Bug) {
  const { draw } = SCENARIOS[aim(drawPlan(1)).settings.shards > 0 ? 'units' : 'swarm'] as Scenario
  return Array.from({ length: SEEDS }, (_, i) =>
    draw({ seed: i + 1, nodesMin: 3, nodesMax: 9, faultsMs: 120_000 }),
  )
}

describe('planted bugs', () => {
  let build: PlantedBuild
  beforeAll(() => {
    build = new PlantedBuild(
      ALL_BUGS.flatMap((bug) => {
        const second = SECOND_GUARDS[bug.title]
        return second === undefined ? [[bug]] : [[bug, second], [second]]
      }),
    )
  })
  afterAll(() => build.remove())

  it.each(ALL_BUGS)(
    'catches: $title',
    async (bug) => {
      const plans = plansFor(bug)
      const second = SECOND_GUARDS[bug.title]
      const caught = await build.runWith(second === undefined ? [bug] : [bug, second], plans)
      expect(caught, 'no rule was violated').toBeDefined()
      expect(caught?.rule).toBe(bug.rule)
      const from = bug.from + plans.findIndex(({ seed }) => seed === caught?.seed)
      // A change of the protocol moves what a seed brings about, and each plan before the right one costs CI a second.
      if (!isFull && from !== bug.from) console.log(`'${bug.title}' is caught sooner with from: ${from}`)
      const tried = isFull ? plans : plans.filter(({ seed }) => seed <= (caught?.seed ?? 0))
      if (second !== undefined) {
        const same = plans.filter(({ seed }) => seed === caught?.seed)
        expect(await build.runWith([second], same), 'with the second edit alone').toBeUndefined()
      }
      // `plans.test.ts` runs the very same.
      if (RELAPSES.includes(bug) && caught?.seed === bug.aim(drawPlan(1)).seed && !isFull) return
      expect(await build.runClean(tried), 'without the bug').toBeUndefined()
    },
    isFull ? 3_600_000 : 1_200_000,
  )

  it.each(isUnaimed ? ALL_BUGS : [])('unaimed %#: $title', async (bug) => {
    const plans = unaimedPlansFor(bug)
    const second = SECOND_GUARDS[bug.title]
    const caught = await build.runWith(second === undefined ? [bug] : [bug, second], plans)
    expect(caught, 'no rule was violated').toBeDefined()
    const same = plans.filter(({ seed }) => seed === caught?.seed)
    const without = second === undefined ? build.runClean(same) : build.runWith([second], same)
    expect(await without, 'without the bug').toBeUndefined()
  })
})

import { expect, it } from 'vitest'
import { SeedRedial } from '../../../src/membership/merge/cluster-search.js'
import { at, Scene, type Setup } from '../scene.js'

/** Nodes 1 and 2 are members. Of the other addresses, only 9 answers. */
function setUp(setup: Setup = {}) {
  const s = new Scene(2, { seeds: [1, 2, 7, 9].map(at), ...setup })
  const seeds = new SeedRedial(s.context)
  seeds.updateAbsent(true)
  const step = s.stepper(() => {
    seeds.redialIfDue()
    for (const n of [2, 7, 8]) seeds.scheduleRedial(at(n))
  })
  step()
  return { s, seeds, step }
}

it('dials an absent seed twice a second for ever, and one that answers only once', () => {
  const { step } = setUp()
  expect([499, 500, 999, 1000, 86_400_000].map((ms) => step(ms).effects())).toEqual([
    [],
    ['probe 7', 'probe 9'],
    [],
    ['probe 7'],
    ['probe 7'],
  ])
})

it('dials a seed while it is unreachable, and none once other members dial', () => {
  const { s, seeds, step } = setUp({ seeds: [at(2)] })
  s.setVerdicts([2])
  seeds.updateAbsent(true)
  expect(step(500).effects()).toEqual(['probe 2'])
  seeds.updateAbsent(false)
  expect([step(1000).effects(), seeds.nextDeadline()]).toEqual([[], undefined])
})

it('dials neither the address that it joined through, nor discovered ones', () => {
  const joined = setUp({ seeds: [at(8), at(7)], clusterAt: [at(8)] })
  expect(joined.step(500).effects()).toEqual(['probe 7'])
  expect(setUp({ requiredContactPoints: 2 }).step(500).effects()).toEqual([])
})

import { expect, it } from 'vitest'
import { SeedRedial } from '../../../src/core/merge/seed-redial.js'
import { at, peer, Scene, type Setup } from '../scene.js'

/** Node 2 was a member, and only node 9 answers. */
function setUp(setup: Setup = {}) {
  const s = new Scene(2, { seeds: [2, 7, 8, 9].map(at), ...setup })
  const seeds = new SeedRedial(s.context)
  seeds.choose(false)
  s.remove(2)
  seeds.choose(true)
  const step = s.stepper(() => {
    seeds.callIfDue()
    for (const n of [2, 7, 8]) seeds.missed(at(n))
  })
  step()
  return { seeds, step }
}

it.each([
  [
    [peer(1), peer(7)],
    ['probe 8', 'probe 9'],
  ],
  [
    [peer(1, 1, 5), peer(7)],
    ['probe 7', 'probe 8', 'probe 9'],
  ],
])("redials refusing seeds that do not know this node's address: %#", (lastMembers, calls) => {
  const { step } = setUp({ lastMembers })
  expect(step(500).effects()).toEqual(calls)
  expect(step(1000).effects()).toEqual(calls.filter((call) => call !== 'probe 9'))
})

it('dials twice a second for five minutes whenever the last seed is lost', () => {
  const { seeds, step } = setUp()
  const callsAt = (ms: number) => step(ms).effects().length > 0
  expect([499, 500, 999, 300_000, 301_000].filter(callsAt)).toEqual([500, 300_000])
  seeds.choose(true)
  expect([302_000, 302_500].filter(callsAt)).toEqual([])
  seeds.choose(false)
  seeds.choose(true)
  expect([302_999, 303_000, 303_500].filter(callsAt)).toEqual([303_000, 303_500])
})

it('dials a sole seed that was a member, also after joining through another address', () => {
  expect(
    setUp({ seeds: [at(2)] })
      .step(500)
      .effects(),
  ).toEqual(['probe 2'])
  expect(
    setUp({ seeds: [at(7), at(2)], clusterAt: [at(7)] })
      .step(500)
      .effects(),
  ).toContain('probe 2')
})

it('dials a sole seed under an alias for five minutes whenever it stops answering', () => {
  const { step } = setUp({ seeds: [at(7)] })
  for (let ms = 10_000; ms < 400_000; ms += 10_000) step(ms).effects()
  expect([400_000, 600_000, 600_500].filter((ms) => step(ms).effects().length > 0)).toEqual([600_500])
})

/** A stopped node leaves no timers behind. */
import { expect, it } from 'vitest'
import type { Membership } from '../../src/cluster/membership.js'
import { manual } from '../../src/membership/downing/strategies/manual.js'
import { DetectionWorld } from './detection/world.js'

it('no timer is left when all nodes have left, were downed, or were closed', async () => {
  const world = new DetectionWorld()
  const [a, b, c, d] = (await world.form(4, { downing: manual(), rejoin: false })) as [
    Membership,
    Membership,
    Membership,
    Membership,
  ]
  const watched = [a.watch(b.self, { failAfterMs: 5000 }), a.watch(c.self)]
  const left = b.leave()
  await world.run(5000)
  await left
  a.down(c.self)
  await world.run(5000)
  expect((await c.closed).reason).toBe('downed')
  await Promise.all(watched.map(({ terminated }) => terminated))
  void d.close()
  await world.run(20_000)
  await world.end()
  expect(world.clock.nextEventMs()).toBeUndefined()
})

/** The cost of the directory among more than 128 members, in virtual time. */
import { expect, it } from 'vitest'
import { World } from './world.js'

const NODES = 150

function cluster() {
  const world = new World(1)
  const names = Array.from({ length: NODES }, (_, i) => `n${i}`)
  world.startAll(names)
  world.write('n0', 'first', 0)
  world.clock.runFor(60_000)
  world.sent = 0
  const allHave = (key: string) => names.every((name) => world.node(name).replica.get(key) !== undefined)
  return { world, allHave }
}

it('each member gets an update about twice, and talks to four others', () => {
  const { world, allHave } = cluster()
  world.write('n1', 'key', 1)
  world.clock.runFor(900)
  expect(allHave('key')).toBe(true)
  expect(world.sent).toBeLessThanOrEqual(2 * NODES + 2)
  expect(Math.max(...[...world.reached.values()].map(({ size }) => size))).toBe(4)
})

it('lost pushes are repaired while other updates keep arriving', () => {
  const { world, allHave } = cluster()
  world.loss = 0.3
  world.write('n1', 'key', 1)
  world.clock.runFor(900)
  world.loss = 0
  expect(allHave('key')).toBe(false)
  for (let i = 0; i < 30 && !allHave('key'); i++) {
    world.write('n2', 'busy', i)
    world.clock.runFor(500)
  }
  expect(allHave('key')).toBe(true)
})

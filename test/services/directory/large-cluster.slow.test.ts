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

it('a hub spreads the writes of 100 members in two messages per member, and no member forwards them', () => {
  const { world, allHave } = cluster()
  world.reached.clear()
  for (let i = 0; i < 100; i++) world.write(`n${i}`, `key${i}`, i, 'n0')
  world.clock.runFor(200)
  for (let i = 0; i < 100; i++) expect(allHave(`key${i}`)).toBe(true)
  world.clock.runFor(9000)
  expect(world.sent).toBeLessThanOrEqual(100 + 2 * NODES)
  expect([...world.reached.values()].filter(({ size }) => size > 1)).toHaveLength(1)
  world.clock.runFor(60_000)
  expect(world.isQuiet()).toBe(true)
})

it('constant writes cost the hub at most 2,000 messages per second', () => {
  const { world } = cluster()
  for (let i = 0; i < 200; i++) {
    world.write('n0', 'key', i, 'n0')
    world.clock.runFor(5)
  }
  expect(world.sent).toBeLessThanOrEqual(2000 + NODES)
})

it.each([
  { lost: 'the request', writer: 'n1', loss: 1 },
  { lost: 'half of the broadcast', writer: 'n0', loss: 0.5 },
])('neighbours repair the loss of $lost, and at once if the hub fails', ({ writer, loss }) => {
  for (const hubFails of [false, true]) {
    const { world, allHave } = cluster()
    world.loss = loss
    world.write(writer, 'key', 1, 'n0')
    world.clock.runFor(200)
    world.loss = 0
    expect(allHave('key')).toBe(false)
    if (hubFails) world.cut(new Map([['n0', 1]]))
    world.clock.runFor(hubFails ? 5000 : 65_000)
    const lacking = [...world.nodes.values()].filter(
      ({ name, replica }) => name !== 'n0' && !replica.get('key'),
    )
    expect(lacking.map(({ name }) => name)).toEqual([])
  }
})

it('a write goes to the neighbours if its hub is unreachable', () => {
  const { world } = cluster()
  world.cut(new Map([['n0', 1]]))
  world.write('n1', 'key', 1, 'n0')
  world.clock.runFor(900)
  expect([...world.nodes.values()].filter(({ replica }) => replica.get('key')).length).toBe(NODES - 1)
})

it('the hub repeats recent broadcasts to a member that it sees later than the neighbours do', () => {
  const { world, allHave } = cluster()
  const [hub, ...others] = [...world.nodes.values()]
  const uids = others.map(({ uid }) => uid)
  world.submit(hub!, [{ type: 'members', others: uids.slice(1) }])
  world.write('n0', 'key', 1, 'n0')
  world.clock.runFor(200)
  expect(allHave('key')).toBe(false)
  world.submit(hub!, [{ type: 'members', others: uids }])
  world.clock.runFor(100)
  expect(allHave('key')).toBe(true)
})

it.each([
  { lossMs: 200, withinMs: 1000 },
  { lossMs: 4500, withinMs: 1500 },
])(
  'a writer repeats its request, and then turns to its neighbours: loss for $lossMs ms',
  ({ lossMs, withinMs }) => {
    const { world, allHave } = cluster()
    world.loss = 1
    world.write('n1', 'key', 1, 'n0')
    world.clock.runFor(lossMs)
    world.loss = 0
    world.clock.runFor(withinMs)
    expect(allHave('key')).toBe(true)
  },
)

it('members that keep returning cost the hub at most 2,000 repeated broadcasts per second', () => {
  const { world } = cluster()
  const [hub, ...others] = [...world.nodes.values()]
  const uids = others.map(({ uid }) => uid)
  world.write('n0', 'key', 1, 'n0')
  world.clock.runFor(200)
  let repeated = 0
  for (let ms = 0; ms < 1000; ms++) {
    const input = { type: 'members', others: uids.slice(ms % 2 === 0 ? 20 : 0) } as const
    const effects = hub!.replica.handle([input], world.clock.nowMs() + ms)
    repeated += effects.filter((one) => one.type === 'send' && one.message.type === 'records').length
  }
  expect(repeated).toBeGreaterThan(1000)
  expect(repeated).toBeLessThanOrEqual(2000)
})

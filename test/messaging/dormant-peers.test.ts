/** A peer that has disconnected keeps only its stream positions. */
import { expect, test } from 'vitest'
import { LaneWorld } from '../transport/data/lane-world.js'
import { addEndpoint, textOf } from './endpoint-world.js'

function pair() {
  const world = new LaneWorld()
  const [hub, guest] = [addEndpoint(world, 0), addEndpoint(world, 1, { laneIdleMs: 1000 })]
  const got: string[] = []
  for (const { endpoint } of [hub, guest])
    for (const topic of ['x', 'y'])
      endpoint.topics.handle(topic, (bytes) => void got.push(topic + textOf(bytes)))
  return { world, hub, guest, got, associations: () => [...hub.endpoint.plane.associations()].length }
}

test.each(['dormant too', 'awake'])('both streams continue when a peer returns that was %s', async (how) => {
  const { world, hub, guest, got, associations } = pair()
  if (how === 'awake') guest.to(hub).lane('large')
  const first = guest.to(hub).request('x', '1')
  await world.pass(20_000)
  await first
  expect(associations()).toBe(0)

  guest.to(hub).send('y', '2')
  guest.to(hub).send('x', '3')
  await world.pass(20_000)
  expect(associations()).toBe(0)

  hub.endpoint.plane.ensureAt(guest.node.address).client.send('y', '4')
  guest.to(hub).send('x', '5')
  await world.pass(1000)
  expect(got.sort()).toEqual(['x1', 'x3', 'x5', 'y2', 'y4'])
  expect([...hub.events, ...guest.events]).toEqual([])
})

test('a message whose ack was lost is not delivered again', async () => {
  const { world, hub, guest, got, associations } = pair()
  guest.to(hub).send('x', '1')
  await world.until(() => got.length === 1, 'the message')
  world.cut(hub.node, guest.node)
  await world.pass(7000)
  expect([associations(), guest.to(hub).association.hasUnacked]).toEqual([0, true])
  world.heal(hub.node, guest.node)
  guest.to(hub).send('x', '2')
  await world.pass(2000)
  expect(got).toEqual(['x1', 'x2'])
})

test('a peer whose request is being handled stays awake', async () => {
  const { world, hub, guest, associations } = pair()
  hub.endpoint.topics.handle('slow', () => new Promise(() => {}))
  guest
    .to(hub)
    .request('slow', '', { timeoutMs: 60_000 })
    .catch(() => {})
  await world.pass(500)
  world.cut(hub.node, guest.node)
  await world.pass(7000)
  expect(associations()).toBe(1)
})

/** Event delivery to fast and slow watchers. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { EventHub } from '../../../src/cluster/events/hub.js'
import { follow } from '../../../src/operate/control-socket/client.js'
import { SocketEventFeed } from '../../../src/operate/control-socket/event-feed.js'
import { aMember, aState } from '../../support/members.js'
import { ControlServers } from './support.js'

const self = aMember(1)
const silent = () => {}
const logger = { debug: silent, info: silent, warn: silent, error: silent }
const hubOf = ({ nodeId, uid } = self) => new EventHub({ cluster: 'orders', nodeId, uid, logger })

let controls: ControlServers

beforeEach(() => {
  controls = new ControlServers()
})

afterEach(() => controls.end())

it('sends only the events of its own node, in the JSON format of the agent', async () => {
  const control = await controls.open({ state: aState([self]) }, { watchIntervalMs: 5 })
  const items = follow(control.path)
  expect((await items.next()).value).toMatchObject({ state: { cluster: 'orders' } })
  hubOf(aMember(2)).publish({ type: 'shutdownReady' })
  hubOf().publish({ type: 'broadcast', from: self, name: 'news', bytes: Uint8Array.of(1, 2) })
  const { value } = await items.next()
  expect(value).toMatchObject({
    happened: { missed: 0, events: [{ at: expect.any(Number), type: 'broadcast', bytes: 'AQI=' }] },
  })
  expect(value).not.toHaveProperty('state')
  hubOf().publish({ type: 'shutdownReady' })
  control.closeWith({ reason: 'left', detail: '' })
  expect((await items.next()).value).toMatchObject({ happened: { events: [{ type: 'shutdownReady' }] } })
  expect((await items.next()).value).toMatchObject({ closed: { reason: 'left' } })
})

it('keeps the newest events for a slow client, counts the rest, and unsubscribes', () => {
  const feed = new SocketEventFeed(self.uid, 2, () => {})
  const hub = hubOf()
  for (const _ of [1, 2]) {
    for (const name of ['a', 'b', 'c'])
      hub.publish({ type: 'broadcast', from: self, name, bytes: new Uint8Array() })
    expect(feed.take()).toMatchObject({ missed: 1, events: [{ name: 'b' }, { name: 'c' }] })
  }
  expect(feed.take()).toBeUndefined()
  feed.stop()
  hub.publish({ type: 'shutdownReady' })
  expect(feed.take()).toBeUndefined()
})

/** Event delivery to fast and slow watchers. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { follow } from '../../../src/cli/operate/follow.js'
import { EventHub } from '../../../src/cluster/events/hub.js'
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
  const { client } = await controls.open({ state: aState([self]), self })
  const items = follow(client)
  expect((await items.next()).value).toMatchObject({ state: { cluster: 'orders' } })
  hubOf(aMember(2)).publish({ type: 'shutdownReady' })
  hubOf().publish({ type: 'broadcast', from: self, name: 'news', bytes: Uint8Array.of(1, 2) })
  expect((await items.next()).value).toMatchObject({
    state: undefined,
    hasGap: false,
    events: [{ at: expect.any(Number), type: 'broadcast', bytes: 'AQI=' }],
  })
  hubOf().publish({ type: 'shutdownReady' })
  hubOf().publish({ type: 'closed', reason: 'left', detail: '' })
  expect((await items.next()).value).toMatchObject({
    events: [{ type: 'shutdownReady' }, { type: 'closed' }],
    closed: { reason: 'left' },
  })
  expect((await items.next()).done).toBe(true)
})

it('keeps no queue for a slow watcher, which learns of the gap and continues', async () => {
  const { client, counters } = await controls.open({ state: aState([self]), self }, { backlogBytesMax: 1000 })
  const items = follow(client)
  await items.next()
  // No socket buffer holds this event, and the client cannot read it within the same turn.
  hubOf().publish({ type: 'broadcast', from: self, name: 'large', bytes: new Uint8Array(4_000_000) })
  while (!(await items.next()).value!.hasGap) {}
  expect(counters()).toMatchObject({ subscribersCutOff: 1 })
  hubOf().publish({ type: 'closed', reason: 'left', detail: '' })
  expect((await items.next()).value).toMatchObject({ closed: { reason: 'left' } })
})

it('lets a watcher read its backlog and the close reason after the socket has closed', async () => {
  const limits = { backlogBytesMax: 8_000_000, lingerMs: 60_000 }
  const { client, close } = await controls.open({ state: aState([self]), self }, limits)
  const items = follow(client)
  await items.next()
  hubOf().publish({ type: 'broadcast', from: self, name: 'large', bytes: new Uint8Array(700_000) })
  hubOf().publish({ type: 'closed', reason: 'left', detail: '' })
  close()
  let reason: string | undefined
  for await (const { closed } of items) reason = closed?.reason
  expect(reason).toBe('left')
})

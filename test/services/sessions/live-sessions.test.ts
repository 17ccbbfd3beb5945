/** The cluster events that sessions consume and emit. */

import { expect, it, vi } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { withRetry } from '../../../src/messaging/flow/session-retry.js'
import { helloFrame, readFrame, welcomeFrame } from '../../../src/services/sessions/frames.js'
import { sessionsOn } from '../../../src/services/sessions/live-sessions.js'
import { SESSION_TOPIC } from '../../../src/services/sessions/ports.js'
import { FaultTracker } from '../../../src/services/units/operator/fault-tracker.js'
import { uidOf } from '../../support/members.js'
import { memberOf, stagedNode, throwing } from '../directory/staged-node.js'
import { batchOf, SESSION } from './lone-node.js'
import { MemoryStorage } from './world.js'

function staged(storage?: MemoryStorage) {
  const node = stagedNode()
  const { runtime, cluster } = node
  const sessions = sessionsOn({
    runtime,
    topicOf: (name) => cluster.topics.named(name),
    storage,
    messageBytesMax: 100_000,
    rejoins: true,
    faults: new FaultTracker(runtime.clock),
  })
  const takeSent = () =>
    cluster.send.mock.calls.splice(0).map(([{ uid }, , frame]) => ({ uid, ...readFrame(Buffer.from(frame)) }))
  const hear = (...frames: Buffer[]) => {
    for (const frame of frames) cluster.deliver(SESSION_TOPIC, frame, memberOf(2))
  }
  return { ...node, sessions, takeSent, hear }
}

it.each(['memberJoined', 'memberWeaklyUp', 'memberUp', 'reachable'])(
  'the newest incarnation gets a hello on %s',
  async (type) => {
    const { sessions, cluster, takeSent } = staged()
    const { id } = await sessions.open('n4')
    const members = [memberOf(9), ...[65, 67, 66].map((uid) => memberOf(4, { uid: uidOf(uid) }))]
    cluster.setState({ members })
    cluster.emit(type, { member: members[1], members: members.slice(0, 2) })
    expect(takeSent()).toMatchObject([{ kind: 'hello', uid: uidOf(67), isDurable: true, session: id }])
  },
)

it.each([
  ['left', 'left'],
  ['downed', 'quarantined'],
])('pending messages become dead letters when the receiver is removed (%s)', async (cause, reason) => {
  const { sessions, cluster, events, hear } = staged()
  const session = await sessions.open('n2', { onNewIncarnation: 'fail' })
  session.send('t', new Uint8Array(3))
  hear(welcomeFrame(session.id, 1, 0))
  session.send('u', new Uint8Array(5))
  cluster.emit('memberRemoved', { member: memberOf(2), cause })
  expect(events).toMatchObject([
    { type: 'deadLetter', reason, peer: { nodeId: 'n2' }, topic: 't', bytes: 3, maybeDelivered: true },
    { topic: 'u', bytes: 5, maybeDelivered: false },
  ])
})

it('sessions pause during a rejoin, resume after it, and end on close', async () => {
  const { sessions, cluster, clock, takeSent } = staged()
  const session = await sessions.open('n2', { onNewIncarnation: 'fail' })
  cluster.emit('rejoining')
  clock.runFor(1000)
  expect(takeSent()).toHaveLength(1)
  cluster.emit('rejoined')
  expect(takeSent()).toMatchObject([{ kind: 'hello' }])
  cluster.emit('closed')
  await expect(session.flushed()).rejects.toThrow('it was closed')
})

it.each([{ fenced: true }, { members: [] }])('handlers wait while %j', (change) => {
  const { cluster, clock, hear } = staged()
  const { state } = cluster
  const handler = vi.fn()
  cluster.handle('t', handler)
  cluster.setState(change)
  hear(helloFrame(SESSION, 1, false), batchOf(1, 't'))
  expect(handler).not.toHaveBeenCalled()
  cluster.setState(state)
  clock.runFor(50)
  expect(handler).toHaveBeenCalledOnce()
})

it('failed and missing handlers emit events', () => {
  const { cluster, clock, hear, events } = staged()
  const error = new Error('no')
  cluster.handle('t', withRetry(throwing(error), false))
  hear(helloFrame(SESSION, 1, false), batchOf(1, 'tx'))
  clock.runFor(10_000)
  expect(events).toEqual([
    { type: 'handlerFailed', topic: 't', from: memberOf(2), error },
    {
      type: 'deadLetter',
      reason: 'noHandler',
      peer: memberOf(2),
      topic: 'x',
      bytes: 1,
      count: 1,
      maybeDelivered: false,
    },
  ])
})

it('a frame refused by a full outbox is resent, and other errors propagate', async () => {
  const { sessions, cluster, clock } = staged()
  cluster.send.mockImplementation(throwing(new SkeinError('ERR_SKEIN_OUTBOX_FULL', 'full')))
  await sessions.open('n2')
  cluster.send.mockImplementation(throwing(new TypeError('a bug')))
  expect(() => clock.runFor(200)).toThrow('a bug')
})

it("a receiver's removal during a rejoin is detected", async () => {
  const { sessions, cluster } = staged()
  const session = await sessions.open('n2', { onNewIncarnation: 'fail' })
  cluster.setState({ members: [cluster.self] })
  cluster.emit('rejoined')
  await expect(session.flushed()).rejects.toThrow('was removed')
})

it.each([
  ['chosen', 0],
  ['host:1', 1],
  [`host/${uidOf(7)}`, 1],
])('an outbox created as %s sends %i hellos under another nodeId', async (nodeId, greetings) => {
  const storage = new MemoryStorage()
  const [first, next] = [staged(storage), staged(storage)]
  first.cluster.setState({ self: memberOf(1, { nodeId }) })
  await (await first.sessions.open('n2', { durable: 'jobs' })).close()
  await next.sessions.open('n2', { durable: 'jobs' })
  expect(next.takeSent()).toHaveLength(greetings)
})

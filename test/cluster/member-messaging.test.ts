/** `sendToAll` when sending to one member fails. */
import { describe, expect, it } from 'vitest'
import { MemberMessaging } from '../../src/cluster/messaging/member-messaging.js'
import type { ClusterState } from '../../src/membership/model/model.js'
import {
  addEndpoint,
  bytesOf,
  type EndpointNode,
  endpointsOf,
  eventsOf,
} from '../messaging/endpoint-world.js'
import { aMember } from '../support/members.js'
import { LaneWorld } from '../transport/data/lane-world.js'

const OUTBOX_FRAMES = 10
const memberOf = ({ node }: EndpointNode) => aMember(1, node.hello)

function three() {
  const world = new LaneWorld()
  const [a, b, c] = [0, 1, 2].map((index) =>
    addEndpoint(world, index, { outboxMessagesMax: OUTBOX_FRAMES }),
  ) as [EndpointNode, EndpointNode, EndpointNode]
  const state = { members: [a, b, c].map(memberOf) } as unknown as ClusterState
  const members = new MemberMessaging(
    endpointsOf(a),
    a.node.uid,
    () => state,
    () => 0.5,
  )
  const heard: string[] = []
  for (const node of [b, c])
    node.endpoint.topics.handle('note', () => void heard.push(node.node.hello.nodeId))
  return { world, a, b, c, members, heard }
}

describe('a broadcast', () => {
  it('reports a full outbox as a dead letter, and reaches the other members', async () => {
    const { world, a, b, members, heard } = three()
    for (let index = 1; index < OUTBOX_FRAMES; index += 1) a.to(b).send('filler', bytesOf(''))
    expect(members.sendToAll('note', bytesOf('four'), {})).toBe(1)
    await world.pass(100)
    expect(heard).toEqual(['node-2'])
    const { uid } = b.node
    expect(eventsOf(a, 'deadLetter')).toMatchObject([
      { reason: 'outboxFull', peer: { uid }, topic: 'note', bytes: 4, count: 1, maybeDelivered: false },
    ])
  })

  it('reaches the other members if one association cannot be created', async () => {
    const { world, a, b, members, heard } = three()
    a.endpoint.plane.endPeer(b.node.uid, 'left')
    expect(members.sendToAll('note', bytesOf('x'), {})).toBe(1)
    await world.pass(100)
    expect(heard).toEqual(['node-2'])
    expect(eventsOf(a, 'deadLetter')).toMatchObject([{ reason: 'quarantined', peer: { nodeId: 'node-1' } }])
  })

  it.each([
    ['a topic that is none', '', bytesOf('x'), 'ERR_SKEIN_INVALID_OPTION'],
    ['what is no bytes', 'note', 5 as unknown as Uint8Array, 'ERR_SKEIN_INVALID_OPTION'],
    ['too much', 'note', new Uint8Array(64 * 1024 * 1024 + 1), 'ERR_SKEIN_FRAME_TOO_LARGE'],
  ])('of %s throws before sending, even without recipients', async (_, topic, bytes, code) => {
    const { world, a, members, heard } = three()
    const thrown = expect.objectContaining({ code })
    expect(() => members.sendToAll(topic, bytes, {})).toThrow(thrown)
    expect(() => members.sendToAll(topic, bytes, { role: 'nobody' })).toThrow(thrown)
    await world.pass(100)
    expect(heard).toEqual([])
    expect(a.events).toEqual([])
  })
})

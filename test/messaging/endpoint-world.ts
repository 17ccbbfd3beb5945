/** Messaging endpoints on simulated nodes, see `LaneWorld`. */

import type { Logger } from '../../src/base/options/types.js'
import type { EventLoop } from '../../src/base/time/clock.js'
import type { Member } from '../../src/membership/model/model.js'
import type { TopicTable } from '../../src/messaging/dispatch/topics.js'
import { MessagingEndpoint, type MessagingEvent } from '../../src/messaging/endpoint.js'
import { Endpoints } from '../../src/messaging/endpoints.js'
import { MESSAGING_LIMITS } from '../../src/messaging/limits.js'
import type { ResolvedMessagingOptions } from '../../src/messaging/options.js'
import type { PeerLink } from '../../src/messaging/peers/peer-link.js'
import { RelayedPeers } from '../../src/messaging/relay/relayed-peers.js'
import { RouteLog } from '../../src/messaging/relay/route-log.js'
import type { OutboxBudget } from '../../src/transport/data/outbox-budget.js'
import type { FakeNode, LaneWorld } from '../transport/data/lane-world.js'

/** Long enough for data in transit to arrive. */
const TURN_MS = 0.2

export const OPTIONS: ResolvedMessagingOptions = {
  largeMessageBytes: MESSAGING_LIMITS.largeMessageBytes,
  messageBytesMax: MESSAGING_LIMITS.messageBytesMax,
  outboxBytesMax: MESSAGING_LIMITS.outboxBytesMax,
  largeOutboxBytesMax: MESSAGING_LIMITS.largeOutboxBytesMax,
  outboxMessagesMax: MESSAGING_LIMITS.outboxMessagesMax,
  highWaterBytes: MESSAGING_LIMITS.highWaterBytes,
  lowWaterBytes: MESSAGING_LIMITS.lowWaterBytes,
  requestTimeoutMs: MESSAGING_LIMITS.requestTimeoutMs,
  unreachableTimeoutMs: MESSAGING_LIMITS.unreachableTimeoutMs,
  laneIdleMs: MESSAGING_LIMITS.laneIdleMs,
  lanesMax: MESSAGING_LIMITS.lanesMax,
  streamsMax: 1024,
  relay: true,
  lendBytes: true,
  debugPoison: true,
  errorProperties: [],
  busyPollMicros: 0,
  handlers: {},
}

export interface EndpointNode {
  readonly node: FakeNode
  readonly endpoint: MessagingEndpoint
  readonly events: MessagingEvent[]
  /** Called for every event, like an application listener. */
  onEmitted: (event: MessagingEvent) => void
  /** Returns the link to another node's incarnation. */
  to(other: EndpointNode): PeerLink
}

export function addEndpoint(
  world: LaneWorld,
  index: number,
  options: Partial<ResolvedMessagingOptions> = {},
  generation = 0,
  topics?: TopicTable,
  budget?: OutboxBudget,
): EndpointNode {
  const node = world.addNode(index, generation)
  const events: MessagingEvent[] = []
  const emit = (event: MessagingEvent) => {
    events.push(event)
    made.onEmitted(event)
  }
  const { clock } = world
  // The node's clock advances while handlers are busy; the world's clock does not.
  const loop: EventLoop = {
    nextTurn: (task) => {
      node.immediates += 1
      clock.schedule(TURN_MS, task)
    },
    afterMicrotasks: (task) => clock.schedule(0, task),
    idleMs: () => clock.nowMs(),
  }
  const ports = { ...node.ports, loop, budget }
  const endpoint = new MessagingEndpoint({ ...OPTIONS, ...options }, ports, node, emit, topics)
  node.onEvent = (event) => endpoint.plane.onTransportEvent(event)
  node.onDeadline = () => endpoint.plane.onDeadline()
  const made: EndpointNode = {
    node,
    endpoint,
    events,
    onEmitted: () => {},
    to: (other) => endpoint.plane.ensure(other.node.uid, other.node.address, other.node.hello.nodeId).client,
  }
  return made
}

/** Makes a node treat the others as members, and search for relays. */
export function monitorRelays(self: EndpointNode, others: readonly EndpointNode[]): RelayedPeers {
  const members = [self, ...others].map(
    ({ node }) => ({ ...node.hello, status: 'up', reachability: 'reachable' }) as unknown as Member,
  )
  const log = new RouteLog({ info() {}, warn() {} } as unknown as Logger)
  return new RelayedPeers(self.endpoint, { members: () => members, random: () => 0, log, changed() {} })
}

/** Pairs a node's endpoint with a system endpoint that stays idle. */
export function endpointsOf({ node, endpoint: user }: EndpointNode): Endpoints {
  const system = new MessagingEndpoint(
    OPTIONS,
    { ...node.ports, arm() {} },
    node,
    () => {},
    user.topics,
    true,
  )
  return Object.assign(Object.create(Endpoints.prototype), {
    user,
    system,
    both: [user, system],
    sharing: new Map(),
  })
}

export function eventsOf<T extends MessagingEvent['type']>(
  { events }: EndpointNode,
  type: T,
): Extract<MessagingEvent, { type: T }>[] {
  return events.filter((event): event is Extract<MessagingEvent, { type: T }> => event.type === type)
}

export const bytesOf = (value: string): Uint8Array => new TextEncoder().encode(value)
export const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

/** A byte pattern that reveals any shift, duplication or loss. */
export function pattern(length: number, seed = 0): Uint8Array {
  const bytes = new Uint8Array(length)
  for (let index = 0; index < length; index += 1) bytes[index] = (index * 31 + (index >> 8) + seed) & 0xff
  return bytes
}

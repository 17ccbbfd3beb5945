/**
 * Implements the senders and receivers of built-in flows. A call carries a stamp (due time, number and
 * sender), unless it is a request to a program's handler. A flow is one kind of call at a fixed rate
 * (`flows.ts`).
 */
import type { ClusterState, Member } from '../../../membership/model/model.js'
import type { MessageContext } from '../../../messaging/messaging.js'
import type { Cluster } from '../../../node/skein-node.js'
import { type Flow, isOneWay } from './flows.js'
import type { Journal } from './journal.js'
import { testClockMs } from './test-clock.js'

/** The offsets of a node's partners in the member list. */
export const PARTNERS_AT = [1, 7, 31, 127]
/** Carries the stamp if the payload goes to a program's handler. */
const STAMP_HEADER = 'skein-load'

export interface Stamp {
  readonly dueMs: number
  readonly number: number
  /** The sending process. */
  readonly sender: number
}

export interface FlowClient {
  /**
   * Makes a call. A one-way flow returns the number of receivers, or a promise of it; other flows return a
   * promise of the reply.
   */
  call(stamp: Stamp): unknown
  /** Resolves when this node has no queued messages of the flow. */
  flushed?(): Promise<void>
}

export interface NodeAtWork {
  readonly cluster: Cluster
  readonly index: number
  /** The initial cluster size. */
  readonly nodes: number
  readonly journal: Journal
}

/** Registers the flow's handler on a node and returns its client. */
export function openFlow(flow: Flow, node: NodeAtWork): FlowClient {
  switch (flow.kind) {
    case 'unit':
      return toUnits(flow, node)
    case 'session':
      return bySession(flow, node)
    case 'publish':
      return toSubscribers(flow, node)
    default:
      return toMembers(flow, node)
  }
}

function toMembers(flow: Flow, node: NodeAtWork): FlowClient {
  const { cluster } = node
  const { topic = topicOf(flow), timeoutMs } = flow
  const choose = targetPicker(flow.to, cluster)
  const recordArrival = receiver(flow, node)
  if (flow.topic === undefined) {
    cluster.handle(topic, (bytes, context) => {
      recordArrival(stampIn(bytes), context)
      return flow.kind === 'request' ? new Uint8Array(bytes.length) : undefined
    })
  } else if (flow.kind === 'send') countArrivals(flow, cluster, recordArrival)
  const bytesOf = (stamp: Stamp) => (flow.topic === undefined ? stamped(flow, stamp) : blank(flow))
  if (flow.kind === 'request')
    return { call: (stamp) => cluster.request(choose(), topic, bytesOf(stamp), { timeoutMs }) }
  const headersOf = (stamp: Stamp) => ({ headers: { [STAMP_HEADER]: JSON.stringify([flow.name, stamp]) } })
  return {
    call: (stamp) => {
      cluster.send(choose(), topic, bytesOf(stamp), flow.topic === undefined ? undefined : headersOf(stamp))
      return 1
    },
  }
}

/** Counts messages in middleware, before they reach the program's handler. */
function countArrivals(flow: Flow, cluster: Cluster, recordArrival: Receiver): void {
  cluster.use(({ direction, headers, peer }, next) => {
    const text = direction === 'in' ? headers[STAMP_HEADER] : undefined
    const [name, stamp] = text === undefined ? [] : (JSON.parse(text) as [string, Stamp])
    if (name === flow.name) recordArrival(stamp!, { from: peer })
    return next()
  })
}

function toUnits(flow: Flow, node: NodeAtWork): FlowClient {
  const recordArrival = receiver(flow, node)
  const handle = (bytes: Uint8Array): Uint8Array => {
    recordArrival(stampIn(bytes))
    return new Uint8Array(bytes.length)
  }
  const entities = node.cluster.sharded(topicOf(flow), { shards: flow.shards, factory: () => ({ handle }) })
  const { timeoutMs } = flow
  return {
    call: (stamp) =>
      entities.entity(`${randomBelow(flow.entities)}`).request(stamped(flow, stamp), { timeoutMs }),
  }
}

/**
 * The default partner is half the cluster away, so that sessions cross partitions and reach fault targets.
 */
function bySession(flow: Flow, node: NodeAtWork): FlowClient {
  const { cluster, index, nodes } = node
  const recordArrival = receiver(flow, node)
  cluster.handle(topicOf(flow), (bytes, context) => recordArrival(stampIn(bytes), context))
  const to = flow.to === 'partners' ? `node-${(index + Math.ceil(nodes / 2)) % nodes}` : flow.to
  let session: ReturnType<Cluster['session']> | undefined
  return {
    call: async (stamp) => {
      session ??= cluster.session(to, {
        ageMsMax: flow.timeoutMs,
        onUndelivered: ({ bytes }) => node.journal.givenUp(flow.name, stampIn(bytes).dueMs),
      })
      ;(await session).send(topicOf(flow), stamped(flow, stamp))
      return 1
    },
    flushed: async () => (await session)?.flushed(),
  }
}

/** Spreads subscribers evenly and includes the last node, because faults target the last nodes. */
function toSubscribers(flow: Flow, node: NodeAtWork): FlowClient {
  const { cluster, index, nodes } = node
  const topic = cluster.topic(topicOf(flow))
  const subscribersAmongFirst = (count: number): number => Math.floor((count * flow.subscribers) / nodes)
  if (index < nodes && subscribersAmongFirst(index + 1) > subscribersAmongFirst(index)) {
    const recordArrival = receiver(flow, node)
    topic.subscribe((bytes, context) => recordArrival(stampIn(bytes), context))
  }
  return {
    call: (stamp) => {
      // Delivery to an exiting or downed member is not guaranteed.
      const { length } = topic.members().filter(({ status }) => status !== 'exiting' && status !== 'down')
      if (length === 0) throw new Error('noSubscriber')
      topic.publish(stamped(flow, stamp))
      return length
    },
  }
}

type Receiver = (stamp: Stamp, context?: Pick<MessageContext, 'from'>) => void

function receiver(flow: Flow, { journal, index }: NodeAtWork): Receiver {
  const lastNumberBySender = new Map<string, number>()
  return ({ dueMs, number, sender }, context) => {
    const from = context?.from.uid
    const isInOrder = from === undefined || number >= (lastNumberBySender.get(from) ?? 0)
    if (from !== undefined && isInOrder) lastNumberBySender.set(from, number)
    const arrivalKey = flow.kind === 'publish' ? `${sender}>${index}` : `${sender}`
    journal.arrived(flow.name, dueMs, arrivalKey, number, isInOrder)
    if (isOneWay(flow)) journal.done(flow.name, dueMs, testClockMs() - dueMs, flow.lateMs)
  }
}

/**
 * Picks a random up and reachable member, like a router. A named node is targeted regardless of its state.
 */
function targetPicker(to: string, cluster: Cluster): () => Member | string {
  if (to.startsWith('node-')) return () => to
  let seen: ClusterState | undefined
  let members: readonly Member[] = []
  return () => {
    if (cluster.state !== seen) {
      seen = cluster.state
      members = candidates(to, seen.members, cluster.self.uid)
    }
    if (members.length === 0) throw new Error('noReceiver')
    return members[randomBelow(members.length)]!
  }
}

function candidates(to: string, all: readonly Member[], self: string): readonly Member[] {
  const available = all.filter(
    ({ uid, status, reachability }) => uid === self || (status === 'up' && reachability === 'reachable'),
  )
  const at = available.findIndex(({ uid }) => uid === self)
  const chosen =
    to === 'partners' && at !== -1
      ? PARTNERS_AT.map((after) => available[(at + after) % available.length]!)
      : available.filter(({ roles }) => !to.startsWith('role:') || roles.includes(to.slice('role:'.length)))
  const others = chosen.filter(({ uid }) => uid !== self)
  return others.length > 0 ? others : chosen
}

function topicOf({ name }: Flow): string {
  return `load.${name}`
}

function blank({ bytes: [least, most] }: Flow): Buffer {
  return Buffer.alloc(least + randomBelow(most - least + 1))
}

function stamped(flow: Flow, { dueMs, number, sender }: Stamp): Buffer {
  const bytes = blank(flow)
  for (const [i, value] of [dueMs, number, sender].entries()) bytes.writeDoubleLE(value, 8 * i)
  return bytes
}

function stampIn(bytes: Uint8Array): Stamp {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return {
    dueMs: view.getFloat64(0, true),
    number: view.getFloat64(8, true),
    sender: view.getFloat64(16, true),
  }
}

function randomBelow(count: number): number {
  return Math.floor(Math.random() * count)
}

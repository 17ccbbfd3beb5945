/**
 * Keeps nodes with an arbiter and nodes without one out of each other's cluster. An arbiter is an external store
 * that decides which members may run exclusive work. Without one, the members vote. A cluster with both kinds of
 * node would have two such deciders.
 *
 * The messages of a join do not tell the kinds apart, but each kind handles requests on a topic of its own. So a node
 * with an arbiter delays each join until it has tried both topics on the peer. A node without one checks nothing.
 */
import type { Uid, UniqueAddress } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import type { Input } from '../../membership/model/machine-io.js'
import type { Message } from '../../membership/model/messages.js'
import type { TopicTable } from '../../messaging/dispatch/topics.js'
import type { Endpoints } from '../../messaging/endpoints.js'
import { nodeText } from '../../messaging/log/event-text.js'

/** A node handles `quorum` if its members vote, and `arbiter` if it has an arbiter. */
export const AUTHORITY_TOPICS = { quorum: 'skein:authority', arbiter: 'skein:authority:arbiter' } as const

export const ARBITER_STEP =
  'Give all members the same `arbiter`, or none. To change that, stop all of them first'

const REFUSAL: Message = {
  type: 'joinRefused',
  reason: 'incompatibleConfiguration',
  configuration: [`only one of this node and the cluster has an arbiter. ${ARBITER_STEP}`],
}

const PROBE_TIMEOUT_MS = 2000
/** Further messages of a peer are dropped while it is probed. Their sender repeats them. */
const HELD_MAX = 64

interface OwnNode {
  readonly identity: { readonly nodeId: string }
  readonly endpoints: Endpoints
  /** True once this node is in a cluster. */
  readonly isInside: boolean
  /** Passes an input to the membership protocol, without this check. */
  submit(input: Input): void
  /** Ends the join, and closes this node. */
  fail(error: SkeinError): void
}

interface UncheckedPeer extends UniqueAddress {
  /** The messages that wait for the running probe. Each has an action for either outcome. */
  readonly held: { pass(): void; refuse(): void }[]
}

export class ArbiterCheck {
  /** The connected peers that are not known to have an arbiter. Empty if this node has none. */
  readonly #unchecked = new Map<Uid, UncheckedPeer>()

  /** `topics` has the handlers of this node. `send` bypasses this check. */
  constructor(
    private readonly node: OwnNode,
    private readonly topics: TopicTable,
    private readonly send: (to: Uid, message: Message) => void,
  ) {}

  /** Sees each input of the membership protocol. Returns true if it holds the input back. */
  holdsInput(input: Input): boolean {
    if (input.type === 'linkDown') this.#unchecked.delete(input.uid)
    if (input.type === 'linkUp' && this.topics.has(AUTHORITY_TOPICS.arbiter)) {
      const { peer } = input
      if (!this.#unchecked.has(peer.uid)) this.#unchecked.set(peer.uid, { ...peer, held: [] })
    }
    if (input.type !== 'message') return false
    const peer = this.#unchecked.get(input.from)
    if (peer === undefined) return false
    const pass = () => this.node.submit(input)
    // The peer asks to join the cluster of this node.
    if (input.message.type === 'join') return this.#hold(peer, pass, () => this.send(peer.uid, REFUSAL))
    // The peer offers its cluster. Safety: this node might leave its own cluster for one that it cannot join.
    if (input.message.type === 'initJoinAck' && this.node.isInside) return this.#hold(peer, pass, () => {})
    return false
  }

  /** Sees each membership message that this node sends. Returns true if it holds the message back. */
  holdsMessage(to: Uid, message: Message): boolean {
    const peer = this.#unchecked.get(to)
    if (peer === undefined || message.type !== 'join') return false
    const pass = () => this.send(to, message)
    return this.#hold(peer, pass, () => this.#failJoin(peer))
  }

  /** Closes a joining node. Safety: if it only ignored that member, it could form a second cluster. */
  #failJoin(member: UniqueAddress): void {
    const { identity, isInside } = this.node
    const text = `node ${identity.nodeId} cannot join through ${nodeText(member)}: only one of the two has an arbiter. ${ARBITER_STEP}. This node is closed`
    if (!isInside) this.node.fail(new SkeinError('ERR_SKEIN_JOIN_REFUSED', text))
  }

  #hold(peer: UncheckedPeer, pass: () => void, refuse: () => void): true {
    if (peer.held.length === 0) void this.#probeAndRelease(peer)
    if (peer.held.length < HELD_MAX) peer.held.push({ pass, refuse })
    return true
  }

  /**
   * Liveness: the messages also pass if the peer does not respond, because a member that was cut off handles no
   * requests until it has found its cluster. If a node of the other kind gets in that way, all exclusive work waits
   * until it has left.
   */
  async #probeAndRelease(peer: UncheckedPeer): Promise<void> {
    const topic = await this.#topicHandledBy(peer)
    const held = peer.held.splice(0)
    if (topic === AUTHORITY_TOPICS.quorum) {
      for (const message of held) message.refuse()
      return
    }
    const hasDisconnected = this.#unchecked.get(peer.uid) !== peer
    if (hasDisconnected) return
    if (topic === AUTHORITY_TOPICS.arbiter) this.#unchecked.delete(peer.uid)
    for (const message of held) message.pass()
  }

  /** Sends an empty request on both topics. Resolves with the one that succeeds, or undefined if neither does. */
  async #topicHandledBy(peer: UniqueAddress): Promise<string | undefined> {
    const { plane } = this.node.endpoints.forSystem(peer)
    const client = plane.ensureIfRoom(peer.uid, peer.address, peer.nodeId)?.client
    if (client === undefined) return undefined
    // A peer that has just started waits for a missing handler. So the first response cancels the other request.
    const done = new AbortController()
    const requests = Object.values(AUTHORITY_TOPICS).map(async (topic) => {
      await client.request(topic, '', { timeoutMs: PROBE_TIMEOUT_MS, signal: done.signal })
      return topic
    })
    const topic = await Promise.any(requests).catch(() => undefined)
    done.abort()
    return topic
  }
}

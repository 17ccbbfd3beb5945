/**
 * Connects the messaging of a `MemberNode` to its membership: resolves destinations, implements `sendToAll`,
 * `requestAll` and routers, and ends associations with removed members. As a `Reach`, it tells routers and
 * services which members are behind a relay or a stalled connection.
 */

import type { Uid } from '../../base/address.js'
import { isSkeinError, type SkeinError } from '../../base/errors.js'
import type { Logger } from '../../base/options/types.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { RemovedMember } from '../../membership/model/data-centers.js'
import type { ClusterEvent, ClusterState, Member } from '../../membership/model/model.js'
import { AllMembers } from '../../messaging/broadcast/all-members.js'
import type { Answers, RequestAllOptions } from '../../messaging/broadcast/answers.js'
import type { Payload } from '../../messaging/bytes.js'
import { typeOf } from '../../messaging/codecs/message-type.js'
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import type { Endpoints } from '../../messaging/endpoints.js'
import { encodeHeaders } from '../../messaging/headers.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import type { DeadLetterReason, SendOptions } from '../../messaging/messaging.js'
import type { AnyTopic } from '../../messaging/messenger.js'
import { type CallMeter, LATENCY_BOUNDS_MS } from '../../messaging/metering/call-meter.js'
import type { Distance, Reach } from '../../messaging/peers/local-reachability.js'
import type { PeerLink } from '../../messaging/peers/peer-link.js'
import { StallReach } from '../../messaging/peers/stalled-lanes.js'
import { RelayedPeers } from '../../messaging/relay/relayed-peers.js'
import { RouteLog } from '../../messaging/relay/route-log.js'
import { type RouterPorts, routerPorts } from '../../messaging/routing/ports.js'
import { createRouter, type Router } from '../../messaging/routing/router.js'
import {
  type RoleRouterOptions,
  type RouterOptions,
  resolveRouterOptions,
} from '../../messaging/routing/router-options.js'
import { holdingTurn } from '../../messaging/turns/running-turn.js'
import { holdSend } from '../../messaging/turns/turn-calls.js'
import { silent } from '../../transport/network-options.js'
import type { CallReport } from '../diagnostics/call-report.js'
import type { SendToAllOptions } from '../options/method-options.js'
import { findMember, type NodeReference, nameOf } from './member-lookup.js'

/** The events that can change which members a router may choose. */
const ROUTING_EVENTS: ReadonlySet<ClusterEvent['type']> = new Set([
  'memberWeaklyUp',
  'memberUp',
  'memberLeft',
  'memberExited',
  'memberDowned',
  'memberRemoved',
  'unreachable',
  'reachable',
  'stalled',
  'recovered',
  'dataCenterChanged',
])

export class MemberMessaging implements Reach {
  readonly routing: RouterPorts
  #changes = 0
  #stalls: Reach
  #relayedPeers: readonly [user: RelayedPeers, system: RelayedPeers]
  #allMembers: AllMembers
  readonly #logger: Logger
  #endpoints: Endpoints
  #self: Uid
  readonly #state: () => ClusterState
  readonly #random: () => number
  /** Caches links by reference. Cleared on each state change. */
  readonly #linksByName = new Map<string, PeerLink>()
  #cachedState: ClusterState | undefined

  constructor(
    endpoints: Endpoints,
    self: Uid,
    state: () => ClusterState,
    random: () => number,
    logger: Logger = silent,
  ) {
    this.#endpoints = endpoints
    this.#self = self
    this.#state = state
    this.#random = random
    this.#logger = logger
    this.routing = routerPorts({
      endpoint: () => this.#endpoints.user,
      linkTo: (member) => this.linkTo(member),
      state,
      random,
      reach: this,
    })
    this.#stalls = new StallReach(endpoints.user.plane.health)
    this.#relayedPeers = this.#createRelayedPeers()
    this.#allMembers = new AllMembers({ endpoint: endpoints.user, state }, true)
  }

  get #endpoint(): MessagingEndpoint {
    return this.#endpoints.user
  }

  get meter(): CallMeter {
    return this.#endpoint.topics.meter
  }

  callReport(atMs: number, ofServices: CallReport['avoided']): CallReport {
    return {
      atMs,
      latencyBoundsMs: LATENCY_BOUNDS_MS,
      types: this.meter.counts(),
      avoided: [...this.routing.pools.avoided(), ...ofServices],
    }
  }

  get version(): number {
    return this.#changes + this.#stalls.version
  }

  get isClear(): boolean {
    return this.#stalls.isClear && this.#relayedPeers[0].isClear && this.#relayedPeers[1].isClear
  }

  distanceOf(uid: Uid): Distance {
    return Math.max(
      ...[this.#stalls, ...this.#relayedPeers].map((reach) => reach.distanceOf(uid)),
    ) as Distance
  }

  /** Switches to the endpoints of a new incarnation. */
  moveTo(endpoints: Endpoints, self: Uid): void {
    this.#endpoints = endpoints
    this.#self = self
    this.#changes = this.version + 1
    endpoints.user.onStallChanged = this.routing.pools.onReachChanged
    this.#stalls = new StallReach(endpoints.user.plane.health)
    this.#linksByName.clear()
    for (const relayed of this.#relayedPeers) relayed.close()
    this.#relayedPeers = this.#createRelayedPeers()
    this.#allMembers.close()
    this.#allMembers = new AllMembers({ endpoint: endpoints.user, state: this.#state }, true)
  }

  /** Called when the current incarnation ends. */
  stop(): void {
    this.#allMembers.stop()
  }

  /** Returns the link to a member. Throws `ERR_SKEIN_NOT_MEMBER`. */
  linkTo(reference: NodeReference): PeerLink {
    const name = nameOf(reference)
    const state = this.#state()
    if (state !== this.#cachedState) {
      this.#cachedState = state
      this.#linksByName.clear()
    }
    const known = this.#linksByName.get(name)
    if (known !== undefined && known.association.ended === undefined) return known
    const link = this.#linkToMember(findMember(membersFor(name, state), reference))
    this.#linksByName.set(name, link)
    return link
  }

  /** Returns the link for skein's own traffic to a member. Throws `ERR_SKEIN_NOT_MEMBER`. */
  systemLinkTo(reference: NodeReference, isStream: boolean): PeerLink {
    const member = findMember(membersFor(nameOf(reference), this.#state()), reference)
    const { plane } = this.#endpoints.forSystem(member, isStream)
    return plane.ensure(member.uid, member.address, member.nodeId).client
  }

  /** Validates the message first, so that an invalid one is sent to no member. */
  sendToAll(topic: AnyTopic, value: unknown, options: SendToAllOptions): number {
    if (typeof topic !== 'string') {
      const type = typeOf(topic)
      return this.sendToAll(type.topic, type.input.encode(value), options)
    }
    const bytes = this.#endpoint.checkMessage(topic, value as Payload)
    encodeHeaders(options.headers)
    const sendOptions = options.headers && { headers: options.headers }
    const turn = holdingTurn()
    const sendOne = (member: Member): number => {
      if (turn === undefined) return this.#sendOne(member, topic, bytes, sendOptions)
      const call = (_: unknown, copy: Payload, own?: SendOptions) =>
        this.#sendOne(member, topic, copy as Uint8Array, own)
      holdSend(turn, { to: undefined, call }, () => {}, topic, bytes, sendOptions)
      return 1
    }
    let count = 0
    for (const member of this.#state().members) {
      const { role } = options
      const isAvailable = member.status === 'up' && member.reachability === 'reachable'
      if (!isAvailable || (role !== undefined && !member.roles.includes(role))) continue
      if (member.uid === this.#self && options.includeSelf !== true) continue
      count += sendOne(member)
    }
    return count
  }

  /** See `ServiceRuntime`. It dials nobody, because a name lookup would delay the exit. */
  sendAtExit(topic: string, bytes: Uint8Array): void {
    const { plane } = this.#endpoints.system
    for (const member of this.#state().members) {
      const lane = plane.get(member.uid)?.ordinary
      if (member.uid === this.#self || lane?.isOpen !== true) continue
      try {
        if (lane.holdUntilExit()) plane.get(member.uid)?.client.send(topic, bytes)
      } catch (error) {
        if (!isSkeinError(error)) throw error
      }
      lane.flush()
      lane.socket?.uncork?.()
    }
  }

  requestAll(topic: AnyTopic, value: unknown, options: RequestAllOptions): Answers<unknown> {
    return this.#allMembers.ask(topic, value, options)
  }

  router(role: string | RoleRouterOptions | undefined, options: RouterOptions): Router {
    const resolved = resolveRouterOptions(role, options, true)
    const state = resolved.dataCenter === undefined ? this.#state : stateIn(resolved.dataCenter, this.#state)
    return createRouter(resolved, { ...this.routing, state })
  }

  /** Fails pending traffic for removed or quarantined members. Only `requestAll` reacts to `unreachable`. */
  onClusterEvent(event: ClusterEvent): void {
    if (ROUTING_EVENTS.has(event.type)) this.routing.pools.onMembersChanged()
    if (event.type === 'unreachable') this.#allMembers.onUnreachable(event.members)
    else if (event.type === 'quarantined') this.#endAssociations(event.node.uid, 'quarantined')
    else if (event.type === 'dataCenterChanged')
      for (const one of event.removed) this.#endInOtherDataCenter(one)
    else if (event.type === 'memberRemoved')
      this.#endAssociations(event.member.uid, event.cause === 'left' ? 'left' : 'quarantined')
  }

  /** Handles a removal in another data centre. If its cause is unknown, the member may reappear. */
  #endInOtherDataCenter({ member: { uid }, cause }: RemovedMember): void {
    if (cause !== 'unknown') return this.#endAssociations(uid, cause === 'left' ? 'left' : 'quarantined')
    for (const { plane } of this.#endpoints.both) {
      const association = plane.get(uid)
      if (association !== undefined) plane.end(association, 'left')
    }
  }

  #createRelayedPeers(): readonly [RelayedPeers, RelayedPeers] {
    const ports = {
      members: () => this.#state().members,
      random: this.#random,
      log: new RouteLog(this.#logger),
      changed: () => {
        this.#changes += 1
        this.routing.pools.onReachChanged()
      },
    }
    const endpoints = this.#endpoints
    return [new RelayedPeers(endpoints.user, ports), new RelayedPeers(endpoints.system, ports, endpoints)]
  }

  #endAssociations(uid: Uid, reason: 'left' | 'quarantined'): void {
    for (const relayed of this.#relayedPeers) relayed.forget(uid)
    this.#endpoints.forget(uid)
    this.#allMembers.forget(uid)
    for (const { plane } of this.#endpoints.both) {
      // Allow a grace period: a departed member's last responses can arrive after the news of its removal.
      if (reason === 'left' && plane.get(uid)?.client.isWaiting === true)
        plane.set(new Deadline(() => plane.endPeer(uid, reason)), plane.nowMs() + MESSAGING_LIMITS.farewellMs)
      else plane.endPeer(uid, reason)
    }
  }

  #linkToMember(member: Member): PeerLink {
    return this.#endpoint.plane.ensure(member.uid, member.address, member.nodeId).client
  }

  /**
   * Returns 1 if the message was queued. A failure becomes a dead letter, so other members still get theirs.
   */
  #sendOne(member: Member, topic: string, bytes: Uint8Array, options?: SendOptions): number {
    try {
      this.#linkToMember(member).send(topic, bytes, options)
      return 1
    } catch (error) {
      if (!isSkeinError(error)) throw error
      const { uid, nodeId, address } = member
      this.#endpoint.deadLetter({
        type: 'deadLetter',
        reason: reasonOf(error),
        peer: { uid, nodeId, address },
        topic,
        bytes: bytes.length,
        count: 1,
        maybeDelivered: false,
      })
      return 0
    }
  }
}

/** Reports every exceeded limit (peers, topics, frames or bytes) as `outboxFull`. */
function reasonOf({ code }: SkeinError): DeadLetterReason {
  if (code === 'ERR_SKEIN_QUARANTINED') return 'quarantined'
  return code === 'ERR_SKEIN_CLOSED' ? 'closed' : 'outboxFull'
}

// Looks up the members of other data centres, for messaging.

/** Returns a memoized view of the state in which `members` are those of `dataCenter`. */
function stateIn(dataCenter: string, state: () => ClusterState): () => ClusterState {
  let last: { readonly of: ClusterState; readonly seen: ClusterState } | undefined
  return () => {
    const of = state()
    if (of.self.dataCenter === dataCenter) return of
    if (last?.of !== of) {
      const members = of.dataCenters?.find(({ name }) => name === dataCenter)?.members ?? []
      last = { of, seen: { ...of, members } }
    }
    return last.seen
  }
}

/** Returns the members to search for `name`. A local node ID wins, because data centres may reuse IDs. */
function membersFor(name: string, { members, dataCenters = [] }: ClusterState): readonly Member[] {
  if (dataCenters.length === 0 || members.length === 0 || members.some(({ nodeId }) => nodeId === name))
    return members
  return [...members, ...dataCenters.flatMap((center) => center.members)]
}

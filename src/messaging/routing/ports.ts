/** The dependencies of routers. Members, clients and the service registry all get them from `routerPorts`. */

import type { SkeinError } from '../../base/errors.js'
import type { Member } from '../../membership/model/model.js'
import { queryHandler } from '../dispatch/handler-reports.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { about } from '../failures.js'
import type { CallMeter } from '../metering/call-meter.js'
import type { Reach } from '../peers/local-reachability.js'
import type { PeerLink } from '../peers/peer-link.js'
import type { HeldCalls } from './held-calls.js'
import { type PoolPorts, Pools } from './pools.js'
import type { StraightLink } from './routee.js'
import { WarmMembers } from './warm-members.js'

export interface RouterPorts extends PoolPorts {
  /** In [0, 1). */
  readonly random: () => number
  /** Returns the link for a call on `topic`, or throws that call's error. */
  linkTo(
    member: Member,
    topic: string,
  ): Pick<PeerLink, 'send' | 'request' | 'requestValue' | 'stream'> & Partial<StraightLink>
  /** Set if `linkTo` can do more than to find a link. While it returns true, `linkTo` would not. */
  readonly isSettled?: (() => boolean) | undefined
  readonly pools: Pools
  readonly meter: CallMeter
  /** A member gets a new endpoint when it rejoins. */
  endpoint(): MessagingEndpoint
  /** The timeout of requests without `timeoutMs`. */
  readonly requestTimeoutMs: number
  /** Set for the router of a transport without a cluster. */
  readonly targets?: RoutedTargets
  /** Set for a client. Resolves once its list shows that `member` is out of service, or the wait has ended. */
  readonly awaitLeave?: (
    member: Member,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ) => Promise<unknown>
}

/** Makes the calls of a router wait for a member. */
export interface CallGate {
  /** True while new calls must wait in `held`. */
  readonly isPending: boolean
  readonly held: HeldCalls
}

/** The instances behind a transport's router. Unlike members, they are unknown when the router is created. */
export interface RoutedTargets extends CallGate {
  readonly name: string
  /** True while waiting calls stay, because the first instance or further ones are about to be available. */
  readonly isSettling: boolean
  /** True if a wait is futile: the targets are closed, or an instance has the wrong secret, name or certificate. */
  readonly isRejected: boolean
  /** The error of a call that finds no instance. */
  unavailable(topic: string): SkeinError
  /** Reports the error of an attempt, which may show that the instance shuts down. */
  onFailure(member: Member, error: unknown): void
  /** Keeps the targets open until `release`. */
  retain(): void
  release(): void
}

interface RoutingNode
  extends Pick<RouterPorts, 'state' | 'random' | 'isSettled' | 'endpoint' | 'awaitLeave'> {
  linkTo(member: Member): PeerLink
  readonly reach: Reach
}

/** Call it once per node. A router over another member list replaces `state` in a copy of the result. */
export function routerPorts({ endpoint, linkTo, ...node }: RoutingNode): RouterPorts {
  const pools = new Pools(
    (uid, topic) => queryHandler(endpoint().plane.get(uid)?.client, topic),
    new WarmMembers(() => endpoint().plane),
  )
  endpoint().topics.reports.listener = pools.onHandlerReport
  endpoint().onStallChanged = pools.onReachChanged
  return {
    ...node,
    pools,
    endpoint,
    meter: endpoint().topics.meter,
    requestTimeoutMs: endpoint().options.requestTimeoutMs,
    nowMs: () => endpoint().plane.writes.nowMs(),
    existingLink: (uid) => endpoint().plane.get(uid)?.client,
    linkTo: (member, topic) => {
      try {
        return linkTo(member)
      } catch (error) {
        throw about(error, undefined, topic, false)
      }
    },
  }
}

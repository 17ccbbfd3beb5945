/**
 * A member's routers to services without a cluster. Such a service refuses the handshake of a member, so the first
 * router starts a second transport, which only dials, and which outlasts a rejoin.
 *
 * Its calls share the member's credentials, options, interceptors, meter and events. It has no handlers, so a service
 * cannot reach those of the member.
 */
import { isIP } from 'node:net'
import { parseAddress, type Uid } from '../../base/address.js'
import { splitList } from '../../base/options/checks.js'
import type { Member } from '../../membership/model/model.js'
import type { TopicTable } from '../../messaging/dispatch/topics.js'
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import { StandaloneMessaging } from '../../messaging/instances/standalone-messaging.js'
import type { RouterTarget, TransportRouterOptions } from '../../messaging/instances/targets.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import { type EndpointEnvironment, LiveEndpoint } from '../../messaging/live-endpoint.js'
import { type InstanceReport, instanceReports } from '../../messaging/observed/observed-transport.js'
import { TransportLog } from '../../messaging/observed/transport-log.js'
import type { AvoidedMember } from '../../messaging/routing/pools.js'
import type { Router } from '../../messaging/routing/router.js'
import { releaseHeld } from '../../messaging/shutdown/own-calls.js'
import type { TlsOptions, Transport, TransportOptions } from '../../transport/transport.js'
import type { EventHub } from '../events/hub.js'
import type { ResolvedOptions } from '../options/member-options.js'

export interface CallerParts extends EndpointEnvironment {
  /** Creates the transport. Without it, the member cannot call services. */
  readonly caller?:
    | ((tls: TlsOptions | undefined) => { settings: TransportOptions; transport: Transport })
    | undefined
}

interface Started {
  readonly transport: Transport
  readonly messaging: StandaloneMessaging
  readonly log: TransportLog
}

export class ServiceRouters {
  readonly #options: ResolvedOptions
  readonly #parts: CallerParts
  readonly #node: { readonly hub: EventHub; readonly topics: TopicTable }
  #tls: TlsOptions | undefined
  #started: Started | undefined

  constructor(options: ResolvedOptions, parts: CallerParts, node: { hub: EventHub; topics: TopicTable }) {
    this.#options = options
    this.#parts = parts
    this.#node = node
    this.#tls = options.tls
  }

  /** Undefined until the first router. */
  get endpoint(): MessagingEndpoint | undefined {
    return this.#started?.messaging.endpoint
  }

  create(targets: RouterTarget, options: TransportRouterOptions): Router {
    this.#started ??= this.#start()
    return this.#started.messaging.routers.create(targets, options)
  }

  isLinked(uid: Uid): boolean {
    return this.endpoint?.plane.get(uid)?.linked === true
  }

  avoided(): AvoidedMember[] {
    return this.#started?.messaging.routers.avoided() ?? []
  }

  instances(): ReadonlyMap<string, readonly InstanceReport[]> {
    return this.#started === undefined ? new Map() : instanceReports(this.#started.messaging)
  }

  setTls(tls: TlsOptions): void {
    this.#tls = tls
    this.#started?.transport.setTls?.(tls)
  }

  /** Never rejects. */
  async close(): Promise<void> {
    if (this.#started === undefined) return
    const { transport, messaging, log } = this.#started
    const { clock } = this.#parts
    const endMs = clock.nowMs() + MESSAGING_LIMITS.closeTimeoutMs
    await releaseHeld(messaging.endpoint, clock, endMs)
    messaging.routers.close()
    await messaging.endpoint.close(
      (delayMs, task) => clock.schedule(delayMs, task),
      Math.max(0, endMs - clock.nowMs()),
    )
    await transport.close().catch((error) => this.#report(error, 'did not close cleanly'))
    log.close()
  }

  #start(): Started {
    const { dial, logger } = this.#options
    const { clock, random, caller } = this.#parts
    const { hub, topics } = this.#node
    const { settings, transport } = caller!(this.#tls)
    const { identity, listen } = settings
    const messaging = new StandaloneMessaging(
      transport,
      { dial, listens: false, hasTls: this.#tls !== undefined, log: logger, random },
      (dialler) =>
        new LiveEndpoint(
          this.#options.messaging,
          this.#parts,
          dialler,
          (event) => hub.publish(event),
          topics.forCalls(),
        ),
    )
    const log = new TransportLog(logger, identity, clock, () => true)
    messaging.routers.onInstanceChanged = log.onInstanceChanged
    // A transport without a port knows its address, and takes commands, before it has started.
    messaging.dials.live.introduce({
      uid: identity.uid,
      nodeId: identity.nodeId,
      address: listen,
      bind: listen,
    })
    transport
      .start((batch) => {
        for (const event of batch) messaging.receive(event)
      })
      .catch((error) => this.#report(error, 'cannot start'))
    return { transport, messaging, log }
  }

  #report(err: unknown, what: string): void {
    this.#node.hub.log(
      { level: 'error', text: `the transport to services without a cluster ${what}` },
      { err },
    )
  }
}

/**
 * Tells the targets of a service without a cluster from the role or options of a router over members. A role may be
 * any text, such as `shard:1`. So a string is an address only if its host cannot be a plain word.
 */
export function isExternalTarget(given: unknown, members: () => readonly Member[]): given is RouterTarget {
  if (typeof given === 'object' && given !== null)
    return Array.isArray(given) || 'lookup' in given || 'host' in given
  if (typeof given !== 'string' || !given.includes(':')) return false
  const hosts = splitList(given).map((one) => parseAddress(one)?.host ?? '')
  const isHost = (host: string) => host === 'localhost' || isIP(host) !== 0 || /\.[a-z][^.]*\.?$/i.test(host)
  return hosts.every(isHost) && !members().some(({ roles }) => roles.includes(given))
}

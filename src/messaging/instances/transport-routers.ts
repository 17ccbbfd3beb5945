/** The routers of a transport without a cluster. They are a cluster's routers, over instances instead of members. */
import { type Address, formatAddress, sameAddress, type Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { Logger } from '../../base/options/types.js'
import type { TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { DISTANCE, type Distance, type Reach } from '../peers/local-reachability.js'
import { StallReach } from '../peers/stalled-lanes.js'
import type { Link } from '../ports.js'
import type { AvoidedMember, Pool } from '../routing/pools.js'
import { type RouterPorts, routerPorts } from '../routing/ports.js'
import { createRouterOver, type Router } from '../routing/router.js'
import { resolveRouterOptions } from '../routing/router-options.js'
import { SHUTTING_DOWN } from '../shutdown/shutdown-notices.js'
import { type ChangeListener, InstanceChanges } from './instance-changes.js'
import { InstanceSet } from './instance-set.js'
import type { RouterStatus } from './instance-status.js'
import { type InstancePorts, InstanceTable } from './instance-table.js'
import { INSTANCE_LIMITS } from './limits.js'
import {
  type ResolvedTargets,
  type RouterTarget,
  resolveTargets,
  type TransportRouterOptions,
} from './targets.js'

/** What the routers over the same targets share. They need separate pools if their options differ. */
interface Shared {
  readonly instances: InstanceSet
  readonly pools: Map<string, [pool: Pool, remove: () => void]>
}

export class TransportRouters implements Reach {
  /** Set if the changes of instances are logged. */
  onInstanceChanged: ChangeListener | undefined
  readonly #ports: InstancePorts
  readonly #logger: Logger
  readonly #table: InstanceTable
  readonly #advice: BalancerAdvice
  readonly #stalls: Reach
  readonly #routing: RouterPorts
  readonly #shared = new Map<unknown, Shared>()
  #stallChanges = 0
  #isClosed = false

  constructor(ports: InstancePorts, logger: Logger) {
    const { endpoint, dialer, random } = ports
    this.#ports = ports
    this.#logger = logger
    this.#table = new InstanceTable(ports)
    this.#advice = new BalancerAdvice(endpoint, (address) => this.#table.isInUse(address))
    this.#stalls = new StallReach(endpoint.plane.health)
    this.#routing = routerPorts({
      endpoint: () => endpoint,
      linkTo: (member) => {
        const known = endpoint.plane.get(member.uid)
        return known?.hasSocket === true ? known.client : dialer.of(member)
      },
      state: () => ({ self: endpoint.self!, members: [] }),
      random,
      reach: this,
    })
  }

  get #hasDns(): boolean {
    return this.#ports.transport.kind !== 'memory'
  }

  get version(): number {
    return this.#stallChanges + this.#stalls.version
  }

  get isClear(): boolean {
    return this.#stallChanges === 0 && this.#stalls.isClear
  }

  /** An instance with a blocked event loop is alive, so it still gets the calls that no other can take. */
  distanceOf(uid: Uid): Distance {
    return this.#table.isStalled(uid) ? DISTANCE.lost : this.#stalls.distanceOf(uid)
  }

  statuses(): RouterStatus[] {
    return [...this.#shared.values()].map(({ instances }) => ({
      name: instances.name,
      instances: instances.statuses(),
    }))
  }

  avoided(): AvoidedMember[] {
    return this.#routing.pools.avoided()
  }

  /** Throws `ERR_SKEIN_INVALID_OPTION` or `ERR_SKEIN_CLOSED`. */
  create(given: RouterTarget, options: TransportRouterOptions): Router {
    const targets = resolveTargets(given, this.#hasDns)
    const resolved = resolveRouterOptions(undefined, options)
    if (this.#isClosed) throw new SkeinError('ERR_SKEIN_CLOSED', 'this transport is closed; create a new one')
    const { instances, pools } = this.#shared.get(targets.key) ?? this.#add(targets)
    const ports = { ...this.#routing, state: instances.state, targets: instances }
    const key = `${resolved.includeSelf} ${resolved.setAsideMs}`
    const pool = pools.get(key) ?? ports.pools.add(resolved, ports)
    pools.set(key, pool)
    instances.retain()
    return createRouterOver(pool[0], resolved, ports)
  }

  /** Returns true if the event belongs to a sample, and so concerns nothing else. */
  takesSample(event: TransportEvent): boolean {
    return this.#table.samples.takes(event)
  }

  /** Call it after the data plane has handled the event. */
  onTransportEvent(event: TransportEvent): void {
    if (event.type === 'stalled') this.#stallChanges += 1
    this.#advice.onTransportEvent(event)
    this.#table.onTransportEvent(event)
  }

  close(): void {
    this.#isClosed = true
    for (const { instances } of this.#shared.values()) instances.close()
  }

  #add(targets: ResolvedTargets): Shared {
    const { targetsMax } = INSTANCE_LIMITS
    if (this.#shared.size >= targetsMax)
      for (const { instances } of this.#shared.values()) instances.closeIfUnused()
    if (this.#shared.size >= targetsMax)
      throw new InvalidOptionError(
        'targets',
        targets.name,
        `at most ${targetsMax} different targets with open routers. Reuse a router, or close it`,
      )
    const { endpoint, random } = this.#ports
    const { onMembersChanged } = this.#routing.pools
    const pools: Shared['pools'] = new Map()
    const onClosed = () => {
      this.#shared.delete(targets.key)
      for (const [, remove] of pools.values()) remove()
      onMembersChanged()
    }
    const changes = this.onInstanceChanged && new InstanceChanges(targets.name, this.onInstanceChanged)
    const onUpdate = () => changes?.update(shared.instances.statuses())
    const ports = {
      endpoint,
      table: this.#table,
      logger: this.#logger,
      hasDns: this.#hasDns,
      random,
      onMembersChanged,
      onUpdate,
      onClosed,
    }
    const shared: Shared = { instances: new InstanceSet(targets, ports), pools }
    this.#shared.set(targets.key, shared)
    return shared
  }
}

/** Tells a caller without a router what to do when the process behind a possibly balanced address goes away. */
class BalancerAdvice {
  /** The advertised address of each peer that has been dialled at another one. */
  readonly #advertised = new WeakMap<Link['association'], Address>()

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly isRouted: (address: Address) => boolean,
  ) {
    endpoint.addRemedy = (error, association) => this.#addTo(error, association)
  }

  /** Call it after the data plane has handled the event. */
  onTransportEvent(event: TransportEvent): void {
    if (event.type !== 'linkUp' || event.advertised === undefined) return
    const association = this.endpoint.plane.get(event.peer.uid)
    if (association !== undefined) this.#advertised.set(association, event.advertised)
  }

  #addTo(error: SkeinError, association: Link['association']): void {
    const { address, linked } = association
    const advertised = this.#advertised.get(association)
    if (advertised === undefined || sameAddress(advertised, address) || this.isRouted(address)) return
    const hasGone =
      error.code === 'ERR_SKEIN_UNREACHABLE' ||
      (error.code === 'ERR_SKEIN_TIMEOUT' && !linked) ||
      (error.code === 'ERR_SKEIN_NO_HANDLER' && error.message.includes(`: ${SHUTTING_DOWN}`))
    if (hasGone && !error.message.includes('transport.router('))
      error.message += `. If this address is a load balancer or a Kubernetes Service, call it through \`transport.router('${formatAddress(address)}')\`, which follows its instances`
  }
}

/** The instances behind one value of `targets`, presented to routers as the members of a cluster. */

import { type Address, addressKey, compareAddress, formatAddress, type Uid } from '../../base/address.js'
import { isSkeinError, SkeinError } from '../../base/errors.js'
import type { Logger } from '../../base/options/types.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import { isIP } from '../../base/platform/ip.js'
import { Deadline } from '../../base/time/deadlines.js'
import { backoffMs } from '../../base/time/delays.js'
import { readContactPoint } from '../../discovery/contact-points.js'
import { type ContactPoint, type Discovery, DiscoveryError } from '../../discovery/discovery.js'
import { notesOf, terminatingOf, withNotes } from '../../discovery/endpoint-notes.js'
import { NoAddressError } from '../../discovery/system-lookup.js'
import type { Member } from '../../membership/model/model.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { about, textOf } from '../failures.js'
import { HeldCalls } from '../routing/held-calls.js'
import { ROUTING_LIMITS } from '../routing/limits.js'
import type { RoutedTargets } from '../routing/ports.js'
import type { RoutedState } from '../routing/routees.js'
import { SHUTTING_DOWN } from '../shutdown/shutdown-notices.js'
import type { Instance } from './instance.js'
import { type InstanceStatus, statusOf } from './instance-status.js'
import type { InstanceTable } from './instance-table.js'
import { INSTANCE_LIMITS, INSTANCE_LIMITS as LIMITS } from './limits.js'
import { ListedAddress } from './listed-address.js'
import type { ResolvedTargets } from './targets.js'

interface SetPorts {
  readonly endpoint: MessagingEndpoint
  readonly table: InstanceTable
  readonly logger: Logger
  readonly hasDns: boolean
  random(): number
  onMembersChanged(): void
  /** Called after the instances may have changed. */
  onUpdate(): void
  onClosed(): void
}

export class InstanceSet implements RoutedTargets {
  readonly name: string
  readonly held: HeldCalls
  readonly #ports: SetPorts
  readonly #plane: MessagingEndpoint['plane']
  readonly #serverName: string | undefined
  readonly #lookups: Lookups | undefined
  readonly #listing: Listing
  readonly #listed = new Map<string, ListedAddress>()
  /** The instances, each with the listed address that has led to it. Undefined after a change. */
  #origins: Map<Instance, ListedAddress> | undefined
  #sampledCount = 0
  readonly #update = new Deadline(() => this.#onUpdate())
  /** Undefined after a change. */
  #view: { readonly state: RoutedState; readonly available: ReadonlySet<Uid> } | undefined
  /** The incarnations that were available when the view was last built. */
  #wasAvailable: ReadonlySet<Uid> = new Set()
  /** Those of them that a lookup has removed since. */
  readonly #unlisted = new Set<Uid>()
  /** When the waiting calls start at the latest, now that an instance is available. */
  #spreadUntilMs = Number.POSITIVE_INFINITY
  #routers = 0
  #isClosed = false

  constructor({ name, discovery, fixed, given }: ResolvedTargets, ports: SetPorts) {
    const { endpoint, logger } = ports
    const { plane } = endpoint
    this.name = name
    this.#ports = ports
    this.#plane = plane
    this.#serverName = discovery.serverName
    this.#listing = new Listing(plane, this.#onChange)
    this.held = new HeldCalls(endpoint, given ?? { host: name, port: 0 }, this.#updateSoon)
    if (fixed !== undefined) this.#setAddresses(fixed)
    else
      this.#lookups = new Lookups(discovery, {
        nowMs: () => plane.nowMs(),
        set: (deadline, atMs) => plane.set(deadline, atMs),
        clear: (deadline) => plane.clear(deadline),
        random: ports.random,
        warn: (text) => logger.warn({ nodeId: endpoint.self?.nodeId, targets: name }, text),
        isUrgent: () => this.#current().available.size === 0,
        onResult: (addresses) => this.#onLookup(addresses),
      })
  }

  readonly state = (): RoutedState => this.#current().state

  get isPending(): boolean {
    return this.#current().available.size === 0 ? this.#mayBecomeAvailable() : !this.held.isEmpty
  }

  get isSettling(): boolean {
    if (this.#current().available.size === 0) return this.#mayBecomeAvailable()
    return this.#plane.nowMs() < this.#spreadUntilMs && this.#awaitsInstance()
  }

  get isRejected(): boolean {
    if (this.#isClosed) return true
    const isWrong = (one: Instance) => one.isFailureLasting || this.#isCertified(one) === false
    return !this.#mayBecomeAvailable() && [...this.#instances.keys()].some(isWrong)
  }

  statuses(): InstanceStatus[] {
    return [...this.#instances.keys()].map((instance) =>
      statusOf(instance, this.#isCertified(instance), this.#problemOf(instance)),
    )
  }

  retain(): void {
    this.#routers += 1
  }

  release(): void {
    this.#routers -= 1
    this.#updateSoon()
  }

  /** A refusal can overtake the notice of the shutdown. */
  onFailure({ uid }: Member, error: unknown): void {
    if (isSkeinError(error, 'ERR_SKEIN_NO_HANDLER') && error.message.includes(`: ${SHUTTING_DOWN}`))
      this.#ports.table.onLeaving(uid)
  }

  unavailable(topic: string): SkeinError {
    const what = JSON.stringify(topic)
    const all = [...this.#instances.keys()]
    const error = this.#isClosed
      ? new SkeinError('ERR_SKEIN_CLOSED', `${what}: this node is closed; nothing was sent`)
      : new SkeinError(
          'ERR_SKEIN_UNREACHABLE',
          `${what}: no instance of ${this.name} is available: ${this.#problems().join('; ')}. Nothing was sent`,
          { retryable: all.length === 0 || !all.every(({ isFailureLasting }) => isFailureLasting) },
        )
    return about(error, undefined, topic, false)
  }

  /** Calls that were made before their router closed still get an instance. */
  closeIfUnused(): boolean {
    if (this.#routers === 0 && this.held.isEmpty) this.close()
    return this.#isClosed
  }

  /** Stops the lookups and heartbeats, and fails the waiting calls. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#lookups?.stop()
    this.#setAddresses([])
    this.#plane.clear(this.#update)
    this.held.releaseAll()
    this.#ports.onClosed()
  }

  #problems(): string[] {
    const { namedMembersMax } = ROUTING_LIMITS
    const all = [...this.#instances.keys()]
    const problems = all
      .slice(0, namedMembersMax)
      .map((instance) => `${formatAddress(instance.address)} ${this.#problemOf(instance)}`)
    if (all.length > namedMembersMax) problems.push(`and ${all.length - namedMembersMax} more`)
    const pending = this.#listed.size === 0 ? 'the first lookup' : 'the search for its instances'
    const lookup = this.#lookups?.failure ?? (all.length === 0 ? `${pending} has not ended` : undefined)
    return lookup === undefined ? problems : [...problems, lookup]
  }

  #problemOf(instance: Instance): string {
    if (!instance.isAvailable) return instance.problem
    if (this.#isCertified(instance) !== true)
      return `has not shown a certificate for ${instance.listeners.get(this.#instances.get(instance)!.listener)}`
    return instance.incarnation?.uid === this.#ports.endpoint.self?.uid ? 'is this node' : 'is quarantined'
  }

  #isCertified(instance: Instance): boolean | undefined {
    return this.#ports.table.isCertified(instance, this.#instances.get(instance)!.listener)
  }

  get #instances(): ReadonlyMap<Instance, ListedAddress> {
    this.#origins ??= new Map(
      [...this.#listed.values()].flatMap((listed) => listed.instances.map((one) => [one, listed] as const)),
    )
    return this.#origins
  }

  #onLookup(addresses: readonly Address[] | undefined): void {
    if (addresses === undefined) return this.#updateSoon()
    if (addresses.length === 0) this.#listing.onWithdrawn(this.#instances.keys())
    else {
      this.#listing.onListed(addresses)
      this.#setAddresses(addresses)
    }
    this.#onChange()
  }

  /** Any other host name is one that the user has chosen, so the certificate must have it. */
  #serverNameOf(address: Address): string | undefined {
    return isIP(address.host) !== 0 || notesOf(address).srvRank !== undefined ? this.#serverName : undefined
  }

  #setAddresses(addresses: readonly Address[]): void {
    const wanted = new Map(addresses.map((address) => [addressKey(address), address]))
    for (const [key, address] of wanted) {
      if (this.#listed.has(key)) continue
      const serverName = this.#serverNameOf(address) ?? address.host
      const ports = {
        ...this.#ports,
        serverName,
        onChange: this.#onChange,
        sampledCount: () => this.#sampledCount,
      }
      this.#listed.set(key, new ListedAddress(address, ports))
      this.#onChange()
    }
    for (const [key, listed] of this.#listed) {
      if (wanted.has(key)) continue
      // This loss needs no lookup. Otherwise a source that returns varying subsets would be polled without pause.
      for (const one of listed.instances) if (one.isAvailable) this.#unlisted.add(one.incarnation!.uid)
      this.#listed.delete(key)
      listed.close()
      this.#onChange()
    }
    this.#updateSoon()
  }

  readonly #onChange = (): void => {
    this.#view = undefined
    this.#origins = undefined
    this.#updateSoon()
  }

  readonly #updateSoon = (): void => {
    const nowMs = this.#plane.nowMs()
    if (!this.#isClosed && this.#update.atMs > nowMs) this.#plane.set(this.#update, nowMs)
  }

  #current(): { readonly state: RoutedState; readonly available: ReadonlySet<Uid> } {
    if (this.#view !== undefined) return this.#view
    const instances = [...this.#instances.keys()].sort((a, b) => compareAddress(a.address, b.address))
    const byUid = new Map<Uid, Instance>()
    const names = new Map<string, number>()
    const available = new Set<Uid>()
    const selected = this.#listing.select(instances, {
      isCertified: (one) => this.#isCertified(one) === true,
      listedAt: (one) => this.#instances.get(one)!.address,
      awaited: () => [...this.#listed.values()].flatMap((listed) => (listed.isAwaited ? listed.address : [])),
    })
    for (const instance of selected) {
      const { incarnation } = instance
      if (incarnation === undefined || byUid.has(incarnation.uid) || !this.#isCertified(instance)) continue
      byUid.set(incarnation.uid, instance)
      names.set(incarnation.nodeId, (names.get(incarnation.nodeId) ?? 0) + 1)
      if (instance.isAvailable) available.add(incarnation.uid)
    }
    // Keys are hashed by name, so instances that share one go by their addresses.
    const members = [...byUid.values()].map((one) => one.member(names.get(one.incarnation!.nodeId) === 1))
    // The replacement of a lost instance may have a new address.
    const isLost = (uid: Uid) => !available.has(uid) && !this.#unlisted.has(uid)
    if ([...this.#wasAvailable].some(isLost)) this.#lookups?.refresh()
    this.#unlisted.clear()
    // Before calls fail, check whether an address has come up since its latest dial.
    if (available.size === 0 && this.#wasAvailable.size > 0)
      for (const one of instances) this.#ports.table.retry(one)
    this.#wasAvailable = available
    const weights = new Map([...this.#listed.values()].flatMap((listed) => [...listed.weights]))
    this.#view = { state: { self: { uid: this.#ports.endpoint.self!.uid }, members, weights }, available }
    return this.#view
  }

  #mayBecomeAvailable(): boolean {
    return !this.#isClosed && (this.#lookups?.isAwaited === true || this.#awaitsInstance())
  }

  #awaitsInstance(): boolean {
    for (const listed of this.#listed.values()) if (listed.isAwaited) return true
    for (const one of this.#instances.keys())
      if (one.isAvailable ? this.#isCertified(one) === undefined : one.mayAnswer) return true
    return false
  }

  #onUpdate(): void {
    if (this.closeIfUnused()) return
    if (this.#listing.isWithdrawn) {
      const admits = (one: Instance) => this.#listing.admits(one)
      const remaining = [...this.#listed.values()].filter(({ instances }) => instances.some(admits))
      if (remaining.length < this.#listed.size) this.#setAddresses(remaining.map(({ address }) => address))
    }
    // An instance behind a balancer leaves the list when it is lost, so its loss must be reported first.
    if (this.#sampledCount > 0) this.#ports.onUpdate()
    for (const listed of this.#listed.values()) listed.update()
    this.#sampledCount = [...this.#listed.values()].filter(({ isSampled }) => isSampled).length
    const isAvailable = this.#current().available.size > 0
    for (const listed of this.#listed.values()) listed.seekSuccessor(!isAvailable)
    this.#spreadUntilMs = isAvailable
      ? Math.min(this.#spreadUntilMs, this.#plane.nowMs() + INSTANCE_LIMITS.spreadMs)
      : Number.POSITIVE_INFINITY
    const { isSettling } = this
    if (isSettling && isAvailable && this.#update.atMs > this.#spreadUntilMs)
      this.#plane.set(this.#update, this.#spreadUntilMs)
    this.#ports.onMembersChanged()
    this.#ports.onUpdate()
    if (isSettling) return
    if (isAvailable || this.isRejected) this.held.releaseAll()
    else this.held.releaseAwaited()
  }
}

interface Origins {
  isCertified(instance: Instance): boolean
  /** The listed address that has led to the instance. */
  listedAt(instance: Instance): Address
  /** The listed addresses that may soon lead to further instances. */
  awaited(): readonly Address[]
}

/** Applies what a discovery says about its addresses: their SRV priorities and readiness, and that the service has gone. */
class Listing {
  /** The rank of each standby, by its address. All other addresses have rank 0. */
  readonly #ranks = new Map<string, number>()
  /** While the source lists nothing: the only incarnations that may be used. */
  #remaining: ReadonlySet<Uid | undefined> | undefined
  /** Ends the wait for the first preferred instance. */
  readonly #startTimeout: Deadline
  #hasStarted = false

  /** `onChange` is called when time alone has changed the result of `select`. */
  constructor(
    private readonly plane: Pick<MessagingEndpoint['plane'], 'nowMs' | 'set'>,
    onChange: () => void,
  ) {
    this.#startTimeout = new Deadline(() => {
      this.#hasStarted = true
      onChange()
    })
  }

  /** True while the source lists nothing. The platform may then give the old addresses to other services. */
  get isWithdrawn(): boolean {
    return this.#remaining !== undefined
  }

  onListed(addresses: readonly Address[]): void {
    this.#remaining = undefined
    this.#ranks.clear()
    for (const address of addresses) {
      const { srvRank = 0, isUnready = false } = notesOf(address)
      const rank = srvRank + Number(isUnready)
      if (rank > 0) this.#ranks.set(addressKey(address), rank)
    }
  }

  onWithdrawn(instances: Iterable<Instance>): void {
    this.#remaining ??= new Set([...instances].flatMap(({ incarnation }) => incarnation?.uid ?? []))
  }

  admits({ incarnation }: Instance): boolean {
    return this.#remaining?.has(incarnation?.uid) ?? true
  }

  /** Leaves out a standby while an instance of a lower rank can take calls (RFC 2782). */
  select(all: readonly Instance[], { isCertified, listedAt, awaited }: Origins): readonly Instance[] {
    const instances = all.filter((one) => this.admits(one))
    if (this.#ranks.size === 0) return instances
    const rankAt = (address: Address) => this.#ranks.get(addressKey(address)) ?? 0
    const rankOf = (one: Instance) => rankAt(listedAt(one))
    const working = instances.filter(
      (one) => one.isAvailable && !one.incarnation!.isStalled && isCertified(one),
    )
    const rank = Math.min(...working.map(rankOf))
    if (this.#hasStarted || working.length === 0) return instances.filter((one) => rankOf(one) <= rank)
    // A standby may merely have connected first.
    const mayAnswer = [...instances.filter((one) => one.mayAnswer).map(listedAt), ...awaited()]
    this.#hasStarted = !mayAnswer.some((address) => rankAt(address) < rank)
    if (this.#hasStarted) return instances.filter((one) => rankOf(one) <= rank)
    if (this.#startTimeout.index < 0)
      this.plane.set(this.#startTimeout, this.plane.nowMs() + INSTANCE_LIMITS.standbyAfterMs)
    return instances.filter((one) => rankOf(one) < rank)
  }
}

interface LookupPorts {
  nowMs(): number
  set(deadline: Deadline, atMs: number): void
  clear(deadline: Deadline): void
  random(): number
  warn(text: string): void
  /** True if no instance is available. */
  isUrgent(): boolean
  /** A lookup has ended. The list is undefined if it has failed, and empty if the service has no address. */
  onResult(addresses: readonly Address[] | undefined): void
}

/**
 * Follows the addresses of a discovery, with one lookup at a time. A lookup that fails or hangs leaves the last
 * good list in use: heartbeats show which of those instances still exist.
 */
class Lookups {
  /** Why the latest lookup gave no addresses. */
  failure: string | undefined
  readonly #next = new Deadline(() => this.#start())
  readonly #timeout = new Deadline(() => this.#onTimeout())
  #running: AbortController | undefined
  #startedMs = Number.NEGATIVE_INFINITY
  /** The lookups since the latest `refresh`. */
  #count = 0
  #isRequested = false
  #isRunningOnRequest = false
  #isStopped = false
  #stopWatching: (() => void) | undefined

  constructor(
    private readonly discovery: Discovery,
    private readonly ports: LookupPorts,
  ) {
    this.refresh()
    this.#guard('watch', () => {
      this.#stopWatching = discovery.watch?.(() => this.refresh())
    })
  }

  /** True until the lookup that `refresh` has requested ends. */
  get isAwaited(): boolean {
    return this.#isRequested || this.#isRunningOnRequest
  }

  /** Looks up as soon as the rate limit allows, because the addresses may have changed. */
  refresh(): void {
    if (this.#isStopped) return
    this.#isRequested = true
    this.#count = 0
    if (this.#running === undefined) this.#plan()
  }

  stop(): void {
    this.#isStopped = true
    this.ports.clear(this.#next)
    this.ports.clear(this.#timeout)
    this.#running?.abort()
    this.#running = undefined
    this.#guard('stop watching', () => this.#stopWatching?.())
  }

  #plan(): void {
    const { ports } = this
    const nowMs = ports.nowMs()
    if (this.#isRequested) return ports.set(this.#next, Math.max(nowMs, this.#startedMs + LIMITS.lookupMinMs))
    const maxMs = ports.isUrgent() ? LIMITS.lookupUrgentMs : LIMITS.lookupMaxMs
    // The jitter separates callers that have lost the same instance.
    const delayMs = backoffMs(LIMITS.lookupMinMs, maxMs, this.#count++) * (1 - ports.random() / 4)
    ports.set(this.#next, nowMs + Math.ceil(delayMs))
  }

  #start(): void {
    const running = new AbortController()
    this.#running = running
    this.#isRunningOnRequest = this.#isRequested
    this.#isRequested = false
    this.#startedMs = this.ports.nowMs()
    this.ports.set(this.#timeout, this.#startedMs + LIMITS.lookupTimeoutMs)
    const lookUp = async () => addressesOf(this.discovery.name, await this.discovery.lookup(running.signal))
    inCleanContext(() => {
      lookUp().then(
        (addresses) => this.#end(running, addresses, undefined),
        (error) => this.#end(running, error instanceof NoAddressError ? [] : undefined, textOf(error)),
      )
    })
  }

  #onTimeout(): void {
    const running = this.#running!
    this.#end(
      running,
      undefined,
      `discovery ${this.discovery.name}: no answer within ${LIMITS.lookupTimeoutMs} ms`,
    )
    running.abort()
  }

  #end(
    lookup: AbortController,
    addresses: readonly Address[] | undefined,
    failure: string | undefined,
  ): void {
    if (lookup !== this.#running) return
    const isNewFailure = failure !== undefined && this.failure === undefined
    this.ports.clear(this.#timeout)
    this.#running = undefined
    this.#isRunningOnRequest = false
    this.failure = failure
    this.ports.onResult(addresses)
    this.#plan()
    const kept =
      addresses === undefined ? 'the addresses that it knows' : 'the addresses whose processes still run'
    if (isNewFailure) this.ports.warn(`${failure}. The router keeps ${kept}, and tries again`)
  }

  /** A discovery may be the application's code. Polling continues if its watch fails. */
  #guard(what: string, task: () => void): void {
    try {
      task()
    } catch (error) {
      this.ports.warn(`discovery ${this.discovery.name}: cannot ${what}: ${textOf(error)}`)
    }
  }
}

/** While no endpoint is ready, it returns the others, among which `Listing` prefers those that still serve. */
function addressesOf(name: string, result: readonly ContactPoint[]): Address[] {
  if (!Array.isArray(result)) throw new DiscoveryError(name, 'malformed', 'the result is not a list')
  const isReady = (point: ContactPoint) => notesOf(Object(point)).isUnready !== true
  const points = result.some(isReady) ? result.filter(isReady) : [...result, ...terminatingOf(result)]
  if (points.length === 0) throw new NoAddressError(name, 'unavailable', 'no address was found')
  if (points.length > LIMITS.addressesMax)
    throw new DiscoveryError(name, 'tooMuch', `a router takes at most ${LIMITS.addressesMax} addresses`)
  return points.map((point, index) => {
    const isObject = typeof point === 'object' && point !== null
    const given = isObject ? { host: point.host, port: point.port ?? notesOf(point).onlyPort } : point
    const { host, port } = readContactPoint(name, `contact point ${index}`, given)
    if (port !== undefined) return withNotes({ host, port }, notesOf(point))
    throw new DiscoveryError(
      name,
      'malformed',
      `${host} has no port. Give the discovery the port of the service, or in Kubernetes its portName`,
    )
  })
}

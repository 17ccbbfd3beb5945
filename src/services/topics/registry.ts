/** The service registry: nodes register services by key, and every member can look them up locally. */

import { abortSignal, text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { Reader } from '../../base/options/reader.js'
import { metadata as metadataCheck } from '../../cluster/options/checks.js'
import type { NodeRuntime } from '../../cluster/service-runtime.js'
import type { ClusterState, Member } from '../../membership/model/model.js'
import { canServe } from '../../membership/model/serving.js'
import { type ListenOptions, type Registration, registered, signalOf } from '../../messaging/registration.js'
import { createRouter, type Router } from '../../messaging/routing/router.js'
import { type RouterOptions, resolveRouterOptions } from '../../messaging/routing/router-options.js'
import type { Directory, JsonValue } from '../directory/directory.js'
import { SERVICES } from '../directory/known-node.js'
import { SERVICE_LIMITS } from './limits.js'
import { MemberEntries, type MemberEntry } from './member-entries.js'

type Metadata = Readonly<Record<string, string>>

/** The options of `register`. */
export interface RegisterOptions extends ListenOptions {
  /** Describes the registration, in at most 32 pairs and 1 KiB. */
  readonly metadata?: Metadata | undefined
}

/** One node that offers a service; `member` tells whether it can be reached now. */
export interface Offer {
  readonly member: Member
  readonly metadata: Metadata
}

export interface ServiceRegistry {
  /**
   * Registers this node as a provider of `key`, until you call the returned function, `signal` aborts or the
   * node is removed. Other members see changes after a short delay. Throws `ERR_SKEIN_CLOSED`, or
   * `ERR_SKEIN_INVALID_OPTION` if this node has already registered `key` or would exceed 1,024 services or 15
   * KiB.
   */
  register(key: string, options?: RegisterOptions): Registration
  /**
   * Lists the providers of `key`. Those that are up and reachable come first; ties are ordered by address.
   */
  find(key: string): readonly Offer[]
  /**
   * Calls `listener` with the result of `find`, once at first and then on each change, until unsubscribed.
   */
  subscribe(key: string, listener: (offers: readonly Offer[]) => void, options?: ListenOptions): Registration
  /** Routes messages to the providers of `key` (at most 64 bytes), as `cluster.router` does for a role. */
  router(key: string, options?: RouterOptions): Router
}

const checkName = text(SERVICE_LIMITS.nameBytesMax)

/** The events that can change the result of `find`. */
const CHANGES = [
  'memberJoined',
  'memberWeaklyUp',
  'memberUp',
  'memberLeft',
  'memberExited',
  'memberDowned',
  'memberRemoved',
  'metadataChanged',
  'unreachable',
  'reachable',
  'stalled',
  'recovered',
  'rejoining',
] as const

export class Services implements ServiceRegistry {
  readonly #runtime: NodeRuntime
  readonly #entries: MemberEntries<Metadata>
  /** A cache, keyed by the array from `MemberEntries.of`. */
  readonly #offers = new WeakMap<object, readonly Offer[]>()
  readonly #watchers = new Set<() => void>()
  #isSubscribed = false

  constructor(runtime: NodeRuntime, directory: Directory) {
    this.#runtime = runtime
    this.#entries = new MemberEntries(runtime, directory, SERVICES, readMetadata)
  }

  register(key: string, options: RegisterOptions = {}): Registration {
    checkName(key, 'key')
    const reader = new Reader(options, '', ['metadata', 'signal'], new Map())
    const value = Object.fromEntries(reader.optional('metadata', metadataCheck, []))
    return registered(() => this.#offer(key, value), reader.optional('signal', abortSignal, undefined))
  }

  #offer(key: string, value: Metadata): () => void {
    const { uid } = this.#runtime.cluster.self
    if (this.#entries.of(key).some(({ member }) => member.uid === uid))
      throw new InvalidOptionError(
        'key',
        key,
        'a service that this node does not offer yet: withdraw it first',
      )
    this.#entries.set(key, value)
    return () => this.#entries.delete(key)
  }

  find(key: string): readonly Offer[] {
    const entries = this.#entries.of(key)
    const offers = this.#offers.get(entries) ?? offersOf(entries)
    this.#offers.set(entries, offers)
    return offers
  }

  subscribe(
    key: string,
    listener: (offers: readonly Offer[]) => void,
    options?: ListenOptions,
  ): Registration {
    checkName(key, 'key')
    if (typeof listener !== 'function') throw new InvalidOptionError('listener', listener, 'a function')
    return registered(() => this.#follow(key, listener), signalOf(options))
  }

  #follow(key: string, listener: (offers: readonly Offer[]) => void): () => void {
    this.#subscribeToChanges()
    let lastNotified: string | undefined
    let due: { cancel(): void } | undefined
    // Notify in a separate task. This coalesces changes, and isolates a listener that throws.
    const notify = () => {
      due ??= this.#runtime.clock.schedule(0, () => {
        due = undefined
        const offers = this.find(key)
        const serialized = JSON.stringify(offers)
        if (serialized === lastNotified) return
        lastNotified = serialized
        listener(offers)
      })
    }
    this.#watchers.add(notify)
    notify()
    return () => {
      this.#watchers.delete(notify)
      due?.cancel()
    }
  }

  router(key: string, options: RouterOptions = {}): Router {
    const { cluster, routing } = this.#runtime
    this.#subscribeToChanges()
    this.#watchers.add(routing.pools.onMembersChanged)
    let cachedFor: readonly [ClusterState, readonly Offer[]] | undefined
    let cachedState: ClusterState
    // The router detects changes by identity, so return the same object for an unchanged member.
    const routees = new WeakMap<Member, Member>()
    const routeeOf = ({ member }: Offer): Member => {
      const routee = routees.get(member) ?? { ...member, roles: [key] }
      routees.set(member, routee)
      return routee
    }
    // Present the providers to the router as members whose role is `key`.
    const state = () => {
      const offers = this.find(key)
      if (cachedFor?.[0] === cluster.state && cachedFor[1] === offers) return cachedState
      cachedFor = [cluster.state, offers]
      cachedState = { ...cluster.state, members: offers.map(routeeOf) }
      return cachedState
    }
    return createRouter(
      resolveRouterOptions(checkName(key, 'key'), options),
      { ...routing, state },
      'service',
    )
  }

  /** See `MemberEntries`. */
  get malformed(): number {
    return this.#entries.malformed
  }

  #subscribeToChanges(): void {
    if (this.#isSubscribed) return
    this.#isSubscribed = true
    const notifyAll = () => {
      for (const notify of this.#watchers) notify()
    }
    this.#entries.onChange(notifyAll)
    for (const type of CHANGES) this.#runtime.cluster.on(type, notifyAll)
  }
}

function offersOf(entries: readonly MemberEntry<Metadata>[]): readonly Offer[] {
  const offers = entries.map(({ member, value }) => ({ member, metadata: value }))
  const isReadyOffer = ({ member }: Offer) => canServe(member)
  return [...offers.filter(isReadyOffer), ...offers.filter((offer) => !isReadyOffer(offer))]
}

function readMetadata(value: JsonValue): Metadata | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined
  return Object.values(value).every((item) => typeof item === 'string') ? (value as Metadata) : undefined
}

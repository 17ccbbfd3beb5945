/**
 * Follows the addresses of a discovery, with one lookup at a time. A lookup that fails or hangs leaves the last
 * good list in use: heartbeats show which of those instances still exist.
 */
import type { Address } from '../../base/address.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import { Deadline } from '../../base/time/deadlines.js'
import { backoffMs } from '../../base/time/delays.js'
import { readContactPoint } from '../../discovery/contact-points.js'
import { type ContactPoint, type Discovery, DiscoveryError } from '../../discovery/discovery.js'
import { notesOf, terminatingOf, withNotes } from '../../discovery/endpoint-notes.js'
import { NoAddressError } from '../../discovery/system-lookup.js'
import { textOf } from '../failures.js'
import { INSTANCE_LIMITS as LIMITS } from './limits.js'

export interface LookupPorts {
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

export class Lookups {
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

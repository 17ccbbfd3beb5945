/** The state of a standalone transport, as its metrics and its management server read it. */
import { type Address, formatAddress, isDialable } from '../../base/address.js'
import type { ShellClock } from '../../base/time/clock.js'
import { sleep } from '../../base/time/delays.js'
import type { PeerStatus, TlsOptions } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { InstanceState } from '../instances/instance-status.js'
import type { TransportRouters } from '../instances/transport-routers.js'
import type { EventText } from '../log/event-text.js'
import { type CallCounts, LATENCY_BOUNDS_MS, type PeerCalls } from '../metering/call-meter.js'
import type { FailingType } from '../metering/failing-types.js'
import type { AvoidedMember } from '../routing/pools.js'
import type { ShutdownNotices } from '../shutdown/shutdown-notices.js'
import type { TransportLog } from './transport-log.js'

/** The property of a transport that holds its `ObservedTransport`. Other copies of the package read it too. */
export const OBSERVED: unique symbol = Symbol.for('skein.observedTransport')

/** Returns undefined for anything but a standalone transport. */
export function observedOf(node: unknown): ObservedTransport | undefined {
  return (node as { readonly [OBSERVED]?: ObservedTransport } | undefined)?.[OBSERVED]
}

export interface InstanceReport {
  readonly router: string
  readonly address: string
  readonly state: InstanceState
  readonly problem: string
  /** The measured requests of this transport to the instance, if any. */
  readonly calls: Readonly<PeerCalls> | undefined
}

interface PublicTransport {
  readonly nodeId: string
  readonly address: Address
  peers(): readonly PeerStatus[]
  counters(): Readonly<Record<string, number>>
}

interface Parts {
  readonly name: string
  readonly listens: boolean
  readonly tls: TlsOptions | undefined
  readonly certificate: { readonly expiresAt: string; readonly expiry: string | undefined } | undefined
  readonly clock: ShellClock
  readonly endpoint: MessagingEndpoint
  readonly notices: ShutdownNotices
  readonly routers: TransportRouters
  readonly drain: { readonly hasBegun: boolean }
  readonly log: TransportLog
  defer(task: () => void): void
}

/** The method of a member that returns the `instanceReports` of its routers to services without a cluster. */
export const INSTANCES: unique symbol = Symbol.for('skein.instances')

/** The instances by the name of their router. Discovery sources with one name count as one router. */
export function instanceReports({
  routers,
  endpoint,
}: Pick<Parts, 'routers' | 'endpoint'>): ReadonlyMap<string, readonly InstanceReport[]> {
  const all = new Map<string, Map<string, InstanceReport>>()
  for (const { name: router, instances } of routers.statuses()) {
    const reports = all.get(router) ?? new Map<string, InstanceReport>()
    all.set(router, reports)
    for (const { address, state, problem, incarnation } of instances) {
      const calls = incarnation && endpoint.plane.get(incarnation.uid)?.client.measured
      reports.set(address, { router, address, state, problem, calls })
    }
  }
  return new Map([...all].map(([router, reports]) => [router, [...reports.values()]]))
}

export class ObservedTransport {
  /** Called after `setTls`. */
  onTls: ((tls: TlsOptions) => void) | undefined
  readonly #transport: PublicTransport
  readonly #parts: Parts
  #tls: TlsOptions | undefined
  #isStarting = false
  /** Undefined once the transport has closed. */
  #closers: (() => Promise<void>)[] | undefined = []

  constructor(transport: PublicTransport, parts: Parts) {
    this.#transport = transport
    this.#parts = parts
    this.#tls = parts.tls
  }

  get name(): string {
    return this.#parts.name
  }

  /** The advertised address, or the `nodeId` of a transport without one. */
  get label(): string {
    const { nodeId, address } = this.#transport
    return this.#parts.listens ? formatAddress(address) : nodeId
  }

  get host(): string {
    return this.#transport.address.host
  }

  get tls(): TlsOptions | undefined {
    return this.#tls
  }

  /** True until `setup` has finished. */
  get isStarting(): boolean {
    return this.#isStarting
  }

  get isClosed(): boolean {
    return this.#closers === undefined
  }

  /** `why` is set if the transport should receive no calls. */
  health(): { readonly ready: boolean; readonly why?: string; readonly certificateExpiresAt?: string } {
    const { certificate } = this.#parts
    const why = this.#whyNotReady()
    return {
      ready: why === undefined,
      ...(why !== undefined && { why }),
      ...(certificate && { certificateExpiresAt: certificate.expiresAt }),
    }
  }

  peers(): readonly PeerStatus[] {
    return this.#transport.peers()
  }

  counters(): Readonly<Record<string, number>> {
    return { ...this.#transport.counters(), ...this.#parts.log.counters }
  }

  /** The queued bytes of the data lanes. */
  queuedBytes(): Readonly<Record<string, number>> {
    return this.#parts.endpoint.queuedBytes()
  }

  /** Measures calls until the returned function is called. */
  measureCalls(): () => void {
    return this.#parts.endpoint.topics.meter.start(this.#parts.clock)
  }

  calls(): {
    readonly atMs: number
    readonly latencyBoundsMs: readonly number[]
    readonly types: readonly CallCounts[]
    readonly avoided: readonly AvoidedMember[]
  } {
    const { clock, endpoint, routers } = this.#parts
    const types = endpoint.topics.meter.counts()
    return { atMs: clock.nowMs(), latencyBoundsMs: LATENCY_BOUNDS_MS, types, avoided: routers.avoided() }
  }

  /** From now on, `failingTypes` has the types that are failing. */
  watchFailures(): void {
    this.#parts.endpoint.topics.meter.watchFailures(this.#parts.clock)
  }

  failingTypes(): { readonly atMs: number; readonly calls: readonly FailingType[] } {
    return { calls: this.#parts.endpoint.topics.meter.failingTypes(), atMs: this.#parts.clock.nowMs() }
  }

  /** The connected peers that have dialled this transport. */
  callers(): { readonly nodeId: string; readonly address?: string; readonly host?: string }[] {
    return [...this.#parts.endpoint.plane.associations()].flatMap(
      ({ nodeId, advertised, remoteHost: host, linked, hasSocket }) => {
        if (advertised === undefined || !(linked || hasSocket)) return []
        return {
          nodeId,
          ...(host && { host }),
          ...(isDialable(advertised) && { address: formatAddress(advertised) }),
        }
      },
    )
  }

  routers(): ReadonlyMap<string, readonly InstanceReport[]> {
    return instanceReports(this.#parts)
  }

  log(line: EventText, facts: object): void {
    this.#parts.log.write(line, facts)
  }

  /** The transport's `close()` and `shutdown()` run `close` last, and wait for it. */
  whenClosed(close: () => Promise<void>): void {
    if (this.#closers === undefined) void close()
    else this.#closers.push(close)
  }

  // ---- Called by the transport

  /** Holds incoming calls until the returned function is called. If the start has failed, it refuses them. */
  holdCalls(): (isReady: boolean) => Promise<void> {
    const { endpoint, notices, clock, defer } = this.#parts
    const announceServing = notices.announceStart()
    endpoint.topics.hold()
    this.#isStarting = true
    return async (isReady) => {
      if (!isReady) {
        endpoint.topics.settle(false)
        // Let the refusals reach their outboxes before the transport closes.
        return sleep(clock, 0)
      }
      // The code that awaits `createTransport` may register handlers too.
      defer(() => {
        this.#isStarting = false
        endpoint.topics.settle()
        announceServing()
      })
    }
  }

  noteTls(tls: TlsOptions): void {
    this.#tls = tls
    this.onTls?.(tls)
  }

  async end(): Promise<void> {
    const closers = this.#closers ?? []
    this.#closers = undefined
    this.#parts.log.close()
    if (closers.length > 0) await Promise.all(closers.map((close) => close()))
  }

  #whyNotReady(): string | undefined {
    if (this.isClosed) return 'this transport is closed'
    if (this.#parts.drain.hasBegun) return 'this transport is shutting down'
    if (this.#isStarting) return 'the setup of this transport has not finished'
    return this.#parts.certificate?.expiry
  }
}

/** `createTransport`: messaging without cluster membership, with peers identified by address. */

import { type Address, formatAddress, parseAddress, type Uid } from '../base/address.js'
import { listenerMethod, optionsObject } from '../base/options/argument.js'
import { callable, flag, integer, logger, text } from '../base/options/checks.js'
import { DefaultLogger, needsAction } from '../base/options/default-logger.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { namesOf, Reader } from '../base/options/reader.js'
import type { AddressOption, Logger, SecretOption } from '../base/options/types.js'
import { backgroundClock, type ShellClock, systemClock } from '../base/time/clock.js'
import { NodeCertificates, warnOfCertificate } from '../cluster/diagnostics/node-certificates.js'
import { BaseNode } from '../messaging/base-node.js'
import { readMessaging } from '../messaging/check-options.js'
import type { MessagingEndpoint } from '../messaging/endpoint.js'
import { Listeners } from '../messaging/events/listeners.js'
import { StandaloneMessaging } from '../messaging/instances/standalone-messaging.js'
import type { RouterTarget, TransportRouterOptions } from '../messaging/instances/targets.js'
import { type EndpointEnvironment, LiveEndpoint } from '../messaging/live-endpoint.js'
import type { MessageTransport, MessageTransportEvent, PeerAddress } from '../messaging/message-transport.js'
import { OBSERVED, ObservedTransport } from '../messaging/observed/observed-transport.js'
import { TransportLog } from '../messaging/observed/transport-log.js'
import type { MessagingOptions, ResolvedMessagingOptions } from '../messaging/options.js'
import type { PeerLink } from '../messaging/peers/peer-link.js'
import type { Router } from '../messaging/routing/router.js'
import { ProcessHold } from '../messaging/shutdown/process-hold.js'
import { TransportShutdown, type TransportShutdownOptions } from '../messaging/shutdown/transport-shutdown.js'
import type { ManagementOptions } from '../operate/management/options.js'
import { callerAddress } from '../transport/caller-address.js'
import { chooseTransport, type TransportChoice } from '../transport/choice.js'
import { withLanes } from '../transport/data/lane-status.js'
import { STANDALONE_NAME } from '../transport/defaults.js'
import { nextUid } from '../transport/incarnation.js'
import { TRANSPORT_LIMITS } from '../transport/limits.js'
import { nativeAvailable } from '../transport/native/load.js'
import {
  admissionOf,
  readAddresses,
  readAdmission,
  readDial,
  readHeartbeat,
  readTransport,
} from '../transport/network-options.js'
import { refuseOpenListener } from '../transport/open-listener.js'
import type {
  CertificateOptions,
  DialOptions,
  HeartbeatOptions,
  PeerStatus,
  TlsOptions,
  Transport,
  TransportEvent,
  TransportFactory,
  TransportIdentity,
  TransportKind,
  TransportOptions,
} from '../transport/transport.js'

export interface CreateTransportOptions {
  /**
   * The address to listen on. Without it, the transport binds no port, and only dials. It then keeps the
   * process alive only while it has handlers, calls, streams or undelivered messages.
   */
  readonly listen?: AddressOption | undefined
  /** The address that peers use to reach this node. Requires `listen`. Default: the bound address. */
  readonly advertise?: AddressOption | undefined
  /** Peers with a different name are refused. 1 to 255 bytes. Default `transport`. */
  readonly name?: string | undefined
  /**
   * This node's name. Default: the advertised `host:port`, or with port 0 a name unique to this incarnation.
   */
  readonly nodeId?: string | undefined
  /** Default `auto`: `native` if its binary loads, else `net`. */
  readonly transport?: 'auto' | 'native' | 'net' | TransportFactory | undefined
  /** Whether to use Unix sockets to peers on the same Linux host. Both ends must allow it. Default true. */
  readonly unixSockets?: boolean | undefined
  readonly heartbeat?: Partial<HeartbeatOptions> | undefined
  readonly dial?: Partial<DialOptions> | undefined
  /** Shared secrets, see `JoinOptions.secret`. Listening beyond loopback needs `secret` or `tls`. */
  readonly secret?: SecretOption | undefined
  readonly tls?: CertificateOptions | undefined
  readonly messaging?: MessagingOptions | undefined
  readonly logger?: Logger | undefined
  /**
   * Called once, after the transport starts listening. Register handlers and interceptors here: routers choose
   * this instance only after a returned promise has resolved, and other calls wait until then. If `setup`
   * throws, the transport closes, and `createTransport` rejects with that error.
   */
  readonly setup?: ((transport: MessageTransport) => unknown) | undefined
  /** Serves `/metrics` and the health checks over HTTP, until the transport has closed. Default: no server. */
  readonly management?: ManagementOptions | undefined
}

/**
 * Starts a transport without membership; resolves once it is ready. Rejects with `ERR_SKEIN_INVALID_OPTION`,
 * `ERR_SKEIN_ADDON_LOAD`, `ERR_SKEIN_BIND`, `ERR_SKEIN_MANAGEMENT` or the error of `setup`, and nothing is left
 * running then.
 *
 * ```ts
 * const a = await createTransport({ listen: '127.0.0.1:7355' })
 * a.handle('echo', (bytes) => bytes)
 * ```
 */
export function createTransport(options: CreateTransportOptions = {}): Promise<MessageTransport> {
  const defer = (run: () => void) => process.nextTick(run)
  return startTransport(options, { clock: systemClock, defer, random: Math.random })
}

/** Like `createTransport`, on any clock. */
export async function startTransport(
  given: CreateTransportOptions,
  environment: EndpointEnvironment,
  createUid = nextUid,
): Promise<MessageTransport> {
  const options = optionsObject(given, KNOWN)
  const { setup, management } = options
  if (setup !== undefined) callable()(setup, 'setup')
  const { create, settings, log, dial, messaging } = planTransport(options, false, createUid)
  if (typeof options.transport !== 'function') await refuseOpenListener(settings)
  const listens = options.listen !== undefined
  // Load the HTTP modules and the `net` transport only if they are needed.
  const serve =
    management === undefined
      ? undefined
      : (await import('../operate/management/of-transport.js')).prepareManagement(management, options)
  const transport = (create ?? (await import('../transport/net/net-transport.js')).createNetTransport)(
    settings,
  )
  const { identity, tls } = settings
  const isInBackground = !listens && environment.clock === systemClock
  const host = settings.advertise?.host
  const node = new StandaloneNode(transport, identity, {
    log,
    dial,
    messaging,
    listens,
    isInBackground,
    tls,
    host,
    ...environment,
  })
  await node.start(setup, serve)
  return node
}

/** How to create a transport, with the resolved options of the layers above it. */
export interface TransportPlan {
  readonly create: TransportChoice['create']
  readonly settings: TransportOptions
  readonly log: Logger
  readonly dial: DialOptions
  readonly messaging: ResolvedMessagingOptions
}

/** Validates the options. Throws `ERR_SKEIN_INVALID_OPTION` or `ERR_SKEIN_ADDON_LOAD`. */
export function planTransport(
  options: CreateTransportOptions,
  hasSystemLanes = false,
  createUid = nextUid,
): TransportPlan {
  const reader = new Reader(options, '', KNOWN, new Map())
  const name = reader.optional('name', text(TRANSPORT_LIMITS.clusterNameBytesMax), STANDALONE_NAME)
  const given = reader.given('listen') || reader.given('advertise') ? readAddresses(reader) : undefined
  const nodeId = reader.optional('nodeId', text(TRANSPORT_LIMITS.nodeIdBytesMax), given?.nodeId)
  const admission = readAdmission(reader)
  const wanted = readTransport(reader)
  const hasHeartbeatsOnEventLoop = wanted === 'net' || (wanted === 'auto' && !nativeAvailable())
  const heartbeat = readHeartbeat(reader, hasHeartbeatsOnEventLoop, !hasSystemLanes)
  const dial = readDial(reader)
  const unixSockets = reader.optional('unixSockets', flag, true)
  const messaging = readMessaging(reader)
  const log = reader.optional('logger', logger, new DefaultLogger())
  const choice = chooseTransport(wanted)
  if (choice.fallbackReason !== undefined) announceFallback(name, choice.fallbackReason, log)
  const uid = createUid(name)
  const identity = { cluster: name, nodeId: nodeId ?? `${given?.advertise.host ?? 'caller'}/${uid}`, uid }
  const listen = given?.listen ?? callerAddress(uid, admission.tls)
  const settings: TransportOptions = {
    identity,
    listen,
    advertise: given?.advertise ?? listen,
    heartbeat,
    dial,
    unixSockets,
    hasSystemLanes,
    ...(!hasSystemLanes && { isStandalone: true }),
    ...(given === undefined && { dialsOnly: true }),
    ...admissionOf(admission),
  }
  return { create: choice.create, settings, log, dial, messaging }
}

const KNOWN = namesOf<CreateTransportOptions>({
  listen: true,
  advertise: true,
  name: true,
  nodeId: true,
  transport: true,
  unixSockets: true,
  heartbeat: true,
  dial: true,
  secret: true,
  tls: true,
  messaging: true,
  logger: true,
  setup: true,
  management: true,
})

const EVENT_TYPES = namesOf<Record<MessageTransportEvent['type'], unknown>>({
  deadLetter: true,
  handlerFailed: true,
  laneRejected: true,
  laneStalled: true,
  laneRecovered: true,
  linkUp: true,
  linkDown: true,
  gated: true,
  refused: true,
  suspicion: true,
  stalled: true,
  identityChanged: true,
  probed: true,
  quarantinedBy: true,
  paused: true,
  beat: true,
  badInput: true,
})

const portCheck = integer(1, 65_535)

interface NodeSettings extends EndpointEnvironment {
  readonly log: Logger
  readonly dial: DialOptions
  readonly messaging: ResolvedMessagingOptions
  readonly listens: boolean
  /** Neither the transport nor the endpoint keeps the process alive. */
  readonly isInBackground: boolean
  readonly tls: TlsOptions | undefined
  /** The advertised host. */
  readonly host: string | undefined
}

class StandaloneNode extends BaseNode<PeerAddress, MessageTransportEvent> implements MessageTransport {
  readonly uid: Uid
  readonly nodeId: string
  readonly #transport: Transport
  readonly #log: Logger
  readonly #eventLog: TransportLog
  readonly [OBSERVED]: ObservedTransport
  #bound: Address | undefined
  readonly #listeners: Listeners<MessageTransportEvent>
  #closing: Promise<void> | undefined
  readonly #endpoint: MessagingEndpoint
  readonly #messaging: StandaloneMessaging
  readonly #clock: ShellClock
  readonly #drain: TransportShutdown
  readonly #certificates: NodeCertificates
  readonly #hold: ProcessHold | undefined
  #lacksDescriptors = false

  constructor(
    transport: Transport,
    identity: TransportIdentity,
    { log, dial, messaging, listens, isInBackground, tls, host, clock, defer, random }: NodeSettings,
  ) {
    const listeners = new Listeners<MessageTransportEvent>(EVENT_TYPES, clock)
    super('MessageTransport', listeners)
    this.#listeners = listeners
    this.#transport = transport
    this.#log = log
    this.#eventLog = new TransportLog(
      log,
      identity,
      clock,
      (at) => this.#endpoint.plane.getAt(at) !== undefined,
    )
    this.uid = identity.uid
    this.nodeId = identity.nodeId
    const settings = { dial, listens, hasTls: tls !== undefined, log, random }
    const environment = { clock: isInBackground ? backgroundClock : clock, defer, random }
    this.#messaging = new StandaloneMessaging(
      transport,
      settings,
      (dialler) => new LiveEndpoint(messaging, environment, dialler, (event) => this.#emit(event)),
    )
    const { endpoint, notices, routers } = this.#messaging
    this.#endpoint = endpoint
    this.#clock = clock
    this.#drain = new TransportShutdown({
      clock,
      logger: log,
      endpoint,
      notices,
      routers,
      close: () => this.close(),
    })
    routers.onInstanceChanged = this.#eventLog.onInstanceChanged
    this.#certificates = new NodeCertificates(tls, {
      host,
      clock: environment.clock,
      // Callers may dial another name, and may trust another authority than this transport does.
      publish: (event) => {
        if (event.fault !== 'wrongName' && event.fault !== 'unknownAuthority') warnOfCertificate(log, event)
      },
      transport: () => transport,
      endpoints: () => [endpoint],
      onReplaced: (next) => this[OBSERVED].noteTls(next),
    })
    const parts = { endpoint, notices, routers, drain: this.#drain, log: this.#eventLog }
    this[OBSERVED] = new ObservedTransport(this, {
      ...parts,
      name: identity.cluster,
      listens,
      tls,
      certificate: this.#certificates.monitor,
      clock,
      defer,
    })
    const hasOtherWork = () =>
      this.#bound === undefined || this.#closing !== undefined || endpoint.heldCalls.size > 0
    if (isInBackground) this.#hold = new ProcessHold(endpoint, hasOtherWork)
    this.setLinkLookup(endpoint.topics, (to) => this.#linkTo(to))
  }

  get kind(): TransportKind {
    return this.#transport.kind
  }

  get address(): Address {
    return this.#bound!
  }

  /** `serve` opens the management server. */
  async start(
    setup: CreateTransportOptions['setup'],
    serve?: (node: ObservedTransport) => Promise<unknown>,
  ): Promise<void> {
    const observed = this[OBSERVED]
    const release = setup === undefined && serve === undefined ? undefined : observed.holdCalls()
    this.topics.startup.begin(this.#clock)
    const starting = this.#transport.start((batch) => {
      for (const event of batch) this.#receive(event)
    })
    starting.catch(() => this.#hold?.stop())
    this.#bound = await starting
    const { uid, nodeId, address } = this
    this.#messaging.dials.live.introduce({ uid, nodeId, address, bind: address })
    this.#certificates.monitor?.start()
    if (release === undefined) return
    try {
      await serve?.(observed)
      await setup?.(this)
    } catch (error) {
      await release(false)
      await this.close()
      throw error
    }
    this.topics.startup.begin(this.#clock)
    void release(true)
  }

  toJSON(): Readonly<Record<string, string>> {
    return { nodeId: this.nodeId, uid: this.uid, address: formatAddress(this.address), kind: this.kind }
  }

  quarantine(uid: Uid): void {
    this.#transport.quarantine(uid, 'operator')
    this.#endpoint.plane.endPeer(uid, 'quarantined')
  }

  peers(): readonly PeerStatus[] {
    return this.#closing === undefined ? withLanes(this.#transport.peers(), this.#endpoint.plane) : []
  }

  counters(): Readonly<Record<string, number>> {
    return { ...this.#transport.counters(), ...this.#endpoint.allCounters() }
  }

  setTls(tls: CertificateOptions): void {
    this.#certificates.replace(tls)
  }

  router(targets: RouterTarget, options: TransportRouterOptions = {}): Router {
    return this.#messaging.routers.create(targets, options)
  }

  /** It can be passed directly to `process.on`. */
  readonly shutdown = listenerMethod('shutdown', ['timeoutMs'], (options: TransportShutdownOptions) =>
    this.#drain.run(options),
  )

  readonly close: () => Promise<void> = listenerMethod('close', [], () => {
    if (this.#closing !== undefined) return this.#closing
    this.#endpoint.plane.writes.onActivity?.()
    this.#closing = this.#drain.onClose((flushMs) => this.#close(flushMs)).finally(() => this.#hold?.stop())
    return this.#closing
  })

  async [Symbol.asyncDispose](): Promise<void> {
    await this.shutdown()
  }

  #emit(event: MessageTransportEvent): void {
    const isReported = event.type === 'deadLetter' && this.#drain.onDeadLetter(event)
    this.#eventLog.note(event, isReported || this.#listeners.has(event.type))
    this.#listeners.emit(event)
  }

  async #close(flushMs: number): Promise<void> {
    this.#certificates.monitor?.stop()
    await this.#endpoint.close((delayMs, task) => this.#clock.schedule(delayMs, task), flushMs)
    await this.#transport.close()
    this.#listeners.waits.end('closed')
    await this[OBSERVED].end()
  }

  #receive(original: TransportEvent): void {
    const event = this.#messaging.receive(original)
    if (event === undefined) return
    this.#noteDescriptors(event)
    if (event.type !== 'message' && event.type !== 'laneOpened' && event.type !== 'laneFailed')
      this.#emit(event)
  }

  /** Logs descriptor exhaustion once, and again only after a connection has succeeded. */
  #noteDescriptors(event: TransportEvent): void {
    if (event.type === 'laneOpened') this.#lacksDescriptors = false
    if (this.#lacksDescriptors || !('reason' in event) || event.reason !== 'noDescriptors') return
    this.#lacksDescriptors = true
    const text =
      'this process has no file descriptors left: it cannot open or accept connections, but existing ones still work. Raise the limit (ulimit -n), or look for a descriptor leak'
    needsAction(this.#log, 'SKEIN_SHORTAGE').error({ nodeId: this.nodeId }, text)
  }

  /** A send to a disconnected peer must go through the dialer, which triggers the dial. */
  protected override isCurrent(link: PeerLink): boolean {
    return super.isCurrent(link) && link.association.hasSocket
  }

  #linkTo(to: PeerAddress): PeerLink {
    const { dialer, inbound } = this.#messaging.dials
    if (typeof to !== 'string' && 'uid' in to) return dialer.toSender(to)
    const known = typeof to === 'string' ? this.#endpoint.plane.getAt(to) : inbound.claimantOf(to)
    return known?.hasSocket === true ? known.client : dialer.at(addressOf(to))
  }
}

function addressOf(to: AddressOption): Address {
  const parsed = typeof to === 'string' ? parseAddress(to) : to
  if (parsed === undefined) throw new InvalidOptionError('to', to, "'host:port' or { host, port }")
  portCheck(parsed.port, `to (${formatAddress(parsed)})`)
  return parsed
}

function announceFallback(name: string, reason: string, log: Logger): void {
  const text = `using the net transport instead of the native transport: ${reason}`
  needsAction(log, 'SKEIN_TRANSPORT_FALLBACK').warn({ name }, text)
}

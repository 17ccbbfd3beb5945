/**
 * State shared by the parts of one `ControlPlane`: options, current time, deadlines, counters and effects.
 */
import { type Address, formatAddress, placeholderAddress } from '../../base/address.js'
import { DeadlineHeap } from '../../base/time/deadlines.js'
import type { Hello } from '../../wire/hello.js'
import { LocalHealth } from '../detectors/local-health.js'
import {
  CONTROL_LINK_LIMITS,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  TRANSPORT_LIMITS,
} from '../limits.js'
import { checkSecrets } from '../option-checks.js'
import type {
  BadInputReason,
  CertificateFault,
  DetectionPart,
  HeartbeatOptions,
  Stranger,
  TransportEvent,
  TransportOptions,
} from '../transport.js'
import { Authenticator, type EngineAuth } from './auth.js'
import type { Connection } from './connection.js'
import { createCounters } from './counters.js'
import type { ConnectionId, DialProgress, Effect } from './io.js'

export interface ControlPlaneOptions extends TransportOptions {
  /** Uniform in [0, 1); drawn for jitter only. */
  readonly random: () => number
  /** How long the event loop has been blocked. Default 0, for an engine that runs on that loop. */
  readonly loopAgeMs?: (nowMs: number) => number
  /** Identifies this host in lane hellos. Without it, lanes stay on TCP. */
  readonly hostTag?: string | undefined
  /** Required with `secrets`. */
  readonly auth?: EngineAuth
  /** An extra check of each hello and ack. Returning false rejects the peer as `unauthenticated`. */
  readonly authorize?: (connection: ConnectionId, hello: Hello) => boolean
  /** If the peer's certificate is not valid for `host`, returns a host for which it is. */
  readonly certifiedInsteadOf?: (connection: ConnectionId, host: string) => string | undefined
  /** Explains why a connection was rejected as `unauthenticated`, if its certificate was the cause. */
  readonly certificateFaultOf?: (connection: ConnectionId) => CertificateFault | undefined
  /** Whether a connection began with an HTTP request. */
  readonly isHttp?: (connection: ConnectionId) => boolean
  readonly progressOf?: (connection: ConnectionId) => DialProgress | undefined
  /** How long an inbound TLS handshake has been waiting for its peer. Undefined without a ClientHello. */
  readonly tlsIdleMsOf?: (connection: ConnectionId) => number | undefined
  /** The error code of the last lookup of a host name, if it failed. */
  readonly lookupFailureOf?: (host: string) => string | undefined
  /** An inbound connection has become the link to a node that advertises this address. */
  readonly onLinkAccepted?: (connection: ConnectionId, advertised: Address) => void
}

const NO_ADDRESS: Address = { host: '', port: 0 }

export class PlaneContext {
  readonly deadlines = new DeadlineHeap()
  readonly counters = createCounters()
  /** Time of the current input. */
  nowMs = 0
  /** Total length of local pauses. The detectors' clock runs this far behind `nowMs`. */
  pausedMs = 0
  readonly health = new LocalHealth()
  readonly timeouts: DialTimeouts
  heartbeat: HeartbeatOptions
  recordsBeats = false
  started = false
  closing = false
  bind: Address = NO_ADDRESS
  advertised: Address = NO_ADDRESS
  private effects: Effect[] = []

  /** Undefined without secrets. */
  readonly admission: Authenticator | undefined

  constructor(readonly options: ControlPlaneOptions) {
    const { secrets, auth } = options
    this.heartbeat = options.heartbeat
    this.timeouts = new DialTimeouts(options.dial.connectTimeoutMs)
    checkSecrets(secrets)
    if (secrets !== undefined && auth === undefined)
      throw new TypeError('`auth` is required when `secrets` is set')
    this.admission = secrets === undefined ? undefined : new Authenticator(auth!, secrets)
  }

  /** Whether a peer must prove that it knows a secret. */
  get requiresProofs(): boolean {
    return this.admission !== undefined && this.options.isNetworkTrusted !== true
  }

  get uid(): string {
    return this.options.identity.uid
  }

  get isStandalone(): boolean {
    return this.options.isStandalone === true
  }

  /** Whether the peer's address is only its own claim. A standalone node binds an address only by dialling it. */
  isClaim({ address }: Connection): boolean {
    return this.isStandalone && address === undefined
  }

  /**
   * Returns the hello as this node uses it. A standalone node knows a peer by the address that it dialled, and
   * replaces an advertised address that the certificate lacks.
   */
  named({ id, address }: Connection, hello: Hello): Hello {
    if (!this.isStandalone) return hello
    if (address !== undefined) return { ...hello, advertised: address }
    const host = this.options.certifiedInsteadOf?.(id, hello.advertised.host)
    return host === undefined ? hello : { ...hello, advertised: placeholderAddress(hello.uid, host) }
  }

  /** The clock that detectors read. */
  get detectorMs(): number {
    return this.nowMs - this.pausedMs
  }

  /** Whether this part of detection is switched on. */
  uses(part: DetectionPart): boolean {
    return this.heartbeat.without?.includes(part) !== true
  }

  healthMultiplier(detector: { readonly hasCalmed: boolean } | undefined): number {
    return this.uses('localHealth') ? this.health.multiplier(this.detectorMs, detector?.hasCalmed) : 1
  }

  get loopAgeMs(): number {
    return this.options.loopAgeMs?.(this.nowMs) ?? 0
  }

  push(effect: Effect): void {
    this.effects.push(effect)
  }

  takeEffects(): Effect[] {
    const taken = this.effects
    if (taken.length > 0) this.effects = []
    return taken
  }

  emit(event: TransportEvent): void {
    if (!this.closing) this.effects.push({ type: 'event', event })
  }

  write(connection: Connection, bytes: Uint8Array): void {
    connection.noteQueued(bytes.length)
    this.counters.framesOut += 1
    this.counters.bytesOut += bytes.length
    this.effects.push({ type: 'write', connection: connection.id, bytes })
  }

  /** Gives the peer of an inbound connection as much time for its next frame as a dial may take. */
  setHandshakeDeadline({ deadline }: Connection): void {
    const timeoutMs = Math.max(TRANSPORT_LIMITS.handshakeTimeoutMs, this.options.dial.connectTimeoutMs)
    this.deadlines.set(deadline, this.nowMs + timeoutMs)
  }

  /** Half-closes and drains the socket. `phase` decides whether incoming messages are still delivered. */
  closeGracefully(connection: Connection, phase: 'closing' | 'superseded'): void {
    if (connection.phase === 'closing') return
    if (connection.phase === 'superseded') {
      connection.phase = phase
      return
    }
    connection.phase = phase
    // On a lane, the bytes after `ready` are data frames, which this layer cannot parse.
    if (connection.lane !== undefined) connection.unreadable = true
    if (connection.beatDeadline !== undefined) this.deadlines.clear(connection.beatDeadline)
    this.deadlines.set(connection.deadline, this.nowMs + TRANSPORT_LIMITS.drainTimeoutMs)
    this.effects.push({ type: 'closeGracefully', connection: connection.id })
  }

  countBadInput(
    { id, remote }: Pick<Connection, 'id' | 'remote'>,
    reason: BadInputReason,
    stranger?: Stranger,
  ): void {
    this.counters[`badInput.${reason}`] += 1
    const certificate = reason === 'unauthenticated' ? this.options.certificateFaultOf?.(id) : undefined
    const http = this.options.isHttp?.(id) === true ? { isHttp: true as const } : undefined
    this.emit({ type: 'badInput', remote, reason, ...http, ...stranger, ...(certificate && { certificate }) })
  }

  /** Returns the event field that names a failed lookup, if that may explain why a dial failed. */
  lookupOf({ host }: Address, reason: string): { lookupFailure: string } | undefined {
    const mayExplain = reason === 'timeout' || reason === 'unreachable'
    const lookupFailure = mayExplain ? this.options.lookupFailureOf?.(host) : undefined
    return lookupFailure === undefined ? undefined : { lookupFailure }
  }

  /** Adapts the timeout of later dials to a handshake that has just completed. */
  noteHandshake(connection: Connection): void {
    const { address, remote, hello, startedMs } = connection
    const tookMs = this.nowMs - startedMs
    if (address !== undefined) this.timeouts.onHandshake(remote, tookMs)
    if (!this.isClaim(connection)) this.timeouts.onHandshake(formatAddress(hello!.advertised), tookMs)
  }

  /** Builds this node's hello or hello ack, with a fresh nonce if it has secrets. */
  ownHello({ dial, lane }: Connection, dialed: Address): Hello {
    const { identity, hostTag, hasSystemLanes } = this.options
    const nonce = this.admission?.newNonce()
    return {
      versionMin: PROTOCOL_VERSION_MIN,
      versionMax: PROTOCOL_VERSION_MAX,
      uid: identity.uid,
      dial,
      cluster: identity.cluster,
      nodeId: identity.nodeId,
      bind: this.bind,
      advertised: this.advertised,
      dialed,
      ...(lane === undefined ? {} : { lane }),
      ...(lane === undefined || hostTag === undefined ? {} : { hostTag }),
      ...(hasSystemLanes === true && { hasSystemLanes }),
      ...(nonce === undefined ? {} : { nonce }),
    }
  }
}

const { dialGrowthMax, dialTimeoutMaxMs, dialMargin, unansweredConnectMaxMs } = CONTROL_LINK_LIMITS

/**
 * Adapts the connect timeout to each address, like `native/core/dial_timeouts.h`. It starts at
 * `connectTimeoutMs`, doubles after a timeout, and follows the duration of the last handshake.
 */
export class DialTimeouts {
  /** Only timeouts above the configured one are stored. They outlive the targets of on-demand dials. */
  private readonly raisedTimeouts = new Map<string, number>()

  constructor(private readonly baseMs: number) {}

  /**
   * Returns the time that a dial may take, including its lookup. `progress` is undefined while a simulated
   * socket connects. It does not retransmit a SYN, and so gains nothing from a longer wait.
   */
  allowedMs(address: string, isOpen: boolean, progress: DialProgress | undefined): number {
    const timeoutMs = this.raisedTimeouts.get(address) ?? this.baseMs
    if (progress === undefined) return isOpen ? timeoutMs : this.baseMs
    const { lookupMs, connectMs, queuedMs = 0 } = progress
    if (connectMs === undefined) return lookupMs + Math.min(timeoutMs, this.unansweredMaxMs)
    return lookupMs + queuedMs + Math.max(timeoutMs, this.bounded(dialMargin * connectMs))
  }

  onTimeout(address: string, isOpen: boolean, progress: DialProgress | undefined): void {
    const timeoutMs = this.raisedTimeouts.get(address) ?? this.baseMs
    if (isOpen || progress?.connectMs !== undefined) this.set(address, 2 * timeoutMs)
    else if (progress !== undefined) this.set(address, Math.max(timeoutMs, this.unansweredMaxMs))
  }

  onHandshake(address: string, tookMs: number): void {
    this.set(address, dialMargin * tookMs)
  }

  /** TCP retransmits a SYN at growing intervals, so a longer wait would delay the end of a partition. */
  private get unansweredMaxMs(): number {
    return Math.max(this.baseMs, Math.min(2 * this.baseMs, unansweredConnectMaxMs))
  }

  private bounded(ms: number): number {
    return Math.min(ms, dialGrowthMax * this.baseMs, dialTimeoutMaxMs)
  }

  private set(address: string, wantedMs: number): void {
    const { raisedTimeouts } = this
    const timeoutMs = this.bounded(wantedMs)
    raisedTimeouts.delete(address)
    if (timeoutMs <= this.baseMs) return
    if (raisedTimeouts.size >= TRANSPORT_LIMITS.wantedPeersMax) raisedTimeouts.clear()
    raisedTimeouts.set(address, timeoutMs)
  }
}

/**
 * The `native` transport. Links, heartbeats and detection run on the addon's control thread, even while the
 * event loop is blocked. This file forwards commands and delivers events from the ring.
 */
import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Address, Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { BadTlsOption } from '../bad-tls-option.js'
import { cannotListen } from '../cannot-listen.js'
import { checkMessage } from '../control/engine.js'
import type { EchoAges, Echoing, PingPlan } from '../echoes.js'
import { NATIVE_LIMITS, TRANSPORT_LIMITS, UNIX_LIMITS } from '../limits.js'
import { requireTls } from '../option-checks.js'
import { OwnCertificate } from '../own-certificate.js'
import { LazyCertificate, Trust } from '../peer-certificate.js'
import { checkTls } from '../tls-options.js'
import type {
  HeartbeatOptions,
  LaneName,
  PeerStatus,
  QuarantineReason,
  SendResult,
  TlsOptions,
  Transport,
  TransportCounters,
  TransportEvent,
  TransportOptions,
} from '../transport.js'
import type { UnixPorts } from '../unix/lane-move.js'
import { LaneMover } from '../unix/lane-mover.js'
import type { Addon, NativeHandle } from './addon.js'
import { DATA_LANES, QUARANTINE_REASONS, SEND_RESULTS } from './event-codes.js'
import { EventDecoder, type LaneHandOver, type LifecycleEvent, type NativeEvent } from './event-decoder.js'
import { LaneSockets } from './lane-sockets.js'
import { loadAddon } from './load.js'
import { invalidOption, toNativeOptions } from './native-options.js'

type Sink = (batch: readonly TransportEvent[]) => void

/** Throws `ERR_SKEIN_ADDON_LOAD` without a binary, or `ERR_SKEIN_INVALID_OPTION`. */
export function createNativeTransport(options: TransportOptions): Transport {
  return new NativeTransport(options)
}

class NativeTransport implements Transport, Echoing {
  readonly kind = 'native'
  readonly reportsStalls = true
  private readonly native: NativeHandle
  private readonly lanes: LaneSockets
  private readonly ownCertificate = new OwnCertificate()
  private readonly mover: LaneMover
  private trust: Trust | undefined
  private decoder: EventDecoder | undefined
  /** Ring position up to which events were decoded. */
  private position = 0
  private delivering = false
  private sink: Sink | undefined
  /** Commands queued until `start`. */
  private queuedCommands: (() => void)[] | undefined = []
  private starting: Promise<Address> | undefined
  private closing: Promise<void> | undefined
  private onStarted: ((event: LifecycleEvent) => void) | undefined
  private onClosed: (() => void) | undefined
  /**
   * Filters out messages that were already in the ring at the quarantine. The oldest uid is evicted first.
   */
  private readonly quarantined = new Set<Uid>()
  private quarantinedDropped = 0

  constructor(private readonly options: TransportOptions) {
    const addon = loadAddon()
    this.mover = new LaneMover(options, nativeUnixPorts(addon))
    const nativeOptions = toNativeOptions(options, randomBytes(8).toString('hex'))
    this.native = new addon.NativeTransport({ ...nativeOptions, hostTag: this.mover.hostTag })
    if (options.tls !== undefined) this.setTls(options.tls)
    this.lanes = LaneSockets.of(addon)
  }

  setTls(tls: TlsOptions): void {
    requireTls(this.options.tls)
    const checked = checkTls(tls)
    const reason = this.native.setTls(checked)
    if (reason !== undefined)
      throw new BadTlsOption('', `refused by OpenSSL (${reason})`, 'certificates and a key for TLS 1.3')
    this.ownCertificate.use(checked)
    const former = this.trust
    this.trust = former?.followedBy(checked) ?? new Trust(checked)
    if (former?.isWithdrawn === true) this.native.withdrawTrust()
  }

  start(sink: Sink): Promise<Address> {
    if (this.closing !== undefined) {
      return Promise.reject(new SkeinError('ERR_SKEIN_CLOSED', 'this transport is closed; create a new one'))
    }
    this.starting ??= this.listen(this.mover.before(this.ownCertificate.before(sink)))
    return this.starting
  }

  connect(address: Address, uid?: Uid): void {
    this.command(() => this.native.connect(address.host, address.port, uid ?? ''))
  }

  setServerName({ host, port }: Address, name: string): void {
    if (this.options.tls !== undefined) this.command(() => this.native.setServerName(host, port, name))
  }

  disconnect(address: Address): void {
    this.command(() => this.native.disconnect(address.host, address.port))
  }

  send(uid: Uid, bytes: Uint8Array, hasMore = false): SendResult {
    checkMessage(uid, bytes)
    return SEND_RESULTS[this.native.send(uid, bytes, hasMore === true)]!
  }

  watch(uid: Uid, address: Address): void {
    this.command(() => this.native.watch(uid, address.host, address.port))
  }

  unwatch(uid: Uid): void {
    this.command(() => this.native.unwatch(uid))
  }

  probe(uid: Uid, address: Address): void {
    this.command(() => this.native.probe(uid, address.host, address.port))
  }

  openLane(uid: Uid, lane: LaneName, dial: number, address?: Address): void {
    const code = DATA_LANES.indexOf(lane)
    if (code < 1)
      throw invalidOption('lane', lane, `'ordinary', 'large', 'system' or 'systemLarge'; none was opened`)
    this.command(() => this.native.openLane(uid, code, dial, address?.host, address?.port))
  }

  sample({ host, port }: Address, dial: number, serverName: string): void {
    this.command(() => this.native.sample(host, port, dial, serverName))
  }

  /** See `LaneDialler.noteAwaited`. */
  noteAwaited({ host, port }: Address): void {
    if (this.options.tls !== undefined) this.command(() => this.native.noteAwaited(host, port))
  }

  quarantine(uid: Uid, reason: QuarantineReason): void {
    this.mover.quarantine(uid)
    this.quarantined.add(uid)
    if (this.quarantined.size > TRANSPORT_LIMITS.quarantinedMax) {
      this.quarantined.delete(this.quarantined.values().next().value!)
    }
    this.command(() => this.native.quarantine(uid, QUARANTINE_REASONS.indexOf(reason)))
  }

  setHeartbeat(heartbeat: HeartbeatOptions): void {
    this.command(() => this.native.setHeartbeat(heartbeat))
  }

  recordBeats(on: boolean): void {
    this.command(() => this.native.recordBeats(on))
  }

  planPings(plan: PingPlan): void {
    this.command(() => this.native.planPings(plan))
  }

  echoes(uids: readonly Uid[]): readonly EchoAges[] {
    return this.native.echoes(uids)
  }

  drain(): void {
    // On re-entry from the sink, the running loop delivers the rest.
    if (this.delivering) return
    this.delivering = true
    try {
      this.deliverRounds()
    } finally {
      this.delivering = false
      // Events remain if the round limit was reached or the sink threw. Deliver them later.
      if (this.native.available() > this.position) this.native.rewake()
    }
  }

  peers(): readonly PeerStatus[] {
    return this.closing === undefined ? this.native.peers() : []
  }

  counters(): TransportCounters {
    const counters = this.native.counters()
    counters['quarantinedFramesDropped']! += this.quarantinedDropped
    return this.mover.addedTo(counters)
  }

  close(): Promise<void> {
    this.closing ??= this.shutdown()
    return this.closing
  }

  private command(run: () => void): void {
    if (this.closing !== undefined) return
    if (this.queuedCommands === undefined) run()
    else this.queuedCommands.push(run)
  }

  private listen(sink: Sink): Promise<Address> {
    return new Promise((resolve, reject) => {
      this.onStarted = (event) => {
        this.onStarted = undefined
        if (event.type === 'started') {
          this.ownCertificate.advertise(event.address.host)
          return resolve(event.address)
        }
        this.native.dispose()
        const why = event.type === 'startFailed' ? event.message : 'the transport was closed while starting'
        reject(cannotListen(this.options.listen, why))
      }
      this.sink = sink
      const ring = new ArrayBuffer(NATIVE_LIMITS.ringBytes)
      this.decoder = new EventDecoder(ring)
      if (!this.native.start(ring, () => this.drain()))
        return this.onStarted({ type: 'startFailed', message: 'the control thread could not be started' })
      const queuedCommands = this.queuedCommands ?? []
      this.queuedCommands = undefined
      for (const run of queuedCommands) run()
    })
  }

  private async shutdown(): Promise<void> {
    this.mover.close()
    this.sink = undefined
    this.queuedCommands = undefined
    const started = await this.starting?.then(
      () => true,
      () => false,
    )
    if (started !== true) return
    await new Promise<void>((resolve) => {
      this.onClosed = resolve
      this.native.close()
    })
    this.native.dispose()
  }

  /** Delivers the ring's content as one batch per round. Each round lets queued overflow into the ring. */
  private deliverRounds(): void {
    let end = this.native.available()
    for (let round = 0; round < NATIVE_LIMITS.drainRoundsMax && end > this.position; round += 1) {
      const batch: TransportEvent[] = []
      const unreadable = this.decoder!.decode(this.position, end, (event) => this.collect(event, batch))
      this.position = end
      end = this.native.consume(end)
      if (batch.length > 0) this.sink?.(batch)
      // Throw only after the valid events are consumed, so that the error is reported once.
      if (unreadable !== undefined) throw unreadable
    }
  }

  private collect(event: NativeEvent, batch: TransportEvent[]): void {
    switch (event.type) {
      case 'started':
      case 'startFailed':
        return this.onStarted?.(event)
      case 'closed':
        return this.onClosed?.()
      case 'message':
        if (!this.quarantined.has(event.uid)) batch.push(event)
        else this.quarantinedDropped += 1
        return
      case 'laneHandOver':
        return this.takeLane(event, batch)
      default:
        batch.push(event)
    }
  }

  private takeLane(event: LaneHandOver, batch: TransportEvent[]): void {
    // The transport is closing. The addon closes sockets that were not adopted.
    if (this.sink === undefined) return
    const { peer, lane, dial, dialler, handOver, isSameHost } = event
    const socket = this.lanes.adopt(this.native, handOver)
    const wanted = !this.quarantined.has(peer.uid)
    if (socket !== undefined && wanted) {
      const der = this.native.certificateOfLane(socket.index)
      const details = {
        ...(isSameHost && { isSameHost }),
        ...(der && { certificate: new LazyCertificate(der, this.trust!) }),
      }
      batch.push({ type: 'laneOpened', peer, lane, dial, dialler, socket, ...details })
      return
    }
    socket?.destroy()
    // Only the dialler waits for an outcome. A remote dialler sees the socket close.
    if (dialler === this.options.identity.uid)
      batch.push({ type: 'laneFailed', uid: peer.uid, lane, dial, reason: 'handshake' })
  }
}

/** Transfers Unix sockets from Node to the addon, which polls them like TCP lanes. */
function nativeUnixPorts(addon: Addon): UnixPorts {
  return {
    adopt: (socket) => {
      const index = addon.unix.adopt(descriptorOf(socket), UNIX_LIMITS.sendBufferBytes)
      // This closes only Node's descriptor. The addon's duplicate keeps the connection open.
      socket.destroy()
      return LaneSockets.of(addon).at(index, true)
    },
    userAt: (socket) => addon.unix.userAt(descriptorOf(socket)),
  }
}

/** Reads a private Node field. If it is missing, adoption fails and the lane stays on TCP. */
function descriptorOf(socket: Socket): number {
  return (socket as Socket & { _handle?: { fd?: number } | null })._handle?.fd ?? -1
}

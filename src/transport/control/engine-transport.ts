/** Base class of the `net` and `memory` transports. Forwards every command to a `ControlDriver`. */
import { type Address, NO_UID, type Uid } from '../../base/address.js'
import type { EchoAges, Echoing, PingPlan } from '../echoes.js'
import type {
  HeartbeatOptions,
  LaneName,
  PeerStatus,
  QuarantineReason,
  SendResult,
  Transport,
  TransportCounters,
  TransportKind,
} from '../transport.js'
import type { ControlDriver, EventSink } from './driver.js'

export abstract class EngineTransport implements Transport, Echoing {
  abstract readonly kind: TransportKind
  abstract readonly reportsStalls: boolean
  protected abstract readonly driver: ControlDriver
  protected closing: Promise<void> | undefined

  abstract start(sink: EventSink): Promise<Address>
  protected abstract shutdown(): Promise<void>

  connect(address: Address, uid?: Uid): void {
    this.driver.connect(address, uid)
  }

  disconnect(address: Address): void {
    this.driver.disconnect(address)
  }

  send(uid: Uid, bytes: Uint8Array): SendResult {
    return this.driver.send(uid, bytes)
  }

  openLane(uid: Uid, lane: LaneName, dial: number, address?: Address): void {
    this.driver.openLane(uid, lane, dial, address)
  }

  sample(address: Address, dial: number, _serverName: string): void {
    this.driver.openLane(NO_UID, 'ordinary', dial, address)
  }

  watch(uid: Uid, address: Address): void {
    this.driver.watch(uid, address)
  }

  unwatch(uid: Uid): void {
    this.driver.unwatch(uid)
  }

  probe(uid: Uid, address: Address): void {
    this.driver.probe(uid, address)
  }

  quarantine(uid: Uid, reason: QuarantineReason): void {
    this.driver.quarantine(uid, reason)
  }

  noteRemoved(uid: Uid): void {
    this.driver.noteRemoved(uid)
  }

  setHeartbeat(heartbeat: HeartbeatOptions): void {
    this.driver.setHeartbeat(heartbeat)
  }

  recordBeats(on: boolean): void {
    this.driver.recordBeats(on)
  }

  planPings(plan: PingPlan): void {
    this.driver.command({ type: 'planPings', plan })
  }

  echoes(uids: readonly Uid[]): readonly EchoAges[] {
    return this.driver.echoes(uids)
  }

  drain(): void {
    this.driver.drain()
  }

  peers(): readonly PeerStatus[] {
    return this.driver.peers()
  }

  counters(): TransportCounters {
    return this.driver.counters()
  }

  close(): Promise<void> {
    this.closing ??= this.shutdown()
    return this.closing
  }
}

/** Returns the address to advertise, by default the bound one. Port 0 means the bound port. */
export function advertisedAddress(bind: Address, advertise: Address | undefined): Address {
  if (advertise === undefined) return bind
  return { host: advertise.host, port: advertise.port === 0 ? bind.port : advertise.port }
}

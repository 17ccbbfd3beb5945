/**
 * Decodes the events that the control thread writes to the ring, in the layout of `native/io/event_record.h`.
 * All data is copied, because the ring is reused.
 *
 * All events but messages have the same head, so a field's meaning depends on the event's code.
 */
import type { Address, Uid } from '../../base/address.js'
import { uidText } from '../../wire/uid-text.js'
import type { CertificateFault, LaneName, PeerHello, Stranger, TransportEvent } from '../transport.js'
import {
  BAD_INPUT_REASONS,
  CERTIFICATE_FAULTS,
  DATA_LANES,
  EventCode,
  GATED_REASONS,
  LANE_FAILED_REASONS,
  LINK_DOWN_REASONS,
  PROBE_OUTCOMES,
  QUARANTINE_REASONS,
  REFUSAL_REASONS,
  SECRET_MISMATCHES,
  SUSPICION_CAUSES,
} from './event-codes.js'

/** Events that the adapter handles itself and does not pass to the sink. */
export type LifecycleEvent =
  | { readonly type: 'started'; readonly address: Address }
  | { readonly type: 'startFailed'; readonly message: string }
  | { readonly type: 'closed' }
  | LaneHandOver

/** A `laneOpened` whose socket has yet to be adopted. `handOver` identifies the socket. */
export interface LaneHandOver {
  readonly type: 'laneHandOver'
  readonly peer: PeerHello
  readonly lane: LaneName
  readonly dial: number
  readonly dialler: Uid
  readonly handOver: number
  readonly isSameHost?: true
}

export type NativeEvent = TransportEvent | LifecycleEvent

const MESSAGE_HEAD_BYTES = 32
const EVENT_HEAD_BYTES = 64

export class EventDecoder {
  private readonly view: DataView
  private readonly bytes: Uint8Array
  private readonly textDecoder = new TextDecoder()
  /** The message being reassembled. Chunks of different messages never interleave. */
  private assembling: Uint8Array | undefined

  /** The length of `ring` is a power of two. */
  constructor(ring: ArrayBuffer) {
    this.view = new DataView(ring)
    this.bytes = new Uint8Array(ring)
  }

  /** Decodes the records between two ring positions. Skips invalid ones and returns the first error. */
  decode(from: number, to: number, onEvent: (event: NativeEvent) => void): TypeError | undefined {
    const capacity = this.bytes.length
    let position = from
    let unreadable: TypeError | undefined
    while (position < to) {
      const at = position % capacity
      const recordBytes = this.view.getUint32(at, true)
      // A length of 0 skips the rest of the ring. The next record is at its start.
      if (recordBytes === 0) {
        position += capacity - at
        continue
      }
      position += recordBytes
      const event = this.recordAt(at)
      if (event instanceof TypeError) unreadable ??= event
      else if (event !== undefined) onEvent(event)
    }
    return unreadable
  }

  /** Decodes the record at a ring offset. Returns undefined for a message chunk other than the last. */
  recordAt(at: number): NativeEvent | TypeError | undefined {
    if (this.view.getUint8(at + 4) === EventCode.message) return this.messageAt(at)
    try {
      return this.eventAt(at)
    } catch (error) {
      if (error instanceof TypeError) return error
      throw error
    }
  }

  /** Adds a chunk, and returns the message if it is complete. */
  private messageAt(at: number): TransportEvent | undefined {
    const { view } = this
    const messageBytes = view.getUint32(at + 20, true)
    const chunkOffset = view.getUint32(at + 24, true)
    const chunkBytes = view.getUint32(at + 28, true)
    const start = at + MESSAGE_HEAD_BYTES
    if (chunkBytes === messageBytes) return this.message(at, this.bytes.slice(start, start + chunkBytes))
    if (chunkOffset === 0) this.assembling = new Uint8Array(messageBytes)
    const whole = this.assembling!
    whole.set(this.bytes.subarray(start, start + chunkBytes), chunkOffset)
    if (chunkOffset + chunkBytes < messageBytes) return undefined
    this.assembling = undefined
    return this.message(at, whole)
  }

  private message(at: number, bytes: Uint8Array): TransportEvent {
    return { type: 'message', uid: this.uidAt(at + 8), session: this.view.getUint32(at + 16, true), bytes }
  }

  private eventAt(at: number): NativeEvent {
    const { view } = this
    const code = view.getUint8(at + 4)
    const uid = this.uidAt(at + 8)
    const session = view.getUint32(at + 16, true)
    const ms = view.getFloat64(at + 32, true)
    switch (code) {
      case EventCode.linkUp:
        return this.linkUpAt(at, session)
      case EventCode.linkDown:
        return { type: 'linkDown', uid, session, reason: nameOfCode(LINK_DOWN_REASONS, this.reasonAt(at)) }
      case EventCode.suspicion: {
        const cause = nameOfCode(SUSPICION_CAUSES, this.reasonAt(at))
        const phi = view.getFloat64(at + 24, true)
        return { type: 'suspicion', uid, suspected: this.flagAt(at), cause, phi, silentMs: ms }
      }
      case EventCode.stalled:
        return { type: 'stalled', uid, stalled: this.flagAt(at), loopAgeMs: ms }
      case EventCode.beat: {
        const sentMs = view.getFloat64(at + 24, true)
        return { type: 'beat', uid, session, sequence: this.numberAt(at), sentMs, arrivedMs: ms }
      }
      case EventCode.laneFailed: {
        const reason = nameOfCode(LANE_FAILED_REASONS, this.reasonAt(at))
        return {
          type: 'laneFailed',
          uid,
          lane: this.laneAt(at),
          dial: this.numberAt(at),
          reason,
          ...this.lookupAt(at),
        }
      }
      case EventCode.laneOpened: {
        const lane = this.laneAt(at)
        const dial = this.numberAt(at)
        const locality = this.flagAt(at) ? { isSameHost: true as const } : {}
        return {
          type: 'laneHandOver',
          peer: this.peerAt(at),
          lane,
          dial,
          dialler: uid,
          handOver: ms,
          ...locality,
        }
      }
      case EventCode.probed:
        return { type: 'probed', uid, outcome: nameOfCode(PROBE_OUTCOMES, this.reasonAt(at)) }
      case EventCode.paused:
        return { type: 'paused', gapMs: ms }
      case EventCode.closed:
        return { type: 'closed' }
      default:
        return this.eventWithTextAt(at, code, uid, ms)
    }
  }

  private linkUpAt(at: number, session: number): TransportEvent {
    const certifiedHost = this.textAt(at)
    return {
      type: 'linkUp',
      peer: this.peerAt(at),
      session,
      protocolVersion: this.numberAt(at),
      ...(this.flagAt(at) && { hasSystemLanes: true }),
      ...(this.addressAt(at).host !== '' && { advertised: this.addressAt(at) }),
      ...(this.reasonAt(at) === 1 && { isInbound: true }),
      ...(certifiedHost !== '' && { certifiedHost }),
    }
  }

  private eventWithTextAt(at: number, code: number, uid: Uid, ms: number): NativeEvent {
    const reason = this.reasonAt(at)
    const address = this.addressAt(at)
    switch (code) {
      case EventCode.gated: {
        const attempts = this.numberAt(at)
        return {
          type: 'gated',
          address,
          reason: nameOfCode(GATED_REASONS, reason),
          attempts,
          retryInMs: ms,
          ...(this.flagAt(at) && { isAccepted: true }),
          ...this.lookupAt(at),
        }
      }
      case EventCode.refused:
        return {
          type: 'refused',
          address,
          by: uid,
          reason: nameOfCode(REFUSAL_REASONS, reason),
          ...(this.flagAt(at) ? { isUnproven: true } : {}),
        }
      case EventCode.identityChanged:
        return { type: 'identityChanged', address, expected: uid, actual: this.peerAt(at) }
      case EventCode.quarantinedBy:
        return { type: 'quarantinedBy', uid, address, reason: QUARANTINE_REASONS[reason] ?? 'operator' }
      case EventCode.badInput:
        return {
          type: 'badInput',
          remote: this.textAt(at),
          reason: nameOfCode(BAD_INPUT_REASONS, reason),
          ...(this.view.getUint32(at + 16, true) === 1 ? { isHttp: true as const } : {}),
          ...this.secretMismatchAt(at),
          ...this.certificateAt(at),
        }
      case EventCode.started:
        return { type: 'started', address }
      case EventCode.startFailed:
        return { type: 'startFailed', message: this.textAt(at) }
      default:
        throw new TypeError(
          `unknown event code ${code}: the addon is from another version of skein. Reinstall or rebuild it`,
        )
    }
  }

  private reasonAt(at: number): number {
    return this.view.getUint8(at + 5)
  }

  /** By event: the dial attempts, a lane's dial number, a heartbeat's sequence, a certificate fault or a version. */
  private numberAt(at: number): number {
    return this.view.getUint32(at + 20, true)
  }

  private laneAt(at: number): LaneName {
    return nameOfCode(DATA_LANES, this.view.getUint8(at + 7))
  }

  private flagAt(at: number): boolean {
    return this.view.getUint8(at + 6) !== 0
  }

  private uidAt(at: number): Uid {
    return uidText(this.view.getUint32(at + 4, true), this.view.getUint32(at, true))
  }

  // Strings follow the head in this order: address host, peer host, bind host, node id, text.

  private addressAt(at: number): Address {
    const { view } = this
    const length = view.getUint16(at + 50, true)
    return { host: this.stringAt(at + EVENT_HEAD_BYTES, length), port: view.getUint16(at + 48, true) }
  }

  private peerAt(at: number): PeerHello {
    const { view } = this
    const hostAt = at + EVENT_HEAD_BYTES + view.getUint16(at + 50, true)
    const hostLength = view.getUint16(at + 54, true)
    const bindLength = view.getUint16(at + 58, true)
    const bindAt = hostAt + hostLength
    return {
      uid: this.uidAt(at + 40),
      nodeId: this.stringAt(bindAt + bindLength, view.getUint16(at + 60, true)),
      address: { host: this.stringAt(hostAt, hostLength), port: view.getUint16(at + 52, true) },
      bind: { host: this.stringAt(bindAt, bindLength), port: view.getUint16(at + 56, true) },
    }
  }

  /** Reads the secret mismatch of a `badInput` event. */
  private secretMismatchAt(at: number): Stranger | undefined {
    const secrets = SECRET_MISMATCHES[this.view.getUint8(at + 6)]
    return secrets === undefined ? undefined : { peer: this.peerAt(at), secrets }
  }

  /** Reads the certificate fault of a `badInput` event. */
  private certificateAt(at: number): { certificate: CertificateFault } | undefined {
    const certificate = CERTIFICATE_FAULTS[this.numberAt(at)]
    return certificate && { certificate }
  }

  /** Reads the failed lookup of a `gated` or `laneFailed` event. */
  private lookupAt(at: number): { lookupFailure: string } | undefined {
    const lookupFailure = this.textAt(at)
    return lookupFailure === '' ? undefined : { lookupFailure }
  }

  private textAt(at: number): string {
    const { view } = this
    const before = [50, 54, 58, 60].reduce((sum, offset) => sum + view.getUint16(at + offset, true), 0)
    return this.stringAt(at + EVENT_HEAD_BYTES + before, view.getUint16(at + 62, true))
  }

  private stringAt(at: number, length: number): string {
    return this.textDecoder.decode(this.bytes.subarray(at, at + length))
  }
}

function nameOfCode<T>(names: readonly (T | undefined)[], code: number): T {
  const name = names[code]
  if (name === undefined)
    throw new TypeError(
      `unknown reason code ${code}: the addon is from another version of skein. Reinstall or rebuild it`,
    )
  return name
}

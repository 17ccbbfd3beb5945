/**
 * What `unit-proxy.ts` keeps about a message until it is settled. These are classes, so that V8 does not
 * pretenure them: see "Allocation" in docs/internals/data-lanes.md.
 */

import type { AsyncResource } from 'node:async_hooks'
import type { Uid } from '../../../base/address.js'
import { type Linked, LinkedList } from '../../../base/platform/linked-list.js'
import { bytesOfText, isBytes, type Payload } from '../../../messaging/bytes.js'
import type { MessageType } from '../../../messaging/codecs/message-type.js'
import type { RequestDeclined } from '../../../messaging/failures.js'
import type { MessageHeaders, StoredContext } from '../../../messaging/headers.js'
import { type Addressee, addressOf, textOfAddressee } from '../unit-names.js'
import type { HeldLoad } from './buffer-limits.js'
import type { UnitLocation, UnitMessage } from './message-buffer.js'
import { encodeName, encodeType, join } from './protocol.js'
import type { Route } from './route.js'
import type { Stamp } from './stamp.js'

/** A unit or entity. */
export class Recipient implements Addressee {
  constructor(
    readonly unit: string,
    readonly entity: string | undefined,
    readonly route: Route,
  ) {}

  /**
   * Prefixes a payload with its recipient, at the route's last location, and with its type. The result does not refer
   * to the caller's memory.
   */
  frameOf(type: MessageType | undefined, payload: unknown): Payload {
    const { route, entity } = this
    const head = entity === undefined ? route.head : join(route.head, encodeName(entity))
    if (type !== undefined) return join(join(head, encodeType(type)), payload as Payload)
    // Speed: a valid payload does not build the text for the error below.
    if (typeof payload === 'string') return join(head, Buffer.from(payload))
    const bytes = isBytes(payload) ? payload : bytesOfText(payload, `the message to ${textOfAddressee(this)}`)
    return join(head, bytes)
  }
}

export class PendingMessage implements UnitMessage, Linked<PendingMessage> {
  readonly unit: string
  readonly entity: string | undefined
  /** `submit` sets the fields from here to `signal`, once the call has passed its checks. */
  id!: number
  /** The unit's location when the message was accepted. */
  location!: UnitLocation
  frame!: Payload
  bytes!: number
  deadlineMs!: number
  idempotent!: boolean
  headers: MessageHeaders | undefined
  signal: AbortSignal | undefined
  onAbort: (() => void) | undefined
  /** The receiver of the last attempt. */
  sentTo: Uid | undefined
  /** Rises when an attempt is abandoned, so that its outcome is ignored. */
  attempt = 0
  /** The caller's async context, captured if the message is buffered, so that interceptors see its trace. */
  asyncContext: AsyncResource | undefined
  /** The error of the last attempt. */
  lastError: unknown
  /** True once the message is sent, unless every attempt was declined. */
  maybeHandled = false
  /** Called for each attempt, with the owner's mark. It may decline the attempt. */
  stamp: ((keepsReceipts: boolean | undefined) => Stamp | RequestDeclined) | undefined
  previous: PendingMessage | undefined
  next: PendingMessage | undefined

  constructor(
    readonly to: Recipient,
    readonly type: MessageType | undefined,
    readonly resolve: (answer: Uint8Array) => void,
    readonly reject: (error: unknown, maybeHandled: boolean) => void,
    readonly isOneWay: boolean,
    /** Set for a stored message whose async context is gone. */
    readonly storedContext?: StoredContext,
  ) {
    this.unit = to.unit
    this.entity = to.entity
  }

  /** The frame, addressed to this tenure of the owner. */
  frameFor(tenure: number | undefined, stamp = ''): Payload {
    const { frame, location, unit } = this
    if (tenure === location.tenure && stamp === '') return frame
    const head = encodeName(addressOf(unit, location.tenure))
    const rest =
      typeof frame === 'string' ? frame.slice(head.length) : frame.subarray(Buffer.byteLength(head))
    return join(encodeName(addressOf(unit, tenure) + stamp), rest)
  }
}

/** The messages in flight that have bypassed `MessageBuffer`. Their totals count against its limits. */
export class DirectMessages extends LinkedList<PendingMessage> implements HeldLoad {
  messages = 0
  bytes = 0

  override add(message: PendingMessage): void {
    super.add(message)
    this.messages += 1
    this.bytes += message.bytes
  }

  override delete(message: PendingMessage): boolean {
    if (!super.delete(message)) return false
    this.messages -= 1
    this.bytes -= message.bytes
    return true
  }
}

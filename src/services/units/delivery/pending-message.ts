/**
 * What `unit-proxy.ts` keeps about a message until it is settled. These are classes, so that V8 does not
 * pretenure them: see "Allocation" in docs/internals/data-lanes.md.
 */

import type { AsyncResource } from 'node:async_hooks'
import type { Uid } from '../../../base/address.js'
import type { Payload } from '../../../messaging/bytes.js'
import type { MessageType } from '../../../messaging/codecs/message-type.js'
import type { MessageHeaders } from '../../../messaging/headers.js'
import { type Addressee, addressOf } from '../unit-names.js'
import type { Listed } from './direct-messages.js'
import type { UnitLocation, UnitMessage } from './message-buffer.js'
import { encodeName, join } from './protocol.js'
import type { Route } from './route.js'

/** A unit or entity, with the encoded prefix of its messages. */
export class Recipient implements Addressee {
  #routeHead: Payload | undefined
  #head: Payload = ''

  constructor(
    readonly unit: string,
    readonly entity: string | undefined,
    readonly route: Route,
  ) {}

  /** The prefix for the route's last location. */
  get head(): Payload {
    const { head } = this.route
    if (head !== this.#routeHead) {
      this.#routeHead = head
      this.#head = this.entity === undefined ? head : join(head, encodeName(this.entity))
    }
    return this.#head
  }
}

export class PendingMessage implements UnitMessage, Listed<PendingMessage> {
  readonly unit: string
  readonly entity: string | undefined
  /** `prepare` sets the fields from here to `signal`. */
  id!: number
  /** The unit's location when the message was accepted. */
  place!: UnitLocation
  frame!: Payload
  bytes!: number
  deadlineMs!: number
  idempotent!: boolean
  headers: MessageHeaders | undefined
  signal: AbortSignal | undefined
  giveUp: (() => void) | undefined
  /** The receiver of the last attempt. */
  sentTo: Uid | undefined
  /** Rises when an attempt is abandoned, so that its outcome is ignored. */
  attempt = 0
  /** The caller's async context, captured if the message is buffered, so that interceptors see its trace. */
  scope: AsyncResource | undefined
  /** The error of the last attempt. */
  lastError: unknown
  /** True once the message is sent, unless every attempt was declined. */
  maybeHandled = false
  previous: PendingMessage | undefined
  next: PendingMessage | undefined

  constructor(
    readonly to: Recipient,
    readonly type: MessageType | undefined,
    readonly resolve: (answer: Uint8Array) => void,
    readonly reject: (error: unknown, maybeHandled: boolean) => void,
    readonly isOneWay: boolean,
  ) {
    this.unit = to.unit
    this.entity = to.entity
  }

  /** Adds what is known once the call has passed its checks. */
  prepare(
    id: number,
    place: UnitLocation,
    frame: Payload,
    bytes: number,
    deadlineMs: number,
    options: Pick<PendingMessage, 'idempotent' | 'headers' | 'signal'>,
  ): void {
    this.id = id
    this.place = place
    this.frame = frame
    this.bytes = bytes
    this.deadlineMs = deadlineMs
    this.idempotent = options.idempotent
    this.headers = options.headers
    this.signal = options.signal
  }

  /** The frame, addressed to this tenure of the owner. */
  frameFor(tenure: number | undefined): Payload {
    const { frame, place, unit } = this
    if (tenure === place.tenure) return frame
    const head = encodeName(addressOf(unit, place.tenure))
    const rest =
      typeof frame === 'string' ? frame.slice(head.length) : frame.subarray(Buffer.byteLength(head))
    return join(encodeName(addressOf(unit, tenure)), rest)
  }
}

/**
 * The client's state of a NestJS call, and the per-node handler that receives the streamed values of all
 * calls.
 *
 * Values arrive as one-way messages, and the end of a call as the response to its request (`protocol.ts`).
 * The end can overtake values, so it says how many there were.
 */
import { SkeinError } from '../../../base/errors.js'
import { Cancellation } from '../../../base/options/signals.js'
import { processWide } from '../../../base/platform/process-wide.js'
import { ShortLivedMap } from '../../../base/platform/short-lived-map.js'
import type { Cluster } from '../../../node/skein-node.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { receivePackets } from '../packets.js'
import { decodeFrame, type EndFrame, VALUES_TOPIC, type ValueFrame } from './protocol.js'

export interface CallListener {
  onPacket(packet: unknown, isLast: boolean): void
  onError(error: unknown): void
}

/** The open calls of this process, by call number. */
const OPEN_CALLS = processWide('nestCalls', new ShortLivedMap<number, OpenCall>())
const CALL_NUMBERS = processWide('nestCallNumbers', { last: 0 })

const INBOXES = processWide(
  'nestInboxes',
  new WeakMap<Cluster, { clients: number; readonly end: () => void }>(),
)

/** Registers the node's shared handler, with reference counting. Returns a function that releases it. */
export function receiveValues(cluster: Cluster, onError: (error: unknown) => void): () => void {
  const deliver = (bytes: Uint8Array) => {
    const [call, index, packet] = decodeFrame<ValueFrame>(bytes)
    OPEN_CALLS.get(call)?.takeValue(index, packet)
  }
  const inbox = INBOXES.get(cluster) ?? {
    clients: 0,
    end: receivePackets(cluster, VALUES_TOPIC, { deliver, onError }),
  }
  INBOXES.set(cluster, inbox)
  inbox.clients += 1
  return () => {
    inbox.clients -= 1
    if (inbox.clients > 0) return
    INBOXES.delete(cluster)
    inbox.end()
  }
}

export class OpenCall {
  previous: OpenCall | undefined
  next: OpenCall | undefined
  readonly number = ++CALL_NUMBERS.last
  private readonly abort = new Cancellation()
  private received = 0
  /** Set if the final response overtook some values. The timer limits the wait for them. */
  private earlyEnd: { readonly end: EndFrame; readonly timer: NodeJS.Timeout } | undefined

  constructor(private readonly listener: CallListener) {
    OPEN_CALLS.set(this.number, this)
  }

  get signal(): AbortSignal {
    return this.abort.signal
  }

  get isOpen(): boolean {
    return OPEN_CALLS.has(this.number)
  }

  takeValue(index: number, packet: unknown): void {
    if (index !== this.received) return this.fail(this.lostValueError())
    this.received += 1
    this.earlyEnd?.timer.refresh()
    this.listener.onPacket(packet, false)
    if (this.earlyEnd !== undefined) this.takeEnd(this.earlyEnd.end)
  }

  takeEnd(end: EndFrame): void {
    if (!this.isOpen) return
    const [count, packet] = end
    if (count > this.received) {
      this.earlyEnd ??= {
        end,
        timer: setTimeout(() => this.fail(this.lostValueError()), LIMITS.lateValueMs),
      }
      return
    }
    this.unregister()
    this.listener.onPacket(packet, true)
  }

  fail(error: unknown): void {
    if (!this.isOpen) return
    this.cancel()
    this.listener.onError(error)
  }

  /** Cancels the request, which makes the server unsubscribe from the handler's Observable. */
  cancel(): void {
    if (this.unregister()) this.abort.abort()
  }

  private unregister(): boolean {
    clearTimeout(this.earlyEnd?.timer)
    return OPEN_CALLS.delete(this.number)
  }

  private lostValueError(): SkeinError {
    return new SkeinError(
      'ERR_SKEIN_STREAM_RESET',
      `the stream was ended after ${this.received} values because the next one was lost in transit. Call again`,
    )
  }
}

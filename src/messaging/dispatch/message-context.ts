/** What a handler is told besides the bytes. Made for each message, so it stays small. */
import { sharedController } from '../../options/signals.js'
import type { DataLane } from '../../transport/transport.js'
import { type MessageHeaders, NO_HEADERS } from '../headers.js'
import type { MessageContext, Sender, SessionPlace } from '../messaging.js'

const NEVER = sharedController().signal

export class InboundContext implements MessageContext {
  private controller: AbortController | undefined
  private aborted = false

  constructor(
    readonly from: Sender,
    readonly topic: string,
    readonly lane: DataLane,
    readonly abortable: boolean,
    readonly headers: MessageHeaders = NO_HEADERS,
    /** When its sender has given it up at the latest, by the owner's clock. */
    private readonly deadlineMs = Number.POSITIVE_INFINITY,
  ) {}

  /** Nobody waits for an answer any more. */
  isGivenUp(nowMs: number): boolean {
    return this.aborted || nowMs >= this.deadlineMs
  }

  get signal(): AbortSignal {
    if (!this.abortable) return NEVER
    if (this.controller === undefined) {
      this.controller = sharedController()
      if (this.aborted) this.controller.abort()
    }
    return this.controller.signal
  }

  /** Its sender does not wait any more. */
  abort(): void {
    this.aborted = true
    this.controller?.abort()
  }
}

/** With the headers as interceptors have left them. Whether its sender still waits only `original` is told. */
export class InterceptedContext extends InboundContext {
  declare readonly session?: SessionPlace

  constructor(
    private readonly original: MessageContext,
    headers: MessageHeaders,
  ) {
    super(original.from, original.topic, original.lane, isAsked(original), headers)
    if (original.session !== undefined) this.session = original.session
  }

  override isGivenUp(nowMs: number): boolean {
    return this.original instanceof InboundContext && this.original.isGivenUp(nowMs)
  }

  override get signal(): AbortSignal {
    return this.original.signal
  }
}

/** Somebody waits for what its handler returns. */
export function isAsked(context: MessageContext): boolean {
  return context instanceof InboundContext && context.abortable
}

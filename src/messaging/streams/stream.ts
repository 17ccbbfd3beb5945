/**
 * The state of one stream. Its two directions end independently but fail together. `OpenedStream` reports to
 * the caller of `stream()`, and `AcceptedStream` runs the handler.
 */

import { SkeinError } from '../../base/errors.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { Deadline } from '../../base/time/deadlines.js'
import { FailureCode } from '../../wire/data-frame.js'
import type { Payload } from '../bytes.js'
import { LoopPace } from '../dispatch/loop-pace.js'
import { isSource, isUnsent, unsentResult, yieldResponses } from '../dispatch/results.js'
import { discard, type Source } from '../dispatch/sources.js'
import { RESERVED_TOPICS } from '../dispatch/topics.js'
import { about, isRefusal, peerText, remoteFailure, textForPeer, textOf } from '../failures.js'
import type { MessageHeaders } from '../headers.js'
import { encodeIssues, refusedRequestIssues } from '../invalid-message.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { InboundContext } from '../message-context.js'
import type { StreamEnded } from '../metering/call-meter.js'
import type { Link } from '../ports.js'
import type { MessageStream, Sender, StreamHandler, StreamOptions } from '../types.js'
import { IncomingHalf, type IncomingOwner } from './incoming.js'
import { OutgoingHalf, type OutgoingOwner } from './outgoing.js'
import type { StreamWriter } from './stream-writer.js'
import { ReceiveWindow } from './windows.js'

/** The options of one attempt to open a stream. */
export interface OpenOptions extends Omit<StreamOptions, 'parent'> {
  /** Called if the stream fails and discards its unread chunks. */
  readonly onDiscarded?: ((error: unknown) => void) | undefined
  /** Called when the stream ends, unless `sent` rejects. */
  readonly onEnded?: StreamEnded | undefined
}

/** What a stream needs from its `StreamTable`. */
export interface StreamHost {
  readonly link: Link
  readonly writer: StreamWriter
  /** The number of open streams with the peer. */
  readonly size: number
  remove(stream: Stream): void
}

/** A stream failure: the error for local readers, and the reset frame for the peer. */
interface StreamFailure {
  readonly error: unknown
  /** Whether to drop buffered chunks. */
  readonly discard?: boolean
  /** Omitted if no reset is to be sent, because the peer already knows or is gone. */
  readonly code?: FailureCode
  readonly text?: string
  /** The handler's error, whose identity is sent with the reset. */
  readonly thrown?: unknown
}

const TIMED_OUT = 'its timeout has passed'

export abstract class Stream implements IncomingOwner, OutgoingOwner {
  readonly incoming: IncomingHalf
  readonly outgoing: OutgoingHalf
  readonly window: ReceiveWindow
  /** The sum of the peer's changes to the window of the outgoing direction. */
  peerGrowthBytes = 0
  isOver = false
  private timeout: Deadline | undefined

  constructor(
    protected table: StreamHost,
    readonly id: number,
    readonly topic: string,
    readonly isOpener: boolean,
    /** The local time at which the stream times out. */
    readonly deadlineMs: number,
  ) {
    const { fullWindowStreamsMax, streamWindowBytes, streamSmallWindowBytes } = MESSAGING_LIMITS
    const { backlog } = table.link.endpoint
    // skein's own streams never pause for the event loop.
    const isPaced = backlog.isTimed && !topic.startsWith(RESERVED_TOPICS)
    this.window = new ReceiveWindow(
      table.size < fullWindowStreamsMax ? streamWindowBytes : streamSmallWindowBytes,
    )
    this.incoming = new IncomingHalf(this, isPaced ? new LoopPace(backlog) : undefined, this.window.bytes)
    this.outgoing = new OutgoingHalf(this, isPaced ? new LoopPace(backlog) : undefined)
  }

  protected get peer(): Sender {
    return this.table.link.sender
  }

  protected get endpoint(): Link['endpoint'] {
    return this.table.link.endpoint
  }

  /** Handles a reset frame from the peer. */
  protected abstract onResetBy(peer: Sender, code: FailureCode, text: string, details?: MessageHeaders): void
  /** Called once when the stream is over. `broken` is undefined after a normal end. */
  protected abstract onOver(broken: StreamFailure | undefined): void

  protected abstract onTimeout(): void

  /** Must be called before the stream can end. */
  startTimer(): void {
    if (this.deadlineMs === Number.POSITIVE_INFINITY) return
    this.timeout = new Deadline(() => this.onTimeout())
    this.endpoint.plane.set(this.timeout, this.deadlineMs)
  }

  // ---- frames

  onData(bytes: Uint8Array, from: number, to: number): void {
    if (!this.incoming.receive(bytes, from, to))
      this.onProtocolError('data beyond its credit or after its end')
  }

  onEnd(): void {
    this.incoming.end()
    this.onProgress()
  }

  onCredit(bytes: number, change: number): void {
    this.outgoing.giveCredit(bytes, change)
    this.onProgress()
  }

  onReset(code: FailureCode, text: string, details?: MessageHeaders): void {
    this.onResetBy(this.peer, code, text, details)
  }

  /** Resets this stream after a protocol violation by the peer. Other streams are unaffected. */
  onProtocolError(what: string): void {
    const text = `stream ${JSON.stringify(this.topic)}: ${peerText(this.peer)} sent ${what}`
    this.abort({
      error: new SkeinError('ERR_SKEIN_STREAM_RESET', `${text}; the stream is reset`),
      code: FailureCode.remoteError,
      text: 'stream protocol violation',
    })
  }

  // ---- IncomingOwner and OutgoingOwner

  grant(bytes: number, hasWaited: boolean): void {
    if (!this.isOver) this.table.writer.grant(this, bytes, hasWaited)
  }

  abstract onLeft(ungrantedBytes: number): void

  get isFree(): boolean {
    return !this.isOver && this.table.writer.isFree
  }

  onReady(): void {
    this.table.writer.schedule(this)
  }

  write(bytes: Uint8Array, from: number, to: number): void {
    this.table.writer.writeData(this, bytes, from, to)
  }

  writeValue(payload: Payload, bytesMax: number): number {
    return this.table.writer.writeValue(this, payload, bytesMax)
  }

  onSourceEnd(): void {
    if (this.isOver) return
    this.outgoing.isEnded = true
    this.table.writer.writeEnd(this)
    this.onProgress()
  }

  abstract onSourceFailed(error: unknown): void

  onSourceClosing(closed: Promise<unknown>): void {
    closed.catch((error) => this.onSourceFailed(error))
  }

  /** Fails both directions. */
  abort(how: StreamFailure): void {
    if (this.isOver) return
    this.release()
    if (how.code !== undefined) this.table.writer.writeReset(this, how.code, how.text ?? '', how.thrown)
    this.endpoint.counters.streamsReset += 1
    this.outgoing.stop()
    this.incoming.fail(how.error, how.discard === true)
    this.onOver(how)
  }

  protected onProgress(): void {
    if (this.outgoing.isEnded && this.incoming.isEnded) this.finish()
  }

  protected finish(): void {
    if (this.isOver) return
    this.release()
    this.outgoing.stop()
    this.onOver(undefined)
  }

  private release(): void {
    this.isOver = true
    this.table.remove(this)
    if (this.timeout !== undefined) this.endpoint.plane.clear(this.timeout)
  }
}

export class OpenedStream extends Stream implements MessageStream {
  /** It was opened without a connection, so the dialer knows whether it is meant for one incarnation. */
  wasOpenedOffline = false
  readonly sent: Promise<void>
  private resolveSent!: () => void
  private rejectSent!: (error: unknown) => void
  private isAccepted = false
  private signal: AbortSignal | undefined
  private onDiscarded: OpenOptions['onDiscarded']
  private onEnded: OpenOptions['onEnded']
  private readonly onAbort = () =>
    this.abort({
      error: abortedError(this.topic, 'by its signal'),
      discard: true,
      code: FailureCode.canceled,
    })

  constructor(
    table: StreamHost,
    id: number,
    topic: string,
    deadlineMs: number,
    readonly headers?: Uint8Array,
  ) {
    super(table, id, topic, true, deadlineMs)
    this.sent = new Promise((resolve, reject) => {
      this.resolveSent = resolve
      this.rejectSent = reject
    })
    // Awaiting `sent` is optional, so it must not cause an unhandled rejection.
    this.sent.catch(() => {})
  }

  start(source: AsyncIterable<Payload> | undefined, options: OpenOptions | undefined): void {
    this.signal = options?.signal ?? undefined
    this.onDiscarded = options?.onDiscarded
    this.onEnded = options?.onEnded
    this.endpoint.topics.meter.addressed(this.topic, this.peer)
    this.startTimer()
    whenAborted(this.signal, this.onAbort)
    this.outgoing.start(source)
  }

  /** Continues in another table. The peer must not have accepted the stream. */
  moveTo(table: StreamHost): void {
    this.table.remove(this)
    this.table = table
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return this.incoming[Symbol.asyncIterator]()
  }

  cancel(reason = ''): void {
    this.abort({
      error: abortedError(this.topic, reason === '' ? 'here' : `here: ${reason}`),
      discard: true,
      code: FailureCode.canceled,
      text: reason,
    })
  }

  onAccept(windowBytes: number): void {
    if (this.isAccepted) return this.onProtocolError('a second acceptance')
    this.isAccepted = true
    this.outgoing.open(windowBytes)
    this.onProgress()
  }

  onLeft(): void {
    this.abort({ error: abortedError(this.topic, 'by its reader'), code: FailureCode.canceled })
  }

  onSourceFailed(error: unknown): void {
    // The handler's outcome no longer depends on the source.
    if (this.outgoing.isUnwanted) return this.outgoing.stop()
    this.abort({ error, code: FailureCode.remoteError, text: textOf(error) })
  }

  protected onTimeout(): void {
    this.abort({
      error: timeoutError(this.peer, this.topic),
      // A complete response stays readable.
      discard: !this.incoming.isEnded,
      code: FailureCode.canceled,
      text: TIMED_OUT,
    })
  }

  protected override onProgress(): void {
    const isFullyRead = this.isAccepted && this.outgoing.isRead
    if (this.outgoing.isEnded && (isFullyRead || this.incoming.isEnded)) this.resolveSent()
    super.onProgress()
  }

  protected onResetBy(peer: Sender, code: FailureCode, text: string, details?: MessageHeaders): void {
    // The handler finished without reading the input, which is a normal end.
    if (code === FailureCode.closed && this.incoming.isEnded) this.finish()
    else {
      // A server stream validates its request after the acceptance, but before its handler runs.
      const maybeHandled = code !== FailureCode.invalid && (this.isAccepted || !isRefusal(code))
      this.abort({
        error: about(refusalOf(peer, this.topic, code, text, details), peer, this.topic, maybeHandled),
      })
    }
  }

  protected onOver(broken: StreamFailure | undefined): void {
    forgetAbort(this.signal, this.onAbort)
    this.sent.then(() => this.onEnded?.(broken)).catch(() => {})
    if (broken === undefined) return this.resolveSent()
    if (broken.discard === true) this.onDiscarded?.(broken.error)
    // Leave an error from the source unchanged: it may concern another peer or topic.
    const isOfSource = broken.code === FailureCode.remoteError
    this.rejectSent(isOfSource ? broken.error : about(broken.error, this.peer, this.topic, true))
  }
}

export class AcceptedStream extends Stream {
  private readonly context: InboundContext
  private failure: unknown
  /** Set while the handler is measured. */
  private onEnded: StreamEnded | undefined

  constructor(table: StreamHost, id: number, topic: string, deadlineMs: number, headers?: MessageHeaders) {
    super(table, id, topic, false, deadlineMs)
    const { from, endpoint } = table.link
    this.context = new InboundContext(from, topic, 'large', headers, endpoint.contextHost, deadlineMs)
  }

  start(handler: StreamHandler): void {
    this.onEnded = this.endpoint.topics.meter.handleStream(this.context)
    try {
      const result: unknown = handler(this.incoming, this.context)
      if (!this.isOver) this.table.writer.writeAccept(this)
      if (isSource(result)) this.respondWith(result)
      else
        this.countAsRunning(Promise.resolve(result)).then(
          (late) => this.onLateResult(late),
          (error) => this.onSourceFailed(error),
        )
    } catch (error) {
      this.onSourceFailed(error)
    }
  }

  /** Starts or refuses a stream that arrived before the application had registered its handlers. */
  startLate(handler: StreamHandler | undefined, whyNone: string): void {
    if (this.isOver) return
    if (handler !== undefined) return this.start(handler)
    const error = resetError(this.peer, this.topic, 'refused because this node has no handler for it')
    this.abort({ error, code: FailureCode.noHandler, text: whyNone })
  }

  onLeft(ungrantedBytes: number): void {
    if (this.isOver) return
    // Tunnels and snapshot transfers leave their loop in order to cancel the stream.
    if (this.topic.startsWith(RESERVED_TOPICS)) return this.cancel()
    if (this.outgoing.isEnded) this.close()
    else this.table.writer.writeInputClosed(this, ungrantedBytes)
  }

  private cancel(): void {
    this.abort({
      error: resetError(this.peer, this.topic, 'canceled by the local reader'),
      code: FailureCode.canceled,
      text: 'the handler stopped reading',
    })
  }

  override onSourceEnd(returned?: unknown): void {
    if (isUnsent(returned)) return this.onSourceFailed(unsentResult(this.topic))
    super.onSourceEnd()
    const { isClaimed, hasReaderStopped, endsWithHandler } = this.incoming
    if (!this.isOver && (!isClaimed || hasReaderStopped || endsWithHandler)) this.close()
  }

  /** Ends the stream normally, although the opener still sends. */
  private close(): void {
    this.table.writer.writeReset(this, FailureCode.closed, '')
    this.incoming.fail(
      resetError(this.peer, this.topic, 'closed because its handler returned without reading'),
      true,
    )
    this.finish()
  }

  /** No reset is needed: the opener's own timer started earlier. */
  protected onTimeout(): void {
    this.abort({ error: resetError(this.peer, this.topic, `reset by its opener (${TIMED_OUT})`) })
  }

  onSourceFailed(error: unknown): void {
    // A handler that rethrows the stream's own error has not failed.
    if (this.isOver && error === this.failure) return
    this.endpoint.handlerFailed(error, this.context)
    const issues = refusedRequestIssues(error)
    if (issues !== undefined) this.abort({ error, code: FailureCode.invalid, text: encodeIssues(issues) })
    else this.abort({ error, code: FailureCode.remoteError, text: textForPeer(error), thrown: error })
  }

  /** The handler runs until its source has closed, as a generator does until the end of its `finally` blocks. */
  override onSourceClosing(closed: Promise<unknown>): void {
    super.onSourceClosing(this.countAsRunning(closed))
  }

  /** Counts the handler as running until `result` settles, which may be after the stream has ended. */
  private countAsRunning(result: Promise<unknown>): Promise<unknown> {
    if (this.topic.startsWith(RESERVED_TOPICS)) return result
    const { finish } = this.endpoint.topics.running.start(this.topic)
    result.then(finish, finish)
    return result
  }

  private onLateResult(result: unknown): void {
    if (!isSource(result)) this.onSourceEnd(result)
    else this.respondWith(result)
  }

  private respondWith(source: Source): void {
    if (this.isOver) return this.onSourceClosing(discard(source))
    const chunks = isAsyncIterable(source) ? source : yieldResponses(this.topic, source)
    this.outgoing.start(chunks as AsyncIterable<Uint8Array>, true)
  }

  protected onResetBy(peer: Sender, code: FailureCode, text: string): void {
    const why = text === '' ? FailureCode[code] : text
    this.abort({ error: resetError(peer, this.topic, `reset by its opener (${why})`) })
  }

  protected onOver(broken: StreamFailure | undefined): void {
    const hasThrown = broken?.code === FailureCode.remoteError || broken?.code === FailureCode.invalid
    this.onEnded?.(hasThrown ? broken : undefined)
    if (broken === undefined) return
    this.failure = broken.error
    this.context.abort()
  }
}

export function isAsyncIterable(value: unknown): value is AsyncIterable<Uint8Array> {
  if (typeof value !== 'object' || value === null) return false
  return typeof (value as Partial<AsyncIterable<Uint8Array>>)[Symbol.asyncIterator] === 'function'
}

export function abortedError(topic: string, by: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_ABORTED',
    `stream ${JSON.stringify(topic)} was canceled ${by}; what was sent may have been handled`,
  )
}

function timeoutError(peer: Sender, topic: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TIMEOUT',
    `stream ${JSON.stringify(topic)} with ${peerText(peer)} did not end in time; what was sent may have been handled`,
    { retryable: true },
  )
}

function resetError(peer: Sender, topic: string, what: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_STREAM_RESET',
    `stream ${JSON.stringify(topic)} with ${peerText(peer)} was ${what}; it is not complete`,
  )
}

function refusalOf(
  peer: Sender,
  topic: string,
  code: FailureCode,
  text: string,
  details?: MessageHeaders,
): SkeinError {
  if (code !== FailureCode.canceled && code !== FailureCode.closed)
    return remoteFailure(peer, topic, code, text, details)
  return resetError(peer, topic, `reset by the remote handler (${text === '' ? FailureCode[code] : text})`)
}

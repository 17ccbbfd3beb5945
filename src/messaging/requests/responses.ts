/** Queues the responses to one peer. A handler that has run never loses its response for lack of room. */
import { ALONE } from '../../transport/data/straight-write.js'
import { DataKind, FailureCode } from '../../wire/data-frame.js'
import type { Payload } from '../bytes.js'
import { failureBody, textOf } from '../failures.js'
import type { Link } from '../ports.js'
import { declaredCodeThrown } from '../remote-error.js'

const { response: RESPONSE } = DataKind

export class Responses {
  /** True while a response is queued that no other could share a write with. */
  isAlone = false
  /** The responses that wait during a pause. */
  private paused: (() => void)[] | undefined

  constructor(private readonly link: Link) {}

  /** False while responses pile up. The rest of the outbox is for running handlers and for other traffic. */
  get hasRoom(): boolean {
    const { link } = this
    const { options, budget } = link.endpoint
    if (4 * link.largeResponseBytes > options.largeOutboxBytesMax) return false
    if (budget.isTight && link.outboxes.responsesExceedShare) return false
    const outbox = link.association.ordinary?.outbox
    return outbox === undefined || outbox.isBelow(options.outboxBytesMax / 2, options.outboxMessagesMax / 2)
  }

  /** Holds back all responses until the result is called. */
  pause(): () => void {
    const paused: (() => void)[] = []
    this.paused = paused
    return () => {
      this.paused = undefined
      for (const respond of paused) respond()
    }
  }

  /** The caller is gone, so it needs none of the responses that are held back. */
  dropPaused(): void {
    this.paused?.splice(0)
  }

  /** Queues a response, even beyond the outbox limit, because its handler has run. */
  answer(correlation: number, topic: string, bytes: Payload, isAlone: boolean): void {
    if (this.paused !== undefined) return this.answerAfterPause(correlation, topic, bytes)
    const { link } = this
    if (link.postStraight(isAlone ? RESPONSE | ALONE : RESPONSE, topic, correlation, bytes, undefined))
      return link.endpoint.plane.writes.onWrittenStraight(link.association.ordinary!)
    if (link.association.ended !== undefined) return
    this.isAlone = isAlone
    try {
      link.post(RESPONSE, topic, correlation, bytes, undefined)
    } catch (error) {
      // The response is invalid. The handler has run, so `busy` would invite an unsafe retry.
      const why = `handled, but the response could not be sent: ${textOf(error)}`
      this.fail(correlation, FailureCode.remoteError, why)
    }
    this.isAlone = false
  }

  /** The handler may reuse its bytes meanwhile. */
  private answerAfterPause(correlation: number, topic: string, bytes: Payload): void {
    const copy = bytes instanceof Uint8Array ? new Uint8Array(bytes) : bytes
    this.paused!.push(() => this.answer(correlation, topic, copy, false))
  }

  /**
   * Fails a request whose handler has not run. The frame may exceed the outbox limit, so that the caller need
   * not wait for its timeout, but only up to twice the limit, which bounds memory if the peer never reads.
   */
  refuse(correlation: number, code: FailureCode, why: string): void {
    if (this.link.association.ended !== undefined) return
    const { options, counters } = this.link.endpoint
    const { outbox } = this.link.lane('ordinary')
    if (outbox.hasRoom(0, 2 * options.outboxBytesMax, 2 * options.outboxMessagesMax))
      this.fail(correlation, code, why)
    else counters.requestsFailedIn += 1
  }

  /** Like `answer`, for a failure. */
  fail(correlation: number, code: FailureCode, why: string, error?: unknown): void {
    if (this.paused !== undefined)
      return void this.paused.push(() => this.fail(correlation, code, why, error))
    if (this.link.association.ended !== undefined) return
    if (declaredCodeThrown(error) === undefined) this.link.endpoint.counters.requestsFailedIn += 1
    const lane = this.link.lane('ordinary')
    this.link.writeErrorDetails(lane, code, error)
    const body = failureBody(code, why)
    lane.outbox.append(DataKind.failure, 0, 0, correlation, body)
    this.link.queued(lane)
  }
}

/** Tracks open spans, so that they can be ended when tracing stops. */
import { type Span, SpanStatusCode } from '@opentelemetry/api'
import { isSkeinError } from '../../errors.js'
import { textOf } from '../../messaging/failures.js'

export class OpenSpans {
  private readonly spans = new Map<unknown, Span>()

  add(call: unknown, span: Span): void {
    this.spans.set(call, span)
  }

  fail(call: unknown, error: unknown): void {
    const span = this.spans.get(call)
    if (span === undefined) return
    const message = textOf(error)
    span.recordException(error instanceof Error ? error : message)
    span.setAttribute('error.type', isSkeinError(error) ? error.code : '_OTHER')
    span.setStatus({ code: SpanStatusCode.ERROR, message })
  }

  /** Idempotent. */
  end(call: unknown): void {
    this.spans.get(call)?.end()
    this.spans.delete(call)
  }

  endAll(): void {
    for (const call of this.spans.keys()) this.end(call)
  }
}

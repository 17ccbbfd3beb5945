/** Tracks open spans, so that they can be ended when tracing stops. */
import { type Span, SpanStatusCode } from '@opentelemetry/api'
import { textOf } from '../../messaging/failures.js'
import { type Outcome, SUCCESS } from '../../messaging/metering/outcomes.js'
import type { Conventions } from './conventions.js'

/** Not a `Map`, which would promote every span: see "Allocation" in docs/internals/data-lanes.md. */
export class OpenSpans {
  private readonly slots = new WeakMap<object, number>()
  private readonly spans: (Span | undefined)[] = []
  private readonly freeSlots: number[] = []

  constructor(private readonly conventions: Conventions) {}

  add(call: object, span: Span): void {
    const slot = this.freeSlots.pop() ?? this.spans.length
    this.slots.set(call, slot)
    this.spans[slot] = span
  }

  get(call: object): Span | undefined {
    const slot = this.slots.get(call)
    return slot === undefined ? undefined : this.spans[slot]
  }

  record(call: object, outcome: Outcome): void {
    const span = this.get(call)
    if (span === undefined || outcome === SUCCESS) return
    span.setAttributes(this.conventions.outcome(outcome))
    if (outcome.code === undefined) return
    const { error } = outcome
    const message = textOf(error)
    span.recordException(error instanceof Error ? error : message)
    span.setStatus({ code: SpanStatusCode.ERROR, message })
  }

  /** Idempotent. */
  end(call: object): void {
    const slot = this.slots.get(call)
    if (slot === undefined) return
    this.slots.delete(call)
    this.endAt(slot)
    this.freeSlots.push(slot)
  }

  endAll(): void {
    for (const slot of this.spans.keys()) this.endAt(slot)
  }

  private endAt(slot: number): void {
    const span = this.spans[slot]
    this.spans[slot] = undefined
    span?.end()
  }
}

/** Gives each outgoing request and stream one span, which covers its waits and all its attempts. */
import { type Context, context, type Span, SpanKind, type Tracer, trace } from '@opentelemetry/api'
import { topicLabel } from '../../messaging/dispatch/subject.js'
import { isApplicationTopic, UNIT_TOPIC } from '../../messaging/dispatch/topics.js'
import type { Outcome } from '../../messaging/metering/outcomes.js'
import { type CallTracer, callOfAttempt, type OutgoingCall } from '../../messaging/metering/outgoing-call.js'
import type { RequestTrace } from '../../messaging/requests/request-tracing.js'
import type { Sender } from '../../messaging/types.js'
import { type Conventions, methodOf } from './conventions.js'
import { OpenSpans } from './open-spans.js'
import { withTraceContext } from './trace-headers.js'

export class ClientSpans implements CallTracer {
  readonly open: OpenSpans

  constructor(
    private readonly tracer: Tracer,
    private readonly conventions: Conventions,
  ) {
    this.open = new OpenSpans(conventions)
  }

  started(call: OutgoingCall): void {
    this.open.add(call, this.#start(methodOf(call), call.unit))
  }

  ended(call: OutgoingCall, outcome: Outcome): void {
    this.open.record(call, outcome)
    this.open.end(call)
  }

  /** Returns the context that an attempt to open a stream carries. */
  streamContext(topic: string, to: Sender, active: Context): Context {
    const span = this.#spanOfAttempt(topic)
    return span === undefined ? active : trace.setSpan(active, addressed(span, to))
  }

  /**
   * Lets an attempt carry the context of its call. Returns a new span for a request that belongs to no call: one
   * of skein's own, or one that carries a one-way message.
   */
  attempt(request: RequestTrace): Span | undefined {
    const { from, to, topic, unit, headers } = request
    const ofCall = this.#spanOfAttempt(unit === undefined ? topic : UNIT_TOPIC)
    const span = addressed(ofCall ?? this.#start(topicLabel(request), unit ?? ''), to)
    span.setAttribute('skein.node_id', from.nodeId)
    // The request itself rejects an invalid topic. Throwing in a channel subscriber would crash the process.
    if (typeof topic === 'string' && isApplicationTopic(topic))
      request.headers = withTraceContext(trace.setSpan(context.active(), span), headers)
    return ofCall === undefined ? span : undefined
  }

  #spanOfAttempt(topic: string): Span | undefined {
    const call = callOfAttempt(topic)
    return call && this.open.get(call)
  }

  #start(method: string, unit: string): Span {
    const { name, attributes } = this.conventions.rpc('request', method)
    if (unit !== '') attributes['skein.unit'] = unit
    return this.tracer.startSpan(name, { kind: SpanKind.CLIENT, attributes })
  }
}

/** A later attempt replaces these attributes. */
function addressed(span: Span, { address, nodeId }: Sender): Span {
  return span.setAttributes({
    'server.address': address.host,
    'server.port': address.port,
    'skein.peer.node_id': nodeId,
  })
}

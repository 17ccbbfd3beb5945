/** Creates spans from the events that skein publishes on `node:diagnostics_channel`. */

import diagnostics, { type TracingChannel } from 'node:diagnostics_channel'
import { context, type Span, SpanKind, type Tracer, type TracerProvider, trace } from '@opentelemetry/api'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { type JoinTrace, joinChannel, type LeaveTrace, leaveChannel } from '../../cluster/events/tracing.js'
import { topicLabel } from '../../messaging/dispatch/subject.js'
import { isApplicationTopic } from '../../messaging/dispatch/topics.js'
import { declaredCodeReceived } from '../../messaging/remote-error.js'
import { type RequestTrace, requestChannel } from '../../messaging/requests/request-tracing.js'
import { optionsCheck } from '../../options/argument.js'
import { CallSpans } from './call-spans.js'
import { Conventions } from './conventions.js'
import { NodeSpans } from './node-spans.js'
import { OpenSpans } from './open-spans.js'
import { withTraceContext } from './trace-headers.js'

export interface TraceOptions {
  /** Default: the global provider. */
  readonly tracerProvider?: TracerProvider
}

export interface Traced {
  /** Ends open spans and stops tracing. Idempotent. */
  stop(): void
}

const checkOptionNames = optionsCheck<TraceOptions>({ tracerProvider: true })

/**
 * Traces all nodes of this process. Call it before `joinCluster`. It creates a span for each join, leave and
 * request, and for each period with unreachable members, with downing decisions as span events. The
 * registered propagator carries the context with requests, messages and streams, so handlers join the
 * caller's trace.
 */
export function traceClusters(options: TraceOptions = {}): Traced {
  options = checkOptionNames(options)
  const tracer = (options.tracerProvider ?? trace).getTracer('skein')
  const nodes = new NodeSpans(tracer)
  const conventions = new Conventions(process.env['OTEL_SEMCONV_STABILITY_OPT_IN'])
  const calls = new CallSpans(tracer, conventions)
  const onEvent = (message: unknown) => nodes.note(message as DiagnosticsMessage)
  diagnostics.subscribe(EVENT_CHANNEL, onEvent)
  const ends = [
    traceChannel(joinChannel, (join) => nodes.begin('skein.join', join)),
    traceChannel(leaveChannel, (leave) => nodes.begin('skein.leave', leave, leave.member)),
    traceChannel(requestChannel, (request) => requestSpan(tracer, conventions, request)),
  ]
  return {
    stop() {
      diagnostics.unsubscribe(EVENT_CHANNEL, onEvent)
      for (const end of ends) end()
      nodes.end()
      calls.end()
    },
  }
}

/** Creates a span for each call on a tracing channel. Returns a function that unsubscribes. */
function traceChannel<T extends JoinTrace | LeaveTrace | RequestTrace>(
  channel: TracingChannel<T, T>,
  begin: (call: T) => Span,
): () => void {
  const open = new OpenSpans()
  const onStart = (call: unknown) => open.add(call as T, begin(call as T))
  const onError = (call: unknown) =>
    open.fail(call as T, (call as T).error, declaredCodeReceived((call as T).error))
  const onSettled = (call: unknown) => open.end(call as T)
  channel.start.subscribe(onStart)
  channel.error.subscribe(onError)
  channel.asyncEnd.subscribe(onSettled)
  return () => {
    channel.start.unsubscribe(onStart)
    channel.error.unsubscribe(onError)
    channel.asyncEnd.unsubscribe(onSettled)
    open.endAll()
  }
}

/** Starts a client span, and propagates its context for application topics. */
function requestSpan(tracer: Tracer, conventions: Conventions, request: RequestTrace): Span {
  const { from, to, topic, unit, headers } = request
  const { name, attributes } = conventions.rpc('request', topicLabel(request))
  if (unit !== undefined) attributes['skein.unit'] = unit
  attributes['server.address'] = to.address.host
  attributes['server.port'] = to.address.port
  attributes['skein.node_id'] = from.nodeId
  attributes['skein.peer.node_id'] = to.nodeId
  const span = tracer.startSpan(name, { kind: SpanKind.CLIENT, attributes })
  // The request itself rejects an invalid topic. Throwing in a channel subscriber would crash the process.
  if (typeof topic !== 'string' || !isApplicationTopic(topic)) return span
  request.headers = withTraceContext(trace.setSpan(context.active(), span), headers)
  return span
}

/** Spans of what takes time in a cluster, made from what skein tells on `node:diagnostics_channel`. */
import diagnostics, { type TracingChannel } from 'node:diagnostics_channel'
import { context, type Span, SpanKind, type Tracer, type TracerProvider, trace } from '@opentelemetry/api'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { type JoinTrace, joinChannel, type LeaveTrace, leaveChannel } from '../../cluster/events/tracing.js'
import { isOfUsers } from '../../messaging/dispatch/topics.js'
import { type RequestTrace, requestChannel } from '../../messaging/requests/request-tracing.js'
import { spellingOf } from '../../options/spelling.js'
import { CallSpans } from './call-spans.js'
import { Conventions } from './conventions.js'
import { NodeSpans } from './node-spans.js'
import { OpenSpans } from './open-spans.js'
import { headersOf } from './trace-headers.js'

export interface TraceOptions {
  /** Default: the global one. */
  readonly tracerProvider?: TracerProvider
}

export interface Traced {
  /** Ends the spans that are open, and begins no more. Idempotent. */
  stop(): void
}

const spelling = spellingOf<TraceOptions>({ tracerProvider: true })

/**
 * Traces every node of this process, from now on: call it before `joinCluster`. There is a span for each join, leave and request, and
 * one for each time in which members are unreachable, with the downing decisions as its events. The active context goes along with
 * requests, messages and streams, by the propagator that is registered, and their handlers run in spans of that trace.
 */
export function traceClusters(options: TraceOptions = {}): Traced {
  spelling(options)
  const tracer = (options.tracerProvider ?? trace).getTracer('skein')
  const nodes = new NodeSpans(tracer)
  const conventions = new Conventions(process.env['OTEL_SEMCONV_STABILITY_OPT_IN'])
  const calls = new CallSpans(tracer, conventions)
  const onEvent = (message: unknown) => nodes.note(message as DiagnosticsMessage)
  diagnostics.subscribe(EVENT_CHANNEL, onEvent)
  const ends = [
    follow(joinChannel, (join) => nodes.begin('skein.join', join)),
    follow(leaveChannel, (leave) => nodes.begin('skein.leave', leave, leave.member)),
    follow(requestChannel, (request) => requestSpan(tracer, conventions, request)),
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

/** A span for each call on a channel, until its promise has settled. Returns what ends all that. */
function follow<T extends JoinTrace | LeaveTrace | RequestTrace>(
  channel: TracingChannel<T, T>,
  begin: (call: T) => Span,
): () => void {
  const open = new OpenSpans()
  const onStart = (call: unknown) => open.add(call, begin(call as T))
  const onError = (call: unknown) => open.fail(call, (call as T).error)
  const onSettled = (call: unknown) => open.end(call)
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

/** Its context is sent along, where users' code answers. */
function requestSpan(tracer: Tracer, conventions: Conventions, request: RequestTrace): Span {
  const { from, to, topic, headers } = request
  const { name, attributes } = conventions.rpc('request', topic)
  const span = tracer.startSpan(name, {
    kind: SpanKind.CLIENT,
    attributes: {
      ...attributes,
      'server.address': to.address.host,
      'server.port': to.address.port,
      'skein.node_id': from.nodeId,
      'skein.peer.node_id': to.nodeId,
    },
  })
  // What is no topic is refused a moment later, and its sender told; a throw here would end the process.
  if (typeof topic !== 'string' || !isOfUsers(topic)) return span
  const added = headersOf(trace.setSpan(context.active(), span), headers)
  if (added !== undefined) request.headers = { ...headers, ...added }
  return span
}

/** Creates spans from the events that skein publishes on `node:diagnostics_channel`. */

import diagnostics, { type TracingChannel } from 'node:diagnostics_channel'
import { type Span, type TracerProvider, trace } from '@opentelemetry/api'
import { optionsCheck } from '../../base/options/argument.js'
import type { DiagnosticsMessage } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { type JoinTrace, joinChannel, type LeaveTrace, leaveChannel } from '../../cluster/events/tracing.js'
import { outcomeOfRequest } from '../../messaging/metering/outcomes.js'
import { CALL_TRACERS } from '../../messaging/metering/outgoing-call.js'
import { type RequestTrace, requestChannel } from '../../messaging/requests/request-tracing.js'
import { CallSpans } from './call-spans.js'
import { ClientSpans } from './client-spans.js'
import { Conventions } from './conventions.js'
import { NodeSpans } from './node-spans.js'
import { OpenSpans } from './open-spans.js'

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
 * Traces all nodes of this process. Call it before `joinCluster`. It creates a span for each join, leave,
 * request and stream, and for each period with unreachable members, with downing decisions as span events. The
 * registered propagator carries the context with requests, messages and streams, so handlers join the
 * caller's trace.
 */
export function traceClusters(options: TraceOptions = {}): Traced {
  options = checkOptionNames(options)
  const tracer = (options.tracerProvider ?? trace).getTracer('skein')
  const nodes = new NodeSpans(tracer)
  const conventions = new Conventions()
  const clients = new ClientSpans(tracer, conventions)
  const calls = new CallSpans(tracer, conventions, clients)
  CALL_TRACERS.add(clients)
  const onEvent = (message: unknown) => nodes.note(message as DiagnosticsMessage)
  diagnostics.subscribe(EVENT_CHANNEL, onEvent)
  const ends = [
    traceChannel(joinChannel, conventions, (join) => nodes.begin('skein.join', join)),
    traceChannel(leaveChannel, conventions, (leave) => nodes.begin('skein.leave', leave, leave.member)),
    traceChannel(requestChannel, conventions, (request) => clients.attempt(request)),
  ]
  return {
    stop() {
      diagnostics.unsubscribe(EVENT_CHANNEL, onEvent)
      for (const end of ends) end()
      nodes.end()
      calls.end()
      CALL_TRACERS.delete(clients)
      clients.open.endAll()
    },
  }
}

/** Creates a span for each call on a tracing channel. Returns a function that unsubscribes. */
function traceChannel<T extends JoinTrace | LeaveTrace | RequestTrace>(
  channel: TracingChannel<T, T>,
  conventions: Conventions,
  begin: (call: T) => Span | undefined,
): () => void {
  const open = new OpenSpans(conventions)
  const onStart = (call: unknown) => {
    const span = begin(call as T)
    if (span !== undefined) open.add(call as T, span)
  }
  const onError = (call: unknown) => open.record(call as T, outcomeOfRequest((call as T).error))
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

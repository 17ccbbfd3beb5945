/** Creates spans from the events that skein publishes on `node:diagnostics_channel`. */
import diagnostics, { type TracingChannel } from 'node:diagnostics_channel'
import {
  type Attributes,
  type Context,
  context,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  type Tracer,
  type TracerProvider,
  trace,
} from '@opentelemetry/api'
import type { Uid, UniqueAddress } from '../../base/address.js'
import { optionsCheck } from '../../base/options/argument.js'
import type { DiagnosticsMessage, ShellEvent, ShellEventType } from '../../cluster/events/events.js'
import { EVENT_CHANNEL } from '../../cluster/events/hub.js'
import { type JoinTrace, joinChannel, type LeaveTrace, leaveChannel } from '../../cluster/events/tracing.js'
import { eventText } from '../../cluster/text/events.js'
import { isThenable } from '../../messaging/bytes.js'
import {
  type Call,
  contextOf,
  FOR_NEW_NODES,
  type Interceptor,
} from '../../messaging/dispatch/interceptors.js'
import { topicLabel } from '../../messaging/dispatch/subject.js'
import { RequestDeclined } from '../../messaging/failures.js'
import { outcomeOfHandler, outcomeOfRequest, SUCCESS } from '../../messaging/metering/outcomes.js'
import { CALL_TRACERS } from '../../messaging/metering/outgoing-call.js'
import { type RequestTrace, requestChannel } from '../../messaging/requests/request-tracing.js'
import { ClientSpans } from './client-spans.js'
import { Conventions } from './conventions.js'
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

/** Frequent events are skipped, because a span holds only 128 events by default. */
const FREQUENT_EVENTS: ReadonlySet<ShellEventType> = new Set([
  'broadcast',
  'broadcastsMissed',
  'connectionRejected',
  'deadLetter',
  'handlerFailed',
  'laneRejected',
  'messageDropped',
  'metadataChanged',
])

/** A period in which a node sees unreachable members. */
interface Outage {
  readonly span: Span
  readonly unreachable: Set<Uid>
}

/**
 * Spans for joins, leaves and outages. Except for frequent ones, a node's events are attached to its open
 * spans.
 */
class NodeSpans {
  private readonly open = new Map<Uid, Set<Span>>()
  private readonly outages = new Map<Uid, Outage>()

  constructor(private readonly tracer: Tracer) {}

  /** Starts a span that collects the node's events. The caller must end it. */
  begin(name: string, node: JoinTrace, subject?: UniqueAddress): Span {
    const attributes = { ...attributesOf(node), ...(subject && { 'skein.member.node_id': subject.nodeId }) }
    const span = this.tracer.startSpan(name, { attributes })
    this.collectEventsIn(node.uid, span)
    return span
  }

  note({ cluster, nodeId, uid, event }: DiagnosticsMessage): void {
    if (event.type === 'unreachable' && !this.outages.has(uid)) {
      const attributes = attributesOf({ cluster, nodeId, uid })
      const span = this.tracer.startSpan('skein.unreachable', { attributes, root: true })
      this.outages.set(uid, { span, unreachable: new Set() })
      this.collectEventsIn(uid, span)
    }
    if (!FREQUENT_EVENTS.has(event.type)) this.addSpanEvent(uid, event)
    this.updateOutage(uid, event)
  }

  /** Ends the outage spans. */
  end(): void {
    for (const { span } of this.outages.values()) span.end()
    this.outages.clear()
    this.open.clear()
  }

  private collectEventsIn(uid: Uid, span: Span): void {
    const spans = this.open.get(uid) ?? new Set()
    this.open.set(uid, spans.add(span))
  }

  private addSpanEvent(uid: Uid, event: ShellEvent): void {
    const spans = this.open.get(uid)
    if (spans === undefined) return
    const message = eventText(event).text
    for (const span of spans) {
      if (span.isRecording()) span.addEvent(event.type, { message })
      else spans.delete(span)
    }
    if (spans.size === 0 || isLast(event)) this.open.delete(uid)
  }

  /** An outage ends when all its members have recovered or were removed, or when the incarnation ends. */
  private updateOutage(uid: Uid, event: ShellEvent): void {
    const outage = this.outages.get(uid)
    if (outage === undefined) return
    const { span, unreachable } = outage
    if (event.type === 'unreachable') for (const member of event.members) unreachable.add(member.uid)
    else if (event.type === 'reachable') for (const member of event.members) unreachable.delete(member.uid)
    else if (event.type === 'memberRemoved') unreachable.delete(event.member.uid)
    else if (!isLast(event)) return
    if (unreachable.size > 0 && !isLast(event)) return
    span.end()
    this.outages.delete(uid)
  }
}

/** True for the last event of an incarnation. */
function isLast({ type }: ShellEvent): boolean {
  return type === 'closed' || type === 'rejoining'
}

function attributesOf({ cluster, nodeId, uid }: JoinTrace): Attributes {
  return { 'skein.cluster': cluster, 'skein.node_id': nodeId, 'skein.uid': uid }
}

/** The active instances. */
const activeInstances = new Set<CallSpans>()

/** Nodes never remove this interceptor, so all instances share it. It does nothing while none is active. */
const INTERCEPTOR: Interceptor = (call, next) => {
  if (activeInstances.size === 0) return next()
  if (call.direction === 'in') return handle(call, next)
  // A request gets its context after the interceptors.
  if (call.kind === 'request') return next()
  let sent = context.active()
  if (call.kind === 'stream')
    for (const { clients } of activeInstances) sent = clients.streamContext(call.topic, call.peer, sent)
  Object.assign(call.headers, withTraceContext(sent, call.headers))
  return next()
}

/** Propagates the trace context with messages and streams, and runs handlers in the received context. */
class CallSpans {
  readonly open: OpenSpans

  constructor(
    private readonly tracer: Tracer,
    private readonly conventions: Conventions,
    readonly clients: ClientSpans,
  ) {
    this.open = new OpenSpans(conventions)
    activeInstances.add(this)
    FOR_NEW_NODES.add(INTERCEPTOR)
  }

  /** Starts a handler's span, and returns the context that contains it. */
  begin(call: Call, parent: Context): Context {
    const { kind, unit, peer } = call
    const topic = topicLabel(call)
    const isMessage = kind === 'message'
    const { name, attributes } = isMessage
      ? this.conventions.message(topic)
      : this.conventions.rpc('handle', topic)
    attributes['skein.peer.node_id'] = peer.nodeId
    if (unit !== undefined) attributes['skein.unit'] = unit
    const options = { kind: isMessage ? SpanKind.CONSUMER : SpanKind.SERVER, attributes }
    const span = this.tracer.startSpan(name, options, parent)
    this.open.add(call, span)
    return trace.setSpan(parent, span)
  }

  end(): void {
    activeInstances.delete(this)
    if (activeInstances.size === 0) FOR_NEW_NODES.delete(INTERCEPTOR)
    this.open.endAll()
  }
}

/** A handler gets a span only if its caller has sent a span context. */
function handle(call: Call, next: () => unknown): unknown {
  // Start from the root, because the active context belongs to the code that opened the connection.
  let handlerContext = propagation.extract(ROOT_CONTEXT, call.headers)
  if (trace.getSpanContext(handlerContext) !== undefined)
    for (const spans of activeInstances) handlerContext = spans.begin(call, handlerContext)
  else if (handlerContext === context.active()) return next()
  try {
    const result = context.with(handlerContext, next)
    if (!isThenable(result)) return conclude(call, result)
    return Promise.resolve(result).then(
      (late) => conclude(call, late),
      (error) => fail(call, error),
    )
  } catch (error) {
    return fail(call, error)
  }
}

/** Ends the span now or, for a stream, when the iteration ends. */
function conclude(call: Call, result: unknown): unknown {
  const chunks = result as AsyncIterable<unknown> | undefined
  if (call.kind === 'stream' && typeof chunks?.[Symbol.asyncIterator] === 'function')
    return endingSpan(call, chunks)
  end(call)
  return result
}

/** Ends the span with the iteration. The interceptor chain keeps each step in the span's context. */
function endingSpan(call: Call, chunks: AsyncIterable<unknown>): AsyncIterable<unknown> {
  let iterator: AsyncIterator<unknown> | undefined
  const step = async (how: 'next' | 'return'): Promise<IteratorResult<unknown>> => {
    try {
      iterator ??= chunks[Symbol.asyncIterator]()
      const result = await (iterator[how]?.() ?? { done: true, value: undefined })
      if (how === 'return' || result.done === true) end(call)
      return result
    } catch (error) {
      return fail(call, error)
    }
  }
  return { [Symbol.asyncIterator]: () => ({ next: () => step('next'), return: () => step('return') }) }
}

function end(call: Call): void {
  for (const { open } of activeInstances) open.end(call)
}

function fail(call: Call, error: unknown): never {
  const handled = contextOf(call)
  // As for the meter, a stream is over once its caller has gone.
  const isExcused = error instanceof RequestDeclined || (call.kind === 'stream' && handled.signal.aborted)
  const outcome = isExcused ? SUCCESS : outcomeOfHandler(error, handled)
  for (const { open } of activeInstances) open.record(call, outcome)
  end(call)
  throw error
}

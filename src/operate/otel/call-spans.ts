/** Propagates the trace context with messages and streams, and runs handlers in the received context. */

import {
  type Context,
  context,
  propagation,
  ROOT_CONTEXT,
  SpanKind,
  type Tracer,
  trace,
} from '@opentelemetry/api'
import { isThenable } from '../../messaging/bytes.js'
import {
  type Call,
  contextOf,
  FOR_NEW_NODES,
  type Interceptor,
} from '../../messaging/dispatch/interceptors.js'
import { topicLabel } from '../../messaging/dispatch/subject.js'
import { RequestDeclined } from '../../messaging/failures.js'
import { outcomeOfHandler, SUCCESS } from '../../messaging/metering/outcomes.js'
import type { ClientSpans } from './client-spans.js'
import type { Conventions } from './conventions.js'
import { OpenSpans } from './open-spans.js'
import { withTraceContext } from './trace-headers.js'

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

export class CallSpans {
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

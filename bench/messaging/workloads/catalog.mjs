// The workloads, and the application code that all stacks share.
const [KiB, MiB] = [1024, 1024 * 1024]

const call = (title, more) => ({ group: 'Small JSON requests', title, inFlight: 256, lines: 1, ...more })
const echo = (title, inFlight, more) => ({ group: 'Echoed requests', title, inFlight, ...more })
/** One operation sends `batch` messages, and then waits until the receivers have them. */
const oneWay = (title, batch, more) => ({ group: 'One-way traffic', title, inFlight: 4, batch, ...more })

export const WORKLOADS = {
  typed: call('typed request'),
  async: call('async handler', { isAsync: true }),
  traced: call('trace header, not read', { trace: 'sent' }),
  tracedRead: call('trace header, read', { trace: 'read' }),
  otel: call('OpenTelemetry spans', { trace: 'otel' }),
  tls: call('TLS', { tls: true }),
  singleton: call('singleton', { via: 'singleton' }),
  entity: call('entity', { via: 'entity' }),
  asyncEntity: call('entity, async and traced', { via: 'entity', isAsync: true, trace: 'sent' }),
  stateEntity: call('entity, reading typed state', { via: 'entity', hasState: true }),
  json4KiB: echo('JSON, 4 KiB', 64, { lines: 140 }),
  json256KiB: echo('JSON, 256 KiB', 8, { lines: 9000 }),
  bytes100: echo('100 B', 256, { bytes: 100 }),
  bytes4KiB: echo('4 KiB', 64, { bytes: 4 * KiB }),
  async4KiB: echo('4 KiB, async handler', 64, { bytes: 4 * KiB, isAsync: true }),
  bytes64KiB: echo('64 KiB', 32, { bytes: 64 * KiB }),
  tls64KiB: echo('64 KiB, TLS', 32, { bytes: 64 * KiB, tls: true }),
  bytes1MiB: echo('1 MiB', 8, { bytes: MiB }),
  send100: oneWay('send, 100 B', 256, { bytes: 100, via: 'send' }),
  send1MiB: oneWay('send, 1 MiB', 2, { bytes: MiB, via: 'send' }),
  publish: oneWay('publish to 3 nodes, 100 B', 256, { bytes: 100, via: 'publish', receivers: 3 }),
  session: oneWay('reliable session, 100 B', 256, { bytes: 100, via: 'session' }),
  stream: oneWay('stream, 64 KiB chunks', 32, { bytes: 64 * KiB, via: 'stream' }),
}

/** The bytes or the order that a workload sends. */
export function messageOf({ bytes, lines }) {
  if (bytes) return new Uint8Array(bytes).fill(1)
  return { id: 'order-1', lines: Array.from({ length: lines }, () => ({ sku: 'P-204', quantity: 3 })) }
}

/** The server's code. It prices a small order, and echoes anything else. */
export function handlerOf({ lines, isAsync }) {
  const handle = lines === 1 ? ({ id, lines }) => ({ id, total: 450 * lines[0].quantity }) : (same) => same
  return isAsync ? async (value) => handle(await value) : handle
}

export const entityOf = (n) => `cart-${n % 1000}`

export function checkTrace({ traceparent }) {
  if (traceparent.length !== 55) throw new Error('wrong trace header')
}

/** Registers a tracer that samples every span and exports none. */
export async function startOpenTelemetry() {
  const api = await import('@opentelemetry/api')
  const { AsyncLocalStorageContextManager } = await import('@opentelemetry/context-async-hooks')
  const { W3CTraceContextPropagator } = await import('@opentelemetry/core')
  const { BasicTracerProvider } = await import('@opentelemetry/sdk-trace-base')
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  api.propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  api.trace.setGlobalTracerProvider(new BasicTracerProvider())
  return api
}

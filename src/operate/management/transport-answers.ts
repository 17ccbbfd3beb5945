/** The endpoint handlers for a transport without a cluster. */
import { failingCallsOf } from '../../cluster/diagnostics/failing-calls.js'
import type { ObservedTransport } from '../../messaging/observed/observed-transport.js'
import { Answers } from './answers.js'
import { json, type Reply, refusal } from './exchange.js'
import type { Metrics } from './metrics.js'
import type { TransportStatus } from './transport-status.js'

const SERVED = [
  '/',
  '/transport',
  '/cluster/calls',
  '/metrics',
  '/health/alive',
  '/health/ready',
  '/health/startup',
  '/openapi.json',
]
const CALLERS_MAX = 256

const NEEDS_A_CLUSTER = refusal(
  501,
  'notInstalled',
  `this route needs a cluster, and this node is a transport without one. It serves ${SERVED.join(', ')}`,
)

export class TransportAnswers extends Answers {
  readonly #transport: ObservedTransport
  readonly #metrics: Metrics

  constructor(transport: ObservedTransport, metrics: Metrics, ageMaxMs: number) {
    const name = { cluster: transport.name, nodeId: transport.label }
    super({ name, cluster: () => undefined, leave: () => {} }, {}, metrics, ageMaxMs)
    this.#transport = transport
    this.#metrics = metrics
  }

  override unserved(path: string): Reply | undefined {
    return SERVED.includes(path) || path.startsWith('/assets/') ? undefined : NEEDS_A_CLUSTER
  }

  override transport(): Reply {
    return this.cached('transport', () => json(200, statusOf(this.#transport)))
  }

  override calls(): Reply {
    return this.cached('calls', () => {
      this.#metrics.measureCalls(this.#transport)
      return json(200, this.#transport.calls())
    })
  }

  override metrics(): Promise<Reply> {
    return this.cached('metrics', () => this.#metrics.reply(this.#transport))
  }

  override ready(): Reply {
    const health = this.#transport.health()
    return json(health.ready ? 200 : 503, health)
  }

  override startup(): Reply {
    if (!this.#transport.isStarting) return json(200, { started: true })
    return json(503, { started: false, why: this.#transport.health().why })
  }
}

function statusOf(transport: ObservedTransport): TransportStatus {
  const { name, label: node } = transport
  const { ready, why } = transport.health()
  const callers = transport.callers()
  const routers = [...transport.routers()].map(([name, reports]) => ({
    name,
    instances: reports.map(({ address, state, problem, calls }) => ({
      address,
      state,
      problem,
      calls: calls?.calls ?? 0,
      errors: calls?.errors ?? 0,
    })),
  }))
  const { calls, atMs } = transport.failingTypes()
  return {
    name,
    node,
    ready,
    ...(why !== undefined && { why }),
    callerCount: callers.length,
    callers: callers.slice(0, CALLERS_MAX),
    routers,
    failingCalls: failingCallsOf([{ nodeId: node, calls }], atMs),
  }
}

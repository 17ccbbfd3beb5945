/**
 * The Prometheus metrics of the application's calls. Unlike those of the catalogue, they have several labels,
 * and their series appear with the first call. OpenTelemetry has its own conventions: see `meter-cluster.ts`.
 */
import type { SkeinErrorCode } from '../../base/errors.js'
import { INSTANCE_STATES } from '../../messaging/instances/instance-status.js'
import type { InstanceReport } from '../../messaging/observed/observed-transport.js'
import type { Metric } from './metric.js'
import type { CallReading } from './reading.js'

export interface CallSample {
  /** Follows the metric's name, for the parts of a histogram. */
  readonly suffix?: string
  readonly labels: Readonly<Record<string, string | number>>
  readonly value: number
}

export interface CallMetric {
  readonly name: string
  readonly kind: 'counter' | 'gauge' | 'histogram' | 'summary'
  readonly of: Metric['of']
  readonly labels: readonly string[]
  readonly help: string
  read(report: CallReading): readonly CallSample[]
}

type ErrorCounts = Readonly<Partial<Record<SkeinErrorCode, number>>>

const HANDLER_ERRORS: ErrorCounts = { ERR_SKEIN_REMOTE_ERROR: 0, ERR_SKEIN_INVALID_MESSAGE: 0 }

/** Each code that a call can fail with starts at 0, because `rate()` ignores the first sample of a series. */
const NO_ERRORS: Readonly<Record<'in' | 'out', ErrorCounts>> = {
  in: HANDLER_ERRORS,
  out: {
    ...HANDLER_ERRORS,
    ERR_SKEIN_TIMEOUT: 0,
    ERR_SKEIN_UNREACHABLE: 0,
    ERR_SKEIN_BUSY: 0,
    ERR_SKEIN_OUTBOX_FULL: 0,
    ERR_SKEIN_NO_HANDLER: 0,
    ERR_SKEIN_NOT_MEMBER: 0,
    ERR_SKEIN_QUARANTINED: 0,
    ERR_SKEIN_FRAME_TOO_LARGE: 0,
    ERR_SKEIN_INVALID_OPTION: 0,
    ERR_SKEIN_ABORTED: 0,
    ERR_SKEIN_CLOSED: 0,
    ERR_SKEIN_STREAM_RESET: 0,
  },
}

/** Further instances have no series of their own. */
const INSTANCES_MAX = 256

/** The instances that have a problem come first. */
function namedInstances({ routers = new Map<string, InstanceReport[]>() }: CallReading): InstanceReport[] {
  const rank = ({ state }: InstanceReport) => Number(state === 'available')
  return [...routers.values()]
    .flat()
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, INSTANCES_MAX)
}

/** OpenTelemetry has it too. It lacks the series of single instances, because its SDK never forgets a series. */
export const ROUTER_INSTANCES: CallMetric = {
  name: 'skein_router_instances',
  kind: 'gauge',
  of: 'all',
  labels: ['router', 'state'],
  help: 'The number of instances of each router, by state',
  read: ({ routers = new Map<string, InstanceReport[]>() }) =>
    [...routers].flatMap(([router, instances]) =>
      INSTANCE_STATES.map((state) => ({
        labels: { router, state },
        value: instances.filter((instance) => instance.state === state).length,
      })),
    ),
}

const OF_INSTANCES: readonly CallMetric[] = [
  ROUTER_INSTANCES,
  {
    name: 'skein_instance_state',
    kind: 'gauge',
    of: 'all',
    labels: ['router', 'peer', 'state'],
    help: '1 for the current state of each instance of a router',
    read: (report) =>
      namedInstances(report).map(({ router, address: peer, state }) => ({
        labels: { router, peer, state },
        value: 1,
      })),
  },
  {
    name: 'skein_instance_call_duration_seconds',
    kind: 'summary',
    of: 'all',
    labels: ['router', 'peer'],
    help: 'Requests sent to each instance of a router, with their total latency',
    read: (report) =>
      namedInstances(report).flatMap(({ router, address: peer, calls }) => [
        { suffix: '_sum', labels: { router, peer }, value: (calls?.totalMs ?? 0) / 1000 },
        { suffix: '_count', labels: { router, peer }, value: calls?.calls ?? 0 },
      ]),
  },
  {
    name: 'skein_instance_call_errors_total',
    kind: 'counter',
    of: 'all',
    labels: ['router', 'peer'],
    help: 'Requests to each instance of a router that failed',
    read: (report) =>
      namedInstances(report).map(({ router, address: peer, calls }) => ({
        labels: { router, peer },
        value: calls?.errors ?? 0,
      })),
  },
]

export const CALL_METRICS: readonly CallMetric[] = [
  {
    name: 'skein_call_duration_seconds',
    kind: 'histogram',
    of: 'any',
    labels: ['direction', 'type', 'unit'],
    help: 'Requests and streams begun (out), and calls and messages handled (in), with their latency',
    read: ({ types, latencyBoundsMs }) =>
      types.flatMap(({ direction, type, unit, buckets, calls, totalMs }) => {
        const labels = { direction, type, unit }
        let value = 0
        const cumulative = buckets.map((count, at) => {
          const boundMs = latencyBoundsMs[at]
          value += count
          return {
            suffix: '_bucket',
            labels: { ...labels, le: boundMs === undefined ? '+Inf' : boundMs / 1000 },
            value,
          }
        })
        return [
          ...cumulative,
          { suffix: '_sum', labels, value: totalMs / 1000 },
          { suffix: '_count', labels, value: calls },
        ]
      }),
  },
  {
    name: 'skein_call_errors_total',
    kind: 'counter',
    of: 'any',
    labels: ['direction', 'type', 'unit', 'code'],
    help: 'Calls that failed, by the error code that a caller gets',
    read: ({ types }) =>
      types.flatMap(({ direction, type, unit, errors }) =>
        Object.entries({ ...NO_ERRORS[direction], ...errors }).map(([code, value]) => ({
          labels: { direction, type, unit, code },
          value,
        })),
      ),
  },
  {
    name: 'skein_router_avoided',
    kind: 'gauge',
    of: 'any',
    labels: ['role', 'type', 'member', 'reason'],
    help: '1 for each member that the routers of this node avoid for a message type',
    read: ({ avoided }) =>
      avoided.map(({ role, type, nodeId, reason }) => ({
        labels: { role, type, member: nodeId, reason },
        value: 1,
      })),
  },
  ...OF_INSTANCES,
]

/** Records request durations in the histograms of OpenTelemetry's RPC conventions. */

import type { Attributes, Meter } from '@opentelemetry/api'
import { isSkeinError } from '../../errors.js'
import { isThenable } from '../../messaging/bytes.js'
import type { Call, Interceptor } from '../../messaging/dispatch/interceptors.js'
import { topicLabel } from '../../messaging/dispatch/subject.js'
import { declaredCodeReceived, declaredCodeThrown } from '../../messaging/remote-error.js'
import type { MeteredNode } from '../metrics/reading.js'

/** The buckets that the conventions advise, in seconds. */
const BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]
/** Further pairs of topic and unit are recorded as `_OTHER`, to bound cardinality. */
const METHODS_MAX = 256
/** The instances that a transport calls come and go, so calls to further ones are recorded without an address. */
const SERVERS_MAX = 64

/** Returns an interceptor that times requests in both directions. Messages and streams are not timed. */
export function rpcDurations(meter: Meter, { labels, kind }: MeteredNode): Interceptor {
  const histogram = (name: string, description: string) =>
    meter.createHistogram(name, { description, unit: 's', advice: { explicitBucketBoundaries: BUCKETS } })
  const histograms = {
    out: histogram('rpc.client.call.duration', 'Time from sending a request until its response or error'),
    in: histogram('rpc.server.call.duration', 'Time that the handler of a request takes'),
  }
  const methods = new Set<string>()
  const servers = new Set<string>()
  const isNamed = ({ host, port }: Call['peer']['address']): boolean => {
    const server = `${host}:${port}`
    if (servers.size < SERVERS_MAX) servers.add(server)
    return servers.has(server)
  }

  const record = (call: Call, startedMs: number, outcome?: Attributes): void => {
    const { direction, unit, peer } = call
    const topic = topicLabel(call)
    const method = unit === undefined ? topic : `${unit}\0${topic}`
    if (methods.size < METHODS_MAX) methods.add(method)
    const isListed = methods.has(method)
    histograms[direction].record((performance.now() - startedMs) / 1000, {
      ...labels,
      'rpc.system.name': 'skein',
      'rpc.method': isListed ? topic : '_OTHER',
      ...(isListed && unit !== undefined && { 'skein.unit': unit }),
      ...(direction === 'out' &&
        (kind === 'member' || isNamed(peer.address)) && {
          'server.address': peer.address.host,
          'server.port': peer.address.port,
        }),
      ...outcome,
    })
  }

  return (call, next) => {
    if (call.kind !== 'request') return next()
    const startedMs = performance.now()
    const succeed = (result: unknown) => {
      record(call, startedMs)
      return result
    }
    const fail = (error: unknown) => {
      const code = call.direction === 'in' ? declaredCodeThrown(error) : declaredCodeReceived(error)
      const errorType = isSkeinError(error) ? error.code : '_OTHER'
      record(
        call,
        startedMs,
        code === undefined ? { 'error.type': errorType } : { 'rpc.response.status_code': code },
      )
      throw error
    }
    try {
      const result = next()
      return isThenable(result) ? Promise.resolve(result).then(succeed, fail) : succeed(result)
    } catch (error) {
      return fail(error)
    }
  }
}

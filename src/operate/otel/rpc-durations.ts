/** Records the calls that a node's meter counts in the histograms of OpenTelemetry's RPC conventions. */

import type { Attributes, Meter } from '@opentelemetry/api'
import type { CallObserver } from '../../messaging/metering/call-meter.js'
import type { MeteredNode } from '../metrics/reading.js'
import { type Conventions, methodOf } from './conventions.js'

/** The buckets that the conventions advise, in seconds. */
const BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]
/** Further pairs of topic and unit are recorded as `_OTHER`, to bound cardinality. */
const METHODS_MAX = 256
/** The instances that a transport calls come and go, so calls to further ones are recorded without an address. */
const SERVERS_MAX = 64

export function rpcDurations(meter: Meter, node: MeteredNode, conventions: Conventions): CallObserver {
  const histogram = (name: string, description: string) =>
    meter.createHistogram(name, { description, unit: 's', advice: { explicitBucketBoundaries: BUCKETS } })
  const histograms = {
    out: histogram('rpc.client.call.duration', 'Time from the start of a call to its end, with its retries'),
    in: histogram('rpc.server.call.duration', 'Time that the handler of a call or message takes'),
  }
  const isListed = firstOnes(METHODS_MAX)
  const isNamed = node.kind === 'transport' ? firstOnes(SERVERS_MAX) : () => true
  return (name, outcome, durationMs, peer) => {
    const { direction, type, unit } = name
    const hasName = isListed(`${unit}\0${type}`)
    const attributes: Attributes = {
      ...node.labels,
      'rpc.system.name': 'skein',
      'rpc.method': hasName ? methodOf(name) : '_OTHER',
      ...(hasName && unit !== '' && { 'skein.unit': unit }),
      ...(peer !== undefined &&
        isNamed(`${peer.address.host}:${peer.address.port}`) && {
          'server.address': peer.address.host,
          'server.port': peer.address.port,
        }),
      ...conventions.outcome(outcome),
    }
    histograms[direction].record(durationMs / 1000, attributes)
  }
}

/** Returns a test that accepts the first `max` different keys. */
function firstOnes(max: number): (key: string) => boolean {
  const keys = new Set<string>()
  return (key) => {
    if (keys.size < max) keys.add(key)
    return keys.has(key)
  }
}

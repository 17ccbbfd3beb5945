/** Prepares a member, standalone transport or client for the exporters. */

import { laneFacts } from '../../cluster/diagnostics/lane-facts.js'
import type { Membership } from '../../cluster/membership.js'
import type { MessageTransport } from '../../messaging/message-transport.js'
import { type CallMeter, LATENCY_BOUNDS_MS, METER } from '../../messaging/metering/call-meter.js'
import { type ObservedTransport, observedOf } from '../../messaging/observed/observed-transport.js'
import type { ClusterClient } from '../client/client.js'
import { type ObservedClient, observedClientOf } from '../client/observed-client.js'
import { checkMember } from '../control-socket/check-member.js'
import { MeteredMember, type MeteredNode, perScrape, type Reading } from './reading.js'

/** `separator` joins the parts of a label's name. Throws `ERR_SKEIN_INVALID_OPTION` for anything else. */
export function meteredNode(
  node: Membership | MessageTransport | ClusterClient,
  separator: '_' | '.',
): MeteredNode {
  const transport = observedOf(node)
  if (transport !== undefined) return meteredTransport(transport, separator)
  const client = observedClientOf(node)
  if (client !== undefined) return meteredClient(client, separator)
  const expected = 'the result of joinCluster, createTransport or connectCluster, after you await it'
  return new MeteredMember(checkMember(node, expected), separator)
}

export function meterOf(node: Membership | MessageTransport | ClusterClient): CallMeter {
  return Reflect.get(node, METER)
}

/** A client has only the metrics of its calls, and `skein_ready`. */
function meteredClient(client: ObservedClient, separator: '_' | '.'): MeteredNode {
  return {
    kind: 'client',
    labels: { [`skein${separator}cluster`]: client.name, [`skein${separator}node`]: client.nodeId },
    read: () => ({ counters: {}, live: undefined, client: { ready: client.isReady() } }),
    calls: perScrape(() => ({ ...client.calls(), latencyBoundsMs: LATENCY_BOUNDS_MS })),
    measureCalls: () => client.measureCalls(),
  }
}

export function meteredTransport(transport: ObservedTransport, separator: '_' | '.'): MeteredNode {
  return {
    kind: 'transport',
    labels: { [`skein${separator}cluster`]: transport.name, [`skein${separator}node`]: transport.label },
    read: perScrape(() => snapshot(transport)),
    calls: perScrape(() => ({
      ...transport.calls(),
      routers: transport.routers(),
    })),
    measureCalls: () => transport.measureCalls(),
  }
}

function snapshot(transport: ObservedTransport): Reading {
  const counters = transport.counters()
  if (transport.isClosed) return { counters, live: undefined }
  const peers = transport.peers()
  const control = peers.reduce((sum, { outboxBytes }) => sum + outboxBytes, 0)
  return {
    counters,
    live: undefined,
    transport: {
      health: transport.health(),
      queuedBytes: { control, ...transport.queuedBytes() },
      lanes: laneFacts(peers),
      watched: peers.filter(({ watched }) => watched),
    },
  }
}

/** Prepares a member or a standalone transport for the exporters. */
import { laneFacts } from '../../cluster/diagnostics/lane-facts.js'
import type { Membership } from '../../cluster/membership.js'
import { LATENCY_BOUNDS_MS } from '../../messaging/call-meter.js'
import type { MessageTransport } from '../../messaging/message-transport.js'
import { type ObservedTransport, observedOf } from '../../messaging/observed/observed-transport.js'
import { checkMember } from '../control-socket/check-member.js'
import { MeteredMember, type MeteredNode, perScrape, type Reading } from './reading.js'

/** `separator` joins the parts of a label's name. Throws `ERR_SKEIN_INVALID_OPTION` for anything else. */
export function meteredNode(node: Membership | MessageTransport, separator: '_' | '.'): MeteredNode {
  const transport = observedOf(node)
  return transport === undefined
    ? new MeteredMember(checkMember(node), separator)
    : meteredTransport(transport, separator)
}

export function meteredTransport(transport: ObservedTransport, separator: '_' | '.'): MeteredNode {
  return {
    kind: 'transport',
    cluster: transport,
    labels: { [`skein${separator}cluster`]: transport.name, [`skein${separator}node`]: transport.label },
    read: perScrape(() => snapshot(transport)),
    calls: perScrape(() => ({
      ...transport.calls(),
      latencyBoundsMs: LATENCY_BOUNDS_MS,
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

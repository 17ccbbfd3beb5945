/** Connects a `JoinScreen` to the lanes and the control links of one incarnation. */
import type { UniqueAddress } from '../../base/address.js'
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { type TopicTable, UNIT_TOPIC } from '../../messaging/dispatch/topics.js'
import type { Endpoints } from '../../messaging/endpoints.js'
import { nodeText } from '../../messaging/log/event-text.js'
import { JoinScreen, type JoinScreenPorts, UNSUPPORTED_PEER } from '../../wire/previous-release.js'

interface ScreenedIncarnation {
  readonly identity: { readonly nodeId: string }
  readonly endpoints: Endpoints
  readonly isInside: boolean
  fail(error: SkeinError): void
}

export function joinScreenOf(
  incarnation: ScreenedIncarnation,
  topics: TopicTable,
  ports: Pick<JoinScreenPorts, 'submit' | 'send'>,
): JoinScreen {
  const { identity, endpoints } = incarnation
  return new JoinScreen({
    ...ports,
    isInside: () => incarnation.isInside,
    serves: (topic) => topics.has(topic),
    runsWork: () => topics.has(UNIT_TOPIC),
    probe: (peer, topic, timeoutMs) => probe(endpoints, peer, topic, timeoutMs),
    onOffer(member, why) {
      // Safety: a node that only ignored the offer could found a second cluster.
      const text = `node ${identity.nodeId} cannot join through ${nodeText(member)}: ${why}. This node is closed`
      if (!incarnation.isInside) incarnation.fail(new SkeinError('ERR_SKEIN_JOIN_REFUSED', text))
    },
  })
}

async function probe(endpoints: Endpoints, peer: UniqueAddress, topic: string, timeoutMs: number) {
  const association = endpoints.forSystem(peer).plane.ensureIfRoom(peer.uid, peer.address, peer.nodeId)
  if (association === undefined) return 'unknown'
  try {
    await association.client.request(topic, '', { timeoutMs })
    return 'served'
  } catch (error) {
    if (association.dialFault === UNSUPPORTED_PEER) return 'unsupported'
    return isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER' ? 'missing' : 'unknown'
  }
}

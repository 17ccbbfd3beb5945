/** Summarizes a node's data connections (lanes), for `explain()` and metrics. */
import { formatAddress } from '../../base/address.js'
import { STALL_ADVICE } from '../../messaging/peers/stalled-lanes.js'
import {
  type LaneCarrier,
  type LaneStatus,
  type PeerStatus,
  WHY_NOT_UNIX,
  type WhyNotUnix,
} from '../../transport/transport.js'

/** The number of open data connections of each kind. */
export type LaneFacts = Readonly<Record<LaneCarrier, number>>

const OVER: Readonly<Record<LaneCarrier, string>> = {
  unix: 'over Unix sockets',
  tcp: 'over TCP',
  member: 'relayed by another member',
}

const BECAUSE: Readonly<Record<WhyNotUnix, string>> = {
  noSocket: 'no Unix socket could be made or reached; look for a lack of file descriptors, or a sandbox',
  proxy: 'a proxy or NAT is between the two nodes',
  otherHost: 'its address does not belong to this host, though it has the same boot id',
  stranger: 'the process on the Unix socket could not be verified as that node',
}

export function laneFacts(peers: readonly PeerStatus[]): LaneFacts {
  const facts = { unix: 0, tcp: 0, member: 0 }
  for (const { lanes = [] } of peers) for (const { over } of lanes) facts[over] += 1
  return facts
}

/** Undefined while no lane is open. */
export function explainLanes(
  peers: readonly PeerStatus[],
): (LaneFacts & { readonly why: string }) | undefined {
  const facts = laneFacts(peers)
  const counts = Object.entries(OVER).flatMap(([carrier, over]) => {
    const count = facts[carrier as LaneCarrier]
    return count === 0 ? [] : [`${count} ${over}`]
  })
  if (counts.length === 0) return undefined
  const tcpFallbacks = WHY_NOT_UNIX.flatMap((why) => {
    const to = addressesOf(peers, ({ whyNotUnix }) => whyNotUnix === why)
    return to === undefined ? [] : [`on TCP to ${to}: ${BECAUSE[why]}`]
  })
  const stalls = Object.entries(STALL_ADVICE).flatMap(([cause, advice]) => {
    const to = addressesOf(peers, ({ stalled }) => stalled === cause)
    return to === undefined ? [] : [`no progress to ${to}: ${advice}`]
  })
  return { ...facts, why: [counts.join(', '), ...stalls, ...tcpFallbacks].join('; ') }
}

/** Names the first peer with such a lane, and counts the others. Undefined if there is none. */
function addressesOf(
  peers: readonly PeerStatus[],
  matches: (lane: LaneStatus) => boolean,
): string | undefined {
  const [first, ...more] = peers.filter(({ lanes }) => lanes?.some(matches))
  return first && formatAddress(first.address) + (more.length === 0 ? '' : ` and ${more.length} more`)
}

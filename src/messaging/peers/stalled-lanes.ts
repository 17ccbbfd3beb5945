/** The events of stalled lanes, their texts, and their effect on routers. The dashboard's bundle includes it. */

import { formatAddress, type Uid } from '../../base/address.js'
import type { LaneHealth } from '../../transport/data/lane-health.js'
import type { DataLane, StallCause } from '../../transport/transport.js'
import type { Sender } from '../types.js'
import { DISTANCE, type Distance, type Reach } from './local-reachability.js'

/** The peer has acknowledged nothing on this lane for about 10 s. Routers avoid it until `laneRecovered`. */
export interface LaneStalled {
  readonly type: 'laneStalled'
  readonly peer: Sender
  readonly lane: DataLane
  /** Set if the lane carries skein's own traffic. */
  readonly isSystem?: true
  readonly cause: StallCause
}

/** A stalled lane carries messages again. */
export interface LaneRecovered {
  readonly type: 'laneRecovered'
  readonly peer: Sender
  readonly lane: DataLane
  /** Set if the lane carries skein's own traffic. */
  readonly isSystem?: true
}

export const STALL_ADVICE: Readonly<Record<StallCause, string>> = {
  largePackets:
    'new connections open, but larger packets do not arrive. The likely cause is an MTU black hole: lower the MTU or clamp the TCP MSS, or let ICMP "fragmentation needed" through',
  cannotConnect: 'no connection opens for it. Check firewalls, connection limits and file descriptors',
  noResponse:
    'the event loop of the peer or of this node may be blocked, paused or short of CPU. If neither is, the network drops the packets',
}

export function stallText(event: LaneStalled | LaneRecovered): string {
  const { nodeId, address } = event.peer
  const lane = `the ${event.isSystem === true ? 'system' : event.lane} lane to ${nodeId} at ${formatAddress(address)}`
  if (event.type === 'laneRecovered') return `${lane} carries messages again`
  return `${lane} makes no progress: ${STALL_ADVICE[event.cause]}`
}

/** Rates peers by their stalled lanes. Small messages still pass if only the large lane has stalled. */
export class StallReach<T, C> implements Reach {
  constructor(private readonly health: LaneHealth<T, C>) {}

  get version(): number {
    return this.health.version
  }

  get isClear(): boolean {
    return this.health.isClear
  }

  distanceOf(uid: Uid): Distance {
    const stalled = this.health.stalledTo(uid)
    if (stalled.length === 0) return DISTANCE.direct
    return stalled.some(({ name }) => name === 'ordinary') ? DISTANCE.lost : DISTANCE.silent
  }
}

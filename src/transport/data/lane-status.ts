/** Adds the open lanes to each peer's status. The transport does not track lanes after their handover. */
import type { Uid } from '../../core/model/address.js'
import type { LaneSocket } from '../lane-socket.js'
import type { DataLane, LaneStatus, PeerStatus } from '../transport.js'

interface WithLanes {
  lanes(): readonly { readonly name: DataLane; readonly socket: LaneSocket | undefined }[]
}

export function withLanes(
  peers: readonly PeerStatus[],
  associations: { get(uid: Uid): WithLanes | undefined },
): readonly PeerStatus[] {
  return peers.map((peer) => {
    const all = associations.get(peer.uid)?.lanes() ?? []
    const lanes = all.flatMap(({ name, socket }) => (socket === undefined ? [] : [statusOf(name, socket)]))
    return lanes.length === 0 ? peer : { ...peer, lanes }
  })
}

function statusOf(lane: DataLane, { via, isUnix, whyNotUnix }: LaneSocket): LaneStatus {
  if (via !== undefined) return { lane, over: 'member' }
  if (isUnix === true) return { lane, over: 'unix' }
  return whyNotUnix === undefined ? { lane, over: 'tcp' } : { lane, over: 'tcp', whyNotUnix }
}
